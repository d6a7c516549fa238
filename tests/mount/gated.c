/*
 * A broker for tests/lib/gated.py. Syncs and write-outs wait while the file's directory has an
 * entry "gate". The backlog is limited to 3 MiB.
 *
 * It logs each sync, uncached read and large preallocation within a round, and each round over a
 * budget.
 *
 * With $SYNC_MS, every sync takes that long. The broker then also logs each step of its main thread
 * that such a drive delays: a sync, or a wait for the requests that it has submitted since the last
 * wait. That includes the startup and the shutdown. With $REBOOTED, the boot ID is another one.
 */
#include "daemon/process/round.h"

#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define POLL_US 1000
#define WRAP(type, name, ...)                                                                      \
	type __real_##name(__VA_ARGS__);                                                           \
	type __wrap_##name(__VA_ARGS__);                                                           \
	type __wrap_##name(__VA_ARGS__)

/* The budgets of a round. The first two count the broker's own appends. */
#define BYTES_MAX (4 * MIB)
#define INTERNAL_RECORDS_MAX 2048U
#define DIRECTORIES_MAX 64U
#define ALLOCATION_MAX (2 * MIB)

static _Thread_local bool is_in_round;
static _Thread_local uint64_t bytes, internal_records, directories;

static bool is_waiting; /* nothing was submitted and no round began since the last wait */

static void count(uint64_t *sum, uint64_t more, uint64_t max, const char *what)
{
	*sum += more;
	if (is_in_round && *sum > max)
		fprintf(stderr, "INFO test: the loop exceeds its budget: %llu %s\n",
			(unsigned long long)*sum, what);
}

static void begin_round(void)
{
	is_in_round = true;
	is_waiting = false;
	bytes = internal_records = directories = 0;
}

static void pass_gate(int fd, bool is_sync)
{
	const char *sync_ms = is_sync ? getenv("SYNC_MS") : NULL;
	char name[PATH_MAX + 8], path[PATH_MAX] = "";

	snprintf(name, sizeof(name), "/proc/self/fd/%d", fd);
	if (readlink(name, path, sizeof(path) - 1) < 0)
		return;
	if (is_in_round)
		fprintf(stderr, "INFO test: the loop syncs %s\n", path);
	if (sync_ms && gettid() == getpid())
		fprintf(stderr, "INFO test: in series: %s\n", path);
	if (sync_ms)
		usleep((unsigned)strtoul(sync_ms, NULL, 10) * 1000);
	snprintf(name, sizeof(name), "%s/gate", dirname(path));
	while (!access(name, F_OK))
		usleep(POLL_US);
}

WRAP(int, fsync, int fd)
{
	pass_gate(fd, true);
	return __real_fsync(fd);
}

WRAP(int, fdatasync, int fd)
{
	pass_gate(fd, true);
	return __real_fdatasync(fd);
}

WRAP(int, sync_file_range, int fd, off_t pos, off_t len, unsigned flags)
{
	pass_gate(fd, false);
	return __real_sync_file_range(fd, pos, len, flags);
}

WRAP(int, disk_submit, struct disk *d, struct disk_req *req)
{
	is_waiting = false;
	return __real_disk_submit(d, req);
}

WRAP(void, disk_wait, struct disk *d)
{
	if (!is_waiting && getenv("SYNC_MS"))
		fprintf(stderr, "INFO test: in series: a wait\n");
	is_waiting = true;
	__real_disk_wait(d);
}

WRAP(int, disk_boot_id, struct disk *d, uint8_t *ret)
{
	int err = __real_disk_boot_id(d, ret);

	if (!err && getenv("REBOOTED"))
		ret[0] ^= 1;
	return err;
}

WRAP(ssize_t, pread64, int fd, void *buf, size_t len, off_t pos)
{
	char name[PATH_MAX], path[PATH_MAX] = "";

	snprintf(name, sizeof(name), "/proc/self/fd/%d", fd);
	if (is_in_round && preadv2(fd, &(struct iovec){ buf, len }, 1, pos, RWF_NOWAIT) < 0 &&
	    errno == EAGAIN && readlink(name, path, sizeof(path) - 1) > 0)
		fprintf(stderr, "INFO test: uncached read of %s\n", path);
	return __real_pread64(fd, buf, len, pos);
}

WRAP(int, fallocate64, int fd, int mode, off_t pos, off_t len)
{
	count(&(uint64_t){ 0 }, (uint64_t)len, ALLOCATION_MAX, "preallocated bytes");
	return __real_fallocate64(fd, mode, pos, len);
}

WRAP(int, mkdirat, int fd, const char *path, mode_t mode)
{
	count(&directories, 1, DIRECTORIES_MAX, "directories");
	return __real_mkdirat(fd, path, mode);
}

WRAP(int, part_append, struct be_partition *p, const struct part_payload *what,
     const struct part_origin *from, const struct part_condition *condition,
     struct part_appended *ret, struct be_why *why)
{
	uint32_t cnt = from && from->is_own ? what->cnt : 0;
	uint64_t len = 0;

	for (uint32_t i = 0; i < cnt; i++)
		len += what->recs[i].value_len == RECORD_NULL ? 0 : what->recs[i].value_len;
	count(&bytes, len, BYTES_MAX, "bytes");
	if (p->topic->internal)
		count(&internal_records, cnt, INTERNAL_RECORDS_MAX, "internal records");
	return __real_part_append(p, what, from, condition, ret, why);
}

WRAP(int, round_turn, struct round *r, unsigned *ret_cnt)
{
	int err;

	begin_round();
	err = __real_round_turn(r, ret_cnt);
	is_in_round = false;
	return err;
}

WRAP(void, round_tick, struct round *r)
{
	begin_round();
	__real_round_tick(r);
	is_in_round = false;
}

WRAP(int, store_open, struct disk *d, const struct store_config *config, int64_t now_ms,
     struct store **ret, struct store_open_report *report)
{
	struct store_config small = *config;

	small.dirty_bytes_max = MIB;
	small.backlog_bytes_max = config->backlog_bytes_max / config->dirty_bytes_max * MIB;
	return __real_store_open(d, &small, now_ms, ret, report);
}
