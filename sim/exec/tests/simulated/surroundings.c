// Prints all that could show where and by whom it is run. With `outer`, it runs a command under a seccomp filter.
#include "../calls/calls.h"
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>

// As Docker's profile does.
#define REFUSE(name, error) \
    BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_##name, 0, 1), BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | error)

static int run_filtered(char **command) {
    struct sock_filter rules[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0), REFUSE(clone3, ENOSYS),       REFUSE(rseq, EPERM),
        REFUSE(membarrier, EPERM),             REFUSE(io_uring_setup, EPERM), BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog program = {sizeof rules / sizeof *rules, rules};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program)) return 125;
    return execvp(command[0], command);
}

static void *nothing(void *unused) { return NULL; }

int main(int count, char **arguments) {
    if (IS("outer")) return run_filtered(arguments + 2);
    struct stat status;
    pthread_t thread;
    stat(arguments[1], &status);
    say("%s %s %s %p", arguments[0], arguments[1], getenv("PATH"), &status);
    say("%ld %o %ld %d", status.st_ino, status.st_mode, status.st_mtime, status.st_uid);
    pthread_create(&thread, NULL, nothing, NULL), pthread_join(thread, NULL);
    CALL(membarrier, 0, 0);
    CALL(io_uring_setup, 0, NULL);
    SHOW(system("helper"));
    SHOW(clock_us(CLOCK_MONOTONIC));
}
