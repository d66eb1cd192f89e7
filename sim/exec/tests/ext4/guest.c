// The only process of the Linux that record.py boots. It carries out the lines of /script, and prints "finished".
//
// The file system is on the device "top", which lies on "log". That one passes requests on to /dev/ubda, and records
// them in /dev/ubdb. /dev/ubda holds an empty file system for each run.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/dm-ioctl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/reboot.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { CELL = 2048, MAX_BYTES = 16 * CELL, MAX_NAMES = 128 };

static char line[256], bytes[MAX_BYTES] __attribute__((aligned(4096)));
// Where the file system of this run is on the disk, in sectors.
static long first_sector, sectors;
// By the letter of its name. A file stays open until the run ends, since a close can start a write-back.
static struct file {
    int buffered, direct;
    char *mapped;
} files[MAX_NAMES];

static void power_off(void) {
    fflush(stdout);
    reboot(RB_POWER_OFF);
}

#define MUST(call) must((long)(call), #call)
static long must(long result, const char *call) {
    if (result != -1) return result;
    printf("error: %s: %s, in the line %s", call, strerror(errno), line);
    power_off();
    return -1;
}

// Sends a request to the device mapper. `type` and `text` are a line of a table; a message has only a `text`.
static void device_mapper(unsigned long request, const char *name, long length, const char *type, const char *text) {
    struct {
        struct dm_ioctl head;
        union {
            struct { struct dm_target_spec target; char parameters[128]; };
            struct { __u64 sector; char message[128]; };
        };
    } data = {.head = {.version = {4}, .data_size = sizeof data, .data_start = sizeof data.head}};
    // Without this flag, a change of the table would sync the file system.
    data.head.flags = DM_SKIP_LOCKFS_FLAG;
    strcpy(data.head.name, name);
    if (type) data.head.target_count = 1, data.target.length = length, strcpy(data.target.target_type, type);
    if (text) strcpy(type ? data.parameters : data.message, text);
    int control = MUST(open("/dev/mapper/control", O_RDWR));
    MUST(ioctl(control, request, &data));
    close(control);
}

static void set_table(const char *name, long length, const char *type, const char *parameters) {
    device_mapper(DM_TABLE_LOAD, name, length, type, parameters);
    device_mapper(DM_DEV_SUSPEND, name, 0, NULL, NULL);
}

static void set_top(int fails_writes) {
    char parameters[128];
    sprintf(parameters, "/dev/dm-0 %ld%s", first_sector, fails_writes ? " 0 1000 1 error_writes" : "");
    set_table("top", sectors, fails_writes ? "flakey" : "linear", parameters);
}

// dm-log-writes logs a write only at the next flush. So a mark has a flush before it, which record.py ignores.
static void mark(void) {
    static int log;
    log = log ? log : MUST(open("/dev/dm-0", O_RDONLY));
    MUST(fsync(log));
    device_mapper(DM_TARGET_MSG, "log", 0, NULL, "mark here");
}

// Inodes get their times from a clock that ticks every 10 ms. A write that leaves the time as it is needs no commit.
static void await_tick(void) {
    struct timespec first, now;
    clock_gettime(CLOCK_REALTIME_COARSE, &first);
    do usleep(10000), clock_gettime(CLOCK_REALTIME_COARSE, &now);
    while (now.tv_sec == first.tv_sec && now.tv_nsec == first.tv_nsec);
}

static void end_run(void) {
    for (struct file *file = files; file < files + MAX_NAMES; file++) {
        if (file->mapped) munmap(file->mapped, MAX_BYTES);
    }
    memset(files, 0, sizeof files);
    MUST(close_range(100, ~0U, 0));
    MUST(chdir("/"));
    // The kernel may release the files a moment later.
    for (int tries = 0; umount("/mnt") == -1; tries++, usleep(20000)) MUST(errno == EBUSY && tries < 100 ? 0 : -1);
}

// Returns a descriptor that `end_run` closes.
static int open_for_run(const char *name, int flags) {
    int opened = MUST(open(name, flags, 0644));
    int kept = MUST(fcntl(opened, F_DUPFD, 100));
    close(opened);
    return kept;
}

// `last` is a number of cells, a letter for each cell, or a name.
static void carry_out(const char *verb, const char *name, long at, const char *last) {
#define IS(word) (strcmp(verb, word) == 0)
    struct file *file = &files[*name % MAX_NAMES];
    long count = *last <= '9' ? atol(last) * CELL : (long)strlen(last) * CELL;
    struct iovec buffer = {memset(bytes, *last, count), count};
    if (IS("write") || IS("direct") || IS("dsync") || IS("store")) await_tick();

    if (IS("create")) {
        *file = (struct file){open_for_run(name, O_RDWR | O_CREAT | O_EXCL), open_for_run(name, O_RDWR | O_DIRECT), 0};
        file->mapped = (char *)MUST(mmap(NULL, MAX_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, file->buffered, 0));
    } else if (IS("write")) MUST(pwrite(file->buffered, bytes, count, at));
    else if (IS("direct")) MUST(pwrite(file->direct, bytes, count, at));
    else if (IS("dsync")) MUST(pwritev2(file->buffered, &buffer, 1, at, RWF_DSYNC));
    else if (IS("store")) memcpy(file->mapped + at, bytes, count);
    else if (IS("truncate")) MUST(ftruncate(file->buffered, at));
    else if (IS("allocate")) MUST(fallocate(file->buffered, 0, at, count));
    else if (IS("reserve")) MUST(fallocate(file->buffered, FALLOC_FL_KEEP_SIZE, at, count));
    else if (IS("punch")) MUST(fallocate(file->buffered, FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE, at, count));
    else if (IS("close")) close(MUST(open(name, O_RDWR)));
    else if (IS("remove") || IS("rename")) {
        MUST(IS("remove") ? unlink(name) : rename(name, last));
        // The file that has lost its name stays mapped, in the place of no name.
        struct file *unnamed = files + 1, *loser = IS("remove") ? file : &files[*last % MAX_NAMES];
        while (unnamed->mapped) unnamed++;
        *unnamed = *loser, *loser = *file, *file = (struct file){0};
    } else if (IS("fsync")) MUST(fsync(*name == '.' ? open_for_run(".", O_RDONLY) : file->buffered));
    else if (IS("fdatasync")) MUST(fdatasync(file->buffered));
    else if (IS("msync")) MUST(msync(file->mapped + at, count, MS_SYNC));
    else if (IS("sync")) MUST(syncfs(open_for_run(".", O_RDONLY)));
    else if (IS("fail")) {
        set_top(1);
        MUST(fsync(file->buffered) == -1 && errno == EIO ? 0 : -1);
        set_top(0);
        // Each descriptor reports the error once.
        file->direct = open_for_run(name, O_RDWR | O_DIRECT);
    } else if (IS("write-back")) MUST(sync_file_range(file->buffered, 0, at, SYNC_FILE_RANGE_WRITE_AND_WAIT));
    else MUST((errno = EINVAL, -1));
}

int main(void) {
    const char *modules[] = {"/dm-mod.ko", "/dm-log-writes.ko", "/dm-flakey.ko"};
    for (int place = 0; place < 3; place++) MUST(syscall(SYS_finit_module, open(modules[place], O_RDONLY), "", 0));
    device_mapper(DM_DEV_CREATE, "log", 0, NULL, NULL);
    device_mapper(DM_DEV_CREATE, "top", 0, NULL, NULL);
    long disk_bytes = MUST(lseek(open("/dev/ubda", O_RDONLY), 0, SEEK_END));
    set_table("log", disk_bytes / 512, "log-writes", "/dev/ubda /dev/ubdb");

    for (FILE *script = fopen("/script", "r"); fgets(line, sizeof line, script);) {
        char verb[16] = "", name[16] = "", last[16] = "";
        long number = 0;
        if (sscanf(line, "mount %ld %ld", &first_sector, &sectors) == 2) {
            set_top(0);
            MUST(mount("/dev/dm-1", "/mnt", "ext4", 0, NULL));
            MUST(chdir("/mnt"));
        } else if (strcmp(line, "unmount\n") == 0) end_run();
        else if (strcmp(line, "mark\n") == 0) mark();
        // Linux rounds the timer of its commits up to a whole second.
        else if (sscanf(line, "wait %ld", &number) == 1) sleep(number + 2);
        else if (sscanf(line, "rename %15s %15s", name, last) == 2) carry_out("rename", name, 0, last);
        else sscanf(line, "%15s %15s %ld %15s", verb, name, &number, last), carry_out(verb, name, number * CELL, last);
    }
    // A thread writes the log in the background.
    sleep(2);
    puts("finished");
    power_off();
}
