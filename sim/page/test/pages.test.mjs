// Opens pages of failing runs in a browser, and uses them as people do.
//
// `cargo test` writes the pages: a run of a small Raft, one of an async register whose history is not linearizable, and one
// of a protocol that is no Raft.

import assert from 'node:assert/strict';
import { existsSync, readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { drawn } from '../browser.mjs';
import { unpack } from '../src/unpack.js';
import { eventNumber, open, root, target, text, writePage } from './opening.mjs';

// Doc tests write to the first folder.
const folders = [join(root, 'sim/target/raft-sim'), join(target, 'raft-sim')];

/** The page of a run whose folder begins with `name`. */
function pageOf(name) {
  for (const folder of folders.filter(existsSync)) {
    const run = readdirSync(folder).sort().find((entry) => entry.startsWith(name) && existsSync(join(folder, entry, 'run.html')));
    if (run) return join(folder, run, 'run.html');
  }
  throw new Error(`there is no run of ${name}: run \`cargo test\` first`);
}

test('a failure of a Raft is shown with its rule, its state and its cause', () => open(pageOf('small-raft'), async (page) => {
  assert.match(await text(page, '#failure-rule'), /The rule: .+ \(Raft paper, /);
  const rows = await page.locator('#state .scrolls tbody tr').count();
  assert.ok(rows >= 3, `${rows} nodes`);
  assert.ok(await page.locator('#state .entry').count() > 0);
  const failing = await eventNumber(page);
  assert.ok((await text(page, '#failure-name')).includes(`after event ${failing}`));

  await page.keyboard.press('ArrowLeft');
  assert.ok(await eventNumber(page) < failing);
  await page.keyboard.press('f');
  assert.equal(await eventNumber(page), failing);
  await page.keyboard.press('c');
  const cause = await eventNumber(page);
  assert.ok(cause < failing);
  await page.locator('#event .event-link').last().click();
  assert.notEqual(await eventNumber(page), cause);
}));

test('the help of a failing test has the command that repeats it', () => open(pageOf('small-raft'), async (page) => {
  await page.click('#help');
  assert.match(await page.innerText('#replay_original code'), /^cd .+ && RAFT_SIM_SEED=0x\w+ cargo test/);
  assert.ok(await page.isHidden('#replay'));
}));

test('filters and the search leave only what is asked for', () => open(pageOf('small-raft'), async (page) => {
  const shown = async () => Number((await text(page, '#count')).match(/^(\d+) of/)[1]);
  const all = await shown();
  await page.keyboard.press('s');
  const inSlice = await shown();
  assert.ok(inSlice > 0 && inSlice <= all);
  await page.keyboard.press('s');
  await page.selectOption('#message', 'RequestVote');
  const votes = await shown();
  assert.ok(votes > 0 && votes < all);
  await page.selectOption('#message', '');
  await page.keyboard.press('/');
  await page.keyboard.type('no such words');
  assert.equal(await shown(), 0);
}));

test('the timeline zooms, and a click on it chooses an event', () => open(pageOf('small-raft'), async (page) => {
  const picture = () => page.evaluate(() => document.getElementById('canvas').toDataURL());
  await drawn(page);
  const whole = await picture();
  await page.keyboard.press('+');
  await drawn(page);
  assert.notEqual(await picture(), whole);
  await page.keyboard.press('0');
  await drawn(page);
  assert.equal(await picture(), whole);
  await page.click('#canvas', { position: { x: 90, y: 60 } });
  assert.ok(await eventNumber(page) < 3);
}));

test('a history that is not linearizable is shown as overlapping calls', () => open(pageOf('register-'), async (page) => {
  assert.equal(await page.locator('.call.misfit').count(), 1);
  assert.match(await text(page, '#calls'), /✗/);
  await page.click('.call.misfit');
  assert.ok(await eventNumber(page) > 0);
}));

test('a protocol that is no Raft shows what it says of itself', () => open(pageOf('clumsy'), async (page) => {
  assert.match(await text(page, '#state'), /has answered \d/);
  assert.equal(await page.locator('#state .role').count(), 0);
}));

/** Writes a page with other data, and returns its path. `change` changes the data. */
function changed(file, change) {
  const page = readFileSync(file, 'utf8');
  const data = unpack(JSON.parse(page.match(/<script type="application\/json" id="data">(.*?)<\/script>/s)[1]));
  change(data);
  return writePage(data);
}

test('two runs stand beside each other, at the event in which they differ first', () => {
  const file = changed(pageOf('small-raft'), (data) => {
    data.beside = structuredClone(data);
    data.beside.events[7].words = 'something else </script> happens';
  });
  return open(file, async (page) => {
    assert.match(await text(page, '#difference'), /differ first in event 7.*The other run: something else <\/script> happens/s);
    assert.equal(await eventNumber(page), 7);
    const other = page.frameLocator('#other');
    assert.match(await other.locator('#event-title').textContent(), /^Event 7 of/);
    assert.equal(await other.locator('.happened').textContent(), 'something else </script> happens');
    await page.click('#beside');
    assert.equal(await page.locator('#other').isVisible(), false);
  });
});

test('text with markup stays text, in light and dark', async () => {
  const markup = '<img src=x onerror="document.title=1"></script><script>document.title = 2</script>&amp;';
  const file = changed(pageOf('small-raft'), (data) => {
    data.title = data.note = data.failure.detail = markup;
    data.events.forEach((event) => Object.assign(event, { words: markup, changes: [markup] }));
  });
  for (const colorScheme of ['light', 'dark']) {
    await open(file, async (opened) => {
      for (const place of ['#title', '#note', '#failure-detail', '.happened']) {
        assert.equal(await text(opened, place), markup, place);
      }
      assert.equal(await opened.title(), markup);
      assert.equal(await opened.locator('img').count(), 0);
    }, { colorScheme });
  }
});

test('the page of a shrunk run is under 300 KB', () => {
  for (const name of ['small-raft', 'register-', 'clumsy']) assert.ok(readFileSync(pageOf(name)).length < 300_000, name);
});

test('an excerpt says what it leaves out, and shows the failure as the whole page does', () => open(pageOf('usurper'), async (page) => {
  const shown = () => Promise.all(['#failure', '#event-title', '#event', '#state'].map((part) => text(page, part)));
  assert.match(await text(page, '#excerpt'), /leaves out [\d,]+ events/);
  assert.ok(await page.isVisible('[data-sign=unfinished]'));
  assert.match(await text(page, '#unlisted'), /lacks [\d,]+ more/);
  await page.fill('#search', 'timer');
  const inExcerpt = await shown();
  await page.click('#excerpt a');
  await page.waitForURL(/whole.html#search=timer$/);
  assert.ok(await page.isHidden('#excerpt'));
  assert.deepEqual(inExcerpt, await shown());
}));
