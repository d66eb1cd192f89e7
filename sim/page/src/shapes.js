// Lines, hatching and text on a canvas.

export function line(context, fromX, fromY, toX, toY) {
  context.beginPath();
  context.moveTo(fromX, fromY);
  context.lineTo(toX, toY);
  context.stroke();
}

/** The head of an arrow. */
export function head(context, from, to) {
  const angle = Math.atan2(to.y - from.y, to.x - from.x);
  context.beginPath();
  context.moveTo(to.x, to.y);
  for (const side of [-0.4, 0.4]) {
    context.lineTo(to.x - 8 * Math.cos(angle + side), to.y - 8 * Math.sin(angle + side));
  }
  context.fill();
}

/** Slanted lines, so that a role is seen without its colour. */
export function hatch(context, x, y, width, height, colour) {
  if (width < 4) return;
  context.save();
  context.beginPath();
  context.rect(x, y, width, height);
  context.clip();
  context.strokeStyle = colour;
  for (let start = x - height - ((x - height) % 8); start < x + width; start += 8) {
    line(context, start, y + height, start + height, y);
  }
  context.restore();
}

/** Writes as much of a text as fits into `width`. */
export function fitText(context, text, x, y, width) {
  if (width < 14) return;
  // No letter is narrower than three pixels, so the rest of a long text need not be measured.
  let shown = text.slice(0, Math.ceil(width / 3));
  const needed = context.measureText(shown).width;
  if (needed > width || shown.length < text.length) {
    const fitting = Math.floor((shown.length * width) / Math.max(needed, width)) - 1;
    if (fitting < 2) return;
    shown = `${shown.slice(0, fitting)}…`;
  }
  context.fillText(shown, x, y, width);
}
