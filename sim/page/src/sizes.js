// The sizes of the timeline's parts, in pixels.

/** The margins for the names of rows, and for the axis. */
export let LEFT = 66;
export const TOP = 38;
/** The heights of rows: for faults or operations, for a node, and for a client. */
export const FAULT = 17;
export const LANE = 66;
/** In a cluster of more than seven nodes. */
export const NARROW_LANE = 30;
export const CLIENT = 20;
/** The heights of bars: a node's role, the stripe of its term in that bar, and all others. */
export const BAND = 22;
export const TERM = 5;
export const BAR = 15;

/** Widens the left margin, so that a name of so many characters fits. */
export function makeRoomForName(length) {
  LEFT = Math.min(Math.max(LEFT, 16 + 8 * length), 200);
}
