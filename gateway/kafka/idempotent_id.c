#include "gateway/kafka/idempotent_id.h"

#include "base/producer_id.h"
#include "gateway/kafka/error.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#define BLOCK_LEN (1U << PRODUCER_ID_IDEMPOTENT_BLOCK_BITS)

/* The block that this process has reserved. */
static struct {
	pthread_mutex_t lock; /* held during a reservation */
	uint64_t number;
	uint32_t pos, left;
	atomic_uint failure_cnt; /* of reservations */
} block = { .lock = PTHREAD_MUTEX_INITIALIZER };

/* Returns 0 or an errno. EINVAL means that the broker is too old to have the command. */
static int read_unique(const struct mount *m, uint64_t *ret)
{
	static const char command[] = "unique\n", prefix[] = "number=";
	struct refusal r = { 0 };
	int fd = mount_open(m, O_RDWR, &r, "cluster/control"), err = 0;
	char text[32] = "";

	if (fd < 0)
		return ENOTCONN;
	if (write(fd, command, strlen(command)) < 0)
		err = errno;
	/* A reload between the two calls loses the reply. */
	else if (read(fd, text, sizeof(text) - 1) < 0 || strncmp(text, prefix, strlen(prefix)) != 0)
		err = EAGAIN;
	else
		*ret = strtoull(text + strlen(prefix), NULL, 10);
	close(fd);
	return err;
}

static bool reserve_locked(const struct mount *m)
{
	int err;

	if (getrandom(&block.pos, sizeof(block.pos), 0) < 0)
		return false;
	err = read_unique(m, &block.number);
	if (!err)
		block.left = BLOCK_LEN;
	/* Fall back to one random ID. The broker may have been upgraded by the next request. */
	if (err == EINVAL && getrandom(&block.number, sizeof(block.number), 0) > 0)
		block.left = 1;
	return block.left;
}

int idempotent_id_next(const struct mount *m, int64_t *ret)
{
	unsigned failure_cnt = block.failure_cnt;
	int error = ERROR_COORDINATOR_LOAD_IN_PROGRESS;

	pthread_mutex_lock(&block.lock);
	/* A reservation can take request.timeout.ms to fail. Its waiters share the failure. */
	if (!block.left && failure_cnt == block.failure_cnt && !reserve_locked(m))
		block.failure_cnt++;
	if (block.left) {
		uint64_t id = block.number * BLOCK_LEN + block.pos++ % BLOCK_LEN;

		block.left--;
		*ret = PRODUCER_ID_IDEMPOTENT_MIN | (int64_t)(id & PRODUCER_ID_IDEMPOTENT_MASK);
		error = ERROR_NONE;
	}
	pthread_mutex_unlock(&block.lock);
	return error;
}
