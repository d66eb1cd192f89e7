// Starts headless Chromium, for the tests and for measure.mjs. CHROMIUM names the program, unless it is on the PATH.

import { execFileSync } from 'node:child_process';
import { chromium } from 'playwright-core';

export function startBrowser() {
  const executablePath = process.env.CHROMIUM ?? execFileSync('which', ['chromium'], { encoding: 'utf8' }).trim();
  return chromium.launch({ executablePath, args: ['--disable-gpu', '--disable-background-networking'] });
}

/** Waits until the page has drawn all changes. */
export function drawn(page) {
  return page.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))));
}
