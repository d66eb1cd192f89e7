// A durable server for all workloads, and its client. Usage: `racing serve BUG` or `racing ask HOST`.
//
// Each request has a thread, and one mutex makes it atomic. Most bugs release that mutex for a moment.
//
// | Operation | Bug                | What is wrong                                                                  |
// |-----------|--------------------|--------------------------------------------------------------------------------|
// | get       | stale-cache        | a read fills the cache after a write has cleared it                            |
// | put       | early-reply        | it replies, and writes afterwards                                              |
// | put       | torn-put           | it writes the second half of its value again, over that of a later put         |
// | cas       | cas-twice          | two from the same value both succeed                                           |
// | cas       | cas-over-put       | it overwrites a put that has come since its comparison                         |
// | cas       | cas-over-delete    | it overwrites a delete that has come since its comparison                      |
// | delete    | read-repair        | a read writes its value back after a delete                                    |
// | sessions  | lagging-replica    | all reads go to a replica that lags (read-your-writes)                         |
// | sessions  | two-replicas       | every second read does (monotonic-reads)                                       |
// | sessions  | lagging-shard      | half of the keys do, for half of the clients (the other two guarantees)        |
// | add       | same-slot          | two additions take the same slot                                               |
// | read      | moving-scan        | it counts from the end, which moves during the scan                            |
// | append    | same-slot          | two appends get the same position                                              |
// | poll      | skips-holes        | it passes a position that is taken, but not yet written                        |
// | enqueue   | same-slot          | two messages take the same slot                                                |
// | dequeue   | peek-then-pop      | two get the same message                                                       |
// | txn       | lost-update        | it reads a snapshot, and commits without a check (snapshot-isolation)          |
// | txn       | read-skew          | each read sees the latest commits (snapshot-isolation)                         |
// | txn       | write-skew         | it checks only the lists that it appends to (serializable)                     |
// | acquire   | check-then-grant   | two find the lock free, and both get it                                        |
// | acquire   | early-token        | it takes its token before the lock (fencing)                                   |
// | release   | frees-any          | it does not compare the owner                                                  |
// | release   | check-then-free    | it compares the owner, and then frees the lock of the next one                 |
#define _GNU_SOURCE
#include <fcntl.h>
#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { PORT = 8000, KEYS = 16, WORDS = 10, SLOTS = 1 << 15, STEPS = 8, WINDOW_US = 2000, LAG_US = 20000 };

// All that is durable. Sets, logs, queues and lists use the slots.
static struct {
    long registers[KEYS][WORDS], values[SLOTS], lists[SLOTS], head, end, owner, token;
} state;
static long *const words = (long *)&state;

static const char *bug;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static int is(const char *name) { return !strcmp(bug, name); }

// ---- The journal. A record has a length, pairs of an index and a word, and a checksum. ----

static int journal;
static long record[64];

static long checksum(const long *record) {
    unsigned long sum = 1;
    for (int i = 0; i <= record[0]; i++) sum = sum * 1000003 + record[i];
    return sum;
}

static void set(long *word, long value) {
    record[++record[0]] = word - words;
    record[++record[0]] = *word = value;
}

static void commit(void) {
    if (!record[0]) return;
    long bytes = (record[0] + 2) * sizeof(long);
    record[record[0] + 1] = checksum(record);
    if (write(journal, record, bytes) != bytes || fdatasync(journal)) _exit(1);
    record[0] = 0;
}

// After a failed sync, the old file may differ from what is read. So its records go into a new one.
static void recover(void) {
    static long old[1 << 20];
    long count = read(open("journal", O_RDONLY | O_CREAT, 0600), old, sizeof old), at = 0;
    if (count < 0) _exit(1);
    count /= sizeof(long);
    for (long n; (n = old[at]) > 0 && n < count - at - 1 && old[at + n + 1] == checksum(old + at); at += n + 2)
        for (int i = 1; i < n; i += 2) words[old[at + i]] = old[at + i + 1];
    journal = open("new", O_WRONLY | O_CREAT | O_TRUNC, 0600);
    long bytes = at * sizeof(long);
    if (write(journal, old, bytes) != bytes || fsync(journal)) _exit(1);
    if (rename("new", "journal") || fsync(open(".", O_RDONLY))) _exit(1);
}

// Lets other requests run, if the server has this bug.
static int yields(const char *name) {
    if (!is(name)) return 0;
    commit();
    pthread_mutex_unlock(&mutex), usleep(WINDOW_US), pthread_mutex_lock(&mutex);
    return 1;
}

// ---- Requests. Each function prints the members of its result. ----

// Where the value of a member of the JSON object begins, behind any quote.
static const char *member(const char *call, const char *name) {
    char pattern[20];
    sprintf(pattern, "\"%s\":", name);
    const char *at = strstr(call, pattern);
    return at ? at + strlen(pattern) + strspn(at + strlen(pattern), " \"") : "";
}

static long now_us(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

typedef union {
    char text[WORDS * sizeof(long)];
    long words[WORDS];
} Value;

static struct {
    Value cached, previous;
    long changed_us, puts, swaps, deletes;
} keys[KEYS];

static Value value_in(const char *call, const char *name) {
    Value value = {0};
    sscanf(member(call, name), "%79[^\"]", value.text);
    return value;
}

static Value load(int key) {
    Value value;
    memcpy(value.words, state.registers[key], sizeof value);
    return value;
}

static void store(int key, Value value, int from, int to) {
    keys[key].previous = load(key), keys[key].changed_us = now_us(), keys[key].cached = (Value){0};
    for (int i = from; i < to; i++) set(&state.registers[key][i], value.words[i]);
}

static void get(int key, int client, FILE *out) {
    static int reads;
    Value value = *keys[key].cached.text ? keys[key].cached : load(key);
    int lags = is("lagging-replica") || (is("two-replicas") && reads++ % 2);
    lags |= is("lagging-shard") && key & client & 1;
    if (lags && keys[key].changed_us && now_us() < keys[key].changed_us + LAG_US) value = keys[key].previous;
    if (!*keys[key].cached.text && yields("stale-cache")) keys[key].cached = value;
    if (yields("read-repair") && !*load(key).text) store(key, value, 0, WORDS);
    fprintf(out, *value.text ? "\"ok\",\"value\":\"%s\"" : "\"ok\",\"value\":null", value.text);
}

static void put(int key, Value value) {
    keys[key].puts++;
    store(key, value, 0, WORDS);
    if (yields("torn-put") && *load(key).text) store(key, value, WORDS / 2, WORDS);
}

static int swap(int key, Value expected, Value value) {
    if (strcmp(load(key).text, expected.text)) return 0;
    long puts = keys[key].puts, swaps = keys[key].swaps, deletes = keys[key].deletes;
    if (yields("cas-twice")) swaps = keys[key].swaps;
    if (yields("cas-over-put")) puts = keys[key].puts;
    if (yields("cas-over-delete")) deletes = keys[key].deletes;
    if (puts != keys[key].puts || swaps != keys[key].swaps || deletes != keys[key].deletes) return 0;
    keys[key].swaps++;
    store(key, value, 0, WORDS);
    return 1;
}

static long push(long value) {
    long slot = state.end;
    yields("same-slot");
    if (slot >= state.end) set(&state.end, slot + 1);
    // One writer in two is slow.
    if (value % 2) yields("skips-holes");
    set(&state.values[slot], value);
    return slot;
}

static void read_set(FILE *out) {
    long count = state.end;
    yields("moving-scan");
    fputs("\"ok\",\"value\":[", out);
    for (long i = 1; i <= count; i++) fprintf(out, ",%ld" + (i == 1), state.values[state.end - i]);
    fputs("]", out);
}

static void poll_log(long from, FILE *out) {
    fputs("\"ok\",\"value\":[", out);
    for (long i = from, seen = 0; i < state.end; i++)
        if (state.values[i]) fprintf(out, ",{\"position\":%ld,\"value\":%ld}" + !seen++, i, state.values[i]);
    fputs("]", out);
}

static void dequeue(FILE *out) {
    long slot = state.head, value = slot < state.end ? state.values[slot] : 0;
    yields("peek-then-pop");
    if (value && slot >= state.head) set(&state.head, slot + 1);
    fprintf(out, value ? "\"ok\",\"value\":%ld" : "\"ok\",\"value\":null", value);
}

static void transact(const char *at, FILE *out) {
    // A read has the value 0.
    long lists[STEPS], values[STEPS], count = 0, snapshot = state.end;
    for (; (at = strstr(at + 1, "[\"")); count++) {
        lists[count] = atol(at = strchr(at, ',') + 1);
        values[count] = atol(strchr(at, ',') + 1);
    }
    char *text;
    size_t length;
    FILE *steps = open_memstream(&text, &length);
    for (int step = 0; step < count; step++) {
        fprintf(steps, ",[\"%s\",%ld," + !step, values[step] ? "append" : "r", lists[step]);
        if (values[step]) {
            fprintf(steps, "%ld]", values[step]);
            continue;
        }
        yields("read-skew");
        int seen = 0;
        fputs("[", steps);
        for (long i = 0; i < state.end; i++)
            if (state.lists[i] == lists[step]) fprintf(steps, ",%ld" + !seen++, state.values[i]);
        for (int own = 0; own < step; own++)
            if (lists[own] == lists[step] && values[own]) fprintf(steps, ",%ld" + !seen++, values[own]);
        fputs("]]", steps);
    }
    fclose(steps);
    yields("write-skew"), yields("lost-update");
    int conflicts = 0;
    for (long i = snapshot; i < state.end && !is("lost-update"); i++)
        for (int step = 0; step < count; step++) conflicts |= values[step] && lists[step] == state.lists[i];
    for (int step = 0; step < count && !conflicts; step++)
        if (values[step]) set(&state.lists[push(values[step])], lists[step]);
    fprintf(out, conflicts ? "\"fail\"" : "\"ok\",\"value\":[%s]", text);
    free(text);
}

static void acquire(long owner, FILE *out) {
    long token = state.token + 1;
    set(&state.token, token);
    // One owner in two is slow.
    if (owner % 2) yields("early-token");
    if (state.owner) return (void)fputs("\"busy\"", out);
    yields("check-then-grant");
    set(&state.owner, owner);
    fprintf(out, "\"ok\",\"value\":%ld", token);
}

static void release(long owner) {
    if (state.owner != owner && !is("frees-any")) return;
    yields("check-then-free");
    set(&state.owner, 0);
}

static void perform(const char *call, FILE *out) {
    Value f = value_in(call, "f"), value = value_in(call, "value");
    int key = *member(call, "key") ? atoi(member(call, "key") + 1) : 0;
#define IS(name) !strcmp(f.text, name)
    if (IS("get")) return get(key, atoi(member(call, "client")), out);
    if (IS("cas")) return (void)fputs(swap(key, value_in(call, "expected"), value) ? "\"ok\"" : "\"mismatch\"", out);
    if (IS("read")) return read_set(out);
    if (IS("append")) return (void)fprintf(out, "\"ok\",\"position\":%ld", push(atol(value.text)));
    if (IS("poll")) return poll_log(atol(member(call, "from")), out);
    if (IS("dequeue")) return dequeue(out);
    if (IS("txn")) return transact(member(call, "value"), out);
    if (IS("acquire")) return acquire(atol(member(call, "owner")), out);
    if (IS("put")) put(key, value);
    if (IS("delete")) keys[key].deletes++, store(key, (Value){0}, 0, WORDS);
    if (IS("add") || IS("enqueue")) push(atol(value.text));
    if (IS("release")) release(atol(member(call, "owner")));
    fputs("\"ok\"", out);
}

// ---- Connections. Each carries one request. ----

static void *serve(void *argument) {
    int client = (long)argument;
    char call[1024], *result;
    size_t length;
    FILE *in = fdopen(client, "r"), *out = open_memstream(&result, &length);
    if (fgets(call, sizeof call, in) && strchr(call, '\n')) {
        int is_early = is("early-reply") && !strcmp(value_in(call, "f").text, "put");
        if (is_early) send(client, "\"ok\"\n", 5, MSG_NOSIGNAL), usleep(WINDOW_US);
        pthread_mutex_lock(&mutex);
        perform(call, out), commit();
        pthread_mutex_unlock(&mutex);
        fputs("\n", out), fflush(out);
        if (!is_early) send(client, result, length, MSG_NOSIGNAL);
    }
    fclose(in), fclose(out), free(result);
    return NULL;
}

static int ask(const char *host) {
    struct addrinfo *found;
    if (getaddrinfo(host, "8000", &(struct addrinfo){.ai_family = AF_INET}, &found)) return 1;
    char call[1024], *result = NULL;
    for (size_t room; fgets(call, sizeof call, stdin); fflush(stdout)) {
        int server = socket(AF_INET, SOCK_STREAM, 0);
        FILE *in = fdopen(server, "r");
        const char *members = "\"fail\"";
        if (!connect(server, found->ai_addr, found->ai_addrlen)) {
            send(server, call, strlen(call), MSG_NOSIGNAL);
            members = getline(&result, &room, in) > 0 && strchr(result, '\n') ? strtok(result, "\n") : "\"info\"";
        }
        printf("{\"type\":%s}\n", members);
        fclose(in);
    }
    return 0;
}

int main(int argc, char **argv) {
    if (argc != 3) return 2;
    if (!strcmp(argv[1], "ask")) return ask(argv[2]);
    bug = argv[2];
    recover();
    int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    struct sockaddr_in address = {AF_INET, htons(PORT)};
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 99)) return 1;
    for (pthread_t thread;;) {
        long client = accept(listener, NULL, NULL);
        if (client >= 0 && !pthread_create(&thread, NULL, serve, (void *)client)) pthread_detach(thread);
    }
}
