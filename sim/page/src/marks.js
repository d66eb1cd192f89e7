// What the timeline draws: arrows for messages and requests, and bars for faults, writes and requests. Each mark goes from
// one event to another.

import { nodeNames } from './run.js';

/** More rows would push the nodes off the screen. */
const MOST_CLIENTS = 8;
const MOST_FAULT_ROWS = 4;

/**
 * The clients that have a row of their own. If there are too many: those that led to the failure, then the busiest.
 * `leftOut` counts the others.
 */
export function clientsOf(run) {
  const requests = new Map();
  run.events.forEach(({ kind, request }, event) => {
    if (kind === 'ask') requests.set(request[0], (requests.get(request[0]) ?? 0) + (run.slice.has(event) ? run.last : 1));
  });
  const busiest = [...requests].sort((one, other) => other[1] - one[1]).slice(0, MOST_CLIENTS);
  return { rows: busiest.map(([client]) => client).sort((one, other) => one - other),
    leftOut: requests.size - busiest.length };
}

/** Rows are named `n0`, `c0` for nodes and clients. */
export function arrowsOf(run) {
  const arrows = [];
  run.events.forEach(({ kind, cause, link, message, request, node, is_lost: isLost, lost, words }, event) => {
    const isInSlice = run.slice.has(event);
    const add = (arrow) => arrows.push({ from: cause ?? event, to: event, event, isInSlice, ...arrow });
    if (link) {
      const ends = { fromRow: `n${link[0]}`, toRow: `n${link[1]}`, message, words };
      if (kind === 'delivery') add(ends);
      if (kind === 'drop') add({ ...ends, isLost: true });
    } else if (kind === 'request') {
      add({ fromRow: `c${request[0]}`, toRow: `n${node}`, isLost });
    } else if (kind === 'answer' && cause !== undefined) {
      const at = run.events[cause].node;
      if (at !== undefined) add({ fromRow: `n${at}`, toRow: `c${request[0]}` });
    }
    for (const [to] of lost ?? []) {
      add({ from: event, fromRow: `n${node}`, toRow: `n${to}`, isInSlice: false, isLost: true, isShort: true });
    }
  });
  return arrows;
}

/** Faults, from the event in which each strikes to the one in which it ends. They are put into as few rows as possible. */
export function faultsOf(run) {
  const struck = new Map();
  const bars = [];
  run.events.forEach(({ kind, fault, words, lasts, stalls = [] }, event) => {
    if (kind === 'fault') {
      const bar = { from: event, ...plannedEnd(run, event, lasts), label: words.replace(/^FAULT /, ''), stalls };
      struck.set(fault, bar);
      bars.push(bar);
    } else if (kind === 'fault_ends' && struck.has(fault)) {
      Object.assign(struck.get(fault), { to: event, isOpen: false });
    } else if (kind === 'heals') {
      struck.forEach((bar) => Object.assign(bar, { to: Math.min(bar.to, event), isOpen: false }));
      struck.clear();
      bars.push({ from: event, to: run.last, isOpen: true, label: 'the faults are over for a quorum', stalls, isHealed: true });
    }
  });
  const ends = [];
  for (const bar of bars) {
    const free = ends.findIndex((end) => end <= bar.from);
    bar.row = free === -1 ? ends.length : free;
    ends[bar.row] = bar.to;
  }
  return { bars, rows: Math.min(ends.length, MOST_FAULT_ROWS) };
}

/** The end of a fault that strikes in the event `from`: the first event that is at least `lasts` ns later. */
function plannedEnd({ events, last }, from, lasts = Infinity) {
  for (let to = from; to <= last; to++) {
    if (events[to].at >= events[from].at + lasts) return { to, isOpen: false };
  }
  return { to: last, isOpen: true };
}

/** The times in which the disk of a node is stalled, from the result of `faultsOf`. */
export function stallsOf({ bars }) {
  return bars.flatMap(({ from, to, isOpen, stalls }) => stalls.map((node) => ({ from, to, isOpen, node, label: 'disk stalled' })));
}

/** The requests of operators. Each has the room up to the next one. */
export function operationsOf(run) {
  const marks = [];
  run.events.forEach(({ kind, words }, event) => {
    if (kind !== 'operation') return;
    if (marks.length) Object.assign(marks.at(-1), { to: event, isOpen: false });
    marks.push({ from: event, isOpen: true, label: words.replace(/^OPERATION (──▶ \S+\s+)?/, '') });
  });
  return marks;
}

/**
 * Writes, from the event that starts each to the one in which it is on the disk or fails. A write that never completes lasts
 * until its node crashes, an earlier write fails, or the run ends.
 */
export function writesOf(run) {
  const bars = [];
  /** For each node, the events that started its unfinished writes. */
  const open = Array.from({ length: run.nodes }, () => []);
  const abandon = (node, end) => {
    for (const from of open[node].splice(0)) bars.push({ from, node, isUnfinished: true, label: 'a write that never completes', ...end });
  };
  run.events.forEach(({ kind, cause, node, writes = [], states = [] }, to) => {
    if ((kind === 'written' || kind === 'write_fails') && cause !== undefined) {
      bars.push({ from: cause, to, node, hasFailed: kind === 'write_fails' });
      if (open[node].includes(cause)) open[node].splice(open[node].indexOf(cause), 1);
    }
    if (kind === 'gap') open.forEach((_, writer) => abandon(writer, { to, isUnfinished: false, label: 'its end may be left out' }));
    if (kind === 'write_fails') abandon(node, { to });
    // A node may crash, start and write in one event.
    for (const state of states) if (state.is_up === true) abandon(state.node, { to });
    for (const writer of writes) open[writer].push(to);
    for (const state of states) if (state.is_up === false) abandon(state.node, { to });
  });
  open.forEach((_, node) => abandon(node, { to: run.last, isOpen: true }));
  return bars;
}

/** For each node, the times in which no message passes between it and some others, in one direction or in both. */
export function cutsOf(run) {
  const cuts = [];
  const open = Array.from({ length: run.nodes }, () => null);
  run.events.forEach(({ blocked }, event) => {
    if (!blocked) return;
    open.forEach((cut, node) => {
      const others = new Set(blocked.filter((link) => link.includes(node)).map(([from, to]) => (from === node ? to : from)));
      const label = nodeNames([...others].sort((one, other) => one - other));
      if (cut?.label === label) return;
      if (cut) cut.to = event;
      open[node] = label ? { node, from: event, to: run.last, label } : null;
      if (label) cuts.push(open[node]);
    });
  });
  return cuts;
}

/** Requests, from the first attempt to the answer. */
export function requestsOf(run) {
  const open = new Map();
  const bars = [];
  run.events.forEach(({ kind, request, words }, event) => {
    const id = request?.join();
    if (kind === 'ask' && !open.has(id)) {
      const label = words.replace(/^\S+ asks \S+\s+/, '');
      const bar = { from: event, to: run.last, isOpen: true, row: `c${request[0]}`, label };
      open.set(id, bar);
      bars.push(bar);
    } else if ((kind === 'answer' || kind === 'gives_up') && open.has(id)) {
      const [bar, isAnswered] = [open.get(id), kind === 'answer'];
      const answer = isAnswered ? words.replace(/^\S+ ◀──\s+/, '') : 'no answer';
      Object.assign(bar, { to: event, isOpen: false, isAnswered, label: `${bar.label} → ${answer}` });
      open.delete(id);
    } else if (kind === 'gap') {
      open.forEach((bar) => Object.assign(bar, { to: event, isOpen: false }));
      open.clear();
    }
  });
  return bars;
}
