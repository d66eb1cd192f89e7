// Opens the pages of a campaign and of two replays, which `cargo test` writes in scenarios/tests/pages.rs.

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { eventNumber, lastPicture, listed, open, target, text } from './opening.mjs';

const at = (path) => join(target, 'tmp/pages', path);
const read = (path) => readFileSync(path, 'utf8');
const unwrapped = (words) => words.replace(/\s+/g, ' ').trim();
const narrow = { viewport: { width: 420, height: 800 } };
const membership = at('membership.html');

/** The page of the shrunk run whose signature begins with `start`. */
function shrunk(start, campaign = 'campaign') {
  const runs = readdirSync(at(campaign), { withFileTypes: true }).filter((entry) => entry.isDirectory());
  const folders = runs.map(({ name }) => at(`${campaign}/${name}`));
  return join(folders.find((run) => JSON.parse(read(join(run, 'report.json'))).failure.signature.startsWith(start)),
    'run.html');
}

async function search(page, words) {
  await page.fill('#search', words);
  await page.press('#search', 'Enter');
}

test('a reload keeps the event, the zoom and the filters', () => open(membership, async (page) => {
  await search(page, '1069');
  assert.equal(await eventNumber(page), 1069);
  await page.selectOption('#node', 'n2');
  await page.fill('#search', 'crash');
  for (let zoom = 0; zoom < 5; zoom++) await page.click('#zoom-in');
  const view = async () => [await lastPicture(page), await text(page, '#count'), await text(page, '#event-title'),
    page.url()];
  const before = await view();
  assert.match(page.url(), /#event=1069&node=n2&search=crash&from=[\d.]+&to=[\d.]+$/);
  await page.reload();
  assert.deepEqual(await view(), before);
}));

test('Escape ends a search', () => open(membership, async (page) => {
  const all = await text(page, '#count');
  for (const key of ['/', ...'crash', 'Enter']) await page.keyboard.press(key);
  assert.notEqual(await text(page, '#count'), all);
  await page.keyboard.press('Escape');
  assert.deepEqual([await page.inputValue('#search'), await text(page, '#count')], ['', all]);
}));

test('the filter of a node keeps the faults that concern it', () => open(membership, async (page) => {
  await page.fill('#search', 'FAULT isolation');
  const all = await listed(page);
  await page.selectOption('#node', 'n2');
  assert.ok(all.length > 0);
  assert.deepEqual(await listed(page), all);
}));

test('a search finds the elections, at the times that the text has', () => open(membership, async (page) => {
  await page.fill('#search', 'election');
  const rows = await page.locator('#list .row').allTextContents();
  assert.ok(rows.some((row) => row.includes('candidate in t')) && rows.some((row) => row.includes('LEADER in t')),
    `${rows}`);
  const inText = new Map([...read(at('membership.txt')).matchAll(/^ +(\d+\.\d{3}) +(\d+) /gm)].map(([, ms, event]) =>
    [+event, `${ms} ms`]));
  assert.deepEqual(await page.locator('#list .time').allTextContents(),
    (await listed(page)).map((event) => inText.get(event)));
}));

for (const width of [1280, 420]) {
  test(`the newest entry is whole and in view at ${width} px`, () => open(membership, async (page) => {
    await page.keyboard.press('End');
    const [, newest] = (await text(page, '#state')).match(/Entries \d+ to (\d+) of \1/);
    assert.equal(await page.locator('.logs thead th').last().textContent(), newest);
    const frame = await page.locator('.logs').boundingBox();
    const ends = await page.$$eval('.logs .entry', (entries) =>
      entries.map((entry) => entry.getBoundingClientRect().right));
    assert.ok(ends.length > 0 && Math.max(...ends) <= Math.min(frame.x + frame.width, width));
  }, { viewport: { width, height: 800 } }));
}

test('the table of nodes stays scrolled at each step', () => open(membership, async (page) => {
  await page.$eval('.scrolls', (table) => table.scrollTo(20, 0));
  await page.keyboard.press('ArrowRight');
  assert.equal(await page.$eval('.scrolls', (table) => table.scrollLeft), 20);
}, narrow));

test('the page and the index say that a shrunk run has another seed', async () => {
  const run = shrunk('', 'other-seed');
  const { seed, shrunk_seed: own, nodes, failure } = JSON.parse(read(join(dirname(run), 'report.json')));
  await open(run, async (page) => {
    assert.ok((await text(page, '#title')).endsWith(`seed ${own} in place of seed ${seed}`));
    assert.ok((await text(page, '#note')).includes(`has seed ${own}, not ${seed}`));
  });
  await open(at('other-seed/index.html'), async (page) => {
    for (const words of [`Seed ${seed}: `, `has ${nodes} nodes: ${failure.detail}`, `has seed ${own}, not ${seed}`]) {
      assert.ok((await text(page, 'article')).includes(words), words);
    }
  });
});

const signatures = ['election_safety', 'log_matching', 'leader_completeness/elected', 'leader_completeness/committed'];
for (const signature of signatures) {
  test(`${signature} names both nodes, and keeps the events of both`, () => open(shrunk(signature), async (page) => {
    const sides = await page.locator('#diagnosis span').allTextContents();
    assert.equal(new Set(sides.map((side) => side.match(/^[AB](n\d) /)[1])).size, 2);
    await page.check('#only-slice');
    for (const button of await page.locator('#diagnosis button').all()) {
      await button.click();
      assert.ok((await listed(page)).includes(await eventNumber(page)));
    }
  }));
}

test('entries with the same index and term can be told apart', () => open(shrunk('log_matching'), async (page) => {
  assert.match(await text(page, '#failure-detail'), /^n\d has an entry .* but n\d has had/);
  const commands = (await page.locator('#diagnosis span').allTextContents()).map((side) => side.match(/\((.+)\)/)[1]);
  assert.equal(new Set(commands).size, 2);
  assert.deepEqual((await page.locator('.logs .side').allTextContents()).sort(), ['A', 'B']);
}));

test('a stall shows the lists that the text has', () => open(at('stall.html'), async (page) => {
  const inText = unwrapped(read(at('stall.txt')));
  assert.ok((await page.locator('#diagnosis h2').allTextContents()).includes('These messages repeat until the end'));
  for (const row of await page.locator('#diagnosis li').allTextContents()) {
    const [, event, ms, says] = row.match(/^event (\d+), (\S+) ms(.*)/);
    assert.ok(inText.includes(unwrapped(`${ms} ${event} ${says}`)), row);
  }
}));

test('the steps of a stall are not taken for its events', () => open(shrunk('liveness'), async (page) => {
  const words = `until the faults end: with the rest, the run has ${await eventNumber(page)} events`;
  assert.ok((await text(page, '#note')).includes(words));
}));

test('the index marks every violated property, and no other', () => open(at('campaign/index.html'), async (page) => {
  const checkers = new Set(await page.locator('table a').allTextContents());
  checkers.delete('crash');
  const marked = [...(await text(page, '#properties')).matchAll(/^ +(.+?) +VIOLATED in/gm)].map(([, name]) =>
    name.replace(/[ -]/g, '_'));
  assert.ok(checkers.has('election_safety') && checkers.has('leader_hints'));
  assert.deepEqual(new Set(marked), checkers);
}));

test("the commands of the help work in the report's folder", () => open(shrunk('log_matching'), async (page) => {
  await page.click('#help');
  for (const id of ['#replay', '#replay_original']) {
    const cwd = dirname(shrunk('log_matching'));
    const { stdout } = spawnSync('sh', ['-c', await page.innerText(`${id} code`)], { cwd, encoding: 'utf8' });
    assert.match(stdout, /FAILED: log_matching/);
  }
}));

test('the run before shrinking opens in view at 420 px', () => open(shrunk('log_matching'), async (page) => {
  await page.click('#beside');
  const { y } = await page.frameLocator('#other').locator('#title:not(:empty)').boundingBox();
  assert.ok(y >= 0 && y < 400, `${y}`);
}, narrow));
