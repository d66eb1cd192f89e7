// What a reader can learn from a page, on small runs that are written out here. These tests need no cargo.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventNumber, lastPicture, listed, open, text, writePage } from './opening.mjs';

/** A run of two nodes. `events` follow event 0, one each millisecond, and the last of them fails. */
function runOf(events, detail = 'something is wrong') {
  const start = { kind: 'begins', states: [{ node: 0, role: 'candidate', term: 1 }] };
  return {
    title: 'a run', note: '', replay: '', nodes: 2, slice: [],
    failure: { checker: 'rule', kind: 'safety', event: events.length, virtual_ms: events.length, detail },
    events: [start, ...events].map((event, number) => ({ at: number * 1e6, kind: 'timer', words: `step ${number}`, ...event })),
  };
}

const openRun = (run, use, options) => open(writePage(run), use, options);

test('the state shows what an event changed, and the configuration of each node', () => openRun(runOf([
  { states: [{ node: 0, snapshot: 10, members: '{n1}' }, { node: 1, members: '{n2} with {n1}' }] },
  { states: [{ node: 0, snapshot: 5 }] },
]), async (page) => {
  assert.equal(await text(page, '#state mark'), '10→5');
  assert.match(await text(page, '#state'), /of n1: \{n1\}.*of n2: joint, .*\{n2\} \(new\) and \{n1\} \(old\)/);
}));

test('log lines are shown as text, and can be searched', () => openRun(runOf([
  { lines: ['n1 WARN vote: <img src=x onerror=alert(1)> needle\nsecond line'] },
  {},
]), async (page) => {
  await page.fill('#search', 'needle');
  await page.press('#search', 'Enter');
  assert.equal(await eventNumber(page), 1);
  assert.equal(await text(page, '#event .log'), 'n1 WARN vote: <img src=x onerror=alert(1)> needle\nsecond line');
  assert.equal(await page.locator('img').count(), 0);
}));

test('a long log opens at the entry at fault, and keys reach the others', () => openRun(
  runOf([{ states: [{ node: 0, logs: [[1, Array(100).fill(1)]] }] }], 'n1 lost entry 40'),
  async (page) => {
    assert.match(await text(page, '#state'), /Entries 36 to 45 of 100/);
    await page.press('#log-earlier', 'Enter');
    await page.keyboard.press('Enter');
    assert.match(await text(page, '#state'), /Entries 16 to 25 of 100/);
  },
));

test('the timeline names messages, answers, stalls, operations and the failure', () => openRun(runOf([
  { kind: 'ask', request: [0, 0], words: 'c1 asks n1  get' },
  { kind: 'fault', fault: 0, lasts: 9e6, stalls: [1], words: 'FAULT a stall' },
  { kind: 'operation', words: 'OPERATION ──▶ n1  add n2' },
  { kind: 'answer', request: [0, 0], words: 'c1 ◀──  7' },
  { kind: 'delivery', cause: 3, link: [1, 0], message: 'Reply', words: 'n2 ──▶ n1  vote granted t1' },
]), async (page) => {
  const { texts } = await lastPicture(page);
  for (const words of ['get → 7', 'disk stalled', '▼ add n2', 'vote granted t1', '✗ failure']) {
    assert.ok(texts.includes(words), `${words} in ${texts}`);
  }
  assert.equal(await text(page, '#faults'), 'Faults now: a stall');
  assert.match(await text(page, '#event'), /Caused 2.000 ms earlier/);
}));

test('a run of 100,000 events draws few lines and rows at every zoom', () => {
  const events = Array.from({ length: 100_000 }, (_, cause) =>
    (cause % 100 ? { kind: 'delivery', cause, link: [0, 1], message: 'Ping' } : { kind: 'ask', request: [0, cause] }));
  return openRun({ ...runOf(events), slice: [...events.keys()] }, async (page) => {
    for (let zoom = 0; zoom < 20; zoom++) {
      assert.ok((await lastPicture(page)).lines < 5000, `zoom ${zoom}`);
      await page.keyboard.press('+');
    }
    assert.ok(await page.locator('#list .row').count() < 30);
  });
});

test('the call at fault and all labels are visible, also in a narrow window', () => {
  const call = (place) => ({ client: 0, called: { event: 0 }, returned: { event: 1 }, what: 'put <1-1>', answer: 'done', place });
  const calls = [{ ...call(null), is_misfit: true }, ...Array.from({ length: 40 }, (_, place) => call(place))];
  return openRun({ ...runOf([{}]), puzzle: { key: 0, calls } }, async (page) => {
    assert.equal(await page.locator('.call.misfit').count(), 1);
    assert.ok((await page.locator('.call-words').first().boundingBox()).x > 0);
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 380);
  }, { viewport: { width: 380, height: 700 } });
});

test('the timelines of two runs stand side by side', () => openRun({ ...runOf([{}]), beside: runOf([{}, {}]) }, async (page) => {
  const other = await page.frameLocator('#other').locator('#canvas').boundingBox();
  const own = await page.locator('#canvas').boundingBox();
  assert.ok(other.x > page.viewportSize().width / 2 && Math.abs(own.y - other.y) < 50);
}));

test('keys alone reach every part of a run', () => openRun(
  runOf(Array.from({ length: 99 }, (_, cause) => ({ cause, words: `step  ${cause + 1}` }))),
  async (page) => {
    const after = async (...keys) => {
      for (const key of keys) await page.keyboard.press(key);
      return eventNumber(page);
    };
    assert.equal(await after('Home', 'n', 'n', 'p'), 5);
    assert.equal(await after('End', '+', '+'), 99);
    const { texts } = await lastPicture(page);
    assert.equal(await after('Shift+ArrowLeft'), 99);
    assert.notDeepEqual((await lastPicture(page)).texts, texts);
    await page.focus('.event-link');
    assert.equal(await after('Enter', 'Tab', 'Enter'), 97);
    assert.equal(await after('/', ...'step 42', 'Enter'), 42);
  },
));

const bucket = (answered) => ({ answered, given_up: 1, total_ns: answered * 2e6, longest_ns: answered * 9e6 });
const ofServers = {
  ...runOf([{}, {}, {}]),
  story: [
    { event: 1, at_ns: 1e6, kind: 'line', text: 'n1: <img src=x onerror=alert(1)>' },
    { event: 3, at_ns: 3e6, kind: 'failure', text: 'n1 answers c1: Get k0 ─▶ nothing' },
  ],
  load: { bucket_ns: 1e9, buckets: Array.from({ length: 120 }, (_, place) => bucket(place * 1000)), faults: [[2e9, 9e9, 'a pause']] },
};

test('the story of real servers is text, and leads to its events', () => openRun(ofServers, async (page) => {
  assert.match(await text(page, '#story'), /1\.000n1: <img src=x.*3\.000✗ n1 answers c1/);
  await page.click('#story button');
  assert.equal(await eventNumber(page), 1);
}));

test('the plots shade the faults, and their labels do not overlap', () => openRun(ofServers, async (page) => {
  assert.equal(await page.locator('#load .shade').count(), 2);
  const boxes = await page.$$eval('#load text', (labels) => labels.map((label) => label.getBoundingClientRect().toJSON()));
  const overlap = (one, other) => one.left < other.right && other.left < one.right && one.top < other.bottom && other.top < one.bottom;
  assert.ok(boxes.length > 10);
  assert.deepEqual(boxes.filter((one, place) => boxes.slice(place + 1).some((other) => overlap(one, other))), []);
}));

test('facts show only the roles and terms that lines have stated, and quoted lines stay text', () => {
  const line = '| n1 at 1 ms: <img src=x onerror=alert(1)> raft-fact: leader term=2 :end';
  const run = runOf([{ states: [{ node: 0, role: 'leader', term: 2, logs: [[1, [0, 2]]] }] }], `two leaders\n${line}`);
  run.events[0].has_raft_facts = true;
  return openRun(run, async (page) => {
    assert.deepEqual(await page.locator('#state .role').allTextContents(), ['leader']);
    assert.deepEqual(await page.locator('#state td .entry').allTextContents(), ['?', '2']);
    assert.equal(await page.locator('img').count(), 0);
    assert.ok((await page.locator('body').innerText()).includes(line));
  });
});

const pings = (count) => Array.from({ length: count }, (_, cause) =>
  ({ kind: 'delivery', cause, link: [0, 1], message: 'Ping' }));

test('a storm of messages is drawn from its beginning, and the picture says what it leaves out', () => {
  const run = runOf(pings(20_000));
  return openRun({ ...run, slice: [...run.events.keys()].filter((event) => event % 5 === 0) }, async (page) => {
    assert.equal(new Set((await lastPicture(page)).arrowsAt.map((x) => Math.floor(x / 100))).size, 13);
    assert.match(await text(page, '#missing'), /sample of [\d,]+ of 20,000 messages/);
    await page.check('#only-slice');
    await lastPicture(page);
    assert.match(await text(page, '#missing'), /filters hide 16,000 messages/);
    await page.click('#clear');
    assert.equal(await text(page, '#count'), '20,001 of 20,001 events');
  });
});

test('the page counts the clients, faults and events that it does not show', () => openRun(runOf([
  ...Array.from({ length: 10 }, (_, client) => ({ kind: 'ask', request: [client, 0] })),
  ...Array.from({ length: 5 }, (_, fault) => ({ kind: 'fault', fault })),
  { kind: 'lapses' },
  { kind: 'lapses', changes: ['n1 starts'] },
  {},
]), async (page) => {
  await lastPicture(page);
  assert.match(await text(page, '#missing'), /no room for 1 fault\..*no room for 2 clients/);
  assert.match(await text(page, '#unlisted'), /1 outdated event /);
  assert.deepEqual((await listed(page)).slice(-3), [15, 17, 18]);
  await page.fill('#search', '#16');
  assert.deepEqual(await listed(page), [16]);
}));

test('the last of very many events can be reached in the list', () => {
  const run = runOf([]);
  const packed = { values: [['at', 'kind', 'words'], 'timer'], events: Array(400_000).fill([-1, 0, -2, -2]) };
  return openRun({ ...run, ...packed }, async (page) => {
    await page.keyboard.press('End');
    const [row, list] = await Promise.all(['#list .current', '#list'].map((part) => page.locator(part).boundingBox()));
    assert.equal(await text(page, '#list .current .number'), '399999');
    assert.ok(row.y >= list.y && row.y + row.height <= list.y + list.height + 1);
  });
});

test('an address with nonsense shows the run, and its markup stays text', () => openRun(runOf(pings(9)), async (page) => {
  const markup = '<img src=x onerror=alert(1)>';
  const go = async (fragment) => {
    await page.evaluate((hash) => { location.hash = hash; }, fragment);
    await lastPicture(page);
  };
  for (const value of [markup, '-1', '1e99', '2.5', '%']) {
    await go(['event', 'node', 'message', 'from', 'logs', 'other', 'spacing'].map((name) => `${name}=${value}&`)
      .join('') + 'to=3');
    assert.equal(await text(page, '#count'), '10 of 10 events', value);
    assert.ok((await listed(page)).includes(await eventNumber(page)), value);
  }
  await go(`event=4&search=${markup}`);
  assert.deepEqual([await eventNumber(page), await page.inputValue('#search'), await page.locator('img').count()],
    [4, markup, 0]);
}));

test('the diagnosis has the notes and warnings of the text, as text', () => {
  const markup = '<img src=x onerror=alert(1)>';
  const lists = [{ title: 'These repeat', left_out: 3, rows: [{ event: 1, says: markup }] }];
  const notes = `\nWhat the tasks wait for: ${markup}`;
  return openRun({ ...runOf([{}, {}]), lists, notes, warnings: 'Warning: a hint.' }, async (page) => {
    assert.match(await text(page, '#diagnosis'), /without 3 earlier rows.*<img.*Warning: a hint.*tasks wait for: <img/);
    await page.click('#diagnosis button');
    assert.deepEqual([await eventNumber(page), await page.locator('img').count()], [1, 0]);
  });
});
