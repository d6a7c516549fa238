#include "lib/io/writer.h"

#include "lib/base/list.h"
#include "lib/base/log.h"
#include "lib/io/thread.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define APPENDS_MAX 256U

struct append {
	int fd;
	uint64_t pos;
	size_t len;
	const uint8_t *data;
	uint8_t *copy; /* owned; NULL if the data is lent */
};

struct writer {
	struct write_behind ops;
	pthread_t thread;
	struct append ring[APPENDS_MAX];
	/* For the owner. freed_cnt <= done_cnt <= put_cnt. */
	uint64_t freed_cnt;
	size_t bytes, max_bytes;
	uintptr_t lent, lent_end;

	pthread_mutex_t lock; /* guards the changes of the rest */
	pthread_cond_t has_work, has_progress;
	uint64_t put_cnt;
	_Atomic uint64_t done_cnt;
	uint64_t awaited; /* the lowest mark that a thread waits for, or UINT64_MAX */
	bool is_stopping;
};

/* ---- The thread ---- */

/* The log already counts the append, so a failure exits before it can be acknowledged. */
static void perform(const struct append *a)
{
	for (size_t done = 0; done < a->len;) {
		ssize_t len = pwrite(a->fd, a->data + done, a->len - done, (off_t)(a->pos + done));

		if (len <= 0) {
			LOG_AT(LOG_ERROR, "store", len ? -errno : -EIO,
			       "an append has failed on its I/O thread: the process must stop and "
			       "recover");
			/* The supervisor replaces a killed process, but exits with any other. */
			raise(SIGKILL);
			_exit(EXIT_FAILURE);
		}
		done += (size_t)len;
	}
}

static void *run(void *arg)
{
	struct writer *w = arg;

	pthread_setname_np(pthread_self(), "topicfs-write");
	pthread_mutex_lock(&w->lock);
	while (w->done_cnt < w->put_cnt || !w->is_stopping) {
		if (w->done_cnt == w->put_cnt) {
			pthread_cond_wait(&w->has_work, &w->lock);
			continue;
		}
		pthread_mutex_unlock(&w->lock);
		perform(&w->ring[w->done_cnt % APPENDS_MAX]);
		pthread_mutex_lock(&w->lock);
		if (++w->done_cnt >= w->awaited) {
			w->awaited = UINT64_MAX;
			pthread_cond_broadcast(&w->has_progress);
		}
	}
	pthread_mutex_unlock(&w->lock);
	return NULL;
}

void writer_await(struct writer *w, uint64_t mark)
{
	if (w->done_cnt >= mark)
		return;
	pthread_cond_signal(&w->has_work);
	pthread_mutex_lock(&w->lock);
	while (w->done_cnt < mark) {
		w->awaited = MIN(w->awaited, mark);
		pthread_cond_wait(&w->has_progress, &w->lock);
	}
	pthread_mutex_unlock(&w->lock);
}

/* ---- The owner ---- */

/* Also frees the appends that are done. */
static struct writer *reaped(struct write_behind *ops)
{
	struct writer *w = CONTAINER_OF(ops, struct writer, ops);

	for (; w->freed_cnt < w->done_cnt; w->freed_cnt++) {
		const struct append *a = &w->ring[w->freed_cnt % APPENDS_MAX];

		w->bytes -= a->len;
		free(a->copy);
	}
	return w;
}

static bool take_data(const struct writer *w, const struct iovec *iov, int cnt, struct append *a)
{
	uintptr_t start = (uintptr_t)iov->iov_base;
	uint8_t *end;

	if (cnt == 1 && start >= w->lent && start + a->len <= w->lent_end) {
		a->data = iov->iov_base;
		return true;
	}
	a->data = end = a->copy = malloc(a->len);
	for (int i = 0; end && i < cnt; i++)
		end = mempcpy(end, iov[i].iov_base, iov[i].iov_len);
	return a->data;
}

static bool put(struct write_behind *ops, int fd, const struct iovec *iov, int cnt, uint64_t pos)
{
	struct writer *w = reaped(ops);
	struct append a = { .fd = fd, .pos = pos };

	for (int i = 0; i < cnt; i++)
		a.len += iov[i].iov_len;
	if (!a.len || a.len > w->max_bytes)
		return false;
	while (w->bytes + a.len > w->max_bytes || w->put_cnt - w->freed_cnt == APPENDS_MAX) {
		writer_await(w, (w->freed_cnt + w->put_cnt + 1) / 2);
		reaped(ops);
	}
	if (!take_data(w, iov, cnt, &a))
		return false;
	w->ring[w->put_cnt % APPENDS_MAX] = a;
	w->bytes += a.len;
	ops->total_bytes += a.len;
	pthread_mutex_lock(&w->lock);
	w->put_cnt++;
	pthread_mutex_unlock(&w->lock);
	return true;
}

static void settle(struct write_behind *ops)
{
	struct writer *w = reaped(ops);

	writer_await(w, w->put_cnt);
}

static uint64_t first(struct write_behind *ops, int fd)
{
	const struct writer *w = reaped(ops);

	for (uint64_t i = w->freed_cnt; i < w->put_cnt; i++)
		if (w->ring[i % APPENDS_MAX].fd == fd)
			return w->ring[i % APPENDS_MAX].pos;
	return UINT64_MAX;
}

static size_t get(struct write_behind *ops, int fd, void *buf, size_t len, uint64_t pos)
{
	const struct writer *w = CONTAINER_OF(ops, struct writer, ops);

	for (uint64_t i = w->freed_cnt; i < w->put_cnt; i++) {
		const struct append *a = &w->ring[i % APPENDS_MAX];

		if (a->fd != fd || pos - a->pos >= a->len)
			continue;
		len = MIN(len, a->len - (pos - a->pos));
		memcpy(buf, a->data + (pos - a->pos), len);
		return len;
	}
	return 0;
}

void writer_lend(struct writer *w, const void *data, size_t len)
{
	w->lent = (uintptr_t)data;
	w->lent_end = w->lent + len;
}

uint64_t writer_mark(struct writer *w)
{
	return w->done_cnt < w->put_cnt ? w->put_cnt : 0;
}

void writer_kick(struct writer *w)
{
	if (writer_mark(reaped(&w->ops)))
		pthread_cond_signal(&w->has_work);
}

struct write_behind *writer_ops(struct writer *w)
{
	return &w->ops;
}

int writer_new(size_t max_bytes, struct writer **ret)
{
	struct writer *w = malloc(sizeof(*w));
	int r;

	if (!w)
		return -ENOMEM;
	*w = (struct writer){ .ops = { .put = put, .settle = settle, .first = first, .get = get },
			      .max_bytes = max_bytes,
			      .lock = PTHREAD_MUTEX_INITIALIZER,
			      .has_work = PTHREAD_COND_INITIALIZER,
			      .has_progress = PTHREAD_COND_INITIALIZER,
			      .awaited = UINT64_MAX };
	r = thread_start(&w->thread, run, w);
	if (r)
		free(w);
	else
		*ret = w;
	return r;
}

void writer_free(struct writer *w)
{
	if (!w)
		return;
	pthread_mutex_lock(&w->lock);
	w->is_stopping = true;
	pthread_cond_signal(&w->has_work);
	pthread_mutex_unlock(&w->lock);
	pthread_join(w->thread, NULL);
	free(reaped(&w->ops));
}
