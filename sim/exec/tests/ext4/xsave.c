// record.py preloads this into User-mode Linux 6.1. On processors with AMX, its buffer for the XSAVE registers is too
// short, and the host accepts only a whole set. So this fills up the buffer with the registers as they are.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <elf.h>
#include <linux/ptrace.h>
#include <string.h>
#include <sys/uio.h>

static long (*real_ptrace)(int, int, long, void *);

__attribute__((constructor)) static void find_ptrace(void) { real_ptrace = dlsym(RTLD_NEXT, "ptrace"); }

long ptrace(int request, int process, long address, void *data) {
    if (request != PTRACE_SETREGSET || address != NT_X86_XSTATE) return real_ptrace(request, process, address, data);
    static char registers[1 << 16];
    struct iovec *given = data, whole = {registers, sizeof registers};
    if (real_ptrace(PTRACE_GETREGSET, process, address, &whole) == -1) return -1;
    memcpy(registers, given->iov_base, given->iov_len);
    return real_ptrace(request, process, address, &whole);
}
