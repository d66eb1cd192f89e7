// At its first start, it changes a durable file of 'a's as its argument says. At its second start, it prints a letter
// for each page of the file: '0' for zeros, and '?' for a torn page.
#include "../calls/calls.h"

static char pages[2 * 4096] __attribute__((aligned(4096)));

static int fill(const char *path, int flags, char letter) {
    int file = QUIET(open, path, O_WRONLY | O_CREAT | flags, 0644);
    QUIET(write, file, memset(pages, letter, sizeof pages), sizeof pages);
    return file;
}

static void print(int file) {
    char letters[8] = "";
    for (int page = 0; page < 7 && QUIET(read, file, buffer, 4096) > 0; page++) {
        letters[page] = memcmp(buffer, buffer + 1, 4095) ? '?' : buffer[0] ? buffer[0] : '0';
    }
    say("%s", letters);
}

int main(int count, char **arguments) {
    int file = QUIET(open, "f", O_RDONLY);
    if (file >= 0) return print(file), 0;
    QUIET(close, fill("f", 0, 'a'));
    QUIET(sync);

    if (IS("append")) fill("f", O_APPEND, 'b');
    if (IS("overwrite")) fill("f", 0, 'b'), QUIET(fsync, fill("other", 0, 'c'));
    if (IS("direct")) fill("f", O_DIRECT, 'b'), QUIET(fsync, fill("other", 0, 'c'));
    if (IS("truncate")) fill("f", O_TRUNC, 'b');
    if (IS("truncate-close")) QUIET(close, fill("f", O_TRUNC, 'b'));
    if (IS("new-file-close")) QUIET(unlink, "f"), QUIET(close, fill("f", O_TRUNC, 'b'));
    if (IS("rename") || IS("rename-sync")) QUIET(fsync, fill("new", 0, 'b')), QUIET(rename, "new", "f");
    if (IS("rename-sync")) QUIET(fsync, QUIET(open, ".", O_RDONLY));
    if (IS("retry") || IS("rewrite")) {
        nap(1200);
        for (file = fill("f", 0, 'b'); QUIET(fsync, file) != 0; nap(500)) {
            if (IS("rewrite")) fill("f", 0, 'b');
        }
    }
    QUIET(pause);
}
