// The list of events. Only the rows in view exist, so that a run may have any number of events.

import { element } from './dom.js';
import { inMs } from './words.js';

const ROW = 22;
/** No row has room for more characters. */
const LONGEST = 500;
/** Browsers cut off higher elements. A longer list moves by more than one pixel for each that is scrolled. */
const MOST_PIXELS = 8e6;

export class EventList {
  constructor(run, frame, choose) {
    Object.assign(this, { run, frame, choose, events: [], current: 0 });
    this.inner = element('div', { class: 'rows' });
    frame.append(this.inner);
    frame.addEventListener('scroll', () => this.draw());
    new ResizeObserver(() => this.draw()).observe(frame);
  }

  setEvents(events) {
    this.events = events;
    this.inner.style.height = `${Math.min(events.length * ROW, MOST_PIXELS)}px`;
    this.draw();
  }

  /** How far the rows move for each pixel that is scrolled. */
  get speed() {
    const { clientHeight } = this.frame;
    return Math.max(1, (this.events.length * ROW - clientHeight) / (MOST_PIXELS - clientHeight));
  }

  show(event) {
    this.current = event;
    const place = placeOf(this.events, event);
    const top = place * ROW;
    const [from, { clientHeight }] = [this.frame.scrollTop * this.speed, this.frame];
    if (top < from || top > from + clientHeight - ROW) this.frame.scrollTop = (top - clientHeight / 2) / this.speed;
    this.draw();
  }

  draw() {
    const { scrollTop } = this.frame;
    const from = scrollTop * this.speed;
    const first = Math.floor(from / ROW);
    const rows = this.events.slice(first, first + Math.ceil(this.frame.clientHeight / ROW) + 1);
    this.inner.replaceChildren(...rows.map((event, place) =>
      this.row(event, (first + place) * ROW - from + scrollTop)));
  }

  row(event, top) {
    const { at, words, changes = [], lines = [] } = this.run.events[event];
    const looks = ['row', this.run.slice.has(event) && 'in-slice', event === this.current && 'current'];
    const happened = changes.length ? `${words} ⇒ ${changes.join('; ')}` : words;
    const text = [happened, ...lines].join(' | ').slice(0, LONGEST);
    const row = element('button', { class: looks.filter(Boolean).join(' '), tabindex: -1, onclick: () => this.choose(event) },
      element('span', { class: 'number' }, String(this.run.numbers[event])),
      element('span', { class: 'time' }, `${inMs(at)} ms`),
      text);
    row.style.top = `${top}px`;
    return row;
  }
}

/** The place of the first event that is not before `event`, in a sorted list. */
export function placeOf(events, event) {
  let [low, high] = [0, events.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (events[middle] < event) low = middle + 1;
    else high = middle;
  }
  return low;
}
