// What a page of real servers shows first: the story of the failure, and plots of the load with the faults shaded.

import { scaleLinear } from 'd3-scale';
import { element } from './dom.js';
import { inMs } from './words.js';

const WIDTH = 560;
const HEIGHT = 120;
/** The room for the labels of the axes. */
const LEFT = 52;
const BOTTOM = 20;
const TOP = 8;

/** `choose` takes the number of an event. */
export function storyView(rows, choose) {
  const line = ({ event, at_ns: at, kind, text }) => element('li', { class: `story-${kind}` },
    element('button', { title: `Go to event ${event}`, onclick: () => choose(event) }, inMs(at)),
    element('span', {}, kind === 'failure' ? `✗ ${text}` : text));
  const hasLines = rows.some(({ kind }) => kind === 'line');
  return [
    element('h2', {}, 'Failure summary, with times in ms'),
    element('ol', {}, ...rows.map(line)),
    hasLines ? element('p', { class: 'faint' }, 'Log lines are shown if their kind did not occur earlier.') : '',
  ];
}

function shape(name, attributes, ...children) {
  const made = document.createElementNS('http://www.w3.org/2000/svg', name);
  for (const [attribute, value] of Object.entries(attributes)) made.setAttribute(attribute, value);
  made.append(...children);
  return made;
}

/** `series` has a class and a function for each kind of bar. Later ones are drawn over earlier ones. */
function plot(title, { bucket_ns: bucketNs, buckets, faults }, failureMs, series) {
  const x = scaleLinear([0, (buckets.length * bucketNs) / 1e6], [LEFT, WIDTH - 24]).clamp(true);
  const highest = Math.max(...series.flatMap(([, value]) => buckets.map(value)));
  const y = scaleLinear([0, highest || 1], [HEIGHT - BOTTOM, TOP]).nice(2);
  const bar = (look, fromMs, untilMs, top, ...children) => shape('rect', {
    class: look, x: x(fromMs), width: Math.max(x(untilMs) - x(fromMs), 1), y: top, height: Math.max(y(0) - top, 1),
  }, ...children);
  const bars = series.flatMap(([look, value]) => buckets.flatMap((bucket, place) => (
    value(bucket) > 0 ? [bar(look, (place * bucketNs) / 1e6, ((place + 1) * bucketNs) / 1e6, y(value(bucket)))] : [])));
  return element('figure', {}, element('figcaption', {}, title),
    shape('svg', { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, role: 'img', 'aria-label': title },
      ...faults.map(([at, lasts, words]) => bar('shade', at / 1e6, (at + lasts) / 1e6, TOP, shape('title', {}, words))),
      ...bars,
      failureMs === undefined ? '' : bar('at-failure', failureMs, failureMs, TOP, shape('title', {}, 'the failure')),
      shape('line', { x1: LEFT, x2: WIDTH - 24, y1: y(0), y2: y(0) }),
      ...x.ticks(5).map((ms) => shape('text', { x: x(ms), y: HEIGHT - 4, 'text-anchor': 'middle' }, ms.toLocaleString('en'))),
      ...y.ticks(2).map((value) => shape('text', { x: LEFT - 6, y: y(value) + 4, 'text-anchor': 'end' }, value.toLocaleString('en')))));
}

/** `failureMs` is undefined for a run that has not failed. */
export function loadView(load, failureMs) {
  const perSecond = (count) => (count * 1e9) / load.bucket_ns;
  return [
    plot('Requests a second: done (blue), and refused or given up (grey)', load, failureMs, [
      ['lighter', (bucket) => perSecond(bucket.answered + bucket.given_up)],
      ['stronger', (bucket) => perSecond(bucket.answered)],
    ]),
    plot('Latency in ms: the mean (blue), and the longest (grey)', load, failureMs, [
      ['lighter', (bucket) => bucket.longest_ns / 1e6],
      ['stronger', (bucket) => bucket.total_ns / (bucket.answered || 1) / 1e6],
    ]),
    element('p', { class: 'faint' }, `Times are in ms, and faults are shaded.${failureMs === undefined ? '' : ' The red line is the failure.'}`),
  ];
}
