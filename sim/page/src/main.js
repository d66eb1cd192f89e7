// Puts the page together: the parts show one current event, which buttons, keys and clicks change.

import { addressWriter, followAddress, fragmentOf, numberIn } from './address.js';
import { firstDifference, inWords, pageWith } from './beside.js';
import { callsView } from './calls.js';
import { diagnosisView } from './diagnosis.js';
import { byId, element, refill } from './dom.js';
import { eventDetails } from './event.js';
import { eventNamed, passing } from './filters.js';
import { EventList, placeOf } from './list.js';
import { Run, nodeName } from './run.js';
import { activeFaults, blockedLinks, showState } from './state.js';
import { loadView, storyView } from './story.js';
import { Timeline } from './timeline.js';
import { unpack } from './unpack.js';
import { counted, grouped, inMs } from './words.js';

const run = new Run(unpack(JSON.parse(byId('data').textContent)));
const { data, events, failure } = run;
const untouched = data.beside ? document.documentElement.cloneNode(true) : null;
// The page of the other run is told where the difference is.
const difference = data.beside ? firstDifference(events, data.beside.events) : data.difference;
/** What the other run does there, in words. */
const comparison = data.beside ? inWords(data.beside.events[difference]) : data.comparison;

/** The events that pass the filters, in order. */
let shown = [];
let current = 0;
/** The last log index in the table of nodes, once the user has chosen one. */
let logsUntil;

/** The event at which the page opens, unless its address names another. */
const opening = Math.min(difference ?? failure?.event ?? 0, run.last);
const saveView = addressWriter(view);

run.difference = difference;
const timeline = new Timeline(run, byId('canvas'), byId('missing'), choose, saveView);
const list = new EventList(run, byId('list'), choose);

// ---- The head of the page ----

document.title = data.title;
byId('title').textContent = data.title;
byId('note').textContent = data.note || (failure ? '' : 'Nothing was violated in this run.');
const command = (text) => `${data.change_of_folder ?? ''}${text}`;
for (const id of ['replay', 'replay_original']) {
  byId(id).hidden = !data[id];
  byId(id).querySelector('code').textContent = command(data[id]);
}
if (failure) {
  byId('failure').hidden = false;
  byId('failure-name').textContent = `${failure.checker} (${failure.kind}) after event ${data.failure.event}, at ${failure.virtual_ms} ms`;
  byId('failure-detail').textContent = failure.detail;
  const reference = failure.reference ? ` (${failure.reference})` : '';
  byId('failure-rule').textContent = failure.rule ? `The rule: ${failure.rule}${reference}.` : '';
  byId('diagnosis').append(...diagnosisView(run, choose));
}
const unfinished = timeline.writes.some((write) => write.isUnfinished);
const signs = { slice: run.slice.size, unfinished, writes: timeline.writes.length, cuts: timeline.cuts.length, roles: run.showsRoles };
for (const sign of document.querySelectorAll('[data-sign]')) sign.hidden = !signs[sign.dataset.sign];
if (data.puzzle) {
  byId('calls').hidden = false;
  byId('calls').append(...callsView(data.puzzle, run.numbers.at(-1), (number) => choose(run.indexOf(number))));
}

if (data.load) {
  byId('overview').hidden = false;
  byId('story').hidden = !data.story;
  if (data.story) byId('story').append(...storyView(data.story, (number) => choose(run.indexOf(number))));
  byId('load').append(...loadView(data.load, failure?.virtual_ms));
}

const leftOut = run.gaps.reduce((sum, gap) => sum + events[gap].left_out, 0);
if (leftOut) {
  byId('excerpt').hidden = false;
  byId('excerpt').append(`To stay small, this page leaves out ${counted(leftOut, 'event')}. It has the start of `
    + 'the run, its last faults, the last events that led to the failure, and the end. ', ...wayToAllEvents());
}

function wayToAllEvents() {
  // That page has its events at other places, so it gets the view without the zoom.
  const keepView = ({ target }) => {
    target.href = data.whole + fragmentOf({ ...view(), spacing: '', from: '', to: '' });
  };
  const link = element('a', { href: data.whole, onclick: keepView }, data.whole);
  if (data.whole) return [link, ' in this folder has all events.'];
  if (data.replay) return ['For all events, run ', element('code', {}, `${command(data.replay)} --html whole.html`)];
  return ['trace.jsonl in this folder has more events. For all of them, pass tape.json to sim::record_tape.'];
}

if (comparison) {
  byId('difference').hidden = false;
  byId('difference').append(...(difference === null ? ['Both runs are the same.'] : [
    element('p', {}, element('b', {}, `The runs differ first in event ${difference}.`)),
    element('p', {}, `This run: ${inWords(events[difference])}`),
    element('p', {}, `The other run: ${comparison}`),
  ]));
}

// ---- The current event ----

/** Shows an event in all parts of the page. */
function choose(event) {
  current = Math.max(0, Math.min(event, run.last));
  byId('state-event').textContent = run.numbers[current];
  showLogsUntil(logsUntil);
  byId('links').textContent = blockedLinks(run.stateAt(current));
  byId('faults').textContent = activeFaults(timeline.faults, current);
  showTitle();
  refill(byId('event'), ...eventDetails(run, current, choose));
  timeline.show(current);
  list.show(current);
}

function showTitle() {
  byId('event-title').textContent = `Event ${run.numbers[current]} of ${run.numbers.at(-1)}, `
    + `at ${inMs(events[current].at)} ms` + (shown[placeOf(shown, current)] === current ? '' : ' (not in the list)');
}

function showLogsUntil(until) {
  logsUntil = until;
  showState(byId('state'), run, current, until, showLogsUntil);
  saveView();
}
addEventListener('resize', () => showLogsUntil(logsUntil));

/** Goes so many events forwards or backwards, among those that pass the filters. */
function step(by) {
  const place = placeOf(shown, current);
  const isShown = shown[place] === current;
  const next = by > 0 && !isShown ? place : place + by;
  if (shown[next] !== undefined) choose(shown[next]);
}

/** Goes forwards (1) or backwards (-1) by a twentieth of the events that pass the filters. */
function leap(direction) {
  const place = placeOf(shown, current) + direction * Math.ceil(shown.length / 20);
  choose(shown[Math.max(0, Math.min(place, shown.length - 1))] ?? current);
}

// ---- Filters ----

function addOptions(id, names) {
  byId(id).append(...names.map((name) => element('option', { value: name }, name)));
  byId(id).closest('label').hidden = names.length === 0;
}

const FIELDS = ['node', 'message', 'key', 'search'];
const withEffect = events.filter((event, index) => event.kind !== 'gap' && run.hasEffect(index)).length;

function filters() {
  return { slice: byId('only-slice').checked ? '1' : '',
    ...Object.fromEntries(FIELDS.map((id) => [id, byId(id).value])) };
}

/** A filter that is missing in `values`, or that this run has no option for, is switched off. */
function setFilters(values) {
  byId('only-slice').checked = Boolean(values.slice) && run.slice.size > 0;
  for (const id of FIELDS) {
    byId(id).value = values[id] ?? '';
    if (byId(id).selectedIndex === -1) byId(id).value = '';
  }
  filter();
}

function filter() {
  shown = passing(run, filters());
  const isAll = !Object.values(filters()).some(Boolean);
  const passes = new Set(isAll ? [] : shown);
  timeline.isShown = (event) => isAll || passes.has(event);
  const count = shown.filter((event) => events[event].kind !== 'gap').length;
  const outdated = events.length - run.gaps.length - withEffect;
  byId('count').textContent = `${grouped(count)} of ${counted(withEffect, 'event')}`;
  byId('unlisted').textContent = [
    leftOut && `This page lacks ${grouped(leftOut)} more, which no filter or search finds.`,
    outdated && `Not listed: ${counted(outdated, 'outdated event')} without any effect.`,
  ].filter(Boolean).join(' ');
  byId('clear').hidden = isAll;
  list.setEvents(shown);
  list.show(current);
  showTitle();
  timeline.draw();
  saveView();
}

const valuesOf = (field) => [...new Set(events.map((event) => event[field]))].filter((value) => value !== undefined);
addOptions('node', Array.from({ length: run.nodes }, (_, node) => nodeName(node)));
addOptions('message', valuesOf('message').sort());
addOptions('key', valuesOf('key').sort((one, other) => one - other).map(String));
byId('only-slice').closest('label').hidden = run.slice.size === 0;
for (const id of ['node', 'message', 'key', 'only-slice']) byId(id).addEventListener('change', filter);
byId('search').addEventListener('input', filter);

// ---- Buttons and keys ----

byId('even').addEventListener('change', () => {
  timeline.setEven(byId('even').checked);
  timeline.show(current);
});

// The frame has the other run, or the run before it was shrunk.
const nameOfOther = data.beside ? 'the other run' : 'the run before shrinking';
function showOther(isShown) {
  const frame = byId('other');
  if (isShown && data.beside) {
    frame.srcdoc ||= pageWith(untouched, { ...data.beside, difference, comparison: inWords(events[difference]) });
  } else if (isShown) {
    frame.src ||= data.original;
  }
  frame.hidden = !isShown;
  document.body.classList.toggle('two', isShown);
  byId('beside').textContent = `${isShown ? 'Hide' : 'Show'} ${nameOfOther}`;
  // The tables have another width now.
  showLogsUntil(logsUntil);
}
byId('beside').hidden = !data.original && !data.beside;
byId('beside').addEventListener('click', () => {
  showOther(byId('other').hidden);
  // In a narrow window, it is below this run.
  if (byId('other').offsetTop > 0) byId('other').scrollIntoView();
});

const actions = {
  previous: () => step(-1),
  next: () => step(1),
  'zoom-in': () => timeline.zoomBy(2),
  'zoom-out': () => timeline.zoomBy(0.5),
  'zoom-all': () => timeline.showAll(),
  clear: () => setFilters({}),
  help: () => {
    byId('help-text').showModal();
    byId('help-start').focus();
  },
};
for (const [id, action] of Object.entries(actions)) byId(id).addEventListener('click', action);

const keys = {
  ArrowLeft: ({ shiftKey }) => (shiftKey ? timeline.scrollBy(-0.25) : step(-1)),
  ArrowRight: ({ shiftKey }) => (shiftKey ? timeline.scrollBy(0.25) : step(1)),
  p: () => leap(-1),
  n: () => leap(1),
  Home: () => choose(shown[0] ?? current),
  End: () => choose(shown.at(-1) ?? current),
  '+': actions['zoom-in'],
  '=': actions['zoom-in'],
  '-': actions['zoom-out'],
  0: actions['zoom-all'],
  '?': actions.help,
  c: () => events[current].cause !== undefined && choose(events[current].cause),
  e: () => run.effects(current).length && choose(run.effects(current)[0]),
  f: () => failure && choose(failure.event),
  s: () => !byId('only-slice').closest('label').hidden && byId('only-slice').click(),
  '/': () => byId('search').focus(),
};
byId('search').addEventListener('keydown', ({ key, target }) => {
  if (key === 'Enter') {
    choose(eventNamed(run, target.value) ?? shown[placeOf(shown, current + 1)] ?? shown[0] ?? current);
  } else if (key === 'Escape') {
    setFilters({ ...filters(), search: '' });
    target.blur();
  }
});
document.addEventListener('keydown', (press) => {
  const needsKeys = press.target.matches('input[type=search], select, .scrolls');
  const action = keys[press.key];
  if (!action || needsKeys || press.ctrlKey || press.metaKey || press.altKey || byId('help-text').open) return;
  press.preventDefault();
  action(press);
});

// ---- The address ----

/** What the page shows, as texts. Those that are as in a page without an address are empty. */
function view() {
  const [from, to] = timeline.range()?.map((end) => String(Number(end.toFixed(5)))) ?? [];
  const hasOther = !byId('other').hidden;
  return {
    event: current === opening ? '' : String(run.numbers[current]),
    ...filters(),
    spacing: timeline.isEven === timeline.isUsuallyEven ? '' : timeline.isEven ? 'even' : 'time',
    from,
    to,
    logs: logsUntil === Infinity ? 'last' : String(logsUntil ?? ''),
    other: hasOther === Boolean(data.beside) ? '' : hasOther ? 'shown' : 'hidden',
  };
}

/** The reverse of `view`. It ignores texts that make no sense. */
function showView(wanted) {
  const [event, from, to, logs] = [wanted.event, wanted.from, wanted.to, wanted.logs].map(numberIn);
  logsUntil = wanted.logs === 'last' ? Infinity : logs && Math.floor(logs);
  showOther(data.beside ? wanted.other !== 'hidden' : Boolean(data.original) && wanted.other === 'shown');
  byId('even').checked = wanted.spacing === 'even' || (timeline.isUsuallyEven && wanted.spacing !== 'time');
  timeline.setEven(byId('even').checked);
  setFilters(wanted);
  choose(event === undefined ? opening : run.indexOf(Math.floor(event)));
  if (from < to) timeline.showRange([from, to]);
}

followAddress(showView);
