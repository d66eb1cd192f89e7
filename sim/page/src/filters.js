// Decides which events pass the filters and the search.

import { nodeName } from './run.js';
import { inMs } from './words.js';

/** Faults and operations have no node of their own. Their words name those that they concern. */
const KINDS_OF_PLAN = ['fault', 'fault_waits', 'fault_ends', 'hold', 'operation', 'heals', 'begins'];

/** Words that people search for, although the events that they mean do not have them. */
const TOPICS = {
  elections: ({ states }) => states?.some(({ role, vote }) => vote !== undefined || /candidate|leader/.test(role)),
  partitions: ({ blocked }) => blocked,
  restarts: ({ states }) => states?.some((state) => state.is_up),
  timeouts: ({ kind }) => kind === 'timer' || kind === 'gives_up',
  'lost dropped': ({ kind, lost, is_lost: isLost }) => kind === 'drop' || lost || isLost,
};

/** Text as the search compares it: in lower case, and with single spaces, as the browser shows it. */
const searchable = (text) => text.toLowerCase().replace(/ {2,}/g, ' ');

/** The event whose number is searched for, as in `1069`, `#1069` or `event 1,069`. Undefined if there is none. */
export function eventNamed(run, search) {
  const digits = search.trim().match(/^(?:#|event\s*)?(\d+(?:,\d{3})*)$/i)?.[1];
  const number = Number(digits?.replaceAll(',', ''));
  return number <= run.numbers.at(-1) ? run.indexOf(number) : undefined;
}

/** The events that pass, in order. Each filter is a text, which is empty if it is off. */
export function passing(run, { slice, node, message, key, search }) {
  const tests = [
    (index) => run.hasEffect(index),
    slice && ((index) => run.slice.has(index)),
    node && concerning(run, node),
    message && ((index) => run.events[index].message === message),
    key && ((index) => run.events[index].key === Number(key)),
    search.trim() && matching(run, search.trim()),
  ].filter(Boolean);
  const named = eventNamed(run, search);
  return [...run.events.keys()].filter((index) => index === named || tests.every((test) => test(index)));
}

function matching(run, search) {
  const wanted = searchable(search);
  const topics = Object.keys(TOPICS).filter((topic) =>
    topic.split(' ').some((word) => [wanted, `${wanted}s`].includes(word)));
  const isTime = /^\d+\.\d+( ms)?$/.test(wanted);
  return (index) => {
    const event = run.events[index];
    const { words, changes = [], lines = [], lost = [] } = event;
    return topics.some((topic) => TOPICS[topic](event)) || (isTime && `${inMs(event.at)} ms`.startsWith(wanted))
      || searchable([words, ...changes, ...lines, ...lost.map(([, says]) => says)].join(' ')).includes(wanted);
  };
}

/** A test for the events that concern the node with this name. A fault that names no node concerns all. */
function concerning({ events, nodes }, name) {
  const names = Array.from({ length: nodes }, (_, node) => nodeName(node));
  const node = names.indexOf(name);
  const namesIn = (text) => text.split(/[^\w.-]+/).map((word) => word.replace(/\.$/, ''))
    .filter((word) => names.includes(word));
  // The words of a fault may leave out nodes that it cuts off from others.
  const changesLinks = new Set();
  let before = '';
  events.forEach(({ blocked }, index) => {
    const now = blocked?.filter((link) => link.includes(node)).join(' ') ?? before;
    if (now !== before) changesLinks.add(index);
    before = now;
  });
  return (index) => {
    const { kind, words, link, states, lost, cause, node: own } = events[index];
    if (own === node || link?.includes(node) || changesLinks.has(index)) return true;
    if (states?.some((state) => state.node === node) || lost?.some(([to]) => to === node)) return true;
    if (kind === 'answer') return events[cause]?.node === node;
    if (!KINDS_OF_PLAN.includes(kind)) return false;
    const named = namesIn(words);
    return named.length === 0 || named.includes(name);
  };
}
