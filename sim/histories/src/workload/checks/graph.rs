//! A dependency graph, and the search for its shortest cycle.
//!
//! A *hub* is an auxiliary node that connects many nodes to many others with few edges. A path from one node through
//! hubs to the next node is one [`Hop`]. A hop that leads back to the same node is ignored.

use std::ops::Range;

use super::index::{self, Row};

/// The search for a shorter cycle ends after it has followed this many edges.
const WORK: usize = 2_000_000;
const NONE: u32 = u32::MAX;

#[derive(Clone, Copy, Default)]
struct Edge {
    to: u32,
    reason: u32,
    /// The kind of dependency, as a mask with one bit set.
    kind: u8,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Hop {
    pub(super) from: u32,
    pub(super) to: u32,
    pub(super) kind: u8,
    /// The reason of the hop's last edge.
    pub(super) reason: u32,
}

/// The cycles that a search looks for. `kinds` has a bit for each kind of edge that they may contain.
#[derive(Clone, Copy)]
pub(super) struct Shape {
    pub(super) kinds: u8,
    pub(super) limit: Limit,
}

/// A limit for the hops of one kind.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Limit {
    None,
    /// No two of them follow each other.
    Apart(u8),
    /// There is exactly one. The search may miss such a cycle in a large graph.
    One(u8),
}

pub(super) struct Builder {
    nodes: u32,
    /// The number of nodes and hubs.
    all: u32,
    edges: Vec<(u32, Edge)>,
}

impl Builder {
    pub(super) fn new(nodes: usize) -> Self {
        Self { nodes: nodes as u32, all: nodes as u32, edges: Vec::new() }
    }

    pub(super) fn hub(&mut self) -> u32 {
        self.all += 1;
        self.all - 1
    }

    pub(super) fn link(&mut self, from: u32, to: u32, kind: u8, reason: u32) {
        if from != to {
            self.edges.push((from, Edge { to, reason, kind }));
        }
    }

    /// Links each of `nodes` to those that begin after its end. They are sorted by their beginning, and `span` returns both times.
    pub(super) fn link_by_time(&mut self, nodes: Range<u32>, span: &dyn Fn(u32) -> (u64, u64), kind: u8) {
        let beginnings: Vec<u64> = nodes.clone().map(|node| span(node).0).collect();
        // The hub of a node leads to that node and to all later ones.
        let hubs = self.all..self.all + nodes.len() as u32;
        self.all = hubs.end;
        for (node, hub) in nodes.zip(hubs.clone()) {
            let end = span(node).1;
            let later = hubs.start + beginnings.partition_point(|beginning| *beginning <= end) as u32;
            self.link(hub, node, kind, 0);
            [(hub, hub + 1), (node, later)]
                .into_iter()
                .filter(|(_, to)| *to < hubs.end)
                .for_each(|(from, to)| self.link(from, to, kind, 0));
        }
    }

    /// Replaces the node in each of the sorted `rows` by a new hub, which is reached from that node and from the
    /// earlier nodes of its group.
    pub(super) fn replace_by_hubs(&mut self, rows: &mut [Row], kind: u8) {
        for place in 0..rows.len() {
            let hub = self.hub();
            self.link(std::mem::replace(&mut rows[place].2, hub), hub, kind, 0);
            rows[..place].last().filter(|row| row.0 == rows[place].0).inspect(|row| self.link(row.2, hub, kind, 0));
        }
    }

    pub(super) fn build(&self) -> Graph {
        let mut starts = vec![0; self.all as usize + 1];
        self.edges.iter().for_each(|(from, _)| starts[*from as usize] += 1);
        (1..starts.len()).for_each(|node| starts[node] += starts[node - 1]);
        let mut edges = vec![Edge::default(); self.edges.len()];
        for (from, edge) in self.edges.iter().rev() {
            starts[*from as usize] -= 1;
            edges[starts[*from as usize] as usize] = *edge;
        }
        Graph { nodes: self.nodes, starts, edges }
    }
}

/// The searches work on *states*: twice the number of a node or hub, plus 1 after a hop of the [limited](Limit) kind.
pub(super) struct Graph {
    nodes: u32,
    /// For each node and hub, where its edges begin.
    starts: Vec<u32>,
    edges: Vec<Edge>,
}

impl Graph {
    fn edges_of(&self, state: u32) -> &[Edge] {
        &self.edges[self.starts[state as usize / 2] as usize..self.starts[state as usize / 2 + 1] as usize]
    }

    fn is_hub(&self, state: u32) -> bool {
        state / 2 >= self.nodes
    }

    /// The state after `edge`. `None` if `shape` does not allow it.
    fn follow(&self, state: u32, edge: Edge, shape: Shape) -> Option<u32> {
        let is_marked = state & 1 == 1;
        let is_marked = match shape.limit {
            _ if shape.kinds & edge.kind == 0 => return None,
            _ if self.is_hub(state) => is_marked,
            Limit::Apart(kind) | Limit::One(kind) if kind == edge.kind && is_marked => return None,
            Limit::Apart(kind) => kind == edge.kind,
            Limit::One(kind) => kind == edge.kind || is_marked,
            Limit::None => false,
        };
        Some(2 * edge.to + u32::from(is_marked))
    }

    /// For each state, its strongly connected component, by Tarjan's algorithm. `NONE` if the component has fewer than
    /// two nodes, and so no cycle.
    fn components(&self, shape: Shape) -> Vec<u32> {
        let states = 2 * (self.starts.len() - 1);
        // `lowest` is 0 before a state is visited, and `NONE` once it has its component.
        let (mut components, mut lowest) = (vec![NONE; states], vec![0; states]);
        let (mut open, mut path, mut visits) = (Vec::new(), Vec::<(u32, u32, u32)>::new(), 0);
        for root in (0..self.nodes).map(|node| 2 * node) {
            let mut next = (lowest[root as usize] == 0).then_some(root);
            loop {
                if let Some(state) = next.take() {
                    visits += 1;
                    lowest[state as usize] = visits;
                    open.push(state);
                    path.push((state, visits, 0));
                }
                let Some((state, visit, followed)) = path.last_mut() else { break };
                let (state, visit) = (*state, *visit);
                if let Some(edge) = self.edges_of(state).get(*followed as usize) {
                    // An edge to a new state is looked at again when the search comes back.
                    match self.follow(state, *edge, shape) {
                        Some(to) if lowest[to as usize] == 0 => next = Some(to),
                        to => {
                            lowest[state as usize] =
                                to.map_or(NONE, |to| lowest[to as usize]).min(lowest[state as usize]);
                            *followed += 1;
                        }
                    }
                    continue;
                }
                path.pop();
                if lowest[state as usize] == visit {
                    let first = open.iter().rposition(|other| *other == state).unwrap_or(0);
                    let mut nodes = open[first..].iter().filter(|state| !self.is_hub(**state)).map(|state| state / 2);
                    let has_cycle = nodes.next().is_some_and(|first| nodes.any(|node| node != first));
                    for member in open.drain(first..) {
                        (components[member as usize], lowest[member as usize]) =
                            (if has_cycle { state } else { NONE }, NONE);
                    }
                }
            }
        }
        components
    }

    pub(super) fn has_cycle(&self, shape: Shape) -> bool {
        self.components(shape).iter().any(|component| *component != NONE)
    }

    /// The shortest cycle of this shape. In a large graph, it is the shortest that is found within the limit of work.
    pub(super) fn shortest_cycle(&self, shape: Shape) -> Option<Vec<Hop>> {
        let is_one = matches!(shape.limit, Limit::One(_));
        let mut components = self.components(if is_one { Shape { limit: Limit::None, ..shape } } else { shape });
        if is_one {
            components.chunks_mut(2).for_each(|states| states[1] = states[0]);
        }
        let states = components.len();
        let (seen, came_by) = (vec![0; states], vec![Hop::default(); 2 * self.nodes as usize]);
        let mut search = Search { graph: self, shape, components, seen, round: 0, came_by, work: 0 };
        let mut best: Option<Vec<Hop>> = None;
        for start in (0..2 * self.nodes).step_by(if is_one { 2 } else { 1 }) {
            let longest = best.as_ref().map_or(usize::MAX, |best| best.len() - 1);
            if longest < 2 || search.work > WORK && (is_one || best.is_some()) {
                break;
            }
            if search.components[start as usize] != NONE {
                best =
                    search.cycle(start, start + u32::from(is_one), longest).map(|cycle| simple(cycle, shape)).or(best);
            }
        }
        best
    }
}

/// Breadth-first searches within components.
struct Search<'a> {
    graph: &'a Graph,
    shape: Shape,
    components: Vec<u32>,
    /// For each state, the last round that has reached it.
    seen: Vec<u32>,
    round: u32,
    /// For each state of a node, the hop by which the search reached it. The `from` and `to` of these hops are states.
    came_by: Vec<Hop>,
    work: usize,
}

impl Search<'_> {
    /// The shortest path from `start` to `goal`, if it has at most `longest` hops.
    fn cycle(&mut self, start: u32, goal: u32, longest: usize) -> Option<Vec<Hop>> {
        let mut reached = Vec::new();
        self.round += 1;
        self.expand(start, &mut reached);
        // A new round, because the way back to the start may pass the hubs that were just visited.
        self.round += 1;
        reached
            .iter()
            .chain((start != goal).then_some(&start))
            .for_each(|state| self.seen[*state as usize] = self.round);
        for _ in 1..longest {
            for state in std::mem::take(&mut reached) {
                self.expand(state, &mut reached);
                if self.seen[goal as usize] == self.round {
                    let first = Some(self.came_by[goal as usize]);
                    let hops = std::iter::successors(first, |hop| {
                        (hop.from != start).then(|| self.came_by[hop.from as usize])
                    });
                    let mut hops: Vec<Hop> =
                        hops.map(|hop| Hop { from: hop.from / 2, to: hop.to / 2, ..hop }).collect();
                    hops.reverse();
                    return Some(hops);
                }
            }
            if reached.is_empty() {
                break;
            }
        }
        None
    }

    /// Adds to `reached` the unvisited states that one hop leads to from `from`.
    fn expand(&mut self, from: u32, reached: &mut Vec<u32>) {
        let mut open = vec![from];
        while let Some(state) = open.pop() {
            for edge in self.graph.edges_of(state) {
                self.work += 1;
                let Some(to) = self.graph.follow(state, *edge, self.shape).filter(|to| to / 2 != from / 2) else {
                    continue;
                };
                if self.components[to as usize] != self.components[from as usize]
                    || self.seen[to as usize] == self.round
                {
                    continue;
                }
                self.seen[to as usize] = self.round;
                if self.graph.is_hub(to) {
                    open.push(to);
                } else {
                    self.came_by[to as usize] = Hop { from, to, kind: edge.kind, reason: edge.reason };
                    reached.push(to);
                }
            }
        }
    }
}

/// True if two hops of this kind follow each other.
pub(super) fn has_adjacent(cycle: &[Hop], kind: u8) -> bool {
    cycle.iter().zip(cycle.iter().cycle().skip(1)).any(|(one, next)| one.kind == kind && next.kind == kind)
}

/// Shortens `cycle` until it passes no node twice. A cycle that passes a node in both of its states consists of two
/// cycles, and one of them satisfies the limit.
fn simple(mut cycle: Vec<Hop>, shape: Shape) -> Vec<Hop> {
    let (Limit::Apart(kind) | Limit::One(kind)) = shape.limit else { return cycle };
    loop {
        let mut rows: Vec<Row> = (0..).zip(&cycle).map(|(place, hop)| (hop.from.into(), 0, place)).collect();
        index::sort(&mut rows);
        let Some([first, second]) = rows.array_windows().find(|[one, other]| one.0 == other.0) else { return cycle };
        let inner: Vec<Hop> = cycle.drain(first.2 as usize..second.2 as usize).collect();
        if !has_adjacent(&inner, kind) {
            cycle = inner;
        }
    }
}
