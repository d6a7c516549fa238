#include "lib/io/pool.h"
#include "lib/base/limits.h"
#include "lib/io/thread.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/eventfd.h>

/* One loop cannot keep more threads of one kind busy. */
#define SIZED_THREADS_MAX 16U
/* These threads often wait for the device, so even one core needs several. */
#define URGENT_THREADS_MIN 3U
/* POOL_DISK has many threads, and their stacks count against RLIMIT_DATA. */
#define DISK_STACK_LEN (512U * KIB)

struct pool {
	pthread_mutex_t lock; /* guards todo, done, stop and idle */
	pthread_cond_t more;
	struct list todo, done;
	bool stop;
	unsigned idle;
	atomic_uint done_cnt; /* length of done, readable without the lock */

	/* The owner's alone. */
	unsigned under_way, started, threads_max;
	pthread_t threads[IO_POOL_THREADS_MAX];
	int event_fd; /* borrowed */
	enum priority priority;
	size_t stack_len; /* 0: the default */
	pool_work_fn *work;
	void *ctx;
};

static void pool_raise(struct pool *p)
{
	int err = eventfd_write(p->event_fd, 1);

	/* The counter cannot overflow: it is read long before 2^64 completions. */
	ASSERT(!err);
}

static void *pool_thread(void *arg)
{
	struct pool *p = arg;

	pthread_setname_np(pthread_self(), "topicfs-pool");
	priority_lower(p->priority);
	pthread_mutex_lock(&p->lock);
	for (;;) {
		struct list *node;

		p->idle++;
		while (list_is_empty(&p->todo) && !p->stop)
			pthread_cond_wait(&p->more, &p->lock);
		p->idle--;
		if (list_is_empty(&p->todo))
			break;
		node = p->todo.next;
		list_remove(node);
		pthread_mutex_unlock(&p->lock);
		p->work(p->ctx, LIST_ENTRY(node, struct disk_req, link));
		pthread_mutex_lock(&p->lock);
		list_put(&p->done, node);
		atomic_fetch_add_explicit(&p->done_cnt, 1, memory_order_release);
		pool_raise(p);
	}
	pthread_mutex_unlock(&p->lock);
	return NULL;
}

int pool_new(unsigned threads, enum priority priority, int event_fd, pool_work_fn *work, void *ctx,
	     struct pool **ret)
{
	struct pool *p;

	PRE(threads >= 1 && threads <= IO_POOL_THREADS_MAX);
	p = calloc(1, sizeof(*p));
	if (!p)
		return -ENOMEM;
	pthread_mutex_init(&p->lock, NULL);
	pthread_cond_init(&p->more, NULL);
	list_init(&p->todo);
	list_init(&p->done);
	p->threads_max = threads;
	p->priority = priority;
	p->event_fd = event_fd;
	p->work = work;
	p->ctx = ctx;
	*ret = p;
	return 0;
}

void pool_join(struct pool *p)
{
	pthread_mutex_lock(&p->lock);
	p->stop = true;
	pthread_cond_broadcast(&p->more);
	pthread_mutex_unlock(&p->lock);
	for (unsigned i = 0; i < p->started; i++)
		pthread_join(p->threads[i], NULL);
	p->started = 0;
}

void pool_free(struct pool *p)
{
	if (!p)
		return;
	pool_join(p);
	pthread_cond_destroy(&p->more);
	pthread_mutex_destroy(&p->lock);
	free(p);
}

/* A further thread, with all signals blocked: they are the owner's. */
static int pool_start_thread(struct pool *p)
{
	int err;

	err = thread_start_sized(&p->threads[p->started], p->stack_len, pool_thread, p);
	if (!err)
		p->started++;
	return err;
}

int pool_submit(struct pool *p, struct disk_req *req)
{
	bool busy;

	if (p->under_way == IO_POOL_REQS_MAX)
		return -EAGAIN;
	pthread_mutex_lock(&p->lock);
	busy = !p->idle || !list_is_empty(&p->todo);
	pthread_mutex_unlock(&p->lock);
	if (busy && p->started < p->threads_max) {
		int err = pool_start_thread(p);

		if (err && !p->started)
			return err;
	}
	pthread_mutex_lock(&p->lock);
	list_put(&p->todo, &req->link);
	pthread_cond_signal(&p->more);
	pthread_mutex_unlock(&p->lock);
	p->under_way++;
	return 0;
}

static bool pool_has_finished(const struct pool *p)
{
	return atomic_load_explicit(&p->done_cnt, memory_order_acquire) > 0;
}

struct disk_req *pool_reap(struct pool *p)
{
	struct list *node = NULL;

	if (!pool_has_finished(p))
		return NULL;
	pthread_mutex_lock(&p->lock);
	if (!list_is_empty(&p->done)) {
		node = p->done.next;
		list_remove(node);
		atomic_fetch_sub_explicit(&p->done_cnt, 1, memory_order_relaxed);
	}
	pthread_mutex_unlock(&p->lock);
	if (!node)
		return NULL;
	p->under_way--;
	return LIST_ENTRY(node, struct disk_req, link);
}

unsigned pools_bulk_threads(unsigned cores)
{
	return MIN(MAX(cores, 2U) - 1, SIZED_THREADS_MAX);
}

int pools_init(struct pools *p, unsigned disk_threads, unsigned cores, int event_fd,
	       pool_work_fn *work, void *ctx)
{
	unsigned sized = MIN(cores, SIZED_THREADS_MAX);
	const struct {
		unsigned threads;
		enum priority priority;
	} kinds[POOL_KIND_CNT] = {
		[POOL_DISK] = { disk_threads ?: IO_POOL_THREADS_MAX, PRIORITY_NORMAL },
		[POOL_URGENT] = { MAX(sized, URGENT_THREADS_MIN), PRIORITY_NORMAL },
		[POOL_URGENT_BULK] = { pools_bulk_threads(cores), PRIORITY_BATCH },
		[POOL_BULK] = { pools_bulk_threads(cores), PRIORITY_BACKGROUND },
	};
	int r = 0;

	*p = (struct pools){ 0 };
	for (unsigned i = 0; i < POOL_KIND_CNT && !r; i++)
		r = pool_new(kinds[i].threads, kinds[i].priority, event_fd, work, ctx, &p->v[i]);
	if (!r)
		p->v[POOL_DISK]->stack_len = DISK_STACK_LEN;
	return r;
}

void pools_fini(struct pools *p)
{
	for (unsigned i = 0; i < POOL_KIND_CNT; i++)
		pool_free(p->v[i]);
	*p = (struct pools){ 0 };
}

int pools_submit(struct pools *p, struct disk_req *req)
{
	if (req->is_bulk)
		return pool_submit(p->v[req->is_urgent ? POOL_URGENT_BULK : POOL_BULK], req);
	return pool_submit(p->v[req->is_urgent ? POOL_URGENT : POOL_DISK], req);
}

struct disk_req *pools_reap(struct pools *p)
{
	struct disk_req *req = NULL;

	for (unsigned i = 0; i < POOL_KIND_CNT && !req; i++)
		req = pool_reap(p->v[i]);
	return req;
}

bool pools_have_finished(const struct pools *p)
{
	for (unsigned i = 0; i < POOL_KIND_CNT; i++)
		if (pool_has_finished(p->v[i]))
			return true;
	return false;
}

bool pools_are_computing(const struct pools *p)
{
	return p->v[POOL_URGENT]->under_way || p->v[POOL_URGENT_BULK]->under_way ||
	       p->v[POOL_BULK]->under_way;
}
