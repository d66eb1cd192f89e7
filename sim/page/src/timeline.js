// The timeline: a lane for each node, with everything that happened between them.

import { scaleLinear } from 'd3-scale';
import { select } from 'd3-selection';
import { zoom, zoomIdentity } from 'd3-zoom';
import { chooseArrows, drawArrow, drawLabels } from './arrows.js';
import { drawBars } from './bars.js';
import { arrowsOf, clientsOf, cutsOf, faultsOf, operationsOf, requestsOf, stallsOf, writesOf } from './marks.js';
import { clientName, nodeName } from './run.js';
import { line } from './shapes.js';
import { BAND, BAR, CLIENT, FAULT, LANE, LEFT, NARROW_LANE, TOP, makeRoomForName } from './sizes.js';
import { counted, grouped, inMs } from './words.js';

const FAILURE = '✗ failure';

/** The time in view at the highest zoom, in ms. */
const LEAST_MS = 0.02;

export class Timeline {
  /** `choose` is called with an event that the user has clicked on, and `moved` after each zoom or scroll. */
  constructor(run, canvas, notice, choose, moved) {
    Object.assign(this, { run, canvas, notice, choose, current: 0, boxes: [], isEven: true, isShown: () => true });
    this.arrows = arrowsOf(run);
    this.faults = faultsOf(run);
    this.stalls = stallsOf(this.faults);
    this.operations = operationsOf(run);
    this.writes = writesOf(run);
    this.cuts = cutsOf(run);
    this.requests = requestsOf(run);
    this.clients = clientsOf(run);
    this.placeRows();
    this.transform = zoomIdentity;
    this.zoom = zoom().on('zoom', ({ transform }) => {
      this.transform = transform;
      this.place();
      this.draw();
      moved();
    });
    select(canvas).call(this.zoom).on('dblclick.zoom', null);
    canvas.addEventListener('click', (click) => this.pick(click));
    canvas.addEventListener('mousemove', (move) => { canvas.title = this.labelAt(move); });
    new ResizeObserver(() => {
      this.resize();
      // That has emptied the canvas, and this frame would be shown without a picture.
      this.drawNow();
    }).observe(canvas.parentElement);
    matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => this.draw());
    this.isUsuallyEven = run.last < 400 || run.gaps.length > 0;
    this.setEven(this.isUsuallyEven);
  }

  placeRows() {
    this.rows = new Map();
    this.operationsY = TOP + this.faults.rows * FAULT;
    let y = this.operationsY + (this.operations.length ? FAULT : 0) + 4;
    const has = (marks, node) => marks.some((mark) => mark.node === node);
    for (let node = 0; node < this.run.nodes; node++) {
      this.rows.set(`n${node}`, y);
      makeRoomForName(nodeName(node).length);
      // Cuts are drawn below stalls.
      const bars = has(this.cuts, node) ? 1 + Math.sign(this.stalls.length) : Number(has(this.stalls, node));
      y += this.run.nodes > 7 ? NARROW_LANE + bars * BAR : LANE + (this.stalls.length && this.cuts.length ? BAR : 0);
    }
    for (const client of this.clients.rows) {
      this.rows.set(`c${client}`, y);
      y += CLIENT;
    }
    this.height = y + 18;
  }

  /** Puts all events at the same distance from each other, or each at its time. */
  setEven(isEven) {
    this.isEven = isEven;
    this.at = Float64Array.from(this.run.events, (event, number) => (isEven ? number : event.at / 1e6));
    this.resize();
    this.showAll();
  }

  resize() {
    const width = Math.max(this.canvas.parentElement.clientWidth, 300);
    const [ratio, range] = [devicePixelRatio || 1, this.range()];
    this.width = width;
    Object.assign(this.canvas, { width: width * ratio, height: this.height * ratio });
    Object.assign(this.canvas.style, { width: `${width}px`, height: `${this.height}px` });
    const end = this.at[this.run.last];
    const margin = Math.max(end, 1) * 0.02;
    // The state after the last event needs some room too.
    this.base = scaleLinear([-margin, end + (this.isEven ? Math.max(1, 4 * margin) : margin)], [LEFT, width - 10]);
    const extent = [[LEFT, 0], [width - 10, this.height]];
    this.zoom.extent(extent).translateExtent(extent).scaleExtent([1, Math.max(this.isEven ? end : end / LEAST_MS, 1)]);
    this.showRange(range);
  }

  /** The times in view, or the places of events if those have the same distance. Null if the whole run is in view. */
  range() {
    return this.transform.k > 1 ? this.transform.rescaleX(this.base).domain() : null;
  }

  /** Shows a result of `range`, or what comes closest to it. */
  showRange(range) {
    const [[left, right], [from, to]] = [this.base.range(), (range ?? this.base.domain()).map(this.base)];
    const k = Math.min((right - left) / (to - from), this.zoom.scaleExtent()[1]);
    const wanted = range && k > 1 ? zoomIdentity.translate(left - k * from, 0).scale(k) : zoomIdentity;
    const extent = this.zoom.translateExtent();
    select(this.canvas).call(this.zoom.transform, this.zoom.constrain()(wanted, extent, extent));
  }

  showAll() {
    this.showRange(null);
  }

  zoomBy(factor) {
    const x = this.x(this.current);
    const isVisible = x >= LEFT && x <= this.width;
    select(this.canvas).call(this.zoom.scaleBy, factor, [isVisible ? x : this.width / 2, 0]);
  }

  /** Scrolls by a share of the width, to the right if it is positive. */
  scrollBy(share) {
    select(this.canvas).call(this.zoom.translateBy, (-share * this.width) / this.transform.k, 0);
  }

  /** Marks an event, and moves it into view. */
  show(event) {
    this.current = event;
    const x = this.x(event);
    if (x < LEFT + 20 || x > this.width - 40) {
      select(this.canvas).call(this.zoom.translateTo, this.base(this.at[event]), 0);
    }
    this.draw();
  }

  /** Where an event is in the canvas. The scale is linear, and this is called too often for more than one multiplication. */
  x(event) {
    return this.at[event] * this.factor + this.offset;
  }

  place() {
    this.offset = this.transform.applyX(this.base(0));
    this.factor = this.transform.applyX(this.base(1)) - this.offset;
  }

  /** Chooses the event nearest to a click. Of several at one place, it takes the one on the lane that was clicked. */
  pick({ offsetX, offsetY }) {
    let best = null;
    for (let event = 0; event <= this.run.last; event++) {
      const across = Math.abs(this.x(event) - offsetX);
      if (across > 30 || !this.run.hasEffect(event)) continue;
      const { node, request, kind } = this.run.events[event];
      const row = kind === 'ask' || kind === 'answer' ? `c${request[0]}` : `n${node}`;
      const y = this.rows.get(row);
      const distance = across + (y === undefined ? 60 : Math.abs(y + BAND / 2 - offsetY)) * 0.5;
      if (this.isShown(event) && (!best || distance < best.distance)) best = { event, distance };
    }
    if (best) this.choose(best.event);
  }

  /** The whole label of the bar under the pointer. */
  labelAt({ offsetX, offsetY }) {
    const isUnder = ({ x, y, width, height }) => offsetX >= x && offsetX <= x + width && offsetY >= y && offsetY <= y + height;
    return this.boxes.findLast(isUnder)?.label ?? '';
  }

  // ---- Drawing ----

  /** Draws before the next frame, however often it is called until then. */
  draw() {
    this.frame ??= requestAnimationFrame(() => this.drawNow());
  }

  drawNow() {
    cancelAnimationFrame(this.frame);
    this.frame = null;
    const context = this.canvas.getContext('2d');
    const ratio = devicePixelRatio || 1;
    const style = getComputedStyle(document.documentElement);
    const colours = new Map();
    this.colour = (name) => {
      if (!colours.has(name)) colours.set(name, style.getPropertyValue(`--${name}`).trim());
      return colours.get(name);
    };
    context.setTransform(ratio, 0, 0, ratio, 0, 0);
    context.clearRect(0, 0, this.width, this.height);
    context.font = '12px system-ui, sans-serif';
    context.textBaseline = 'middle';
    context.textAlign = 'left';
    context.save();
    context.beginPath();
    context.rect(LEFT, 0, this.width - LEFT, this.height);
    context.clip();
    this.drawTicks(context);
    const { behind, inFront, labelled, filtered, leftOut } = chooseArrows(this);
    behind.forEach((arrow) => drawArrow(this, context, arrow));
    this.boxes = drawBars(this, context);
    inFront.forEach((arrow) => drawArrow(this, context, arrow));
    this.drawGaps(context);
    this.drawCursor(context);
    drawLabels(this, context, labelled, this.boxes);
    this.notice.textContent = this.whatIsMissing(filtered, leftOut, behind.length + inFront.length);
    context.restore();
    this.drawNames(context);
  }

  /** Says what the picture does not show of the time in view. The arguments count messages. */
  whatIsMissing(filtered, leftOut, drawn) {
    const faults = this.faults.bars.filter((bar) => bar.row >= this.faults.rows && this.isInView(bar)).length;
    return [
      leftOut && `This is a sample of ${grouped(drawn)} of ${counted(drawn + leftOut, 'message')}: zoom in to see all.`,
      filtered && `The filters hide ${counted(filtered, 'message')} here.`,
      faults && `There is no room for ${counted(faults, 'fault')}.`,
      this.clients.leftOut && `There is no room for ${counted(this.clients.leftOut, 'client')} and their messages.`,
      (faults || this.clients.leftOut) && 'See the list of events.',
    ].filter(Boolean).join(' ');
  }

  /** True if a mark between these events is in view. */
  isInView({ from, to }) {
    return this.x(to) >= LEFT && this.x(from) <= this.width;
  }

  drawTicks(context) {
    const scale = this.transform.rescaleX(this.base);
    context.fillStyle = this.colour('faint');
    context.strokeStyle = this.colour('line');
    for (const tick of scale.ticks(Math.max(2, Math.floor(this.width / 130)))) {
      if (tick < 0 || (this.isEven && (tick > this.run.last || tick % 1))) continue;
      const x = scale(tick);
      const ms = this.isEven ? Number(inMs(this.run.events[tick].at)) : tick;
      context.fillText(`${Number(ms.toFixed(3)).toLocaleString('en')} ms`, x + 4, 11);
      if (this.isEven) context.fillText(String(this.run.numbers[tick]), x + 4, 26);
      line(context, x, 4, x, this.height);
    }
  }

  /** Covers the times whose events are left out, because the lanes are not known there. */
  drawGaps(context) {
    const { failure, events } = this.run;
    const flags = failure ? [this.flagOf(context, failure.event, FAILURE)] : [];
    for (const gap of this.run.gaps.filter((to) => this.isInView({ from: to - 1, to }))) {
      context.fillStyle = this.colour('panel');
      context.fillRect(this.x(gap - 1), TOP, this.x(gap) - this.x(gap - 1), this.height);
      const name = `${events[gap].left_out.toLocaleString('en')} left out`;
      const flag = this.flagOf(context, gap, name);
      const isFree = flags.every(({ left, width }) => left + width <= flag.left || flag.left + flag.width <= left);
      if (isFree) flags.push(flag);
      this.drawMark(context, gap, 'faint', [6, 3], isFree ? name : '', this.height - 16);
    }
  }

  drawCursor(context) {
    const { failure, difference } = this.run;
    this.drawMark(context, this.current, 'accent', []);
    if (failure) this.drawMark(context, failure.event, 'bad', [2, 3], FAILURE, this.height - 16);
    if (Number.isInteger(difference)) this.drawMark(context, difference, 'accent', [6, 3], 'first difference', 19);
  }

  /** Where the flag of a mark stands. */
  flagOf(context, event, name) {
    const x = this.x(Math.min(event, this.run.last));
    const width = context.measureText(name).width + 8;
    return { left: x + width > this.width ? x - width : x, width };
  }

  /** A line through all lanes. If it has a name, a flag at the height `y` shows it. */
  drawMark(context, event, colour, dashes, name, y) {
    const x = this.x(Math.min(event, this.run.last));
    context.strokeStyle = context.fillStyle = this.colour(colour);
    context.lineWidth = dashes.length ? 1 : 2;
    context.setLineDash(dashes);
    line(context, x, 18, x, this.height);
    context.setLineDash([]);
    context.lineWidth = 1;
    if (!name) return;
    const { left, width } = this.flagOf(context, event, name);
    context.fillRect(left, y, width, 16);
    context.fillStyle = this.colour('background');
    context.fillText(name, left + 4, y + 9);
  }

  drawNames(context) {
    context.fillStyle = this.colour('background');
    context.fillRect(0, 0, LEFT, this.height);
    context.fillStyle = this.colour('text');
    context.textAlign = 'right';
    context.fillText('time', LEFT - 8, 11);
    if (this.isEven) context.fillText('event', LEFT - 8, 26);
    if (this.operations.length) context.fillText('operator', LEFT - 8, this.operationsY + 8);
    if (this.faults.rows) context.fillText('faults', LEFT - 8, TOP + 7);
    for (const [row, y] of this.rows) {
      const number = Number(row.slice(1));
      const isNode = row.startsWith('n');
      context.font = isNode ? 'bold 13px system-ui, sans-serif' : '12px system-ui, sans-serif';
      context.fillText(isNode ? nodeName(number) : clientName(number), LEFT - 8, y + (isNode ? 11 : 8), LEFT - 10);
    }
  }
}
