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

    REFUSED(getxattr, EOPNOTSUPP);
    REFUSED(lgetxattr, EOPNOTSUPP);
    REFUSED(fgetxattr, EOPNOTSUPP);
    REFUSED(setxattr, EOPNOTSUPP);
    REFUSED(lsetxattr, EOPNOTSUPP);
    REFUSED(fsetxattr, EOPNOTSUPP);
    REFUSED(listxattr, EOPNOTSUPP);
    REFUSED(llistxattr, EOPNOTSUPP);
    REFUSED(flistxattr, EOPNOTSUPP);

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
}
