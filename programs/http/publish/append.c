#include "programs/http/publish/append.h"

#include "lib/base/clock.h"
#include "lib/base/hash.h"
#include "lib/base/list.h"
#include "lib/base/sort.h"
#include "lib/base/word_parse.h"
#include "programs/http/consume/feed.h"
#include "programs/http/limits.h"
#include "shared/client/text.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Maximum number of idle appenders that keep their files open. */
#define IDLE_APPENDERS_MAX 64
/* How long a topic's settings are cached. */
#define CONFIG_MS 1000
/* How long json requests are not combined after a combined write has partly failed. Such a write
 * can only report an unknown outcome to all of its requests. */
#define UNCOMBINED_MS 10000
/* The same sticky partitioning as the broker uses for records without a key (KIP-794). */
#define STICKY_BYTES (16 * KIB)
/* The size of the broker's buffer for unread acknowledgements. */
#define ACKS_MAX MIB

enum batch_state { WAITS, SLEEPS, LEADS, DONE };

struct appender {
	struct list link; /* in appenders, most recently used last */
	const struct mount *mount;
	const struct user *user, *_Atomic own; /* NULL without tokens */
	char topic[TOPIC_NAME_MAX + 1];
	const char *file; /* the name to write to, without its format */
	int flags;	  /* for open(2) */
	unsigned refs;	  /* guarded by the lock of appenders */

	pthread_mutex_t lock; /* guards the fields below */
	struct batch *first, *last;
	bool is_busy; /* a thread is writing; `first` writes next */
	int64_t config_ms, uncombined_until_ms;
	uint32_t part_cnt, sticky;
	size_t sticky_bytes;
	struct buf hot_keys; /* each followed by a comma */

	/* Used only by the writing thread. */
	bool was_combined;			 /* the last write combined several batches */
	struct mount_file *lines, *json, *jsonl; /* NULL: not open */
	struct buf combined, acks;
};

struct appenders {
	const struct mount *mount;
	const struct user *own;
	pthread_mutex_t lock;
	struct list all;
	unsigned cnt;
};

/* ---- Topics ---- */

struct appenders *appenders_new(const struct mount *m, const struct user *own)
{
	struct appenders *all = calloc(1, sizeof(*all));

	if (!all)
		return NULL;
	all->mount = m;
	all->own = own;
	list_init(&all->all);
	pthread_mutex_init(&all->lock, NULL);
	return all;
}

static void close_files(struct appender *a)
{
	mount_file_close(a->lines);
	mount_file_close(a->json);
	mount_file_close(a->jsonl);
	a->lines = a->json = a->jsonl = NULL;
}

static void appender_free(struct appenders *all, struct appender *a)
{
	PRE(!a->refs && !a->first);
	list_remove(&a->link);
	all->cnt--;
	close_files(a);
	buf_fini(&a->hot_keys);
	buf_fini(&a->combined);
	buf_fini(&a->acks);
	pthread_mutex_destroy(&a->lock);
	free(a);
}

void appenders_free(struct appenders *all)
{
	if (!all)
		return;
	LIST_FOREACH_SAFE(pos, tmp, &all->all)
		appender_free(all, LIST_ENTRY(pos, struct appender, link));
	pthread_mutex_destroy(&all->lock);
	free(all);
}

static struct appender *appender_new(struct appenders *all, const struct user *u, const char *topic,
				     int flags)
{
	struct appender *a = calloc(1, sizeof(*a));

	if (!a)
		return NULL;
	a->mount = all->mount;
	a->user = u;
	a->own = all->own;
	a->flags = flags;
	snprintf(a->topic, sizeof(a->topic), "%s", topic);
	a->file = "all";
	pthread_mutex_init(&a->lock, NULL);
	list_init(&a->link);
	all->cnt++;
	return a;
}

struct appender *appender_get(struct appenders *all, const struct user *u, const char *topic,
			      bool syncs, struct refusal *r)
{
	int flags = O_RDWR | (syncs ? O_DSYNC : 0);
	struct appender *found = NULL;

	pthread_mutex_lock(&all->lock);
	LIST_FOREACH_ENTRY(struct appender, a, &all->all, link) {
		if (a->user == u && a->flags == flags && !strcmp(a->topic, topic)) {
			found = a;
			break;
		}
	}
	if (!found)
		found = appender_new(all, u, topic, flags);
	if (found) {
		found->refs++;
		list_move(&all->all, &found->link);
	}
	pthread_mutex_unlock(&all->lock);
	if (!found)
		refuse(r, ENOMEM, "not enough memory to open another topic");
	return found;
}

bool appender_put(struct appenders *all, struct appender *a)
{
	bool is_shared;

	pthread_mutex_lock(&all->lock);
	is_shared = --a->refs;
	LIST_FOREACH_SAFE(pos, tmp, &all->all) {
		struct appender *old = LIST_ENTRY(pos, struct appender, link);

		if (all->cnt <= IDLE_APPENDERS_MAX)
			break;
		if (!old->refs)
			appender_free(all, old);
	}
	pthread_mutex_unlock(&all->lock);
	return is_shared;
}

/* Switches this thread to another user. Does nothing without tokens. */
static void switch_user(const struct appender *a, const struct user *u)
{
	if (a->user)
		user_enter(u);
}

/* Call after a step as the gateway's user has failed. Returns true if it should be repeated,
 * because a restricted mount does not list that user. */
static bool falls_back(struct appender *a, struct refusal *r)
{
	if (r->err != EACCES || !a->user || a->own == a->user)
		return false;
	a->own = a->user;
	*r = (struct refusal){ 0 };
	return true;
}

/* ---- Partitioning ---- */

/* Rereads the topic's settings if the cached ones have expired. The caller holds the lock. */
static bool refresh(struct appender *a, struct refusal *r)
{
	int64_t now_ms = clock_read_ms(CLOCK_REALTIME);
	struct word hot;
	struct buf text = { 0 };
	bool good;

	if (a->part_cnt && now_ms >= a->config_ms && now_ms < a->config_ms + CONFIG_MS)
		return true;
	/* A user with write permission may lack read permission. */
	switch_user(a, a->own);
	good = mount_read(a->mount, &text, r, "topics/%s/config", a->topic);
	switch_user(a, a->user);
	if (!good && falls_back(a, r))
		good = mount_read(a->mount, &text, r, "topics/%s/config", a->topic);
	if (good) {
		a->config_ms = now_ms;
		a->part_cnt = (uint32_t)MAX(word_uint(text_setting(&text, "num.partitions")), 1U);
		hot = text_setting(&text, "hot.keys");
		buf_reset(&a->hot_keys);
		buf_put(&a->hot_keys, hot.text, hot.len);
		if (hot.len)
			buf_put_u8(&a->hot_keys, ',');
	}
	buf_fini(&text);
	return good;
}

void appenders_forget(struct appenders *all, const char *topic)
{
	pthread_mutex_lock(&all->lock);
	LIST_FOREACH_ENTRY(struct appender, a, &all->all, link) {
		pthread_mutex_lock(&a->lock);
		if (!strcmp(a->topic, topic))
			a->part_cnt = 0;
		pthread_mutex_unlock(&a->lock);
	}
	pthread_mutex_unlock(&all->lock);
}

static bool is_hot(const struct appender *a, const struct buf *key)
{
	struct word list = word_of_buf(&a->hot_keys);

	while (list.len)
		if (!word_compare(word_take_item(&list, ','), word_of_buf(key)))
			return true;
	return false;
}

bool appender_choose(struct appender *a, const struct buf *key, size_t len, uint32_t *ret,
		     struct refusal *r)
{
	bool good;

	pthread_mutex_lock(&a->lock);
	good = refresh(a, r);
	if (good && key && !is_hot(a, key)) {
		*ret = hash_partition(key->data, key->len, a->part_cnt);
	} else if (good) {
		if (a->sticky >= a->part_cnt || a->sticky_bytes >= STICKY_BYTES) {
			a->sticky = (a->sticky + 1) % a->part_cnt;
			a->sticky_bytes = 0;
		}
		a->sticky_bytes += len;
		*ret = a->sticky;
	}
	pthread_mutex_unlock(&a->lock);
	return good;
}

uint32_t appender_json_max(const struct appender *a)
{
	/* {"topic":"T","partition":65535,"offset":N,"timestamp":N}, numbers of at most 19 digits.
	 */
	return (uint32_t)(ACKS_MAX / (strlen(a->topic) + 96));
}

/* ---- Writing a run of one or more batches ---- */

/* Write permission is enough to produce and to learn the offsets, but the mount returns offsets
 * only through a readable file. So the file is opened once as the user, to check the permission,
 * and once as the gateway, to be used. */
static struct mount_file *open_file(struct appender *a, struct batch *run)
{
	struct mount_file **f = run->is_encoded ? &a->jsonl : run->parts ? &a->json : &a->lines;
	const char *format = run->is_encoded ? ".jsonl" : run->parts ? ".json" : "";
	struct refusal *r = &run->refusal;
	struct mount_file *tried = NULL;

	/* The user may have lost the permission since an earlier request opened the file. */
	if (*f && a->user && !mount_permits(a->mount, W_OK, r, "topics/%s/all", a->topic)) {
		close_files(a);
		return NULL;
	}
	if (*f)
		return *f;
	if (a->user)
		tried = mount_file_open(a->mount, O_WRONLY | O_APPEND, r, "topics/%s/%s%s",
					a->topic, a->file, format);
	if (a->user && !tried)
		return NULL;
	switch_user(a, a->own);
	*f = mount_file_open(a->mount, a->flags, r, "topics/%s/%s%s", a->topic, a->file, format);
	switch_user(a, a->user);
	if (!*f && falls_back(a, r))
		*f = mount_file_open(a->mount, a->flags, r, "topics/%s/%s%s", a->topic, a->file,
				     format);
	mount_file_close(tried);
	if (*f && a->user)
		mount_file_write_as(*f, a->user->uid);
	return *f;
}

static size_t acks_len(uint32_t cnt)
{
	return MIN((size_t)cnt * 128 + 512, ACKS_MAX / 2);
}

/* Reads the acknowledgements for cnt lines. For plain lines the last one is enough. If the broker's
 * buffer overflows, one read fails with ESTALE, but the last acknowledgement is kept. */
static bool read_acks(struct appender *a, struct mount_file *f, uint32_t cnt, bool is_json)
{
	bool was_lost = false;
	size_t found = 0;

	buf_reset(&a->acks);
	while (found < cnt) {
		ssize_t len = mount_file_read(f, &a->acks, acks_len(cnt), NULL);

		if (len == -ESTALE && !is_json && !was_lost) {
			was_lost = true;
			continue;
		}
		if (len <= 0)
			return !len && was_lost && a->acks.len;
		found += hash_newline_cnt(a->acks.data + a->acks.len - len, (size_t)len);
	}
	return true;
}

/* Fills in the places of a run whose records are consecutive in one partition. */
static bool place_lines(struct appender *a, struct batch *run, uint32_t cnt)
{
	const char *text = (const char *)a->acks.data;
	const char *before = a->acks.len < 2 ? NULL : memrchr(text, '\n', a->acks.len - 1);
	const char *last = before ? before + 1 : text;
	struct place place;

	if (!place_parse(last, a->acks.len - (size_t)(last - text), &place))
		return false;
	place.offset -= cnt - 1;
	for (struct batch *b = run; cnt; b = b->next)
		for (uint32_t i = 0; i < b->cnt; i++, cnt--, place.offset++)
			b->places[i] = place;
	return true;
}

/* Copies the places of a run's lines to its batches. */
static void copy_places(struct batch *run, const struct place *places)
{
	for (struct batch *b = run; b; b = b->next) {
		memcpy(b->places, places, b->cnt * sizeof(*places));
		places += b->cnt;
	}
}

/* Matches lines to acknowledgements. Acknowledgements are grouped by partition and are in line
 * order within a partition, so sorting both lists by partition aligns them. */
static bool match(const struct place *acks, uint64_t *lines, uint64_t *order, uint32_t cnt,
		  struct place *ret)
{
	bool good = true;

	for (uint32_t i = 0; i < cnt; i++)
		order[i] = (uint64_t)acks[i].partition << 32 | i;
	qsort(lines, cnt, sizeof(*lines), order_u64);
	qsort(order, cnt, sizeof(*order), order_u64);
	for (uint32_t i = 0; good && i < cnt; i++) {
		good = lines[i] >> 32 == order[i] >> 32;
		ret[(uint32_t)lines[i]] = acks[(uint32_t)order[i]];
	}
	return good;
}

static bool place_json(struct appender *a, struct batch *run, uint32_t cnt)
{
	struct place *acks = calloc(2 * (size_t)cnt, sizeof(*acks));
	uint64_t *lines = calloc(2 * (size_t)cnt, sizeof(*lines));
	bool good = acks && lines;
	uint32_t i = 0;
	struct word line;
	size_t pos = 0;

	for (struct batch *b = run; good && b; b = b->next)
		for (uint32_t k = 0; good && k < b->cnt; k++, i++) {
			lines[i] = (uint64_t)b->parts[k] << 32 | i;
			good = text_line(&a->acks, &pos, &line) &&
			       place_parse(line.text, line.len, &acks[i]);
		}
	good = good && match(acks, lines, lines + cnt, cnt, acks + cnt);
	if (good)
		copy_places(run, acks + cnt);
	free(acks);
	free(lines);
	return good;
}

/* Fills in the timestamps of a large single-partition batch whose offsets are known. The broker has
 * dropped most of its acknowledgements, so this reads the records back. */
static bool read_times(struct appender *a, struct batch *b)
{
	const struct place *first = b->places, *last = &b->places[b->cnt - 1];
	struct refusal ignored = { 0 };
	struct feed f = { 0 };
	const char *line;
	char name[80];
	uint32_t i = 0;
	size_t len;

	snprintf(name, sizeof(name), "%u@%lld..%lld", first->partition, (long long)first->offset,
		 (long long)last->offset + 1);
	switch_user(a, a->own);
	if (feed_open(&f, a->mount, a->topic, name, false, &ignored))
		while (i < b->cnt && feed_next(&f, &ignored, &line, &len) == FEED_LINE &&
		       place_parse(line, len, &b->places[i]))
			i++;
	switch_user(a, a->user);
	feed_close(&f);
	return i == b->cnt;
}

static bool place_run(struct appender *a, struct mount_file *f, struct batch *run, uint32_t cnt)
{
	bool is_many = run->parts && cnt > appender_json_max(a);

	if (!read_acks(a, f, cnt, run->parts && !is_many))
		return false;
	if (run->parts && !is_many)
		return place_json(a, run, cnt);
	return place_lines(a, run, cnt) && (!is_many || read_times(a, run));
}

/* Completes the error of a failed write, which is in b->refusal. */
static void refuse_write(struct appender *a, struct batch *b, int err)
{
	b->number = refusal_take_line(&b->refusal);
	b->is_stale = err == ESTALE || err == ENOTCONN;
	if (b->is_stale) {
		pthread_mutex_lock(&a->lock);
		a->part_cnt = 0;
		pthread_mutex_unlock(&a->lock);
	}
}

/* Writes the cnt lines of a run and reads their acknowledgements. An error is stored in the run's
 * first batch. */
static bool write_run(struct appender *a, struct batch *run, const void *lines, size_t len,
		      uint32_t cnt)
{
	struct mount_file *f = open_file(a, run);
	ssize_t written = 0;

	if (!f)
		return false;
	if (len <= ATOMIC_WRITE_MAX)
		mount_file_read_ahead(f, acks_len(cnt));
	/* Only a single line longer than ATOMIC_WRITE_MAX needs several writes. */
	for (size_t done = 0; done < len; done += (size_t)written) {
		written = mount_file_write(f, (const char *)lines + done, len - done,
					   MOUNT_POS_CURRENT, &run->refusal);
		if (written > 0)
			continue;
		refuse_write(a, run, (int)-written);
		close_files(a);
		return false;
	}
	if (place_run(a, f, run, cnt))
		return true;
	close_files(a);
	run->stored = cnt;
	refuse(&run->refusal, EHOSTUNREACH, "the broker did not return the offsets of the records");
	return refusal_set_done(&run->refusal);
}

/* Writes several batches at once. If the broker rejects that write, retries each batch alone. */
static void write_combined(struct appender *a, struct batch *run, uint32_t cnt)
{
	struct refusal why;
	bool is_stale;

	buf_reset(&a->combined);
	for (struct batch *b = run; b; b = b->next)
		buf_put(&a->combined, b->lines, b->len);
	if (buf_err(&a->combined))
		refuse(&run->refusal, ENOMEM, "not enough memory to combine the writes");
	else if (write_run(a, run, a->combined.data, a->combined.len, cnt))
		return;
	why = run->refusal;
	is_stale = run->is_stale;
	run->stored = run->number = 0;
	if (why.outcome != OUTCOME_NOT_DONE)
		a->uncombined_until_ms = clock_read_ms(CLOCK_MONOTONIC) + UNCOMBINED_MS;
	for (struct batch *b = run; b; b = b->next) {
		struct batch *next = b->next;

		b->refusal = why;
		b->stored = why.outcome == OUTCOME_DONE ? b->cnt : 0;
		if (why.outcome != OUTCOME_NOT_DONE && !is_stale)
			continue;
		b->refusal = (struct refusal){ 0 };
		b->is_stale = false;
		b->next = NULL;
		write_run(a, b, b->lines, b->len, b->cnt);
		b->next = next;
	}
}

bool append_at(struct appender *a, struct batch *b, const char *file)
{
	struct appender alone = { .mount = a->mount,
				  .user = a->user,
				  .own = a->own,
				  .file = file,
				  .flags = a->flags,
				  .lock = PTHREAD_MUTEX_INITIALIZER };
	bool good;

	PRE(b->cnt && b->parts && b->len <= ATOMIC_WRITE_MAX);
	memcpy(alone.topic, a->topic, sizeof(alone.topic));
	good = write_run(&alone, b, b->lines, b->len, b->cnt);
	close_files(&alone);
	buf_fini(&alone.acks);
	/* If the write was stored after all, a retry would conflict with it. */
	b->is_stale &= b->refusal.outcome == OUTCOME_NOT_DONE;
	if (b->refusal.err == ERANGE)
		b->refusal.status = 409;
	return good;
}

/* ---- The queue ---- */

static void wake(struct batch *b, enum batch_state state)
{
	atomic_uint *word = &b->state;

	/* The owner may free the batch as soon as it sees the new state. The futex call uses only
	 * the address. */
	if (atomic_exchange(word, state) == SLEEPS)
		syscall(SYS_futex, word, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0);
}

/* Dequeues the batches for the next write, at least one. The caller holds the lock. */
static struct batch *take_run(struct appender *a, uint32_t *ret_cnt)
{
	struct batch *run = a->first, *end = run;
	uint32_t cnt = run->cnt, max = run->parts ? appender_json_max(a) : UINT32_MAX;
	size_t len = run->len;

	if (run->parts && clock_read_ms(CLOCK_MONOTONIC) < a->uncombined_until_ms)
		max = cnt;
	for (; end->next; end = end->next) {
		struct batch *b = end->next;

		if (!b->parts != !run->parts || b->is_encoded != run->is_encoded ||
		    len + b->len > ATOMIC_WRITE_MAX || cnt > max || b->cnt > max - cnt)
			break;
		len += b->len;
		cnt += b->cnt;
	}
	a->first = end->next;
	end->next = NULL;
	*ret_cnt = cnt;
	return run;
}

/* Performs the next write. own is this thread's batch, which is first in the queue. */
static void lead(struct appender *a, struct batch *own, bool may_yield)
{
	struct batch *run, *next, *b;
	uint32_t cnt;

	/* If the last write was combined, let other runnable threads enqueue first. One larger
	 * write uses less CPU time than several small ones. Synced writes are slow enough to
	 * collect others, and on a busy machine a yield can take longer than a sync. */
	if (a->was_combined && may_yield)
		sched_yield();
	pthread_mutex_lock(&a->lock);
	run = take_run(a, &cnt);
	a->was_combined = run->next;
	pthread_mutex_unlock(&a->lock);
	ASSERT(run == own);
	if (run->next)
		write_combined(a, run, cnt);
	else
		write_run(a, run, run->lines, run->len, cnt);

	pthread_mutex_lock(&a->lock);
	next = a->first;
	a->is_busy = next;
	pthread_mutex_unlock(&a->lock);
	if (next)
		wake(next, LEADS);
	for (b = run->next; b; b = next) {
		next = b->next;
		wake(b, DONE);
	}
}

/* Waits until another thread has written the batch, or it is this thread's turn. */
static enum batch_state await(struct batch *b)
{
	unsigned state = WAITS;

	if (atomic_compare_exchange_strong(&b->state, &state, SLEEPS))
		while ((state = atomic_load(&b->state)) == SLEEPS)
			syscall(SYS_futex, &b->state, FUTEX_WAIT_PRIVATE, SLEEPS, NULL, NULL, 0);
	return state;
}

void append_all(struct appender *a, struct batch *const *batches, unsigned cnt)
{
	pthread_mutex_lock(&a->lock);
	for (unsigned i = 0; i < cnt; i++) {
		struct batch *b = batches[i];

		PRE(b->cnt && (b->len <= ATOMIC_WRITE_MAX || b->cnt == 1) && !b->refusal.status);
		b->next = NULL;
		atomic_init(&b->state, a->is_busy ? WAITS : LEADS);
		if (a->first)
			a->last->next = b;
		else
			a->first = b;
		a->last = b;
		a->is_busy = true;
	}
	pthread_mutex_unlock(&a->lock);
	for (unsigned i = 0; i < cnt; i++)
		if (await(batches[i]) == LEADS)
			lead(a, batches[i], cnt == 1 && !(a->flags & O_DSYNC));
}
