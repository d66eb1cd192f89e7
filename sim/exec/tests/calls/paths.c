// How paths lead through links and renamed directories, and what permissions refuse.
#include "calls.h"
#include <utime.h>

static long inode_of(const char *path) {
    struct stat status;
    return stat(path, &status) == 0 ? status.st_ino : -errno;
}

static void links(void) {
    struct stat status;
    mkdir("disk", 0755), mkdir("disk/wal", 0755), close(create("file", "x"));
    symlink("disk/wal", "wal"), symlink("gone", "dangling"), symlink("file", "to-file"), symlink("loop", "loop");
    SHOW(inode_of("wal/..") == inode_of("disk"));
    SHOW(inode_of("wal/../../file") == inode_of("file"));
    SHOW(inode_of("missing/../file"));
    SHOW(inode_of("file/../file"));
    SHOW(inode_of("file/"));
    SHOW(inode_of("file/."));
    SHOW(inode_of("loop/x"));
    CALL(open, "new/", O_WRONLY | O_CREAT, 0644);
    CALL(unlink, "file/");
    CALL(rmdir, "wal/");
    CALL(rmdir, "disk/wal/.");
    CALL(rename, "file", "other/");
    CALL(mkdir, "made/", 0755);
    CALL(mkdir, "dangling", 0755);
    CALL(symlink, "", "empty");
    CALL(lstat, "wal/", &status);
    SHOW(S_ISDIR(status.st_mode));
    CALL(newfstatat, QUIET(open, ".", O_RDONLY), "", &status, 0);
    CALL(newfstatat, QUIET(open, ".", O_RDONLY), NULL, &status, 0);
    CALL(utimensat, AT_FDCWD, "dangling", NULL, AT_SYMLINK_NOFOLLOW);
    CALL(utimensat, AT_FDCWD, "dangling", NULL, 0);
    CALL(fchownat, AT_FDCWD, "dangling", -1, -1, AT_SYMLINK_NOFOLLOW);
    CALL(linkat, AT_FDCWD, "to-file", AT_FDCWD, "second", AT_SYMLINK_FOLLOW);
    CALL(lstat, "second", &status);
    SHOW(S_ISREG(status.st_mode));
    CALL(utime, "file", (&(struct utimbuf){5, 7}));
    SHOW((stat("file", &status), status.st_mtime));
    CALL(utimes, "file", ((struct timeval[]){{5, 0}, {8, 0}}));
    CALL(futimesat, AT_FDCWD, "file", ((struct timeval[]){{5, 0}, {9, 0}}));
    SHOW((stat("file", &status), status.st_mtime));
    close(create("\xff\xfe", "x"));
    SHOW(inode_of("\xff\xfe") > 0 && inode_of("\xff\xfd") < 0);
}

static void working_directory(void) {
    int top = QUIET(open, ".", O_RDONLY);
    mkdir("db", 0755), chdir("db"), renameat(top, "db", top, "old"), mkdirat(top, "db", 0755);
    close(create("log", ""));
    CALL(faccessat, top, "old/log", F_OK);
    TEXT(strrchr(getcwd(buffer, sizeof buffer), '/'));
    unlink("log"), unlinkat(top, "old", AT_REMOVEDIR);
    CALL(getcwd, buffer, sizeof buffer);
    CALL(open, "log", O_WRONLY | O_CREAT, 0644);
    fchdir(top);
}

// Root may do everything, so this runs as another user.
static void permissions(void) {
    mkdir("own", 0777), chmod("own", 0777), chdir("own");
    if (getuid() == 0) setuid(65534);
    SHOW(QUIET(open, "sealed", O_RDWR | O_CREAT, 0444) > 0);
    CALL(open, "sealed", O_WRONLY);
    CALL(open, "sealed", O_RDONLY | O_TRUNC);
    CALL(truncate, "sealed", 0);
    CALL(access, "sealed", W_OK);
    CALL(access, "sealed", R_OK);
    CALL(chown, "sealed", 1, -1);
    chmod("sealed", 0200);
    CALL(open, "sealed", O_RDONLY);
    mkdir("d", 0755), close(create("d/f", "")), chmod("d", 0555);
    CALL(open, "d/new", O_WRONLY | O_CREAT, 0644);
    CALL(mkdir, "d/f", 0755);
    CALL(unlink, "d/f");
    CALL(unlink, "d/missing");
    CALL(rename, "sealed", "d/g");
    chmod("d", 0644);
    CALL(access, "d/f", F_OK);
    CALL(chdir, "d");
    chmod("d", 0311);
    CALL(open, "d", O_RDONLY);
    chmod("d", 0777);
}

int main(void) {
    links();
    working_directory();
    SHOW(join(CHILD(permissions())));
}
