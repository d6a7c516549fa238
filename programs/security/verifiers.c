#include "programs/security/verifiers.h"

#include "lib/base/clock.h"
#include "lib/io/thread.h"
#include "shared/client/reporter.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

/* Only while the broker sends no status, or the file cannot be read. */
#define POLL_MS 250
#define REFRESH_WAIT_MS 500
#define READ_BYTES (256U * 1024U)

struct verifiers {
	const char *name;
	const struct mount *mount;
	_Atomic uint32_t broker_uid;
	verifiers_callback *on_change;
	void *ctx;
	pthread_t thread;
	/* Only for the thread. */
	uint8_t header[ACCESS_VERIFIERS_HEADER_LEN]; /* of the last table; zeros after a failure */
	bool is_failing;

	pthread_mutex_t lock; /* guards the rest */
	pthread_cond_t is_wanted, is_done;
	uint64_t started_cnt, done_cnt, wanted_cnt; /* polls */
	bool is_stopping;
	bool is_notified;    /* the broker reports each change of the metadata */
	uint64_t generation; /* of its last status */
};

/* Leaves `out` empty if the header has not changed. */
static bool read_file(const struct verifiers *v, struct buf *out, struct refusal *r)
{
	struct mount_file *f = mount_file_open(v->mount, O_RDONLY, r, "cluster/verifiers");
	ssize_t len = f ? mount_file_read(f, out, sizeof(v->header), r) : -1;

	if (len == sizeof(v->header) && !memcmp(out->data, v->header, sizeof(v->header)))
		len = (ssize_t)(out->len = 0);
	while (len > 0)
		len = mount_file_read(f, out, READ_BYTES, r);
	mount_file_close(f);
	return !len;
}

static void poll_once(struct verifiers *v)
{
	struct refusal r = { .detail = "the read was interrupted" };
	struct access table = { 0 };
	struct buf bytes = { 0 };
	bool is_good = read_file(v, &bytes, &r);
	struct stat st;

	/* The broker's user owns the socket and the top directory of the mount. */
	if (is_good && !stat(v->mount->dir, &st))
		v->broker_uid = st.st_uid;
	else if (is_good)
		is_good = refuse(&r, errno, "cannot find out the broker's user");
	if (is_good && bytes.len && access_verifiers_decode(bytes.data, bytes.len, &table))
		is_good = refuse(&r, EBADMSG, "cluster/verifiers has an unknown format");
	if (is_good && bytes.len) {
		memcpy(v->header, bytes.data, sizeof(v->header));
		v->on_change(v->ctx, table);
	}
	/* The next broker may belong to another cluster. */
	if (!is_good)
		memset(v->header, 0, sizeof(v->header));
	if (!is_good && !v->is_failing)
		fprintf(stderr, "topicfs %s: cannot read the cluster's users: %s\n", v->name,
			r.detail);
	v->is_failing = !is_good;
	buf_fini(&bytes);
}

static void *run(void *arg)
{
	struct verifiers *v = arg;

	pthread_mutex_lock(&v->lock);
	while (!v->is_stopping) {
		struct timespec due;

		v->started_cnt++;
		pthread_mutex_unlock(&v->lock);
		poll_once(v);
		due = timespec_of_ms(clock_read_ms(CLOCK_MONOTONIC) + POLL_MS);
		pthread_mutex_lock(&v->lock);
		v->done_cnt++;
		pthread_cond_broadcast(&v->is_done);
		while (!v->is_stopping && v->wanted_cnt <= v->done_cnt) {
			if (v->is_notified && !v->is_failing)
				pthread_cond_wait(&v->is_wanted, &v->lock);
			else if (pthread_cond_clockwait(&v->is_wanted, &v->lock, CLOCK_MONOTONIC,
							&due))
				break;
		}
	}
	pthread_mutex_unlock(&v->lock);
	return NULL;
}

static void on_status(void *ctx, const struct gateway_status *status, bool is_live)
{
	struct verifiers *v = ctx;

	pthread_mutex_lock(&v->lock);
	if (is_live != v->is_notified || status->generation != v->generation) {
		v->wanted_cnt = v->started_cnt + 1;
		pthread_cond_signal(&v->is_wanted);
	}
	v->is_notified = is_live;
	v->generation = status->generation;
	pthread_mutex_unlock(&v->lock);
}

struct verifiers *verifiers_start(const char *name, const struct mount *m,
				  verifiers_callback *on_change, void *ctx)
{
	struct verifiers *v = malloc(sizeof(*v));
	int r;

	if (!v)
		return NULL;
	*v = (struct verifiers){ .name = name,
				 .mount = m,
				 .on_change = on_change,
				 .ctx = ctx,
				 .lock = PTHREAD_MUTEX_INITIALIZER,
				 .is_wanted = PTHREAD_COND_INITIALIZER,
				 .is_done = PTHREAD_COND_INITIALIZER };
	r = thread_start(&v->thread, run, v);
	if (r)
		free(v);
	else
		reporter_subscribe(on_status, v);
	return r ? NULL : v;
}

void verifiers_stop(struct verifiers *v)
{
	if (!v)
		return;
	pthread_mutex_lock(&v->lock);
	v->is_stopping = true;
	pthread_cond_signal(&v->is_wanted);
	pthread_mutex_unlock(&v->lock);
	pthread_join(v->thread, NULL);
	free(v);
}

void verifiers_refresh(struct verifiers *v)
{
	const struct timespec due =
		timespec_of_ms(clock_read_ms(CLOCK_MONOTONIC) + REFRESH_WAIT_MS);
	uint64_t wanted_cnt;

	pthread_mutex_lock(&v->lock);
	wanted_cnt = v->wanted_cnt = v->started_cnt + 1;
	pthread_cond_signal(&v->is_wanted);
	while (v->done_cnt < wanted_cnt &&
	       !pthread_cond_clockwait(&v->is_done, &v->lock, CLOCK_MONOTONIC, &due))
		;
	pthread_mutex_unlock(&v->lock);
}

uint32_t verifiers_broker_uid(const struct verifiers *v)
{
	return v->broker_uid;
}
