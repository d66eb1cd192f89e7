// A history that is not linearizable: the calls on the key at fault as overlapping bars, and the longest order that fits.

import { element } from './dom.js';
import { clientName } from './run.js';

/** Of a long history, only the last calls before the one that does not fit are shown. */
const MOST_CALLS = 30;

export function callsView({ key, calls, left_out: leftOut = 0 }, last, choose) {
  const misfit = calls.find((call) => call.is_misfit);
  const until = misfit.returned?.event ?? last;
  const shown = calls.filter((call) => call.called.event <= until)
    .filter((call, place, all) => call === misfit || place >= all.length - MOST_CALLS);
  const hidden = leftOut + calls.length - shown.length;
  const from = Math.min(...shown.map((call) => call.called.event));
  const percent = (event) => (100 * (Math.min(event, until) - from)) / Math.max(until - from, 1);
  const words = (call) => `${call.what} → ${call.answer}`;
  const row = (call) => {
    const end = call.returned?.event ?? until;
    const looks = ['call', call.is_misfit && 'misfit', call.place === null && !call.is_misfit && 'without-effect'];
    const bar = element('button', {
      class: looks.filter(Boolean).join(' '),
      title: `event ${call.called.event} to ${call.returned?.event ?? 'the end'}`,
      onclick: () => choose(end),
    }, call.is_misfit ? '✗' : call.place === null ? '?' : String(call.place + 1));
    bar.style.left = `${percent(call.called.event)}%`;
    bar.style.width = `max(${percent(end) - percent(call.called.event)}%, 2em)`;
    return element('div', { class: 'call-lane' },
      element('span', { class: 'call-words' }, element('b', {}, clientName(call.client)), ` ${words(call)}`),
      element('div', { class: 'call-bars' }, bar));
  };
  const order = shown.filter((call) => call.place !== null).sort((one, other) => one.place - other.place);
  return [
    element('h2', {}, `Calls on key ${key}`),
    element('p', {}, 'Each bar lasts from the arrival of the request to its answer. In a correct history, all calls have one '
      + 'order that explains their answers and keeps to their times. The numbers are the longest order that fits. The call '
      + 'with ✗ fits nowhere in it, and calls with ? are not part of it. '
      + 'A value like <2-7> was written by request 7 of client 2.'),
    hidden > 0 ? element('p', { class: 'faint' }, `${hidden} calls are not shown.`) : null,
    ...shown.map(row),
    element('details', {}, element('summary', {}, 'The order as a list'),
      element('ol', { start: (order[0]?.place ?? 0) + 1 },
        ...order.map((call) => element('li', {}, `${clientName(call.client)}: ${words(call)}`))),
      element('p', {}, `✗ ${clientName(misfit.client)}: ${words(misfit)}`)),
  ].filter(Boolean);
}
