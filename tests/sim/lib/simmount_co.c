#include "tests/sim/lib/simmount_co.h"

#include "lib/base/assert.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#include <sanitizer/common_interface_defs.h>
#endif

#define STACK_LEN (1024UL * 1024UL)
/* A multiple of every page size. */
#define GUARD_LEN 65536UL

struct co {
	void *own, *caller; /* saved stack pointers */
	uint8_t *stack;	    /* after a guard page */
	void (*fn)(void *ctx);
	void *ctx;
	/* State for AddressSanitizer. */
	void *fake;
	const void *caller_stack;
	size_t caller_len;
};

/*
 * Pushes the callee-saved registers, switches stacks, and pops the registers that were saved there.
 * swapcontext(3) would make two system calls for the signal mask, which take a third of a
 * simulation's time.
 */
void co_switch(void **ret_from, void *to);
#if defined(__x86_64__)
#define KEPT 6 /* callee-saved registers */
#define TOP 2  /* words from the return address to the end of a new stack */
__asm__(".text\n"
	".type co_switch, @function\n"
	"co_switch:\n"
	"	push %rbp\n	push %rbx\n	push %r12\n"
	"	push %r13\n	push %r14\n	push %r15\n"
	"	mov %rsp, (%rdi)\n"
	"	mov %rsi, %rsp\n"
	"	pop %r15\n	pop %r14\n	pop %r13\n"
	"	pop %r12\n	pop %rbx\n	pop %rbp\n"
	"	ret\n"
	".size co_switch, . - co_switch\n");
#elif defined(__aarch64__)
#define KEPT 19
#define TOP 1
__asm__(".text\n"
	".type co_switch, %function\n"
	"co_switch:\n"
	"	sub sp, sp, 160\n"
	"	stp d8, d9, [sp]\n	stp d10, d11, [sp, 16]\n"
	"	stp d12, d13, [sp, 32]\n	stp d14, d15, [sp, 48]\n"
	"	stp x19, x20, [sp, 64]\n	stp x21, x22, [sp, 80]\n"
	"	stp x23, x24, [sp, 96]\n	stp x25, x26, [sp, 112]\n"
	"	stp x27, x28, [sp, 128]\n	stp x29, x30, [sp, 144]\n"
	"	mov x2, sp\n	str x2, [x0]\n"
	"	mov sp, x1\n"
	"	ldp d8, d9, [sp]\n	ldp d10, d11, [sp, 16]\n"
	"	ldp d12, d13, [sp, 32]\n	ldp d14, d15, [sp, 48]\n"
	"	ldp x19, x20, [sp, 64]\n	ldp x21, x22, [sp, 80]\n"
	"	ldp x23, x24, [sp, 96]\n	ldp x25, x26, [sp, 112]\n"
	"	ldp x27, x28, [sp, 128]\n	ldp x29, x30, [sp, 144]\n"
	"	add sp, sp, 160\n"
	"	ret\n"
	".size co_switch, . - co_switch\n");
#else
#error "the registers of this machine that a call keeps are not known here"
#endif

/* The coroutine that was entered last. A new coroutine uses this to find itself. */
static struct co *beginning;

void co_enter(struct co *c)
{
	beginning = c;
#ifdef __SANITIZE_ADDRESS__
	void *fake;

	__sanitizer_start_switch_fiber(&fake, c->stack, STACK_LEN);
	co_switch(&c->caller, c->own);
	__sanitizer_finish_switch_fiber(fake, NULL, NULL);
#else
	co_switch(&c->caller, c->own);
#endif
}

void co_leave(struct co *c)
{
#ifdef __SANITIZE_ADDRESS__
	__sanitizer_start_switch_fiber(&c->fake, c->caller_stack, c->caller_len);
	co_switch(&c->own, c->caller);
	__sanitizer_finish_switch_fiber(c->fake, &c->caller_stack, &c->caller_len);
#else
	co_switch(&c->own, c->caller);
#endif
}

static void run(void)
{
	struct co *c = beginning;

#ifdef __SANITIZE_ADDRESS__
	__sanitizer_finish_switch_fiber(NULL, &c->caller_stack, &c->caller_len);
#endif
	c->fn(c->ctx);
#ifdef __SANITIZE_ADDRESS__
	/* The coroutine is never entered again. */
	__sanitizer_start_switch_fiber(NULL, c->caller_stack, c->caller_len);
#endif
	co_switch(&c->own, c->caller);
}

void co_begin(struct co *c, void (*fn)(void *ctx), void *ctx)
{
	uintptr_t *top;

#ifdef __SANITIZE_ADDRESS__
	/* Clear the poison left by the previous run, whose outermost function never returned. */
	__asan_unpoison_memory_region(c->stack, STACK_LEN);
#endif
	c->fn = fn;
	c->ctx = ctx;
	/* Lay out the stack as if run() had just been called and had called co_switch(). */
	top = (uintptr_t *)(void *)(c->stack + STACK_LEN) - TOP;
	memset(top - KEPT, 0, (KEPT + TOP) * sizeof(*top));
	*top = (uintptr_t)run;
	c->own = top - KEPT;
}

struct co *co_new(void)
{
	struct co *c = calloc(1, sizeof(*c));
	uint8_t *all = mmap(NULL, GUARD_LEN + STACK_LEN, PROT_READ | PROT_WRITE,
			    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

	ASSERT(c && all != MAP_FAILED && !mprotect(all, GUARD_LEN, PROT_NONE));
	c->stack = all + GUARD_LEN;
	return c;
}

void co_free(struct co *c)
{
	int r;

	if (!c)
		return;
	r = munmap(c->stack - GUARD_LEN, GUARD_LEN + STACK_LEN);
	ASSERT(!r);
	free(c);
}
