// The data of a run, and the state of the cluster after each event.

import { placeOf } from './list.js';

/** States are stored for every so many events, and computed from there for all others. */
const STORED_EVERY = 2000;
/** The number of colours for terms in the style sheet. */
const TERM_COLOURS = 8;

export const termColour = (term) => `term-${term % TERM_COLOURS}`;
/** The names of the hosts. Empty if the nodes have none. */
let names = [];
export const nodeName = (node) => names[node] ?? `n${node + 1}`;
/** The names of `nodes`, in order. Of more than seven, it names the first, and counts the others. */
export const nodeNames = (nodes) => (nodes.length > 7 ? `${nodeName(nodes[0])} and ${nodes.length - 1} more` : nodes.map(nodeName).join(' '));
export const clientName = (client) => `c${client + 1}`;

export class Run {
  constructor(data) {
    this.data = data;
    this.events = data.events;
    this.nodes = data.nodes;
    names = data.names ?? [];
    this.last = this.events.length - 1;
    // The page names events by their index in `events`. Readers see their numbers in the run, which are higher after a gap.
    // A gap stands for events that are left out, and has the number of the last of them.
    let number = -1;
    this.numbers = this.events.map((event) => (number += event.left_out ?? 1));
    this.gaps = [...this.events.keys()].filter((index) => this.events[index].kind === 'gap');
    for (const event of this.events) event.cause &&= this.indexOf(event.cause);
    this.slice = new Set(data.slice.map((event) => this.indexOf(event)));
    this.failure = data.failure && { ...data.failure, event: this.indexOf(data.failure.event) };
    // The first list has the sides of a contradiction, if the failure is one.
    this.sides = (data.contradiction?.nodes ?? []).map((node, place) => {
      const { event, says } = data.lists[0].rows[place];
      return { node, says, event: this.indexOf(event), letter: 'AB'[place] };
    });
    this.stored = [];
    this.roles = Array.from({ length: this.nodes }, () => []);
    // Roles that come from log lines are unknown until a node states one, and the term 0 is unknown too.
    this.hasFacts = Boolean(this.events[0]?.has_raft_facts);
    this.showsRoles = this.hasFacts || this.events.some((event) => event.states?.some((state) => state.role));
    // Some protocols have no disk, or do not say what is on it.
    this.showsDisk = this.events.some((event) => event.states?.some((state) => state.durable > 0));
    this.showsSnapshots = this.events.some((event) => event.states?.some((state) => state.snapshot > 0));
    this.walk();
  }

  /** The index of the event with this number in the run, or of the gap that stands for it. */
  indexOf(number) {
    return this.gaps.length ? placeOf(this.numbers, number) : number;
  }

  /** Goes through the whole run once: stores states, and collects the stretches in which a node stays as it is. */
  walk() {
    const cluster = this.start();
    const open = cluster.nodes.map(() => null);
    this.events.forEach((event, number) => {
      apply(cluster, event);
      if (number % STORED_EVERY === 0) {
        this.stored.push(copy(cluster));
      }
      if (number > 0 && event.kind !== 'gap' && !event.states?.some(changesLane)) return;
      cluster.nodes.forEach((node, index) => {
        const label = this.label(node);
        if (open[index]?.label === label) return;
        if (open[index]) Object.assign(open[index], { to: number, isOpen: false });
        const stripe = this.hasRole(node) && node.isUp && termColour(node.term);
        open[index] = { from: number, to: this.last, isOpen: true, stripe, label, short: this.short(node), look: look(node) };
        this.roles[index].push(open[index]);
      });
    });
  }

  start() {
    return { nodes: Array.from({ length: this.nodes }, newNode), blocked: [] };
  }

  /** True if the role of a node is known. */
  hasRole(node) {
    return this.hasFacts ? node.hasStated : this.showsRoles;
  }

  /** A term as text. */
  term(term) {
    return this.hasFacts && term === 0 ? '?' : String(term);
  }

  /** What the lane of a node says. */
  label(node) {
    if (!node.isUp) return 'down';
    const paused = node.isPaused ? 'paused, ' : '';
    if (!this.hasRole(node)) return paused + (node.status || 'up');
    return `${paused}${node.role}, term ${this.term(node.term)}`;
  }

  /** The same for a lane without much room. */
  short(node) {
    if (!node.isUp || !this.hasRole(node)) return '';
    return `${node.role[0].toUpperCase()}${this.term(node.term)}`;
  }

  /** The state of the cluster after an event. */
  stateAt(number) {
    const place = Math.floor(number / STORED_EVERY);
    const cluster = copy(this.stored[place]);
    for (let event = place * STORED_EVERY + 1; event <= number; event++) {
      apply(cluster, this.events[event]);
    }
    return cluster;
  }

  /** The events that an event has caused. */
  effects(number) {
    const effects = [];
    for (let event = number + 1; event <= this.last; event++) {
      if (this.events[event].cause === number && this.hasEffect(event)) effects.push(event);
    }
    return effects;
  }

  /** False for an outdated event that changes and logs nothing. It is listed only if its number is searched for. */
  hasEffect(number) {
    const { kind, changes, lines } = this.events[number];
    return kind !== 'lapses' || Boolean(changes ?? lines) || number === this.failure?.event;
  }
}

function newNode() {
  return {
    isUp: true, isPaused: false, role: 'follower', term: 0, vote: null, commit: 0, snapshot: 0,
    members: '', log: [], applied: 0, durable: 0, status: '', hasStated: false,
  };
}

/** True if a change in the state of a node can change the label of its lane. */
function changesLane(changes) {
  return (changes.role ?? changes.term ?? changes.status ?? changes.is_up ?? changes.is_paused) !== undefined;
}

/** How a lane is drawn. */
function look({ isUp, isPaused, role }) {
  if (!isUp) return 'down';
  return isPaused ? 'paused' : role || 'follower';
}

function copy({ nodes, blocked }) {
  return { nodes: nodes.map((node) => ({ ...node, log: node.log.slice() })), blocked };
}

/** Changes the state of the cluster as an event did. */
function apply(cluster, event) {
  for (const changes of event.states ?? []) {
    const node = cluster.nodes[changes.node];
    if (event.kind === 'gap') {
      // A gap has the whole state of each node.
      Object.assign(node, newNode(), { log: (changes.terms ?? []).flatMap(([term, count]) => Array(count).fill(term)) });
    } else if (changes.is_up === true) {
      // A node that starts has forgotten everything that is not on its disk.
      Object.assign(node, { role: 'follower', term: 0, vote: null, commit: 0, snapshot: 0, log: [], status: '' });
      node.hasStated = false;
    }
    if (changes.role !== undefined) node.hasStated = changes.role !== '';
    if (changes.term !== undefined && changes.term !== node.term) node.vote = null;
    for (const [from, terms] of changes.logs ?? []) {
      node.log.length = Math.min(node.log.length, from - 1);
      node.log.push(...terms);
    }
    for (const field in changes) {
      if (field in node) node[field] = changes[field];
    }
    node.isUp = changes.is_up ?? node.isUp;
    node.isPaused = node.isUp && (changes.is_paused ?? node.isPaused);
  }
  if (event.blocked) cluster.blocked = event.blocked;
}
