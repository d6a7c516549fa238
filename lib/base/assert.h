/*
 * Assertions. They stay on in every build: a broken invariant stops the process, bad input never
 * does (that is a negative errno). An expression must have no side effect.
 */
#ifndef TOPICFS_BASE_ASSERT_H
#define TOPICFS_BASE_ASSERT_H

#include <assert.h>

/* Prints "file:line: function: what: expression" to stderr and aborts. */
[[noreturn]] void assert_fail(const char *what, const char *expr, const char *file, int line,
			      const char *func);

#define ASSERT_IMPL(what, x)                                                                       \
	do {                                                                                       \
		if (__builtin_expect(!(x), 0))                                                     \
			assert_fail(what, #x, __FILE__, __LINE__, __func__);                       \
	} while (0)

#define ASSERT(x) ASSERT_IMPL("assertion", x)
/* What the caller owes. */
#define PRE(x) ASSERT_IMPL("precondition", x)
/* What the function promises. */
#define POST(x) ASSERT_IMPL("postcondition", x)
/* Implication: where a holds, b holds. */
#define ERGO(a, b) ASSERT_IMPL("implication", !(a) || (b))

/*
 * Names the object that this thread works on, until the end of the enclosing block. An abort counts
 * against the innermost such object (daemon/core/quarantine.h). Both strings are borrowed, and a
 * null name has no effect.
 */
#define WORK_ON(of, object)                                                                        \
	__attribute__((cleanup(work_end))) struct work_scope work = { of, object, current_work };  \
	__asm__ volatile("" : : "r"(&work) : "memory");                                            \
	current_work = work.name ? &work : work.outer
#define OF_GROUPS "groups"
#define OF_TRANSACTIONS "transactions"
#define OF_PARTITIONS "partitions"

struct work_scope {
	const char *kind, *name;
	const struct work_scope *outer;
};

extern _Thread_local const struct work_scope *volatile current_work;

static inline void work_end(const struct work_scope *w)
{
	current_work = w->outer;
}

#define MUST_CHECK __attribute__((warn_unused_result))
#define PRINTF_LIKE(fmt, args) __attribute__((format(printf, fmt, args)))

#define ARRAY_CNT(a) (sizeof(a) / sizeof((a)[0]))
#define MIN(a, b) ((a) < (b) ? (a) : (b))
#define MAX(a, b) ((a) > (b) ? (a) : (b))
#define CONTAINER_OF(ptr, type, member) ((type *)((char *)(ptr) - offsetof(type, member)))

#endif
