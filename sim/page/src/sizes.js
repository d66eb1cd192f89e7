// The sizes of the timeline's parts, in pixels.

/** The margins for the names of rows, and for the axis. */
export const LEFT = 66;
export const TOP = 38;
/** The heights of rows: for faults or operations, for a node, and for a client. */
export const FAULT = 17;
export const LANE = 66;
export const CLIENT = 20;
/** The heights of bars: a node's role, the stripe of its term in that bar, and all others. */
export const BAND = 22;
export const TERM = 5;
export const BAR = 15;
