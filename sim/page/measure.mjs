// Measures how long the page of a run takes to open, zoom and scroll: `node measure.mjs FILE`.
//
// CPU time is that of the page's main thread. On a busy machine, it varies less than wall time.

import { statSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { drawn, startBrowser } from './browser.mjs';

const [file] = process.argv.slice(2);
if (!file) {
  console.error('usage: node measure.mjs FILE, where FILE is a page that `raft-sim replay --html` wrote');
  process.exit(2);
}
const megabytes = statSync(file).size / 1e6;
const browser = await startBrowser();
const page = await browser.newPage({ viewport: { width: 1300, height: 900 } });
const session = await page.context().newCDPSession(page);
await session.send('Performance.enable');

async function cpuMs() {
  const { metrics } = await session.send('Performance.getMetrics');
  return metrics.find(({ name }) => name === 'ThreadTime').value * 1000;
}

/** Runs `action` several times, and prints the longest time until its result was drawn. */
async function measure(name, times, action) {
  let [wall, cpu] = [0, 0];
  for (let time = 0; time < times; time++) {
    const [cpuBefore, before] = [await cpuMs(), performance.now()];
    await action();
    await drawn(page);
    wall = Math.max(wall, performance.now() - before);
    cpu = Math.max(cpu, await cpuMs() - cpuBefore);
  }
  console.log(`${name}: ${wall.toFixed(0)} ms, CPU ${cpu.toFixed(0)} ms${times > 1 ? ` (slowest of ${times})` : ''}`);
}

await measure('open', 1, () => page.goto(pathToFileURL(file).href));
await measure('step', 10, () => page.keyboard.press('ArrowRight'));
await measure('zoom', 16, () => page.keyboard.press('+'));
await measure('scroll the timeline', 10, () => page.keyboard.press('Shift+ArrowRight'));
await measure('scroll the list', 10, () => page.evaluate(() => document.getElementById('list').scrollBy(0, 50_000)));
console.log(`${await page.textContent('#count')}, ${megabytes.toFixed(1)} MB`);
await browser.close();
