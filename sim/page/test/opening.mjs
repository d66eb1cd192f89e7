// Writes and opens pages for the browser tests.

import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { pathToFileURL } from 'node:url';
import { drawn, startBrowser } from '../browser.mjs';

export const root = new URL('../../../', import.meta.url).pathname;
export const target = process.env.CARGO_TARGET_DIR ?? join(root, 'target');

const browser = await startBrowser();
const folder = mkdtempSync(join(tmpdir(), 'pages-'));
let written = 0;
after(async () => {
  await browser.close();
  rmSync(folder, { recursive: true });
});

/** Writes the built page with the data of a run, and returns its path. */
export function writePage(data) {
  const template = readFileSync(new URL('../dist/run.html', import.meta.url), 'utf8');
  const file = join(folder, `${written++}.html`);
  writeFileSync(file, template.replace('"THE DATA OF THE RUN"', () => JSON.stringify(data).replaceAll('<', '\\u003c')));
  return file;
}

/** Opens a page, lets `use` look at it, and fails if the page has reported an error or asked for anything on a network. */
export async function open(file, use, options = {}) {
  const page = await browser.newPage({ viewport: { width: 1300, height: 900 }, ...options });
  const errors = [];
  page.on('pageerror', (error) => errors.push(error.message));
  page.on('console', (message) => message.type() === 'error' && errors.push(message.text()));
  page.on('request', (request) => !request.url().startsWith('file:') && errors.push(request.url()));
  await page.addInitScript(recordPictures);
  await page.goto(pathToFileURL(file).href);
  await use(page);
  assert.deepEqual(errors, []);
  await page.close();
}

/** Runs in the page, and records what `lastPicture` returns. */
function recordPictures() {
  const listeners = {
    clearRect: () => { window.picture = { texts: [], lines: 0, arrowsAt: [] }; },
    fillText: (words) => window.picture.texts.push(words),
    lineTo: () => window.picture.lines++,
    moveTo: (x, y) => y > 40 && window.picture.arrowsAt.push(Math.round(x)),
  };
  for (const [name, listener] of Object.entries(listeners)) {
    const method = CanvasRenderingContext2D.prototype[name];
    CanvasRenderingContext2D.prototype[name] = function (...values) {
      listener(...values);
      method.apply(this, values);
    };
  }
}

/** What the timeline has drawn last: its texts, the number of its lines, and where those that are no marks begin. */
export async function lastPicture(page) {
  await drawn(page);
  return page.evaluate(() => window.picture);
}

export const text = (page, selector) => page.textContent(selector);
export const eventNumber = async (page) => Number((await text(page, '#event-title')).match(/Event (\d+)/)[1]);
/** The numbers of the events in the visible part of the list. */
export const listed = async (page) => (await page.locator('#list .number').allTextContents()).map(Number);
