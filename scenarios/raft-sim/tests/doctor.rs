//! `doctor`.

use crate::project::{Project, assert_has};

#[test]
fn doctor_names_each_lack_with_its_remedy() {
    let Some(project) = Project::new("cc", "confined.c") else { return };
    assert_has(&project.run("./raft-sim doctor", 0), "ok       user namespaces…This machine can run real servers.");
    let lacks = "FAILED   user namespaces: Operation not permitted…user.max_user_namespaces…ok       ptrace…\
                 FAILED   fixed addresses…personality…ok       seccomp…cannot run real servers";
    assert_has(&project.run("./server ./raft-sim doctor", 2), lacks);
}
