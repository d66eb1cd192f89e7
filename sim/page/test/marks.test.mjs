// What the timeline draws for a run.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { cutsOf, faultsOf, writesOf } from '../src/marks.js';

test('a node is cut off from others while a link to or from them is blocked', () => {
  const events = [{}, { blocked: [[0, 1], [2, 0]] }, {}, { blocked: [[0, 1]] }, { blocked: [] }, {}];
  assert.deepEqual(cutsOf({ nodes: 3, last: 5, events }), [
    { node: 0, from: 1, to: 3, label: 'n2 n3' },
    { node: 1, from: 1, to: 4, label: 'n1' },
    { node: 2, from: 1, to: 3, label: 'n1' },
    { node: 0, from: 3, to: 4, label: 'n2' },
  ]);
});

test('faults that overlap stand in different rows', () => {
  const fault = (kind, number) => ({ kind, fault: number, words: `FAULT ${number}` });
  const events = [fault('fault', 0), fault('fault', 1), fault('fault_ends', 0), fault('fault', 2), { kind: 'heals', words: '' }];
  const { bars, rows } = faultsOf({ last: 4, events });
  assert.deepEqual(bars.map(({ label, row, from, to }) => [label, row, from, to]),
    [['0', 0, 0, 2], ['1', 1, 1, 4], ['2', 0, 3, 4], ['the faults are over for a quorum', 0, 4, 4]]);
  assert.equal(rows, 2);
});

test('a fault that has no event for its end lasts as long as planned', () => {
  const events = [{ at: 0, kind: 'fault', fault: 0, words: '', lasts: 5 }, { at: 4 }, { at: 5 }, { at: 9 }];
  assert.equal(faultsOf({ last: 3, events }).bars[0].to, 2);
});

test('a write that never completes lasts until a crash, a failed write or the end of the run', () => {
  const events = [
    { writes: [0, 0, 1, 1, 2] }, { kind: 'written', node: 0, cause: 0 }, { states: [{ node: 0, is_up: false }] },
    { kind: 'write_fails', node: 1, cause: 0 }, {},
  ];
  assert.deepEqual(writesOf({ nodes: 3, last: 4, events }).map(({ node, to, isUnfinished = false }) => [node, to, isUnfinished]),
    [[0, 1, false], [0, 2, true], [1, 3, false], [1, 3, true], [2, 4, true]]);
});
