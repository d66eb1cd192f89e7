// What explains a failure, as in report.txt: the sides of a contradiction, why a cluster is stuck, notes and warnings.

import { element } from './dom.js';
import { counted, inMs } from './words.js';

/** `choose` takes the index of an event. */
export function diagnosisView(run, choose) {
  const { lists = [], notes = '', warnings = '' } = run.data;
  const row = ({ event, says }) => {
    const index = run.indexOf(event);
    const side = run.sides.find((one) => one.says === says && one.event === index);
    return element('li', {},
      element('button', { onclick: () => choose(index) }, `event ${event}, ${inMs(run.events[index].at)} ms`),
      element('span', {}, side ? element('b', { class: 'side' }, side.letter) : null, says));
  };
  return [
    ...lists.flatMap(({ title, left_out: leftOut, rows }) => [
      element('h2', {}, leftOut ? `${title} (without ${counted(leftOut, 'earlier row')})` : title),
      element('ol', {}, ...rows.map(row)),
    ]),
    ...[warnings, notes].filter((text) => text.trim())
      .map((text) => element('p', { class: 'paragraphs' }, text.trim())),
  ];
}
