use super::*;

const CLUSTER: ClusterId = ClusterId(7);

fn file(addresses: &[(u64, &str)]) -> BTreeMap<u64, String> {
    addresses.iter().map(|(server, address)| (*server, (*address).to_owned())).collect()
}

fn registry() -> Registry {
    let mut registry = Registry::new(1, DirectoryId(11), vec![1, 2], 0, &BTreeMap::new());
    registry.begin(RunId(1), file(&[(1, "a:1"), (2, "a:2")]));
    registry
}

fn lineage(directory: u64, number: u64, run: u64, earlier_runs: impl IntoIterator<Item = u64>) -> Lineage {
    Lineage {
        start: Start { directory: DirectoryId(directory), number, run: RunId(run) },
        earlier_runs: earlier_runs.into_iter().map(RunId).collect(),
        last_counts: BTreeMap::new(),
    }
}

fn identity(directory: u64, number: u64, run: u64) -> Identity {
    let lineages = BTreeMap::new();
    Identity {
        cluster: Some(CLUSTER),
        // Runs are numbered as they follow each other on the directory.
        lineage: lineage(directory, number, run, 1..run),
        joined: 0,
        has_data: true,
        has_had_leader: false,
        lineages,
    }
}

/// A server of [`CLUSTER`] that has met server 2 at its third start.
fn acquainted() -> Registry {
    let mut registry = registry();
    registry.set_cluster(CLUSTER);
    registry.remember(2, &identity(22, 3, 5));
    registry
}

#[test]
fn a_late_greeting_from_before_a_peer_had_data_changes_nothing() {
    let (mut registry, late) = (acquainted(), Identity { cluster: None, has_data: false, ..identity(22, 3, 5) });
    assert_eq!(registry.judge(2, &late, true), Ok(()));
    assert!(!registry.remember(2, &late));
    let emptied = Identity { lineage: lineage(23, 1, 9, []), ..late };
    assert_eq!(registry.judge(2, &emptied, true), Err(Objection::EmptyDirectory));
}

#[test]
fn a_registry_comes_back_from_its_text() {
    let registry = acquainted();
    assert_eq!(Registry::from_json(1, &registry.to_json()), Ok(registry.clone()));
    assert!(Registry::from_json(2, &registry.to_json()).unwrap_err().contains("server 1"));
    let newer = registry.to_json().replace("\"format\": 2", "\"format\": 6");
    assert!(Registry::from_json(1, &newer).unwrap_err().contains("format 6"));
}

#[test]
fn an_address_in_the_file_wins_only_after_it_was_changed() {
    let mut registry = registry();
    assert!(registry.introduce(5, 2, "moved:2"));
    registry.begin(RunId(2), file(&[(1, "a:1"), (2, "a:2")]));
    assert_eq!(registry.addresses()[&2], "moved:2", "the file is older than the entry");
    registry.begin(RunId(3), file(&[(1, "a:1"), (2, "b:2")]));
    assert_eq!(registry.addresses()[&2], "b:2", "somebody has changed the file");
    assert!(!registry.introduce(5, 2, "moved:2"), "the log is replayed after a restart");
    assert_eq!(registry.addresses()[&2], "b:2");
    assert!(registry.introduce(9, 2, "moved:2"), "an operator has named the address again");
}

#[test]
fn addresses_in_the_log_of_an_older_version_give_way_to_the_file() {
    let in_log = file(&[(2, "log:2"), (3, "log:3")]);
    let mut registry = Registry::new(1, DirectoryId(11), vec![1], 9, &in_log);
    registry.begin(RunId(1), file(&[(1, "a:1"), (2, "a:2")]));
    assert_eq!(*registry.addresses(), file(&[(1, "a:1"), (2, "a:2"), (3, "log:3")]));
    assert!(!registry.introduce(4, 2, "log:2"));
}

#[test]
fn a_snapshot_brings_only_the_addresses_that_are_news() {
    let mut registry = registry();
    registry.introduce(5, 2, "x:2");
    registry.begin(RunId(2), file(&[(1, "a:1"), (2, "b:2")]));
    assert!(registry.introduce_all(9, file(&[(2, "x:2"), (3, "x:3")])));
    assert_eq!(*registry.addresses(), file(&[(1, "a:1"), (2, "b:2"), (3, "x:3")]));
}

#[test]
fn a_peer_of_another_cluster_is_refused() {
    let other = Identity { cluster: Some(ClusterId(8)), ..identity(22, 4, 6) };
    let objection = Objection::OtherCluster { expected: CLUSTER, found: Some(ClusterId(8)) };
    assert_eq!(acquainted().judge(2, &other, true), Err(objection));
    assert_eq!(acquainted().judge(2, &other, false), Err(objection));
    let nameless = Identity { cluster: None, ..identity(33, 1, 6) };
    assert_eq!(acquainted().judge(3, &nameless, true), Err(Objection::OtherCluster { expected: CLUSTER, found: None }));
}

#[test]
fn a_peer_is_known_by_its_directory_and_its_starts() {
    let judge = |identity: Identity| acquainted().judge(2, &identity, true);
    assert_eq!(judge(identity(22, 3, 5)), Ok(()), "the run that is known");
    assert_eq!(judge(identity(22, 4, 9)), Ok(()), "a later start");
    assert_eq!(judge(identity(22, 3, 9)), Err(Objection::Copy), "a second start with the same number");
    let copy = Identity { lineage: lineage(22, 9, 78, [1, 2, 77]), ..identity(22, 9, 78) };
    assert_eq!(judge(copy), Err(Objection::Copy), "a copy that was started often");
    assert_eq!(judge(identity(22, 2, 4)), Err(Objection::Copy), "an old backup");
    assert_eq!(judge(identity(33, 9, 9)), Err(Objection::OtherDirectory));
    let empty = Identity { cluster: None, has_data: false, ..identity(33, 1, 9) };
    assert_eq!(judge(empty.clone()), Err(Objection::EmptyDirectory));
    assert_eq!(acquainted().judge(2, &empty, false), Ok(()), "the cluster itself has no data yet");
    let without_log = Identity { has_data: false, ..identity(22, 4, 6) };
    assert_eq!(judge(without_log), Err(Objection::EmptyDirectory), "only the log is gone");
}

#[test]
fn a_server_that_had_no_data_may_come_back_on_any_directory() {
    let mut registry = acquainted();
    let empty = Identity { cluster: None, has_data: false, ..identity(33, 1, 9) };
    registry.remember(2, &empty);
    assert_eq!(registry.judge(2, &Identity { lineage: lineage(44, 1, 3, []), ..empty.clone() }, true), Ok(()));
}

#[test]
fn an_empty_server_that_is_no_member_and_does_not_join_is_refused() {
    let empty = Identity { cluster: None, has_data: false, ..identity(33, 1, 9) };
    let objection = Objection::OtherCluster { expected: CLUSTER, found: None };
    assert_eq!(acquainted().judge(3, &empty, true), Err(objection));
    // A member that joins tells the cluster of the leader that has greeted it.
    assert_eq!(acquainted().judge(3, &Identity { cluster: Some(CLUSTER), ..empty.clone() }, true), Ok(()));
}

#[test]
fn a_removed_server_may_come_back_on_an_empty_directory_only() {
    let mut registry = acquainted();
    let (both, one) = (BTreeSet::from([1, 2]), BTreeSet::from([1]));
    assert!(registry.follow_members(10, one.clone()));
    assert_eq!(registry.judge(2, &identity(22, 4, 6), true), Err(Objection::Removed));
    let joins = Identity { has_data: false, ..identity(33, 1, 9) };
    assert_eq!(registry.judge(2, &joins, true), Ok(()));
    assert!(registry.follow_members(11, both));
    assert_eq!(registry.judge(2, &identity(22, 4, 6), true), Ok(()), "an operator has added it again");
    assert!(!registry.follow_members(10, one), "the log is replayed after a restart");
}

#[test]
fn a_server_that_only_a_peers_file_names_is_no_removed_one() {
    let mut registry = Registry::new(3, DirectoryId(11), vec![1, 2, 3, 4], 0, &BTreeMap::new());
    let nameless = Identity { cluster: None, ..identity(44, 1, 6) };
    registry.remember(4, &nameless);
    assert!(registry.follow_members(1, BTreeSet::from([1, 2, 3])));
    registry.set_cluster(CLUSTER);
    let objection = Objection::OtherCluster { expected: CLUSTER, found: None };
    assert_eq!(registry.judge(4, &nameless, true), Err(objection));
}

#[test]
fn a_server_that_is_behind_accepts_a_peer_that_was_added_again() {
    let again = Identity { joined: 40, ..identity(33, 1, 9) };
    assert_eq!(acquainted().judge(2, &again, true), Ok(()));
    let mut registry = acquainted();
    registry.remember(2, &again);
    assert_eq!(registry.judge(2, &identity(22, 9, 9), true), Err(Objection::OtherDirectory), "its old directory");
}

/// Server 2 on its own directory, after it has met a run of server 3 that follows the runs 1 and 2.
fn companion(run_of_3: u64) -> Identity {
    Identity { lineages: BTreeMap::from([(3, lineage(33, 3, run_of_3, [1, 2]))]), ..identity(22, 4, 6) }
}

#[test]
fn a_server_that_has_worked_with_a_copy_of_another_one_is_refused() {
    let mut registry = acquainted();
    registry.remember(3, &Identity { lineage: lineage(33, 3, 7, [1, 2]), ..identity(33, 3, 7) });
    assert_eq!(registry.judge(2, &companion(7), true), Ok(()));
    assert_eq!(registry.judge(2, &companion(8), true), Err(Objection::Split { server: 3 }));
    assert_eq!(registry.judge(2, &companion(8), false), Ok(()), "an empty server knows nobody");
    // Server 3 has started once more, and only this server or only server 2 has heard of it.
    registry.remember(3, &Identity { lineage: lineage(33, 4, 9, [1, 2, 7]), ..identity(33, 4, 9) });
    assert_eq!(registry.judge(2, &companion(7), true), Ok(()));
    let mut ahead = companion(9);
    ahead.lineages.get_mut(&3).unwrap().earlier_runs.push(RunId(7));
    assert_eq!(acquainted().judge(2, &ahead, true), Ok(()));
}

#[test]
fn a_server_whose_own_copy_a_peer_has_worked_with_refuses_that_peer() {
    let mut registry = acquainted();
    registry.begin(RunId(50), file(&[]));
    let mut peer = identity(22, 4, 6);
    peer.lineages.insert(1, lineage(11, 1, 1, []));
    assert_eq!(registry.judge(2, &peer, true), Ok(()), "it has met the run before this one");
    peer.lineages.insert(1, lineage(11, 2, 60, [1]));
    assert_eq!(registry.judge(2, &peer, true), Err(Objection::Split { server: 1 }));
}

#[test]
fn a_server_that_was_removed_by_an_older_version_is_told_so() {
    let mut registry = Registry::new(1, DirectoryId(11), vec![1, 2], 9, &file(&[(4, "a:4")]));
    registry.set_cluster(CLUSTER);
    let nameless = Identity { cluster: None, ..identity(44, 1, 6) };
    assert_eq!(registry.judge(4, &nameless, true), Err(Objection::Removed));
    registry.remember(4, &nameless);
    assert_eq!(registry.judge(4, &nameless, true), Err(Objection::Removed), "they met before the identity");
    let stranger = Objection::OtherCluster { expected: CLUSTER, found: None };
    assert_eq!(registry.judge(5, &nameless, true), Err(stranger));
}

#[test]
fn a_copy_of_a_running_server_is_known_as_one_after_a_while() {
    let mut original = registry();
    let mut copy = original.clone();
    original.renew();
    copy.begin(RunId(2), file(&[]));
    let told = |registry: &Registry| Identity { lineage: registry.lineage(), ..identity(0, 0, 0) };
    let mut peer = acquainted();
    peer.remember(5, &told(&original));
    assert_eq!(peer.judge(5, &told(&copy), true), Err(Objection::Copy));
    // The copy runs longer than the original has.
    copy.renew();
    copy.renew();
    assert_eq!(peer.judge(5, &told(&copy), true), Err(Objection::Copy));
    copy.begin(RunId(3), file(&[]));
    assert_eq!(peer.judge(5, &told(&copy), true), Err(Objection::Copy));

    // A third server was down while the original ran last. It has accepted the copy, and the others refuse both.
    let third = Identity { lineages: BTreeMap::from([(5, copy.lineage())]), ..identity(33, 1, 1) };
    assert_eq!(peer.judge(3, &third, true), Err(Objection::Split { server: 5 }));
    original.begin(RunId(4), file(&[]));
    assert_eq!(peer.judge(5, &told(&original), true), Ok(()));
}
