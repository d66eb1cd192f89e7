// The calls that the simulator refuses on purpose. It prints those that do not fail with their error.
#include "calls.h"

// Older headers lack it.
#ifndef SYS_fchmodat2
#define SYS_fchmodat2 452
#endif

#define REFUSED(name, error) CHECK(syscall(SYS_##name, 0L, 0L, 0L, 0L, 0L, 0L) == -1 && errno == error)

int main(void) {
    REFUSED(setgroups, EPERM);
    REFUSED(chroot, EPERM);
    REFUSED(mount, EPERM);
    REFUSED(unshare, EPERM);
    REFUSED(setns, EPERM);
    REFUSED(ptrace, EPERM);
    REFUSED(capset, EPERM);
    REFUSED(settimeofday, EPERM);
    REFUSED(clock_settime, EPERM);
    REFUSED(sethostname, EPERM);

    REFUSED(getxattr, EOPNOTSUPP);
    REFUSED(lgetxattr, EOPNOTSUPP);
    REFUSED(fgetxattr, EOPNOTSUPP);
    REFUSED(setxattr, EOPNOTSUPP);
    REFUSED(lsetxattr, EOPNOTSUPP);
    REFUSED(fsetxattr, EOPNOTSUPP);
    REFUSED(listxattr, EOPNOTSUPP);
    REFUSED(llistxattr, EOPNOTSUPP);
    REFUSED(flistxattr, EOPNOTSUPP);
    REFUSED(removexattr, EOPNOTSUPP);
    REFUSED(lremovexattr, EOPNOTSUPP);
    REFUSED(fremovexattr, EOPNOTSUPP);

    REFUSED(clone3, ENOSYS);
    REFUSED(rseq, ENOSYS);
    REFUSED(statx, ENOSYS);
    REFUSED(openat2, ENOSYS);
    REFUSED(fchmodat2, ENOSYS);
    REFUSED(io_uring_setup, ENOSYS);
    REFUSED(pidfd_open, ENOSYS);
    REFUSED(pidfd_send_signal, ENOSYS);
    REFUSED(memfd_create, ENOSYS);
    REFUSED(inotify_init, ENOSYS);
    REFUSED(inotify_init1, ENOSYS);
    REFUSED(pkey_alloc, ENOSYS);
    REFUSED(get_mempolicy, ENOSYS);
    REFUSED(set_mempolicy, ENOSYS);
    REFUSED(mbind, ENOSYS);
    REFUSED(mincore, ENOSYS);
    REFUSED(perf_event_open, ENOSYS);
    REFUSED(sched_getattr, ENOSYS);
    REFUSED(migrate_pages, ENOSYS);
    REFUSED(move_pages, ENOSYS);
    REFUSED(semget, ENOSYS);
    REFUSED(msgget, ENOSYS);
    REFUSED(mq_open, ENOSYS);
    REFUSED(mq_unlink, ENOSYS);
    REFUSED(add_key, ENOSYS);
    REFUSED(request_key, ENOSYS);
    REFUSED(keyctl, ENOSYS);
    REFUSED(quotactl, ENOSYS);
    REFUSED(acct, ENOSYS);
    REFUSED(syslog, ENOSYS);
    REFUSED(get_robust_list, ENOSYS);
    REFUSED(modify_ldt, ENOSYS);
    CHECK(syscall(1000) == -1 && errno == ENOSYS);
}
