// Draws the bars of the timeline: faults, operations, roles, writes, stalled disks, cut links and requests.

import { fitText, hatch } from './shapes.js';
import { BAND, BAR, FAULT, LEFT, TERM, TOP } from './sizes.js';

const HATCHED_LOOKS = ['candidate', 'pre-candidate', 'paused'];
/** If more requests are in view, they have no text and no hatching. They may overlap, so their width sets no limit. */
const MOST_DETAILED_REQUESTS = 100;

/** Draws all bars that are in view. Returns the boxes of those that have a label. */
export function drawBars(view, context) {
  const painter = new BarPainter(view, context);
  const laneOf = (node) => view.rows.get(`n${node}`);
  for (const fault of view.faults.bars.filter(({ row }) => row < view.faults.rows)) {
    painter.bar(fault, TOP + fault.row * FAULT, BAR, fault.isHealed ? 'healed' : 'fault');
  }
  for (const operation of view.operations) painter.operation(operation);
  view.run.roles.forEach((stretches, node) => stretches.forEach((stretch) => painter.role(stretch, laneOf(node))));
  for (const write of view.writes) painter.write(write, laneOf(write.node) + BAND + 2);
  for (const stall of view.stalls) painter.stall(stall, laneOf(stall.node) + BAND + 7);
  const cutsY = BAND + 7 + (view.stalls.length ? BAR : 0);
  for (const cut of view.cuts) {
    painter.bar({ ...cut, label: `✕ ${cut.label}` }, laneOf(cut.node) + cutsY, BAR - 1, 'fault', true);
  }
  const requests = view.requests.filter((request) => view.isInView(request) && view.rows.has(request.row));
  for (const request of requests) painter.request(request, requests.length <= MOST_DETAILED_REQUESTS);
  return painter.boxes;
}

class BarPainter {
  constructor(view, context) {
    Object.assign(this, { view, context, boxes: [], filledUntil: new Map() });
  }

  /** Fills the visible part of a mark, and returns its box. Returns null if there is nothing to draw. */
  fill(mark, y, height, colour) {
    const { view, context } = this;
    const x = Math.max(view.x(mark.from), LEFT);
    const right = mark.isOpen ? view.width : Math.min(view.x(mark.to), view.width);
    if (right < x) return null;
    const width = Math.max(right - x - 1, 2);
    // In a long run, thousands of bars fall on the same pixels.
    const previous = this.filledUntil.get(y);
    if (width === 2 && previous?.colour === colour && Math.abs(x - previous.x) < 1) return null;
    const box = { x, y, width, height, colour, label: mark.label };
    this.filledUntil.set(y, box);
    context.fillStyle = view.colour(colour);
    context.fillRect(x, y, width, height);
    if (mark.label) this.boxes.push(box);
    return box;
  }

  text({ x, y, width, height }, words, colour = 'text') {
    this.context.fillStyle = this.view.colour(colour);
    fitText(this.context, words, x + 4, y + height / 2 + 1, width - 6);
  }

  hatch({ x, y, width, height }) {
    hatch(this.context, x, y, width, height, this.view.colour('hatch'));
  }

  outline({ x, y, width, height }) {
    this.context.strokeStyle = this.view.colour('faint');
    this.context.setLineDash([3, 3]);
    this.context.strokeRect(x + 0.5, y + 0.5, width - 1, height - 1);
    this.context.setLineDash([]);
  }

  bar(mark, y, height, colour, isHatched) {
    const box = this.fill(mark, y, height, colour);
    if (!box) return;
    if (isHatched) this.hatch(box);
    this.text(box, mark.label);
  }

  request(request, isDetailed) {
    const box = this.fill(request, this.view.rows.get(request.row), BAR, request.isAnswered ? 'request' : 'open-request');
    if (!box || !isDetailed) return;
    if (!request.isAnswered) this.hatch(box);
    this.text(box, request.label);
    // This line separates requests of one client that overlap.
    this.context.fillRect(box.x, box.y, 1, BAR);
  }

  operation(operation) {
    if (this.view.x(operation.from) < LEFT) return;
    const box = this.fill(operation, this.view.operationsY, BAR, 'background');
    if (box) this.text({ ...box, x: box.x - 9, width: Math.max(box.width, 20) }, box.width > 40 ? `▼ ${operation.label}` : '▼');
  }

  role(stretch, y) {
    const { look, label, short, stripe } = stretch;
    const box = this.fill(stretch, y, stripe ? BAND - TERM : BAND, look);
    if (!box) return;
    if (HATCHED_LOOKS.includes(look)) this.hatch(box);
    if (look === 'down') this.outline(box);
    if (stripe) this.fill({ ...stretch, label: '' }, y + BAND - TERM, TERM, stripe);
    const isNarrow = this.context.measureText(label).width > box.width - 6;
    this.text(box, (isNarrow && short) || label, `on-${look}`);
  }

  write(write, y) {
    const box = this.fill(write, y, 4, write.hasFailed ? 'bad' : 'write');
    if (box && write.isUnfinished) {
      this.context.fillStyle = this.view.colour('background');
      this.context.fillRect(box.x + 1, y + 1, box.width - 2, 2);
    }
    if (box && write.hasFailed) this.context.fillText('✗', box.x + box.width, y + 3);
  }

  stall(stall, y) {
    const box = this.fill(stall, y, BAR - 2, 'background');
    if (!box) return;
    this.outline(box);
    this.text(box, stall.label);
  }
}
