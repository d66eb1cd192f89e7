// Numbers as text.

/** A time in ns as ms with three decimals. The rest is cut off, as in the timelines of text. */
export const inMs = (ns) => (Math.floor(ns / 1e3) / 1e3).toFixed(3);

export const grouped = (number) => number.toLocaleString('en');

/** A number with its noun, such as `2 events`. */
export const counted = (number, noun) => `${grouped(number)} ${noun}${number === 1 ? '' : 's'}`;
