/*
 * A broker for tests/lib/gated.py. Syncs and write-outs wait while the file's directory has an
 * entry "gate". The backlog is limited to 3 MiB, and each sync within a round is logged.
 */
#include "daemon/round.h"

#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#define POLL_US 1000
#define WRAP(type, name, ...)                                                                      \
	type __real_##name(__VA_ARGS__);                                                           \
	type __wrap_##name(__VA_ARGS__);                                                           \
	type __wrap_##name(__VA_ARGS__)

static _Thread_local bool is_in_round;

static void pass_gate(int fd)
{
	char name[PATH_MAX + 8], path[PATH_MAX] = "";

	snprintf(name, sizeof(name), "/proc/self/fd/%d", fd);
	if (readlink(name, path, sizeof(path) - 1) < 0)
		return;
	if (is_in_round)
		fprintf(stderr, "INFO test: the loop syncs %s\n", path);
	snprintf(name, sizeof(name), "%s/gate", dirname(path));
	while (!access(name, F_OK))
		usleep(POLL_US);
}

WRAP(int, fsync, int fd)
{
	pass_gate(fd);
	return __real_fsync(fd);
}

WRAP(int, fdatasync, int fd)
{
	pass_gate(fd);
	return __real_fdatasync(fd);
}

WRAP(int, sync_file_range, int fd, off_t pos, off_t len, unsigned flags)
{
	pass_gate(fd);
	return __real_sync_file_range(fd, pos, len, flags);
}

WRAP(int, round_turn, struct round *r, unsigned *ret_cnt)
{
	int err;

	is_in_round = true;
	err = __real_round_turn(r, ret_cnt);
	is_in_round = false;
	return err;
}

WRAP(void, round_tick, struct round *r)
{
	is_in_round = true;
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
