// Two runs beside each other: the first event in which they differ, and the other run as a page of its own.

import { inMs } from './words.js';

/** The first event that is not the same in both runs. Null if the runs are the same. */
export function firstDifference(events, others) {
  for (let event = 0; event < Math.max(events.length, others.length); event++) {
    const [one, other] = [events[event], others[event]];
    const isSame = one && other && one.at === other.at && one.words === other.words
      && (one.changes ?? []).join('\n') === (other.changes ?? []).join('\n');
    if (!isSame) return event;
  }
  return null;
}

/** An event of one of the runs in words. */
export function inWords(event) {
  if (!event) return 'the run has ended';
  const { at, words, changes = [] } = event;
  return [`${words.trim()}, at ${inMs(at)} ms`, ...changes].join('; ');
}

/** The source of `page` with the data of another run. `page` is a page on which nothing has been shown yet. */
export function pageWith(page, data) {
  page.querySelector('#data').textContent = JSON.stringify(data).replaceAll('<', '\\u003c');
  return `<!doctype html>${page.outerHTML}`;
}
