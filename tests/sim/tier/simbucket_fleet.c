/* Replaces daemon/bucket at link time, so that the brokers of a fleet use the model store.
 */
#include "daemon/bucket/client.h"
#include "tests/sim/lib/simmount_fleet.h"

#include <errno.h>

static struct fleet_broker *running(void)
{
	return CONTAINER_OF(simmount_running(), struct fleet_broker, m);
}

int bucket_open(const struct bucket_settings *settings, struct bucket **ret)
{
	struct fleet_broker *b = running();

	ASSERT(!b->bucket);
	*ret = b->bucket = simbucket_connect(b->store);
	b->bucket->url = b->options.config.bucket.url;
	simbucket_tie(b->bucket, b->sim);
	if (b->is_dead)
		simbucket_cut(b->bucket);
	return 0;
}

void bucket_close(struct bucket *b)
{
	if (!b)
		return;
	/* Like the real client, this requires that no request is in flight. */
	PRE(simbucket_due_us(b) == INT64_MAX);
	simbucket_disconnect(b);
	running()->bucket = NULL;
}

int bucket_fd(const struct bucket *b)
{
	return b ? SIMMOUNT_BUCKET_FD : -1;
}

unsigned bucket_step(struct bucket *b)
{
	return b ? simbucket_step(b) : 0;
}

/* Only command-line tools wait, and they do not run in a fleet. */
int bucket_wait(struct bucket *b)
{
	return -ENOSYS;
}

int bucket_call(struct bucket *b, struct bucket_req *req)
{
	return -ENOSYS;
}
