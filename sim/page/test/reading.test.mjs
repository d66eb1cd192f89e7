// What a reader can learn from a page, on small runs that are written out here. These tests need no cargo.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventNumber, lastPicture, open, text, writePage } from './opening.mjs';

/** A run of two nodes. `events` follow event 0, one each millisecond, and the last of them fails. */
function runOf(events, detail = 'something is wrong') {
  const start = { kind: 'begins', states: [{ node: 0, role: 'candidate', term: 1 }] };
  return {
    title: 'a run', note: '', replay: '', nodes: 2, slice: [],
    failure: { checker: 'rule', kind: 'safety', event: events.length, virtual_ms: events.length, detail },
    events: [start, ...events].map((event, number) => ({ at: number * 1e6, kind: 'timer', words: `step ${number}`, ...event })),
  };
}

const openRun = (run, use, options) => open(writePage(run), use, options);

test('the state shows what an event changed, and the configuration of each node', () => openRun(runOf([
  { states: [{ node: 0, snapshot: 10, members: '{n1}' }, { node: 1, members: '{n2} with {n1}' }] },
  { states: [{ node: 0, snapshot: 5 }] },
]), async (page) => {
  assert.equal(await text(page, '#state mark'), '10→5');
  assert.match(await text(page, '#state'), /of n1: \{n1\}.*of n2: joint, .*\{n2\} \(new\) and \{n1\} \(old\)/);
}));

test('a long log opens at the entry at fault, and keys reach the others', () => openRun(
  runOf([{ states: [{ node: 0, logs: [[1, Array(100).fill(1)]] }] }], 'n1 lost entry 40'),
  async (page) => {
    assert.match(await text(page, '#state'), /Entries 36 to 45 of 100/);
    await page.press('#log-earlier', 'Enter');
    await page.keyboard.press('Enter');
    assert.match(await text(page, '#state'), /Entries 16 to 25 of 100/);
  },
));
