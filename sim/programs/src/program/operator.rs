//! The operator of a `Test`, who removes servers from their cluster and adds them again.

use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use super::Node;
use super::hosts::{Start, TIMEOUTS_IN_CHECK};
use super::script::{host_count, may_go_on};
use sim_engine::simulator::subject::System;

/// The operator leaves at least so many voters.
const FEWEST_VOTERS: usize = 2;

/// What an operator asks for: that one server becomes a voter, or stops being one.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Change {
    /// The number in the name of that server's host.
    pub host: u8,
    /// True if it is to become a voter.
    pub joins: bool,
    /// The numbers of all voters afterwards, if every earlier change has taken effect.
    pub voters: Vec<u8>,
}

struct Operator<'a> {
    node: &'a Node<System>,
    change: &'a dyn Start<Change>,
    timeout: Duration,
    /// The voters that it has asked for, and those of them that have certainly joined.
    wanted: Vec<u8>,
    certain: Vec<u8>,
    /// The hosts for which a removal has failed. It may still take effect at any time.
    endangered: Vec<u8>,
}

impl Operator<'_> {
    async fn ask(&mut self, host: u8, joins: bool) -> Result<(), String> {
        self.wanted.retain(|voter| *voter != host);
        self.certain.retain(|voter| *voter != host);
        if joins {
            self.wanted.insert(self.wanted.partition_point(|voter| *voter < host), host);
        }
        let (change, limit) = (Change { host, joins, voters: self.wanted.clone() }, TIMEOUTS_IN_CHECK * self.timeout);
        let failed = |why| format!("it cannot {} the server {host}: {why}", if joins { "add" } else { "remove" });
        match self.node.timeout(limit, self.change.start(change)).await {
            Ok(result) => result.map_err(|error| failed(error.text))?,
            Err(_) => return Err(failed(format!("its call does not end within {limit:?}"))),
        }
        self.certain.extend(joins.then_some(host));
        Ok(())
    }

    /// Never returns.
    async fn change_at_random(&mut self, hosts: u8) {
        let mut failed = Vec::new();
        loop {
            // A change right after one that has failed may meet that one, or a leader that has just won.
            let longest_ns = self.timeout.as_nanos() as u64 * [0, 1, 4][self.node.random(0..3) as usize];
            self.node.sleep(self.timeout / 16 + Duration::from_nanos(self.node.random(0..longest_ns + 1))).await;
            let may_change = |host: &u8| !self.certain.contains(host) || self.certain.len() > FEWEST_VOTERS;
            let possible = Vec::from_iter((1..=hosts).filter(may_change));
            let Some(&host) = possible.get(self.node.random(0..possible.len().max(1) as u64) as usize) else {
                continue;
            };
            // After a failed call, either change may be the one that changes something.
            let joins = match failed.contains(&host) {
                true => self.node.random(0..2) == 0,
                false => !self.certain.contains(&host),
            };
            let has_failed = self.ask(host, joins).await.is_err();
            failed.retain(|other| *other != host);
            failed.extend(has_failed.then_some(host));
            if has_failed && !joins && !self.endangered.contains(&host) {
                self.endangered.push(host);
            }
        }
    }
}

/// Changes the members among the hosts of `role` until the faults end, and then adds all of them.
pub(super) async fn operate(node: &Node<System>, role: &str, change: &dyn Start<Change>, timeout: Duration) {
    let hosts = host_count(role);
    let all = Vec::from_iter(1..=hosts);
    let mut operator = Operator { node, change, timeout, wanted: all.clone(), certain: all, endangered: Vec::new() };
    node.show(|shown| shown.0 = Some("it has not added all servers yet".to_owned()));
    {
        let (mut faults_end, mut changes) = (pin!(may_go_on()), pin!(operator.change_at_random(hosts)));
        std::future::poll_fn(|context| match faults_end.as_mut().poll(context) {
            Poll::Pending => changes.as_mut().poll(context),
            ready => ready,
        })
        .await;
    }
    // Those that are certain come last: a removal that has timed out may still take effect.
    let (certain, others): (Vec<u8>, Vec<u8>) = (1..=hosts).partition(|host| operator.certain.contains(host));
    let (mut due, mut pause) = ([others, certain].concat(), timeout);
    while !due.is_empty() {
        for host in due {
            while let Err(problem) = operator.ask(host, true).await {
                node.show(|shown| shown.0 = Some(problem));
                node.sleep(timeout / 4).await;
            }
        }
        node.show(|shown| shown.0 = None);
        node.sleep(pause).await;
        // A lost request is sent again after ever longer pauses too.
        (due, pause) = (operator.endangered.clone(), 2 * pause);
    }
}
