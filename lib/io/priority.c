#include "lib/io/priority.h"

#include <sched.h>
#include <stdint.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

/* A tenth of a normal thread's share. SCHED_IDLE could starve the uploads until the disk is full.
 */
#define NICE_INCREMENT 10
#define NICE_MAX 19
/* Since Linux 6.12, a waking thread preempts one with a longer slice. Older kernels ignore it. */
#define SLICE_NS 100000000U

/* The kernel's struct sched_attr. Debian 12's glibc has no wrapper. */
struct scheduling {
	uint32_t size, policy;
	uint64_t flags;
	int32_t nice;
	uint32_t priority;
	uint64_t runtime_ns, deadline_ns, period_ns;
};

void priority_lower(enum priority to)
{
	int nice = getpriority(PRIO_PROCESS, 0) + (to == PRIORITY_BACKGROUND ? NICE_INCREMENT : 0);
	struct scheduling s = { .size = sizeof(s),
				.policy = SCHED_BATCH,
				.nice = nice < NICE_MAX ? nice : NICE_MAX,
				.runtime_ns = SLICE_NS };

	if (to != PRIORITY_NORMAL)
		syscall(SYS_sched_setattr, 0, &s, 0);
}
