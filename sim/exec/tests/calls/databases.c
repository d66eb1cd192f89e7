// What databases and their launchers rely on: locks, sparse and mapped files, batches, and the ends of processes.
#include "calls.h"
#include <linux/futex.h>
#include <sys/file.h>
#include <sys/prctl.h>

#define RANGE(start) (&(struct flock){F_WRLCK, SEEK_SET, start, 1})

static pthread_mutex_t mutex;
static int total;

static void locks(void) {
    int first = create("lock", ""), second = QUIET(open, "lock", O_RDWR);
    flock(first, LOCK_SH), flock(second, LOCK_SH);
    // The failed upgrade has dropped the first lock.
    CALL(flock, first, LOCK_EX | LOCK_NB);
    CALL(flock, second, LOCK_EX | LOCK_NB);
    int ends[2];
    pipe(ends), fcntl(first, F_SETLK, RANGE(0));
    long child = CHILD(fcntl(first, F_SETLK, RANGE(1)); write(ends[1], "", 1); _exit(fcntl(first, F_SETLKW, RANGE(0)) != 0));
    read(ends[0], buffer, 1);
    int has_failed = fcntl(first, F_SETLKW, RANGE(1)) != 0 && errno == EDEADLK;
    close(first);
    SHOW(has_failed + (join(child) != 0));
}

static void *add(void *unused) {
    for (int round = 0; round < 10; round++) {
        pthread_mutex_lock(&mutex);
        int before = total;
        nap(1);
        total = before + 1;
        pthread_mutex_unlock(&mutex);
    }
    return NULL;
}

static void futexes(void) {
    pthread_mutexattr_t inherits;
    pthread_t thread;
    int word = 0, other = 5;
    pthread_mutexattr_init(&inherits), pthread_mutexattr_setprotocol(&inherits, PTHREAD_PRIO_INHERIT);
    SHOW(pthread_mutex_init(&mutex, &inherits));
    pthread_create(&thread, NULL, add, NULL), add(NULL), pthread_join(thread, NULL);
    SHOW(total);
    CALL(futex, &word, FUTEX_UNLOCK_PI_PRIVATE);
    CALL(futex, &word, FUTEX_TRYLOCK_PI_PRIVATE);
    CALL(futex, &word, FUTEX_LOCK_PI_PRIVATE, 0, NULL);
    CALL(futex, &word, FUTEX_UNLOCK_PI_PRIVATE);
    CALL(futex, &word, FUTEX_WAKE_OP_PRIVATE, 1, 1, &other, FUTEX_OP(FUTEX_OP_ADD, -2, FUTEX_OP_CMP_GT, 4));
    SHOW(other);
}

static void files(void) {
    struct stat status;
    int file = create("sparse", "");
    ftruncate(file, 1 << 30);
    SHOW((fstat(file, &status), status.st_blocks < 100));
    char *view = mmap(NULL, 4096, PROT_READ, MAP_SHARED, file, 0);
    CALL(mprotect, view, 4096, PROT_READ | PROT_WRITE);
    strcpy(view, "stored");
    munmap(view, 4096);
    CALL(pread64, file, EMPTY, 9, 0);
    TEXT(buffer);
    CALL(msync, view, 4096, MS_ASYNC);
}

static void batches(void) {
    int pair[2];
    struct mmsghdr batch[4];
    socketpair(AF_UNIX, SOCK_DGRAM, 0, pair);
    struct iovec room = {buffer, 1};
    for (int place = 0; place < 4; place++) batch[place] = (struct mmsghdr){{.msg_iov = &room, .msg_iovlen = 1}};
    CALL(sendmmsg, pair[0], batch, 3, 0);
    CALL(recvmmsg, pair[1], batch, 4, MSG_WAITFORONE, NULL);
    long child = LATER(send(pair[0], "x", 1, 0); nap(5); send(pair[0], "y", 1, 0));
    CALL(recvmmsg, pair[1], batch, 2, 0, NULL);
    join(child);
}

static void *sleep_for_ever(void *unused) { return (void *)(long)pause(); }
static void *launch(void *unused) { return (void *)(long)execlp("sh", "sh", "-c", "exit 7", NULL); }

static void processes(void) {
    pthread_t thread;
    int ends[2];
    SHOW(join(CHILD(pthread_create(&thread, NULL, sleep_for_ever, NULL); launch(NULL))));
    SHOW(join(CHILD(pthread_create(&thread, NULL, launch, NULL); pause())));
    pipe(ends);
    join(CHILD(CHILD(prctl(PR_SET_PDEATHSIG, SIGKILL); write(ends[1], "", 1); pause()); read(ends[0], buffer, 1)));
    close(ends[1]);
    CALL(read, ends[0], buffer, 1);
}

int main(void) {
    locks();
    futexes();
    files();
    batches();
    processes();
}
