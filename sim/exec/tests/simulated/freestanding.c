/* A store of registers behind proxies, for golden.rs. Its argument is `store` or `proxy`.
 *
 * It uses no C library, so this file alone decides which system calls it makes. golden.rs has the options for cc. */
#include <asm/unistd.h>

enum { AF_INET = 2, SOCK_STREAM = 1, SOL_SOCKET = 1, SO_REUSEADDR = 2, MSG_NOSIGNAL = 0x4000, POLLIN = 1 };
enum { O_RDONLY = 0, O_WRONLY = 1, O_CREAT = 0100, O_TRUNC = 01000, ENOENT = 2 };
enum { PROXY_PORT = 80, STORE_PORT = 81, TIMEOUT_MS = 100, MAX_BYTES = 512 };

struct address { unsigned short family; unsigned char port[2], host[4], padding[8]; };

/* The simulator tells calls apart by their address, and by the stack pointer modulo 2,048. Both are the same for all
 * calls of this program, whatever code the compiler generates. The linker must give `.calls` a fixed address. */
long call(long number, long first, long second, long third, long fourth, long fifth);
__asm__(".pushsection .calls, \"ax\"\n"
        "call:\n"
        "    push %rbp; mov %rsp, %rbp; and $-2048, %rsp\n"
        "    mov %rdi, %rax; mov %rsi, %rdi; mov %rdx, %rsi; mov %rcx, %rdx; mov %r8, %r10; mov %r9, %r8\n"
        "    xor %r9, %r9\n"
        "    syscall\n"
        "    leave; ret\n"
        ".popsection");

#define CALL_WITH_FIVE(number, a, b, c, d, e, ...) call(number, (long)(a), (long)(b), (long)(c), (long)(d), (long)(e))
#define CALL(name, ...) CALL_WITH_FIVE(__NR_##name, __VA_ARGS__, 0, 0, 0, 0, 0)

/* Exits if a call has failed. */
static long must(long result) {
    if (result < 0) CALL(exit_group, 1);
    return result;
}

static void send_bytes(long socket, const char *bytes, long length) {
    CALL(sendto, socket, bytes, length, MSG_NOSIGNAL);
}

/* Returns the number of bytes, 0 at the end of the stream, and a negative number after an error or a timeout. */
static long receive(long socket, char *bytes, long room) {
    struct { int socket; short events, returned; } wait = {socket, POLLIN, 0};
    return CALL(poll, &wait, 1, TIMEOUT_MS) > 0 ? CALL(read, socket, bytes, room) : -1;
}

/* Reads up to the empty line that ends a request. Returns the length, or 0 if the request is incomplete. */
static long receive_request(long socket, char *bytes) {
    for (long length = 0;;) {
        long count = receive(socket, bytes + length, MAX_BYTES - length);
        if (count <= 0) return 0;
        length += count;
        if (length > 4 && bytes[length - 3] == '\n' && bytes[length - 1] == '\n') return length;
    }
}

/* Ends `text` at its first `separator`, and returns the rest. */
static char *split(char *text, char separator) {
    while (*text && *text != separator) text++;
    if (*text) *text++ = 0;
    return text;
}

static void sync_folder(void) {
    long folder = must(CALL(open, ".", O_RDONLY));
    must(CALL(fsync, folder));
    CALL(close, folder);
}

#define REPLY(socket, status) send_bytes(socket, "HTTP/1.0 " status "\r\n\r\n", sizeof status + 12)

/* Answers `PUT /KEY/VALUE` or `GET /KEY`. Each key is a file. */
static void store(long client, char *request) {
    char *key = split(request, '/');
    char *end = split(key, ' ') - 1;
    char *value = split(key, '/');
    if (request[0] == 'P') {
        long file = must(CALL(open, "new", O_WRONLY | O_CREAT | O_TRUNC, 0644));
        while (value < end) value += must(CALL(write, file, value, end - value));
        must(CALL(fsync, file));
        CALL(close, file);
        must(CALL(rename, "new", key));
        sync_folder();
        REPLY(client, "200 OK");
        return;
    }
    long file = CALL(open, key, O_RDONLY);
    if (file == -ENOENT) {
        REPLY(client, "404 Not Found");
        return;
    }
    long length = must(CALL(read, must(file), request, MAX_BYTES));
    CALL(close, file);
    REPLY(client, "200 OK");
    send_bytes(client, request, length);
}

/* Passes a request to the store, and its reply back. */
static void proxy(long client, char *bytes, long length) {
    static const struct address first_machine = {AF_INET, {0, STORE_PORT}, {10, 0, 0, 1}, {0}};
    long server = must(CALL(socket, AF_INET, SOCK_STREAM));
    if (CALL(connect, server, &first_machine, sizeof first_machine) == 0) {
        send_bytes(server, bytes, length);
        long count;
        length = 0;
        while ((count = receive(server, bytes + length, MAX_BYTES - length)) > 0) length += count;
        if (count == 0) send_bytes(client, bytes, length);
    }
    CALL(close, server);
}

/* `stack` has the number of arguments, and then the arguments. */
__attribute__((used)) static void serve(char **stack) {
    static char bytes[MAX_BYTES + 1];
    static struct address own = {.family = AF_INET};
    static const int yes = 1;
    int is_store = stack[2][0] == 's';
    /* A process that was killed may have left a rename that is not durable. */
    if (is_store) sync_folder();
    own.port[1] = is_store ? STORE_PORT : PROXY_PORT;
    long listener = must(CALL(socket, AF_INET, SOCK_STREAM));
    must(CALL(setsockopt, listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes));
    must(CALL(bind, listener, &own, sizeof own));
    must(CALL(listen, listener, 16));
    for (;;) {
        long client = CALL(accept, listener);
        if (client < 0) continue;
        long length = receive_request(client, bytes);
        bytes[length] = 0;
        if (length > 0 && is_store) store(client, bytes);
        if (length > 0 && !is_store) proxy(client, bytes, length);
        CALL(close, client);
    }
}

__asm__(".pushsection .text\n.globl _start\n_start: mov %rsp, %rdi; call serve\n.popsection");
