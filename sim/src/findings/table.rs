//! All findings of the simulator and its checkers: the class, the checker, the fields and the text of each.
//!
//! A text may be reworded. Signatures have their own table in `compat/`, and all other code reads the fields.
//!
//! In a text, `{name}` is the field of that name. A request has `{name.client}` and `{name.number}`.

findings! {
    // ---- Elections ----
    Safety "election_safety" {
        TwoLeaders { term: Term, first: Host, second: Host } "two leaders in term {term}: {first} and {second}",
        FollowerActsAsLeader { node: Host, term: Term }
            "{node} sends a leader's message of term {term}, but it is a follower, and nobody has won that term",
        EntryOfUnprovenLeader { node: Host, term: Term, leader: Host }
            "{node} has an entry of term {term}, and {leader}'s own vote, by which it leads, is not durable",
        CommitOfUnprovenLeader { leader: Host, term: Term }
            "{leader} commits in term {term}, and its own vote, by which it leads, is not durable",
        TooFewDurableVotes { node: Host, term: Term, voters: Hosts, membership: Members }
            "{node} leads term {term} with the durable votes of {voters} only, which is no majority of {membership}",
    }
    Safety "election_quorum" {
        TooFewVotes { node: Host, term: Term, voters: Hosts, membership: Members }
            "{node} leads term {term} and only {voters} have sent it their votes, no quorum of {membership}",
        OutdatedQuorum { node: Host, term: Term, voters: Hosts, index: Index, membership: Members }
            "{node} leads term {term} with the votes of {voters}, by an outdated configuration. Its log has the \
             committed configuration {membership} at index {index}, by which the others can elect a second leader",
    }
    Safety "election_restriction" {
        OlderLog { candidate: Host, term: Term, last: Index, last_term: Term, voter: Host, own: Index, own_term: Term,
            answer: Part }
            "the log of {candidate}, which campaigns in term {term}, ends at {last} of term {last_term}, and {voter}, \
             whose own ends at {own} of term {own_term}, {answer}",
        GivesVote {} "gives it its vote",
        SaysItWouldVote {} "says that it would vote for it",
    }
    Safety "one_vote" {
        SecondVote { voter: Host, candidate: Host, term: Term, first: Host }
            "{voter} votes for {candidate} in term {term}, after voting for {first}",
        SecondVoteByName { voter: Host, candidate: Name, term: Term, first: Name }
            "{voter} votes for {candidate} in term {term}, after voting for {first}",
        MovedVote { node: Host, term: Term, first: Host, second: Host }
            "{node} moves its vote in term {term} from {first} to {second}",
        VoteForLeader { vote: Part, leader: Host } "{vote}; {leader} leads that term already",
        ForgottenVote { node: Host, first: Host, term: Term } "{node} forgets that it voted for {first} in term {term}",
        InventedVote { node: Host, candidate: Host, term: Term }
            "{node} restarts with a vote for {candidate} in term {term}, its disk knows of none",
    }
    Safety "pre_vote" {
        NoPreVotes { node: Host, term: Term, membership: Members }
            "{node} campaigns in term {term}, and nobody has said that they would vote for it then, no quorum of \
             {membership} with it",
        TooFewPreVotes { node: Host, term: Term, voters: Hosts, membership: Members }
            "{node} campaigns in term {term}, and only {voters} have said that they would vote for it then, no quorum \
             of {membership} with it",
    }
    Safety "election_timeout" {
        CampaignsTooSoon { node: Host, term: Term, waited_ns: Time, since: Part, shortest_ns: Time }
            "{node} campaigns in term {term} {waited_ns} after {since}, sooner than after the shortest election \
             timeout, {shortest_ns}",
        SinceStart {} "it started",
        SinceHeard {} "it heard from who leads",
        SinceVote {} "it gave another its vote",
        SinceCampaign {} "it campaigned last",
        SleepsTooLong { node: Host, sleeps_ns: Time, waited_ns: Time, longest_ns: Time }
            "{node} sleeps for {sleeps_ns}, has waited for {waited_ns} already, and would have to campaign after the \
             longest election timeout, {longest_ns}",
        SleepsForEver { node: Host, waited_ns: Time, longest_ns: Time }
            "{node} sleeps for ever, has waited for {waited_ns} already, and would have to campaign after the longest \
             election timeout, {longest_ns}",
    }
    Safety "silence" {
        ListensTooSoon { voter: Host, answer: Part, led: Term }
            "{voter} {answer}, and has heard from the leader of term {led} within the shortest election timeout",
        VotesInSilence { candidate: Host, term: Term } "gives {candidate} its vote in term {term}",
        WouldVoteInSilence { candidate: Host, term: Term } "tells {candidate} that it would vote for it in term {term}",
        TakesTermInSilence { term: Term, candidate: Host } "takes up term {term} at {candidate}'s word",
    }
    Safety "later_terms" {
        IgnoresLaterTerm { node: Host, later: Term, own: Term }
            "{node} has received a message of term {later}, and stays in term {own}",
    }
    Safety "hung_disks" {
        CampaignsWithHungDisk { node: Host, term: Term, earlier: Term, waited_ns: Time, longest_ns: Time }
            "{node} campaigns in term {term}, although its disk still lacks term {earlier} after {waited_ns}. Its \
             longest election timeout is {longest_ns}",
    }
    Safety "monotonic_term" {
        TermFalls { node: Host, before: Term, now: Term } "{node}'s term falls from {before} to {now}",
        DurableTermFalls { node: Host, before: Term, now: Term }
            "the term on {node}'s disk falls from {before} to {now}",
        RestartsInEarlierTerm { node: Host, found: Term, durable: Term }
            "{node} restarts in term {found}, its disk says {durable}",
    }

    // ---- Leaders ----
    Safety "check_quorum" {
        LeadsAlone { node: Host, term: Term, membership: Members }
            "{node} goes on leading term {term}, and has for longer than it may heard from nobody, no quorum of \
             {membership}",
        LeadsWithoutQuorum { node: Host, term: Term, heard: Hosts, membership: Members }
            "{node} goes on leading term {term}, and has for longer than it may heard from only {heard}, no quorum of \
             {membership}",
    }
    Safety "steady_leader" {
        StepsDownNeedlessly { leader: Host, term: Term, heard: Hosts }
            "{leader} stops leading term {term}, although {heard} have answered it within an election timeout",
        LeaderWouldVote { leader: Host, candidate: Host }
            "{leader} leads, and tells {candidate} that it would vote for it",
    }
    Safety "heartbeats" {
        LateHeartbeat { node: Host, member: Host, silent_ns: Number, interval_ns: Number }
            "{node}: it leads, and will send {member} nothing for {silent_ns} ns, but its heartbeat interval is \
             {interval_ns} ns",
    }
    Safety "handovers" {
        HandoverToNonVoter { leader: Host, to: Host, membership: Members }
            "{leader} asks {to} to take its place, which has no vote in {membership}",
        EarlyHandover { leader: Host, last: Index, to: Host, acknowledged: Number }
            "{leader}, whose log ends at {last}, asks {to} to take its place, which has acknowledged no more than \
             {acknowledged}",
    }
    Safety "leader_duties" {
        EarlyPromotion { node: Host, learner: Host, has: Number, needed: Number }
            "{node}: it promotes {learner}, which has acknowledged only {has} entries and needs {needed}",
        LeaseAfterHandover { node: Host, term: Term }
            "{node}: it holds a lease in term {term}, in which it has asked a server to campaign",
        StaysJoint { node: Host } "{node}: it leads, and does not leave a joint configuration that is committed",
    }
    Safety "leader_hints" {
        FalseHint { node: Host } "{node} does not lead, and tells a client that it does",
    }
    Safety "progress_order" {
        InventedMatch { leader: Host, follower: Host, matched: Index, term: Term, said: Number }
            "{leader} holds {follower} to match up to {matched} in term {term}, which has said {said}",
        MatchFalls { leader: Host, follower: Host, before: Index, now: Index, term: Term }
            "{leader} takes {follower}'s match index back from {before} to {now} in term {term}",
        NextBelowMatch { leader: Host, follower: Host, next: Index, matched: Index }
            "{leader} would send {follower} entry {next}, which matches up to {matched}",
    }

    // ---- Logs and commits ----
    Safety "log_matching" {
        OtherPredecessor { node: Host, term: Term, index: Index, previous: Term, known: Term }
            "{node} has the entry of term {term} at {index} after one of term {previous}, another log after one of \
             term {known}",
        OtherEntry { node: Host, term: Term, index: Index }
            "{node} has an entry of term {term} at {index} that differs from another log's",
        ChangedEntry { node: Host, index: Index } "{node}'s entry {index} has changed without a word",
        MissingEntry { node: Host, last: Index, index: Index }
            "{node} has a log that ends at {last} and no entry at {index}",
    }
    Safety "leader_append_only" {
        LeaderChangesLog { node: Host, term: Term, from: Index, last: Index }
            "{node} leads term {term} and changes its log from {from} on, which ended at {last}",
    }
    Safety "leader_completeness" {
        ElectedWithoutEntry { node: Host, term: Term, index: Index, earlier: Term }
            "{node} leads term {term} without entry {index}, which was committed in term {earlier}",
        CommittedWithoutLeader { index: Index, term: Term, node: Host, later: Term }
            "entry {index} was committed in term {term}, and {node} leads term {later} without it",
    }
    Safety "commit_rule" {
        CommitsEarlierTerm { node: Host, term: Term, index: Index, entry_term: Term }
            "{node} leads term {term} and commits entry {index} of term {entry_term} by counting replicas",
    }
    Safety "state_machine_safety" {
        DropsCommitted { node: Host, from: Index } "{node} drops entries that it held for committed, from {from} on",
        IndexesOutOfOrder { node: Host, applied: Number, committed: Number, last: Index }
            "{node} has applied {applied}, committed {committed}, and a log that ends at {last}",
        CommitsOtherEntry { node: Host, index: Index, term: Term, known: Term }
            "{node} holds entry {index} of term {term} for committed, where another of term {known} was",
        AppliesOtherEntry { node: Host, index: Index, other: Host }
            "{node} applies an entry {index} that differs from the one that {other} has applied",
    }
    Safety "monotonic_commit" {
        CommitFalls { node: Host, before: Index, now: Index } "{node}'s commit index falls from {before} to {now}",
    }
    Safety "monotonic_applied" {
        AppliedFalls { node: Host, before: Index, now: Index } "what {node} has applied falls from {before} to {now}",
    }
    Safety "applied" {
        AppliedBeyondDisk { node: Host, index: Index, last: Index }
            "{node} has applied up to {index}, and its disk ends at {last}",
        AppliedOtherLog { node: Host, index: Index }
            "{node} has applied up to {index}, and its state machine was not given the committed log up to there",
    }
    Safety "same_state" {
        StateChanged { index: Index, node: Host }
            "after entry {index} the state of {node} is not the one it had before",
        StatesDiffer { index: Index, node: Host, other: Host }
            "after entry {index} the state of {node} is not that of {other}",
    }
    Safety "decided" {
        DecidesUnasked { node: Host, digest: Number, index: Index }
            "{node} has decided {digest} at {index}, which no client has asked for",
        DecidesLess { node: Host, now: Index, before: Index }
            "{node} has decided up to {now}, and in the same life it had up to {before}",
        DecidesOtherwise { node: Host, digest: Number, index: Index, other: Host, decided: Number }
            "{node} has decided {digest} at {index}, where {other} had decided {decided}",
    }

    // ---- Disks and snapshots ----
    Safety "durability" {
        NotDurable { index: Index, holders: Number, voters: Number, membership: Members }
            "entry {index} is committed and on the disks of only {holders} of {voters} voters of {membership}",
        NotDurableInJoint { index: Index, holders: Number, voters: Number, old_holders: Number, old_voters: Number,
            membership: Members }
            "entry {index} is committed and on the disks of only {holders} of {voters} and {old_holders} of \
             {old_voters} voters of {membership}",
        LostInCrash { index: Index, holders: Number, voters: Number }
            "entry {index} is committed, and after a crash only {holders} of {voters} voters would still have it",
    }
    Safety "promises" {
        VoteNotDurable { node: Host, candidate: Host, term: Term }
            "{node} gives {candidate} its vote in term {term}, and its disk does not know",
        VoteLostInCrash { node: Host, candidate: Host, term: Term, known: Term }
            "{node} gives {candidate} its vote in term {term}, and after a crash it would be in term {known}",
        CandidacyNotDurable { node: Host, term: Term, last: Index, last_term: Term }
            "{node} asks for votes in term {term} with entry {last} of term {last_term}, and its disk has neither \
             that term nor that entry. After a crash, it could win the term with a shorter log",
        AcknowledgedNotDurable { node: Host, index: Index, term: Term, disk: Part }
            "{node} acknowledges entry {index} in term {term}, which its disk does not hold: {disk}",
        DiskIsBehind { durable: Term, last: Index } "it is in term {durable} and ends at {last}",
        DiskHasOtherEntry { durable: Term, last: Index, index: Index, held: Term }
            "it is in term {durable} and ends at {last}, but has another entry {index}, of term {held}",
    }
    Safety "snapshots" {
        SnapshotFalls { node: Host, before: Number, now: Number }
            "{node} goes back from its snapshot of {before} to one of {now}",
        SnapshotBeyondCommit { node: Host, index: Number, committed: Number }
            "{node} has a snapshot of {index} entries, and only {committed} are committed",
        SnapshotOfOtherTerm { node: Host, index: Number, term: Term, right: Number }
            "{node} takes the last entry of its snapshot, {index}, for one of term {term}, not {right}",
        SnapshotDropsLog { node: Host, last: Index, index: Number }
            "{node} drops its entries up to {last} for a snapshot of {index} that matches its log",
        SnapshotDropsSpareLog { node: Host, last: Index, index: Number }
            "{node} drops its entries up to {last} for a snapshot of {index} that matches its log, and has not \
             acknowledged them yet",
        CompactsUnapplied { node: Host, index: Index, applied: Number }
            "{node} has compacted its log up to {index} and applied only {applied}",
        DurableSnapshotFalls { node: Host, before: Index, now: Index }
            "the snapshot on {node}'s disk falls from {before} to {now}",
        SnapshotLosesAcknowledged { node: Host, index: Number, last: Index, acknowledged: Number }
            "{node}'s disk has a snapshot of {index} and ends at {last}, after it acknowledged {acknowledged}",
        RestartsFromOlderSnapshot { node: Host, found: Number, durable: Number }
            "{node} restarts from a snapshot of {found} entries, its disk has one of {durable}",
    }

    // ---- Members ----
    Safety "membership" {
        AppendsUnsafeChange { node: Host, index: Index, membership: Members, before: Members }
            "{node} appends at {index} the configuration {membership} after {before}",
        SecondOpenChange { node: Host, membership: Members, index: Index, pending: Index }
            "{node} appends the configuration {membership} at {index}, and that at {pending} is not committed",
        ChangeBeforeCommit { node: Host, membership: Members, index: Index, term: Term }
            "{node} appends the configuration {membership} at {index} before it has committed in term {term}",
        RemovedLeaderLeads { node: Host, membership: Members, index: Index }
            "{node} leads on though the configuration {membership}, at {index}, is committed and has no vote for it",
        CommitsUnsafeChange { membership: Members, index: Index, before: Members, before_index: Index }
            "the configuration {membership} is committed at {index}, after {before}, which is at {before_index}",
        UsesOtherConfiguration { node: Host, used: Members, last: Members }
            "{node} goes by the configuration {used}, and the last of its log is {last}",
        UsesUnappliedConfiguration { node: Host, used: Members, applied: Members }
            "{node} uses the configuration {used}, and the last that it has applied is {applied}",
        LearnerCampaigns { node: Host, membership: Members }
            "{node} stands for election and is a learner of {membership}",
        NonVoterCampaigns { node: Host, membership: Members }
            "{node} stands for election and is no voter of {membership}",
        ConfigurationChanged { node: Host, index: Index, known: Members, now: Members }
            "{node}'s entry {index} holds the configuration {known}, and now {now}",
        ConfigurationVanished { node: Host, index: Index, known: Members }
            "{node}'s entry {index} holds the configuration {known}, and now none",
    }

    // ---- Clients ----
    Safety "acknowledged" {
        DoneButNotCommitted { id: Request }
            "client {id.client} was told that its command {id.number} took effect, and it is not committed",
        RefusedButMayCommit { id: Request, node: Host }
            "client {id.client} was told that its command {id.number} has no effect, and {node} has it behind all that \
             is committed, and may yet commit it",
        RefusedButCommitted { id: Request }
            "client {id.client} was told that its command {id.number} has no effect, and it is committed",
        DoneTooEarly { id: Request, index: Index, after: Number }
            "client {id.client}'s command {id.number} took effect at {index}, before {after}, which was acknowledged \
             before it was asked for",
        DoneElsewhere { id: Request, index: Index, hint: Lines }
            "client {id.client} was told that its command {id.number} is committed at {index}, where it is not{hint}",
        AnswersUnasked { node: Host, id: Request }
            "{node} answers request {id.number} of client {id.client} twice, or without being asked",
        EndsUnaskedOperation { node: Host }
            "{node} says what became of an operation twice, or without being asked for it",
    }
    Safety "linearizable_reads" {
        ReadBeforeApplied { node: Host, applied: Number, committed: Index }
            "{node} answers a read with {applied} entries applied, and {committed} were committed when it came",
        ReadByDeposedLeader { node: Host, term: Term, led: Term }
            "{node} answers a read as leader of term {term}, and term {led} had one when it came",
    }
    Safety "read_confirmation" {
        UnconfirmedRead { leader: Host, term: Term, membership: Members, confirmed: Hosts }
            "{leader} answers a read as leader of term {term} by {membership}, and since the read came it can have \
             made sure of no more than {confirmed}",
    }
    Safety "leases" {
        VotesDuringLease { voter: Host, candidate: Host, term: Term, leader: Host }
            "{voter} gives {candidate} its vote in term {term}, and {leader} still holds a lease on its word",
        LeaseTooLong { leader: Host, voter: Host }
            "{leader}'s lease lasts longer than the leader stickiness of {voter} that it rests on",
    }
    Safety "stranded_requests" {
        StrandedRead { node: Host } "{node}: it has no timer left, but a read that it has forwarded has no outcome",
        StrandedCommand { node: Host }
            "{node}: it has no timer left, but a command that it has forwarded has no outcome",
        StrandedProposals { node: Host, count: Number }
            "{node}: it is no member and has no timer left, but {count} of its proposals have no outcome",
    }
    Safety "linearizability" {
        ImpossibleOutcome { verb: Name, outcome: Name }
            "{verb} cannot be answered with {outcome}: Subject::access and outcome contradict each other",
        NoOrder { key: Number, id: Request, order: Lines, calls: Calls }
            "key {key}: the answer to client {id.client}'s request {id.number} is not linearizable{order}",
        NoOrderInModel { id: Request, order: Lines, calls: Calls }
            "the answer to client {id.client}'s request {id.number} is not linearizable in the subject's model{order}",
    }
    Safety "exactly_once" {
        OtherOutcome { id: Request, verb: Name, now: Name, before: Name }
            "client {id.client}'s request {id.number}, {verb}, was asked for again and answered with {now}, after \
             {before}",
        PutCommittedTwice { value: Number, first: Index, index: Index }
            "the put of the value {value} is committed twice, at {first} and at {index}",
        OtherOutput { id: Request, now: Foreign, before: Foreign }
            "client {id.client}'s request {id.number} was asked for again and answered with {now}, after {before}",
    }
    Safety "workload" {
        Anomaly { report: Foreign } "{report}",
    }
    Undecided "undecided" {
        Undecided { report: Foreign } "{report}",
    }

    // ---- The subject's own rules ----
    Safety "invariant" {
        BrokenInvariant { problem: Foreign } "{problem}",
        BrokenAtEnd { problem: Foreign } "at the end of the run: {problem}",
    }
    Safety "limits" {
        ExceedsLimit { from: Host, to: Host, excess: Foreign } "{from} sends {to} {excess}",
    }
    Safety "honest_peers" {
        RefusesInput { node: Host, reason: Foreign } "{node} refuses an input: {reason}",
    }
    Safety "" {
        OwnRule { checker: Checker, node: Host, problem: Foreign } "{node}: {problem}",
    }
    Safety "growth" {
        Grows { place: Name, node: Host, sizes: Lines } "the {place} of {node} does not level off{sizes}",
    }

    // ---- The recovery phase of a Raft ----
    Liveness "liveness" {
        NoProgress { problem: Part, verdict: Part, livelock: Lines } "{problem}; {verdict}{livelock}",
        Unsettled { leader: Host, term: Term, problem: Part }
            "the healthy quorum settled under {leader} in term {term}, and did not stay so: {problem}",
        NoLeader {} "no node of the healthy quorum leads",
        OtherLeader { leader: Host, term: Term, before: Host, before_term: Term }
            "{leader} leads term {term} after {before} in term {before_term}",
        OtherTerm { leader: Host, term: Term, node: Host, own: Term }
            "{leader} leads term {term}, and {node} is in term {own}",
        NoRead { leader: Host } "{leader} leads, and no read was answered while nobody wrote",
        NoWrite { leader: Host }
            "{leader} leads, and no write that was asked for since the end of the faults was answered",
        EndlessChange { leader: Host } "{leader} leads, and a change of membership does not end",
        WriteNotCommitted { leader: Host, committed: Index, write: Index }
            "{leader} leads and has committed up to {committed}, and an answered write stands at {write}",
        FollowerBehind { node: Host, own: Index, leader: Host, committed: Index }
            "{node} has committed up to {own}, and its leader {leader} up to {committed}",
        FollowerStuck { node: Host, leader: Host, last: Index }
            "{node} does not get entry {last} from its leader {leader} while no client asks for anything",
        RequestStuck { leader: Host, id: Request }
            "{leader} leads, and does not end request {id.number} of client {id.client} while no other one arrives",
        BehindUnderLoad { node: Host, index: Index }
            "{node} does not catch up to entry {index} while clients write all the time",
        NoPromotionWhenIdle { node: Host, leader: Host }
            "{node} was to get a vote, and {leader} leaves it a learner while nobody writes",
        NoPromotionUnderLoad { node: Host, leader: Host }
            "{node} was to get a vote, and {leader} leaves it a learner while clients write all the time",
        OpenTransfer { to: Host } "{to} does not lead yet",
        FailedTransfer { to: Host, leader: Host }
            "{to} was to be given the leadership after the healthy quorum had settled, and {leader} leads it",
        TransferNeverSucceeds { to: Host, leader: Host, attempts: Number }
            "the operator has asked the settled quorum {attempts} times for a transfer to {to}, and {leader} \
             still leads",
        ChangeNeverSucceeds { voters: Hosts, leader: Host, now: Members, attempts: Number }
            "the operator has asked the settled quorum {attempts} times for the voters {voters}, and its leader \
             {leader} still has {now}",
        UnansweredFinalRequest { node: Host, id: Request }
            "{node} was given request {id.number} after the healthy quorum had settled, and never answered it",
        RefusedFinalWrite { node: Host, id: Request }
            "{node} leads the healthy quorum, which has settled, and refused request {id.number}, a write",
        RefusedFinalRead { node: Host, id: Request }
            "{node} leads the healthy quorum, which has settled, and refused request {id.number}, a read",
        UnendedRequest { node: Host, id: Request }
            "{node} has neither answered request {id.number} of client {id.client} nor given it up, and the healthy \
             quorum has long settled",
        UnendedOperation { node: Host }
            "{node} has not said what became of an operation that it was asked for, and the healthy quorum has long \
             settled",
        ExcusedNoQuorum { quorum: Hosts, membership: Members }
            "the faults explain it: {quorum} is no quorum of {membership}",
        ExcusedLostCommits { quorum: Hosts } "the faults explain it: nobody of {quorum} has all that is committed",
        ExcusedNoCandidate { quorum: Hosts }
            "no voter of {quorum} can win against those with later logs, so a server without a vote must campaign",
        NoExcuse { quorum: Hosts } "nothing excuses it: {quorum} is a quorum, and has all that is committed",
        NoExcuseDespiteLosses { quorum: Hosts, gone: Hosts }
            "nothing excuses it: {quorum} is a quorum without {gone}, whose disks are gone, and has all that is \
             committed",
    }
    Liveness "members_serve" {
        MemberDoesNotServe { role: Name, node: Host, attempts: Number, requests: Name, client: Number }
            "the {role} {node} has neither carried out nor redirected any of {attempts} {requests} of client {client}, \
             and the healthy quorum has settled",
        NeverApplied { node: Host, applied: Index, index: Index }
            "{node} has applied up to {applied}, and entry {index} has long been committed",
    }
    Safety "changes_end" {
        ChangeNotDone { node: Host, goal: Members, now: Members }
            "{node} reports the change to {goal} as done, but that configuration is not committed. It uses {now}",
    }
    Liveness "changes_end" {
        UnfinishedChange { node: Host, goal: Members, index: Index, leader: Host, now: Members }
            "{node} has accepted the change to {goal} at index {index}, but the healthy quorum has settled under \
             {leader} with {now}",
    }
    Liveness "split_votes" {
        SplitVotes { quorum: Hosts, terms: Number }
            "the healthy quorum {quorum} has begun more than {terms} terms in a row without a leader",
    }
    Liveness "calm" {
        LostInCalm { node: Host, id: Request }
            "{node} has lost or given up request {id.number} of client {id.client}, although the cluster is calm",
        LateInCalm { node: Host, id: Request, round_trips: Number }
            "requests take more than {round_trips} round trips each, although the cluster is calm. {node} has not \
             answered request {id.number} of client {id.client}",
        DeposedInCalm { leader: Host, term: Term }
            "{leader} has lost the lead of term {term}, although the cluster is calm",
        SnapshotAfterSnapshot { node: Host, count: Number }
            "{node} has got {count} snapshots in a row, each much larger than what was written meanwhile. It may never \
             catch up",
        BehindOnSlowLink { node: Host, index: Index, bytes: Number }
            "{node} does not catch up over a slow link. It has not committed entry {index}, although it was sent \
             {bytes} bytes since the last write",
        SpeaksToRemovedServer { leader: Host, node: Host }
            "{leader} keeps sending messages to {node}, which has long been no member",
        RemovedServerSpeaks { node: Host, leader: Host }
            "{node} keeps sending messages to {leader}, which has removed it long ago, while all links worked",
    }
    Liveness "leftovers" {
        Leftovers { node: Host, size: Number, name: Name }
            "{node} still has {size} {name}, and the healthy quorum has long been idle",
    }

    // ---- The recovery phase of any protocol, and scripts ----
    Liveness "liveness" {
        NotReady { after_ms: Number, problem: Foreign } "the cluster is not ready after {after_ms} ms: {problem}",
        NoService { more: Lines } "the service is stalled after the faults: no node carries out a new request{more}",
        SilentNodes { silent: Hosts, more: Lines }
            "the service is stalled after the faults: there is no answer from {silent}, though other nodes carry out \
             requests{more}",
        DropsRequests { node: Host, more: Lines }
            "the service is stalled after the faults: {node} leaves some new requests without a response{more}",
        RefusesOneKind { more: Lines }
            "the service is stalled after the faults: the nodes refuse one kind of command for good{more}",
        KeepsFailing { more: Lines } "requests keep failing without any fault{more}",
        StalledBetweenRounds {} "the faults have ended early, since the cluster was slow to recover from one",
        NotConverged { problem: Part, more: Lines } "the cluster does not recover from the faults: {problem}{more}",
        LagsWhenIdle { node: Host, applied: Number, other: Host, index: Index }
            "without new requests, {node} stays at index {applied}, although {other} has applied {index}",
        DoesNotFollow { node: Host, applied: Number, other: Host, index: Index }
            "{node} stays at index {applied} while clients write, although {other} has applied {index}",
        NoStableLeader { more: Lines } "after the faults, no leader lasts{more}",
        NoFailover { more: Lines } "the cluster does not go on after the loss of a minority of its servers{more}",
        Livelock { problem: Part, more: Lines }
            "after the faults, servers repeat the same work without progress\n{problem}{more}",
        RequestsWait {} "new requests are not carried out",
        FalseCondition { problem: Foreign } "{problem}",
        OpenRequest { node: Host, id: Request }
            "{node} is stalled: it has neither answered request {id.number} of client {id.client} nor given it up",
        AlwaysInStep {} "some node is always in the middle of a step",
        ChecksNotBegun {} "the checks have not begun",
        Restless { node: Host, more: Lines } "after the faults, the tasks of {node} never come to rest{more}",
        EndlessScript { clients: Hosts, more: Lines } "the script of {clients} does not end{more}",
    }

    // ---- Runs that do not end ----
    Liveness "runaway" {
        TooManyEvents { events: Number, ms: Number, waiting: Number, messages: Lines }
            "{events} events in {ms} ms, with {waiting} more to come{messages}",
        StuckTimer { node: Host, times: Number, ms: Number }
            "{node} is woken {times} times at {ms} ms, by a timer whose deadline it leaves as it is",
        NoBackoff { node: Host, more: Lines } "{node}: it connects again and again without a pause{more}",
        RepeatedWork { example: Foreign } "the faults have ended early, since servers kept repeating work{example}",
        OwnRunaway { node: Host, problem: Foreign } "{node}: {problem}",
    }
    Liveness "too_long" {
        TooLong { why: Lines } "{why}",
    }

    // ---- Crashes, and mistakes in a subject ----
    Crash "crash" {
        Panics { message: Foreign } "{message}",
        HostPanics { node: Host, message: Foreign } "{node}: {message}",
        Stops { node: Host, reason: Foreign } "{node} stops: {reason}",
        ScriptStops { node: Host, reason: Foreign } "the script of {node} stops: {reason}",
        CannotStart { node: Host, reason: Foreign } "{node} cannot start: {reason}",
        UsesRealMachine { node: Host, what: Foreign } "{node} {what}",
        SubjectUsesRealMachine { what: Foreign } "a function of the subject {what}",
        UnknownChecker { node: Host, checker: Name, problem: Foreign }
            "{node} stops: it reports the checker `{checker}`, which is not in CHECKERS: {problem}",
        UnknownNode { node: Host, stranger: Host, nodes: Number } "{node} names {stranger}, of a cluster of {nodes}",
        UnknownKind { kind: Number, message: Foreign, names: Number }
            "Subject::message_kind returns {kind} for {message}, but MESSAGE_KINDS has {names} names",
        UnknownSize { name: Name, node: Host }
            "Options::empty_when_idle names \"{name}\", but the sizes of {node} have no such name",
        ZeroDigest { command: Foreign } "Subject::command_digest returns 0 for {command}, but 0 stands for no command",
        LargeRaft { nodes: Number, most: Number }
            "a node shows the state of a Raft in a cluster of {nodes}, but the checkers of Raft take at most {most} \
             nodes",
    }
    Divergence "replay" {
        Diverges { difference: Name, report: Lines } "{report}",
    }
    Limit "simulator_limit" {
        MeetsLimit { node: Host, limit: Foreign } "{node}: {limit}",
        Uncontrolled { report: Foreign } "{report}",
        SetAside { events: Number, ms: Number, requests: Number, lines: Lines }
            "the run is set aside, since it has far too many events\nIt has had {events} events and \
             {requests} requests in {ms} ms.{lines}\nIf that is normal for the servers, raise storm_after.",
        Abandoned { node: Host } "{node}: nobody waits for this run",
    }
}
