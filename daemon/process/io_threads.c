#include "daemon/process/io_threads.h"

#include "daemon/cluster/cluster.h"
#include "lib/base/log.h"
#include "lib/io/disk.h"

/* The pending appends and the copies of responses may each take this much of the budget. */
#define QUEUE_SHARE 32U
#define QUEUE_BYTES_MAX (8U * MIB)

int io_threads_start(struct io_threads *t, struct host *host, struct listener *l)
{
	const unsigned cnt = (unsigned)host->options->config.io_send_threads;
	const size_t bytes = MIN(host->memory.limit / QUEUE_SHARE, QUEUE_BYTES_MAX);
	int r;

	if (!cnt || host->options->bootstrap || host->options->bucket)
		return 0;
	r = writer_new(bytes, &t->writer)
		    ?: sender_new(cnt, t->writer, io_disk_event_fd(host->disk), &t->sender);
	if (r) {
		LOG_AT(LOG_ERROR, "broker", r, "cannot start the threads of io.send.threads");
		return r;
	}
	memory_charge(&host->memory, MEMORY_STATE, UINT32_MAX, 2 * bytes);
	host->disk->behind = writer_ops(t->writer);
	if (l)
		listener_use_sender(l, t->sender, bytes);
	if (host->cluster)
		cluster_use_sender(host->cluster, t->sender);
	return 0;
}

bool io_threads_step(struct io_threads *t)
{
	bool has_reaped = t->sender && sender_reap(t->sender);

	if (t->sender)
		sender_kick(t->sender);
	return has_reaped;
}

void io_threads_stop(struct io_threads *t, struct disk *d)
{
	if (!t->sender)
		return;
	disk_settle(d);
	d->behind = NULL;
	sender_stop(t->sender);
}

void io_threads_fini(struct io_threads *t)
{
	sender_free(t->sender);
	writer_free(t->writer);
}
