// What happened in an event, with buttons to its cause and to what it caused.

import { element } from './dom.js';
import { nodeName } from './run.js';
import { inMs } from './words.js';

/** More effects than these are only counted. */
const MOST_EFFECTS = 12;

export function eventDetails(run, number, choose) {
  const { words, changes = [], lines = [], cause, lost = [] } = run.events[number];
  const effects = run.effects(number);
  const link = (event) =>
    element('button', { class: 'event-link', onclick: () => choose(event) }, `${run.numbers[event]}: ${run.events[event].words}`);
  return [
    element('p', { class: 'happened' }, words),
    changes.length ? element('ul', {}, ...changes.map((change) => element('li', {}, change))) : null,
    lines.length ? element('div', { class: 'log', tabindex: 0, role: 'group', 'aria-label': 'Log lines' }, ...lines.map((line) => element('div', {}, line))) : null,
    lost.length ? element('p', {}, `Sent and lost: ${lost.map(([to, says]) => `${says} to ${nodeName(to)}`).join('; ')}`) : null,
    cause !== undefined && cause !== number ? element('p', {}, `Caused ${delay(run.events[cause], run.events[number])}by `, link(cause)) : null,
    effects.length
      ? element('p', {}, 'Leads to ', ...effects.slice(0, MOST_EFFECTS).map(link),
        effects.length > MOST_EFFECTS ? ` and ${effects.length - MOST_EFFECTS} more` : null)
      : null,
  ].filter(Boolean);
}

/** The time between a cause and its effect, which shows a late message. Empty if it is unknown or less than a microsecond. */
function delay(cause, effect) {
  const ns = effect.at - cause.at;
  return ns < 1000 || cause.kind === 'gap' ? '' : `${inMs(ns)} ms earlier `;
}
