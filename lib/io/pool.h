/*
 * A few threads that perform requests which block: syncs in place, and everything where io_uring is
 * refused. They start when the first request comes, and block all signals.
 *
 *   owner:   pool_submit -> [todo] -> thread -> [done] -> pool_reap     both lists under one lock
 */
#ifndef TOPICFS_IO_POOL_H
#define TOPICFS_IO_POOL_H

#include "lib/disk/disk.h"
#include "lib/io/priority.h"

/* The most that io.threads takes; they start when they are first needed. */
#define IO_POOL_THREADS_MAX 64U
/* Requests taken at one time; beyond, the submitter is told to come back. */
#define IO_POOL_REQS_MAX 4096U

struct pool;

/* Performs one request and sets req->res; called on the pool's threads. */
typedef void pool_work_fn(void *ctx, struct disk_req *req);

/* A single pool, which works like those below. */
MUST_CHECK int pool_new(unsigned threads, enum priority priority, int event_fd, pool_work_fn *work,
			void *ctx, struct pool **ret);
/* Finishes all requests, which can then be reaped. No more may be submitted. */
void pool_join(struct pool *p);
void pool_free(struct pool *p);
MUST_CHECK int pool_submit(struct pool *p, struct disk_req *req);
struct disk_req *pool_reap(struct pool *p);

/* Each combination of a request's is_urgent and is_bulk has its own threads. */
enum pool_kind { POOL_DISK, POOL_URGENT, POOL_URGENT_BULK, POOL_BULK, POOL_KIND_CNT };

struct pools {
	struct pool *v[POOL_KIND_CNT];
};

/* The size of each bulk pool, which leaves one core to the owner if there are several. */
unsigned pools_bulk_threads(unsigned cores);
/* The number of cores sizes the pools. POOL_DISK only waits for the device, so it has the maximum
 * if disk_threads is 0. event_fd is raised at each completion; ctx is borrowed until pools_fini().
 */
MUST_CHECK int pools_init(struct pools *p, unsigned disk_threads, unsigned cores, int event_fd,
			  pool_work_fn *work, void *ctx);
/* Waits for the requests and the threads. It may be repeated, and may follow a failed init. */
void pools_fini(struct pools *p);
/* -EAGAIN: too many, or no thread could be started. */
MUST_CHECK int pools_submit(struct pools *p, struct disk_req *req);
struct disk_req *pools_reap(struct pools *p);
bool pools_have_finished(const struct pools *p);
/* Whether a request that only computes has been submitted and not reaped. */
bool pools_are_computing(const struct pools *p);

#endif
