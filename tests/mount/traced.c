/*
 * The binary as it is, whose disk notes its calls in the file TOPICFS_TRACE
 * (tests/lib/fixtures/tracedisk.h). It is linked with io_disk_open() and store_tick() wrapped.
 */
#include "lib/io/disk.h"
#include "store/store_impl.h"
#include "tests/lib/fixtures/tracedisk.h"

#include <errno.h>
#include <stdlib.h>

int __real_io_disk_open(const char *data_dir, const struct io_disk_config *config,
			struct disk **ret);
int __wrap_io_disk_open(const char *data_dir, const struct io_disk_config *config,
			struct disk **ret);
void __real_store_tick(struct store *s, int64_t now_ms, int64_t mono_ms);
void __wrap_store_tick(struct store *s, int64_t now_ms, int64_t mono_ms);

/* Cancels the periodic checkpoint, which would make the trace depend on the machine's speed. */
void __wrap_store_tick(struct store *s, int64_t now_ms, int64_t mono_ms)
{
	s->checkpoint.due_ms = 0;
	__real_store_tick(s, now_ms, mono_ms);
}

int __wrap_io_disk_open(const char *data_dir, const struct io_disk_config *config,
			struct disk **ret)
{
	const char *path = getenv("TOPICFS_TRACE");
	int r = __real_io_disk_open(data_dir, config, ret);
	FILE *out;

	if (r || !path)
		return r;
	out = fopen(path, "a");
	if (!out)
		return -errno;
	/* Whether it spools would depend on the speed too. */
	(*ret)->spool_len = 0;
	tracedisk_begin(*ret, out);
	return 0;
}
