#include "programs/http/server/admission.h"

#include "lib/base/clock.h"
#include "programs/http/calls.h"
#include "shared/client/text.h"
#include "shared/client/usage.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

/* A user's quotas are looked up once in each period of this length, except for reads. */
#define PERIOD_MS 250
#define KEYS_MASK 0xffULL
#define CHECKED_KEYS (1U << QUOTA_PRODUCE | 1U << QUOTA_CONSUME | 1U << QUOTA_CONNECTIONS)

struct admission {
	/* A cache by uid. From the highest bits down, an entry has the uid, the period of the
	 * lookup, and one bit for each key that limits the user. */
	_Atomic uint64_t known[1024];
	pthread_key_t seat; /* a thread's struct seat */
	uint32_t own_uid;
};

/* The broker counts the open file as one connection of the user. */
struct seat {
	struct mount_file *file; /* NULL: none */
	uint32_t uid;
};

static void leave(struct seat *s)
{
	if (!s)
		return;
	mount_file_close(s->file);
	s->file = NULL;
}

static void on_thread_end(void *seat)
{
	leave(seat);
	free(seat);
}

struct admission *admission_new(void)
{
	struct admission *a = calloc(1, sizeof(*a));

	if (!a || pthread_key_create(&a->seat, on_thread_end)) {
		free(a);
		return NULL;
	}
	a->own_uid = geteuid();
	return a;
}

void admission_free(struct admission *a)
{
	if (a)
		pthread_key_delete(a->seat);
	free(a);
}

/* A read that is admitted although the budget is overdrawn waits in the broker until that is paid
 * for. A read therefore looks for a new quota each time. */
static unsigned keys_of(struct admission *a, const struct mount *m, uint32_t uid, bool reads)
{
	_Atomic uint64_t *slot = &a->known[uid % ARRAY_CNT(a->known)];
	uint64_t tag = (uint64_t)uid << 32 | (uint32_t)(clock_read_ms(CLOCK_MONOTONIC) / PERIOD_MS)
						     << 8;
	uint64_t entry = atomic_load_explicit(slot, memory_order_relaxed);

	if ((entry & ~KEYS_MASK) != tag || (reads && !(entry >> QUOTA_CONSUME & 1))) {
		entry = tag | (usage_keys(m) & CHECKED_KEYS);
		atomic_store_explicit(slot, entry, memory_order_relaxed);
	}
	return entry & KEYS_MASK;
}

/* Returns QUOTA_CONNECTIONS if the request transfers no records. */
static enum quota_key rate_of(const struct route *route)
{
	if (route->call == call_publish || route->call == call_producer_write ||
	    route->call == call_key_publish || route->call == call_key_put)
		return QUOTA_PRODUCE;
	if (route->call == call_consume || route->call == call_queue_receive ||
	    route->call == call_key_consume || route->call == call_key_value ||
	    route->call == call_key_list || route->call == call_value_list)
		return QUOTA_CONSUME;
	return QUOTA_CONNECTIONS;
}

/* Returns 0 or a negative errno, with the error in *r after -EDQUOT. */
static int ask_rate(struct seat *s, enum quota_key key, struct refusal *r)
{
	const char *name = quota_key_name(key);
	ssize_t len = mount_file_write(s->file, name, strlen(name), MOUNT_POS_CURRENT, NULL);
	struct buf text = { 0 };

	if (len != -EDQUOT)
		return (int)MIN(len, 0);
	r->retry_s = 1;
	if (mount_file_read(s->file, &text, 32, NULL) > 0)
		r->retry_s = (unsigned)word_uint(text_first_line(&text));
	buf_fini(&text);
	refuse(r, EDQUOT, "uid %u is over its quota %s; retry in %u s", s->uid, name, r->retry_s);
	return -EDQUOT;
}

/* The same, but first counts the connection if necessary. */
static int ask(struct seat *s, const struct mount *m, unsigned keys, enum quota_key key,
	       struct refusal *r)
{
	int err = 0;

	if (s->file && quota_is_rate(key) && keys >> key & 1)
		err = ask_rate(s, key, r);
	else if (s->file)
		err = (int)MIN(mount_file_size(s->file, NULL), 0);
	if (s->file && (!err || err == -EDQUOT))
		return err;
	/* A file does not survive the broker process. */
	leave(s);
	s->file = mount_file_open(m, O_RDWR, r, USAGE_FILE);
	if (!s->file)
		return -r->err;
	return quota_is_rate(key) && keys >> key & 1 ? ask_rate(s, key, r) : 0;
}

static struct seat *get_seat(struct admission *a)
{
	struct seat *s = pthread_getspecific(a->seat);

	if (s)
		return s;
	s = calloc(1, sizeof(*s));
	if (s && !pthread_setspecific(a->seat, s))
		return s;
	free(s);
	return NULL;
}

bool admission_is_unlimited(struct admission *a, const struct request *q)
{
	return !keys_of(a, &q->http->mount, q->user ? q->user->uid : a->own_uid, false);
}

bool admission_check(struct admission *a, struct request *q, const struct route *route,
		     bool *ret_closes)
{
	uint32_t uid = q->user ? q->user->uid : a->own_uid;
	/* That lookup would be a large part of the time of a value or a job, which overdraw little.
	 */
	const bool reads = rate_of(route) == QUOTA_CONSUME && route->call != call_key_value &&
			   route->call != call_queue_receive;
	unsigned keys = keys_of(a, &q->http->mount, uid, reads);
	struct seat *s = keys ? get_seat(a) : pthread_getspecific(a->seat);
	struct refusal r;

	if (s && (s->uid != uid || !keys))
		leave(s);
	if (!keys)
		return true;
	if (!s)
		return refuse(&q->refusal, ENOMEM, "not enough memory to check the quotas");
	s->uid = uid;
	r = (struct refusal){ .retry_s = 1 };
	/* After any other error, the request itself finds out what is wrong with the broker. */
	if (ask(s, &q->http->mount, keys, rate_of(route), &r) != -EDQUOT)
		return true;
	q->refusal = r;
	q->refusal.status = 429;
	*ret_closes = !s->file;
	return false;
}
