//! A failing run's folder contains a test, which names the subject by its whole path.

use std::any::type_name;

use scenarios::subjects::SubjectName;
use scenarios::with_subject;

/// The list is written out. It compiles only if another crate can name every subject by that path.
#[test]
fn each_subject_is_named_as_another_crate_must_name_it() {
    macro_rules! named {
        ($($subject:path),*) => { [$((stringify!($subject), type_name::<$subject>())),*] };
    }
    let named = named![
        scenarios::subjects::raft_core_subject::RaftCore,
        scenarios::subjects::kvstore_subject::KvstoreServer,
        scenarios::subjects::kvstore_operators::OperatedServer,
        scenarios::subjects::kvstore_go::KvstoreGo,
        scenarios::subjects::tikv_raft::TikvRaft
    ];
    for (path, name) in named {
        assert_eq!(path, name);
    }
    for subject in SubjectName::ALL {
        let name = with_subject!(*subject, S => type_name::<S>());
        assert!(named.iter().any(|(path, _)| *path == name), "{name}");
    }
}
