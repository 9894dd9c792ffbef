// This library lets user-mode Linux 6.1 run on processors with AMX, such as Xeons since Sapphire Rapids.
//
// The guest's kernel keeps 2696 bytes of each thread's XSAVE area, which ends with AVX-512 and PKRU. The host's kernel
// refuses PTRACE_SETREGSET with less than its whole area, which is larger with AMX. So the library pads the area with
// zeros. That loses nothing, because a guest cannot get the host's permission to use the tile registers.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <elf.h>
#include <stdarg.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/types.h>
#include <sys/uio.h>

// The host reads only as much as its area has. The buffer is static, because the guest's kernel has small stacks. Only
// one of its threads calls ptrace, and it is not preempted.
static char padded[64 * 1024];

static long (*libc_ptrace)(enum __ptrace_request, ...);

__attribute__((constructor)) static void find_libc_ptrace(void) {
	libc_ptrace = dlsym(RTLD_NEXT, "ptrace");
}

long ptrace(enum __ptrace_request request, ...) {
	va_list args;
	va_start(args, request);
	pid_t pid = va_arg(args, pid_t);
	void *address = va_arg(args, void *);
	void *data = va_arg(args, void *);
	va_end(args);

	struct iovec *area = data;
	if (request != PTRACE_SETREGSET || (long)address != NT_X86_XSTATE || area->iov_len > sizeof padded) {
		return libc_ptrace(request, pid, address, data);
	}

	// The guest's kernel always passes the same length, so the rest stays zero.
	memcpy(padded, area->iov_base, area->iov_len);
	struct iovec whole = {padded, sizeof padded};

	return libc_ptrace(request, pid, address, &whole);
}
