// Draws the arrows of the timeline, and finds room for their labels.

import { head, line } from './shapes.js';
import { BAND, BAR, LEFT } from './sizes.js';

/** If more arrows are in view, a sample is drawn. Those that led to the failure get up to SLICE_SHARE of it. */
const MOST_ARROWS = 1000;
const SLICE_SHARE = 0.7;
/** A sample also has an arrow for each column in which any ends, so that a quiet time does not look empty. */
const COLUMNS = 100;
/** If more arrows are in view, only those that led to the failure have labels. */
const MOST_LABELS = 40;
/** Where on an arrow its label may stand, as a share of its length, best first. */
const LABEL_PLACES = [0.35, 0.65, 0.5, 0.2, 0.8, 0.1, 0.9];
const LABEL_HEIGHT = 13;
/** Of more arrows than these, only those that run at least LEAST_RUN pixels from left to right have labels. */
const FEW_ARROWS = 12;
const LEAST_RUN = 24;

/**
 * The arrows to draw behind the bars and in front of them, and those to label. Also the numbers of arrows in view that
 * the filters hide, and that have no room.
 */
export function chooseArrows(view) {
  const all = view.arrows.filter((arrow) => view.isInView(arrow));
  const inView = all.filter((arrow) => view.isShown(arrow.event));
  const current = inView.filter((arrow) => arrow.event === view.current);
  const [causes, others] = [true, false].map((isInSlice) =>
    inView.filter((arrow) => arrow.isInSlice === isInSlice && arrow.event !== view.current));
  const inSlice = sample(view, causes, Math.max(MOST_ARROWS * SLICE_SHARE, MOST_ARROWS - others.length));
  const behind = sample(view, others, Math.max(MOST_ARROWS * (1 - SLICE_SHARE), MOST_ARROWS - inSlice.length));
  const inFront = [...inSlice, ...current];
  const labelled = [[...behind, ...inFront], inFront].find((arrows) => arrows.length <= MOST_LABELS) ?? current;
  return { behind, inFront, labelled, filtered: all.length - inView.length,
    leftOut: inView.length - behind.length - inFront.length };
}

/** About `most` of the arrows, from all parts of the picture. Busy times get more of them. */
function sample(view, arrows, most) {
  if (arrows.length <= most) return arrows;
  const every = Math.ceil(arrows.length / most);
  const columnOf = (place) => Math.floor((Math.min(view.x(arrows[place].to), view.width) * COLUMNS) / view.width);
  // A fixed distance could keep in step with the protocol, and show only one link. So the place in each group varies.
  const isChosen = (place) => place % every === Math.floor(((Math.floor(place / every) * 0.618034) % 1) * every);
  return arrows.filter((_, place) => place === 0 || isChosen(place) || columnOf(place) !== columnOf(place - 1));
}

/** The two ends of an arrow. Null if one of them is at a client that has no row. */
function endsOf(view, arrow) {
  const [start, end] = [view.rows.get(arrow.fromRow), view.rows.get(arrow.toRow)];
  if (start === undefined || end === undefined) return null;
  const isDown = end > start;
  const heightOf = (row) => (row.startsWith('n') ? BAND : BAR);
  const from = { x: view.x(arrow.from), y: isDown ? start + heightOf(arrow.fromRow) : start };
  if (arrow.isShort) return { from, to: { x: from.x + 8, y: from.y + (isDown ? 9 : -9) } };
  const to = { x: view.x(arrow.to), y: isDown ? end : end + heightOf(arrow.toRow) };
  // At a high zoom, an end may be millions of pixels away.
  const at = (x) => ({ x, y: from.y + ((to.y - from.y) * (x - from.x)) / (to.x - from.x) });
  return { from: from.x < 0 ? at(0) : from, to: to.x > view.width + 10 ? at(view.width + 10) : to };
}

export function drawArrow(view, context, arrow) {
  const ends = endsOf(view, arrow);
  if (!ends) return;
  const { from, to } = ends;
  const isCurrent = arrow.event === view.current && !arrow.isShort;
  context.strokeStyle = context.fillStyle = view.colour(isCurrent ? 'accent' : arrow.isInSlice ? 'text' : 'message');
  context.lineWidth = isCurrent ? 2.8 : arrow.isInSlice ? 1.8 : 0.8;
  if (arrow.isLost) {
    context.setLineDash([4, 3]);
    line(context, from.x, from.y, to.x, to.y);
    context.setLineDash([]);
    line(context, to.x - 3, to.y - 3, to.x + 3, to.y + 3);
    line(context, to.x - 3, to.y + 3, to.x + 3, to.y - 3);
  } else {
    line(context, from.x, from.y, to.x, to.y);
    head(context, from, to);
  }
  context.lineWidth = 1;
}

/** Writes labels on arrows, the last first. A label is left out if it would cover one of `boxes`, a head or a label. */
export function drawLabels(view, context, arrows, boxes) {
  const heads = arrows.filter((arrow) => !arrow.isShort).map((arrow) => endsOf(view, arrow)?.to).filter(Boolean);
  const taken = [...boxes, ...heads.map(({ x, y }) => ({ x, y: y - 6, width: 0, height: 12 }))];
  const isFree = (box) => taken.every((other) => box.x > other.x + other.width + 6 || box.x + box.width + 6 < other.x
    || box.y >= other.y + other.height || box.y + box.height <= other.y);
  for (const arrow of [...arrows].reverse()) {
    const ends = arrow.words && endsOf(view, arrow);
    if (!ends) continue;
    const isCurrent = arrow.event === view.current;
    // Among steep arrows, a reader cannot tell which one a label belongs to.
    if (!isCurrent && arrows.length > FEW_ARROWS && ends.to.x - ends.from.x < LEAST_RUN) continue;
    const room = isCurrent ? view.width / 4 : Math.max(ends.to.x - ends.from.x, 110);
    const label = labelOf(context, arrow, room);
    const box = placesOn(view, ends, context.measureText(label).width).find(isFree);
    if (!box) continue;
    taken.push(box);
    context.fillStyle = view.colour('background');
    context.fillRect(box.x - 1, box.y + 1, box.width + 2, box.height - 2);
    context.fillStyle = view.colour(isCurrent ? 'accent' : arrow.isInSlice ? 'text' : 'faint');
    context.fillText(label, box.x, box.y + box.height / 2);
  }
}

/** The text of a message if it fits into `room`. Otherwise its text up to the term, or its type. */
function labelOf(context, { words, message }, room) {
  const says = words.replace(/^.*? {2}/, '');
  return context.measureText(says).width <= room ? says : says.match(/^.{1,24}? t\d+\b/)?.[0] ?? message;
}

function placesOn(view, { from, to }, width) {
  return LABEL_PLACES.map((place) => ({
    x: Math.max(LEFT, Math.min(from.x + (to.x - from.x) * place - width / 2, view.width - width - 4)),
    y: from.y + (to.y - from.y) * place - LABEL_HEIGHT / 2,
    width,
    height: LABEL_HEIGHT,
  }));
}
