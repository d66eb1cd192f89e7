// The state of the cluster after an event: a row for each node, with its log.

import { element, refill } from './dom.js';
import { nodeName, termColour } from './run.js';

/** The most log entries that are shown at a time. */
const ENTRIES = 10;
/** More blocked links than these are only counted. Seven nodes have no more. */
const MOST_LINKS = 21;

/**
 * Fills `parent` with the tables of nodes and of logs after an event. The logs are shown up to the index `until`;
 * `showUntil` is called to change it.
 */
export function showState(parent, run, event, until, showUntil) {
  const scrolled = parent.querySelector('.scrolls')?.scrollLeft ?? 0;
  const { nodes } = run.stateAt(event);
  const before = event > 0 ? run.stateAt(event - 1).nodes : nodes;
  const changed = new Set((run.events[event].states ?? []).map(({ node }) => node));
  const table = (titles, cells) => element('table', {},
    titles && element('thead', {}, element('tr', {}, ...titles.map((title) => element('th', { scope: 'col' }, title)))),
    element('tbody', {}, ...nodes.map((node, index) => element('tr', { class: changed.has(index) && 'changed' },
      element('th', { scope: 'row' }, nodeName(index)), ...cells(node, index)))));
  if (!run.showsRoles) {
    refill(parent, table(null, (node) => [element('td', { class: 'status' }, run.label(node))]));
    return;
  }

  const columns = columnsOf(run);
  const titles = ['', 'role', ...columns.map(([title]) => title)];
  const states = element('div', { class: 'scrolls' }, table(titles, (node, index) => [
    element('td', {}, run.hasRole(node) || !node.isUp ? role(node) : run.label(node)),
    ...columns.map(([, valueOf]) =>
      element('td', {}, run.hasRole(node) || node.log.length ? value(valueOf, node, before[index]) : null)),
  ]));
  const longest = Math.max(...nodes.map((node) => node.log.length));
  const sides = sidesAt(run, event, nodes);
  const sideAt = (node, index) => sides.find((side) => side.node === node && side.index === index);
  // Entries are never cut off: a narrow window gets fewer of them.
  for (let count = ENTRIES; count > 0; count--) {
    const last = Math.min(longest, Math.max(count, until ?? indexAtFault(run, event) + Math.floor(count / 2)));
    const first = Math.max(1, last - count + 1);
    const indexes = Array.from({ length: last - first + 1 }, (_, place) => first + place);
    const cell = (node, place, index) =>
      element('td', {}, index <= node.log.length ? entry(node, index, run, sideAt(place, index)) : null);
    const logs = element('div', { class: 'logs', hidden: longest === 0 },
      table(['', ...indexes.map(String)], (node, place) => indexes.map((index) => cell(node, place, index))));
    refill(parent, element('div', { class: 'tables' }, states, logs),
      ...[longest > count && pager(first, last, longest, showUntil), longest > 0 && legend(run)].filter(Boolean),
      ...configurations(nodes));
    if (logs.scrollWidth <= logs.clientWidth) break;
  }
  states.scrollLeft = scrolled;
}

/** The log index at which the failure is, if `event` is the failure or a side of it. Infinity otherwise. */
function indexAtFault({ failure, sides, data }, event) {
  if (event !== failure?.event && sides.every((side) => side.event !== event)) return Infinity;
  return data.contradiction?.index ?? Number(failure.detail.match(/(?:entry|index) (\d+)/)?.[1] || Infinity);
}

/** The sides of a contradiction whose entries are in the logs of `nodes` after `event`, the latest first. */
function sidesAt(run, event, nodes) {
  const index = run.data.contradiction?.index;
  const termOn = (all, { node }) => all[node].log[index - 1];
  const isThere = (side) => side.event <= event && termOn(nodes, side) === termOn(run.stateAt(side.event).nodes, side);
  return index ? run.sides.filter(isThere).map((side) => ({ ...side, index })).reverse() : [];
}

/** The title of each column, and the function that gives its value for a node. */
function columnsOf(run) {
  const { showsDisk, showsSnapshots } = run;
  return [
    ['term', (node) => run.term(node.term)],
    ['vote', (node) => (node.vote === null ? '–' : nodeName(node.vote))],
    ['last entry', ({ log }) => (log.length ? `${log.length}/t${run.term(log.at(-1))}` : '–')],
    ['commit', (node) => node.commit],
    ['applied', (node) => node.applied],
    showsDisk && ['on disk', (node) => node.durable],
    showsSnapshots && ['snapshot', (node) => node.snapshot],
  ].filter(Boolean);
}

function role({ isUp, isPaused, role: name }) {
  if (!isUp) return element('span', { class: 'role down' }, 'down');
  return element('span', { class: `role ${name}` }, isPaused ? `${name}, paused` : name);
}

/** A value of a node, with the earlier value if the event has changed it. */
function value(valueOf, node, earlier) {
  if (!node.isUp) return null;
  const [old, now] = [valueOf(earlier), valueOf(node)];
  return old === now ? String(now) : element('mark', {}, `${old}→${now}`);
}

function pager(first, last, longest, showUntil) {
  const button = (id, name, until) => element('button', { id, onclick: () => showUntil(until) }, name);
  return element('p', { class: 'group' }, `Entries ${first} to ${last} of ${longest}`,
    button('log-first', 'First', 0), button('log-earlier', 'Earlier', first - 1),
    button('log-later', 'Later', 2 * last - first + 1), button('log-last', 'Last', Infinity));
}

function legend({ showsDisk }) {
  const sign = (look, meaning) => element('span', {}, element('span', { class: `entry term-1 ${look}` }, '1'), ` ${meaning}`);
  return element('p', { class: 'legend' }, 'A box is a log entry, with its term:',
    sign('committed', 'committed'), sign('', 'not committed'), showsDisk ? sign('volatile', 'not on disk yet') : null);
}

/** A line for each configuration, with the nodes that use it. */
function configurations(nodes) {
  return [...new Set(nodes.map((node) => node.members).filter(Boolean))].map((members) => {
    const users = nodes.flatMap((node, index) => (node.members === members ? [nodeName(index)] : []));
    const joint = members.match(/^(\{.*?\}) with (\{.*?\})(.*)/);
    const words = joint ? `joint, needs majorities of both ${joint[1]} (new) and ${joint[2]} (old)${joint[3]}` : members;
    return element('p', {}, 'Configuration of ', element('b', {}, users.join(' ')), `: ${words}`);
  });
}

function entry({ isUp, log, commit, applied, durable, snapshot }, index, run, side) {
  const { showsDisk } = run;
  const term = log[index - 1];
  const isOnDisk = !showsDisk || index <= durable;
  const facts = [
    `entry ${index} of term ${run.term(term)}`,
    index <= commit ? 'committed' : 'not committed',
    index <= applied && 'applied',
    showsDisk && (isOnDisk ? 'on the disk' : 'not on the disk'),
    index <= snapshot && 'in the snapshot',
    side?.says,
  ];
  const looks = ['entry', termColour(term), index <= commit && 'committed', !isOnDisk && 'volatile', !isUp && 'gone'];
  return element('span', { class: looks.filter(Boolean).join(' '), title: facts.filter(Boolean).join(', ') },
    run.term(term), side ? element('b', { class: 'side' }, side.letter) : null);
}

/** The blocked links in words. Two nodes that hear nothing of each other are named once. */
export function blockedLinks({ blocked }) {
  const all = new Set(blocked.map(String));
  const words = blocked.flatMap(([from, to]) => {
    if (!all.has(String([to, from]))) return [`${nodeName(from)} → ${nodeName(to)}`];
    return from < to ? [`${nodeName(from)} ↔ ${nodeName(to)}`] : [];
  });
  const more = words.length > MOST_LINKS ? ` and ${words.length - MOST_LINKS} more` : '';
  return words.length ? `No message arrives on these links now: ${words.slice(0, MOST_LINKS).join(', ')}${more}` : '';
}

/** The faults that are in effect after an event, in words. The timeline has no room for all of them. */
export function activeFaults({ bars }, event) {
  const active = bars.filter(({ from, to, isOpen, isHealed }) => !isHealed && from <= event && (isOpen || event < to));
  return active.length ? `Faults now: ${active.map(({ label }) => label).join('; ')}` : '';
}
