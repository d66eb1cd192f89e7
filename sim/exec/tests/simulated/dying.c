// Ends in the way that its first argument names. The second one says what its handler does, if it has one.
#include <assert.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char **words, *volatile nowhere;
static int is(int place, const char *word) { return !strcmp(words[place], word); }

static void handle(int number) {
    if (is(2, "exits")) _exit(2);
    signal(number, SIG_DFL);
    if (is(2, "crashes")) *nowhere = 1;
    raise(number);
}

static void flush_and_end(void) { abort(); }
static void logFatal(void) { flush_and_end(); }

static void descend(void);
static void leaf(void) { char large[2000]; memset(large, 1, sizeof large); }
static void visit(void) { leaf(), descend(); }
static void descend(void) { visit(); }

static void parse_v1(void) { *nowhere = 1; }
static void parse_v2(void) { *nowhere = 2; }
static void assert_leader(void) { *nowhere = 3; }

static void apply(void) {
    if (is(1, "v1")) parse_v1();
    if (is(1, "v2")) parse_v2();
    if (is(1, "leader")) assert_leader();
    if (is(1, "dump")) fputs("Backtrace:\n0x1\nGoodbye\n", stderr), abort();
    if (is(1, "colour")) puts("\033[1mUsage:\033[0m\n  server"), exit(1);
    if (is(1, "libc")) puts(nowhere);
    if (is(1, "jump")) ((void (*)(void))nowhere)();
    if (is(1, "raise")) raise(SIGABRT);
    if (is(1, "trap")) __builtin_trap();
    if (is(1, "helper")) logFatal();
    if (is(1, "overflow")) visit();
    if (is(1, "term")) raise(SIGTERM);
    if (is(1, "usage")) puts("Usage:\n  -v"), exit(1);
    assert(nowhere);
}

int main(int count, char **arguments) {
    words = arguments;
    if (count > 2) signal(SIGSEGV, handle), signal(SIGABRT, handle), signal(SIGTERM, handle);
    fputs("entry 7\n", stderr);
    apply();
}
