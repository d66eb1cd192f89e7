/* A library with two unrelated crashes behind each exported function. Python loads it, as it would an extension. */
#include <stdlib.h>

static int *volatile nothing;
static void truncate_log(void) { *nothing = 1; }
static void count_votes(void) { nothing[8]++; }
void run(int which) { which ? count_votes() : truncate_log(); }

void log_fatal(void) { abort(); }
static void check_log(void) { log_fatal(); }
static void check_votes(void) { log_fatal(); }
void check(int which) { which ? check_votes() : check_log(); }

static void die(void) { abort(); }
static void verify_log(void) { die(); }
static void verify_votes(void) { die(); }
void verify(int which) { which ? verify_votes() : verify_log(); }

/* The interpreter calls the functions of an extension through pointers, so no frame of it has a name. */
static void method(int which) { which ? count_votes() : truncate_log(); }
void (*table)(int) = method;

/* Cython names functions in this way. */
void __pyx_f_6engine_cut(void) { *nothing = 2; }
void __pyx_f_6engine_vote(void) { *nothing = 3; }
void __pyx_pw_6engine_run(int which) { which ? __pyx_f_6engine_vote() : __pyx_f_6engine_cut(); }
