#include "programs/http/groups/member.h"

#include "lib/base/clock.h"
#include "lib/base/limits.h"
#include "lib/base/list.h"
#include "lib/net/address.h"
#include "programs/http/consume/feed.h"
#include "programs/http/consume/offsets.h"
#include "programs/http/groups/committed.h"
#include "programs/http/limits.h"
#include "programs/http/message.h"
#include "programs/http/server/conns.h"
#include "shared/client/shares.h"
#include "shared/client/text.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

/* How long a new member waits for its first assignment. */
#define JOIN_MS 5000
/* One request survives this many restarts of the broker. */
#define RESUMES_MAX 16U
/* A topic's status costs about as much as this many reads of a stream, and one more for each few of
 * its lines. */
#define FEW_STREAMS 4U
#define STATUS_LINES_PER_READ 8U

struct assigned {
	uint32_t partition;
	struct feed feed; /* closed while the partition is offline */
	bool is_held;
	bool was_drained; /* by an earlier request, so it may have records again */
};

struct member {
	struct list link;
	const struct user *user;
	uint32_t uid; /* whose share it takes */
	char group[GROUP_NAME_MAX + 1], topic[TOPIC_NAME_MAX + 1], client[HTTP_CLIENT_ID_MAX + 1];
	bool is_busy;	  /* a request owns the member and the fields below */
	bool is_resuming; /* it is busy without a request */
	int64_t last_request_ms, session_ms;
	char address[ADDRESS_TEXT_MAX]; /* of the request that has joined */

	struct feed join; /* closed if the member has not joined */
	bool has_generation;
	bool is_decoded; /* the format of the streams */
	struct assigned *assignment;
	unsigned cnt, turn;
	struct offsets next;	       /* where the last response ended, per partition */
	struct offsets delivered;      /* after the last record sent, until it is seen committed */
	struct refusal deferred_error; /* error deferred to the next request */

	uint64_t sequence; /* of the last request; 0 if it had none */
	bool has_failed;   /* the last request returned an error */
	bool is_repeated;  /* several responses had that sequence number */
};

struct members {
	const struct mount *mount;
	pthread_mutex_t lock;
	pthread_cond_t freed; /* signaled when a member is released */
	struct list all;
	struct tally users;
};

/* ---- Lifecycle ---- */

struct members *members_new(const struct mount *m)
{
	struct members *all = calloc(1, sizeof(*all));

	if (!all)
		return NULL;
	all->mount = m;
	list_init(&all->all);
	pthread_mutex_init(&all->lock, NULL);
	pthread_cond_init(&all->freed, NULL);
	return all;
}

/* Leaves the group and closes all files. The member's next request rejoins. */
static void leave(struct member *m)
{
	for (unsigned i = 0; i < m->cnt; i++)
		feed_close(&m->assignment[i].feed);
	free(m->assignment);
	m->assignment = NULL;
	m->cnt = 0;
	offsets_fini(&m->next);
	offsets_fini(&m->delivered);
	feed_close(&m->join);
	m->deferred_error = (struct refusal){ 0 };
	m->has_generation = false;
}

static void member_free(struct member *m)
{
	leave(m);
	free(m);
}

void members_free(struct members *all)
{
	if (!all)
		return;
	LIST_FOREACH_SAFE(pos, tmp, &all->all) {
		list_remove(pos);
		member_free(LIST_ENTRY(pos, struct member, link));
	}
	tally_fini(&all->users);
	pthread_cond_destroy(&all->freed);
	pthread_mutex_destroy(&all->lock);
	free(all);
}

bool members_are_in(struct members *all, const char *group)
{
	bool found = false;

	pthread_mutex_lock(&all->lock);
	LIST_FOREACH(pos, &all->all)
		found |= !strcmp(LIST_ENTRY(pos, struct member, link)->group, group);
	pthread_mutex_unlock(&all->lock);
	return found;
}

/* Continues as the same member after a restart of the broker behind the socket. The next request
 * reopens the streams where the last response ended. */
static bool resume(struct member *m)
{
	if (!mount_join_resume(m->join.file))
		return false;
	buf_fini(&m->join.buf);
	m->join.pos = 0;
	for (unsigned i = 0; i < m->cnt; i++)
		feed_close(&m->assignment[i].feed);
	m->deferred_error = (struct refusal){ 0 };
	return true;
}

/* The group waits only briefly, so this cannot be left to the next request. The caller holds the
 * lock. */
static void resume_idle(struct members *all)
{
	LIST_FOREACH_ENTRY(struct member, m, &all->all, link) {
		if (m->is_busy || !mount_file_has_ended(m->join.file))
			continue;
		m->is_busy = m->is_resuming = true;
		pthread_mutex_unlock(&all->lock);
		resume(m);
		pthread_mutex_lock(&all->lock);
		m->is_busy = m->is_resuming = false;
		pthread_cond_broadcast(&all->freed);
	}
}

void members_tick(struct members *all)
{
	int64_t now_ms = clock_read_ms(CLOCK_MONOTONIC);
	struct list gone;

	list_init(&gone);
	pthread_mutex_lock(&all->lock);
	resume_idle(all);
	LIST_FOREACH_SAFE(pos, tmp, &all->all) {
		struct member *m = LIST_ENTRY(pos, struct member, link);

		if (m->is_busy || now_ms - m->last_request_ms < m->session_ms)
			continue;
		list_move(&gone, pos);
		tally_subtract(&all->users, m->uid, 1);
	}
	pthread_mutex_unlock(&all->lock);
	LIST_FOREACH_SAFE(pos, tmp, &gone)
		member_free(LIST_ENTRY(pos, struct member, link));
}

static struct member *find(struct members *all, const struct request *q, const char *group,
			   const char *client)
{
	LIST_FOREACH_ENTRY(struct member, m, &all->all, link)
		if (m->user == q->user && !strcmp(m->group, group) && !strcmp(m->topic, q->name) &&
		    !strcmp(m->client, client))
			return m;
	return NULL;
}

static struct member *add(struct members *all, struct request *q, const char *group,
			  const char *client)
{
	uint32_t uid = shares_uid(q->user);
	struct member *m = tally_has_room(&all->users, uid, 1, HTTP_MEMBERS_MAX)
				   ? calloc(1, sizeof(*m))
				   : NULL;

	if (!m) {
		refuse(&q->refusal, EMFILE,
		       "this gateway has reached its limit of %u group members for this user",
		       HTTP_MEMBERS_MAX);
		return NULL;
	}
	m->user = q->user;
	m->uid = uid;
	snprintf(m->group, sizeof(m->group), "%s", group);
	snprintf(m->topic, sizeof(m->topic), "%s", q->name);
	snprintf(m->client, sizeof(m->client), "%s", client);
	list_put(&all->all, &m->link);
	tally_add(&all->users, uid, 1);
	return m;
}

/* Finds or creates the member and marks it busy. Waits if another request from the same client is
 * in flight. */
static struct member *get(struct members *all, struct request *q, const char *group,
			  const char *client, int64_t deadline_ms)
{
	struct timespec until = timespec_of_ms(deadline_ms);
	struct member *m;
	int r = 0;

	pthread_mutex_lock(&all->lock);
	while ((m = find(all, q, group, client)) && m->is_busy && !r)
		r = m->is_resuming ? pthread_cond_wait(&all->freed, &all->lock)
				   : pthread_cond_clockwait(&all->freed, &all->lock,
							    CLOCK_MONOTONIC, &until);
	if (m && m->is_busy) {
		refuse(&q->refusal, EBUSY,
		       "another request from this group member is in progress; give each client "
		       "its own client_id");
		m = NULL;
	} else if (!m) {
		m = add(all, q, group, client);
	}
	if (m)
		m->is_busy = true;
	pthread_mutex_unlock(&all->lock);
	return m;
}

static void put(struct members *all, struct member *m)
{
	pthread_mutex_lock(&all->lock);
	m->is_busy = false;
	m->last_request_ms = clock_read_ms(CLOCK_MONOTONIC);
	if (!m->join.file) {
		list_remove(&m->link);
		tally_subtract(&all->users, m->uid, 1);
		free(m);
	}
	pthread_cond_broadcast(&all->freed);
	pthread_mutex_unlock(&all->lock);
}

/* ---- Joining ---- */

/* Opens the group's join file. Creates the group if it does not exist. */
static bool open_join(const struct mount *mount, struct member *m, struct refusal *r)
{
	m->join.file = mount_join_open(mount, m->group, r);
	if (m->join.file || r->err != ENOENT)
		return !r->status;
	*r = (struct refusal){ 0 };
	if (!mount_mkdir(mount, r, "groups/%s", m->group) && r->err != EEXIST)
		return false;
	*r = (struct refusal){ 0 };
	m->join.file = mount_join_open(mount, m->group, r);
	return m->join.file;
}

static bool write_join(struct member *m, struct buf *text, struct refusal *r)
{
	if (*m->address)
		buf_printf(text, " address=%s", m->address);
	buf_put_u8(text, '\n');
	return mount_file_write(m->join.file, text->data, text->len, MOUNT_POS_CURRENT, r) >= 0;
}

/* The broker sees only the gateway, so the gateway enforces the client's session timeout. The
 * broker's own limit, max.poll.interval.ms, is set to the maximum. */
static bool join(const struct mount *mount, struct member *m, struct refusal *r)
{
	struct buf text = { 0 };
	bool good;

	/* The group's state reports the thread name as client_id. */
	prctl(PR_SET_NAME, *m->client ? m->client : "topicfs-http");
	/* Check that the topic exists. Otherwise the member would wait for it. */
	good = mount_read(mount, &text, r, "topics/%s/config", m->topic);
	buf_reset(&text);
	good = good && open_join(mount, m, r) &&
	       mount_read(mount, &text, r, "groups/%s/config", m->group);
	if (good) {
		m->session_ms =
			MAX((int64_t)word_uint(text_setting(&text, "session.timeout.ms")), 1000);
		buf_reset(&text);
		buf_printf(&text, "topics=%s max.poll.interval.ms=%d", m->topic, INT32_MAX);
		if (*m->client)
			buf_printf(&text, " member=%s@%s", m->client, m->topic);
		good = write_join(m, &text, r);
	}
	buf_fini(&text);
	if (!good)
		leave(m);
	return good;
}

/* ---- Assigned partitions ---- */

/* Whether the error means only that this partition is offline. If so, clears the error so that the
 * member's other partitions are still read. */
static bool is_offline(const struct mount *mount, const struct member *m, uint32_t partition,
		       struct refusal *r)
{
	struct offsets ends = { 0 };
	struct refusal status = { 0 };

	if (r->err != EHOSTUNREACH)
		return false;
	offsets_read(&ends, mount, m->topic, "end", partition, &status);
	offsets_fini(&ends);
	if (status.err == EHOSTUNREACH)
		*r = (struct refusal){ 0 };
	return !r->status;
}

/* Opens the stream where the member's last response ended, or at the group's position. */
static bool open_assigned(const struct mount *mount, struct member *m, struct assigned *s,
			  struct resets *resets, struct refusal *r)
{
	int64_t offset = offsets_get(&m->next, s->partition);
	char name[64];

	if (offset < 0 &&
	    !committed_find_start(mount, m->group, m->topic, s->partition, resets, &offset, r))
		return is_offline(mount, m, s->partition, r);
	snprintf(name, sizeof(name), "%u@%lld", s->partition, (long long)offset);
	offsets_set(&m->next, s->partition, offset);
	return feed_open(&s->feed, mount, m->topic, name, m->is_decoded, r) ||
	       is_offline(mount, m, s->partition, r);
}

/* Opens the partitions whose streams are closed, such as those that were offline. */
static bool reopen_offline(const struct mount *mount, struct member *m, struct refusal *r)
{
	struct resets resets = { 0 };
	bool good = true;

	for (struct assigned *s = m->assignment; good && s < m->assignment + m->cnt; s++)
		good = s->feed.file || open_assigned(mount, m, s, &resets, r);
	resets_fini(&resets);
	return good;
}

/* Closes the streams, so that they are reopened at the group's positions. */
static void forget_positions(struct member *m)
{
	for (unsigned i = 0; i < m->cnt; i++)
		feed_close(&m->assignment[i].feed);
	offsets_fini(&m->next);
	offsets_fini(&m->delivered);
	m->deferred_error = (struct refusal){ 0 };
}

/* Whether the streams belong to a deleted topic. Each check is a call to the broker, so one stream
 * stands for all unless the last request has failed. */
static bool is_topic_deleted(const struct member *m)
{
	for (unsigned i = 0; i < m->cnt; i++) {
		const struct assigned *s = &m->assignment[i];

		if (s->feed.file && feed_is_deleted(&s->feed))
			return true;
		if (s->feed.file && !m->has_failed)
			break;
	}
	return false;
}

static bool are_all_offline(const struct member *m)
{
	for (unsigned i = 0; i < m->cnt; i++)
		if (m->assignment[i].feed.file)
			return false;
	return m->cnt;
}

/* Moves a partition that was already assigned from old to ret. The search starts at *at. */
static bool move_assigned(struct assigned *old, unsigned cnt, unsigned *at, uint32_t partition,
			  struct assigned *ret)
{
	for (unsigned i = 0; i < cnt; i++) {
		struct assigned *s = &old[(*at + i) % cnt];

		if (s->partition != partition || !s->is_held)
			continue;
		*ret = *s;
		*s = (struct assigned){ 0 };
		*at += i + 1;
		return true;
	}
	return false;
}

/* Applies a new assignment. Retained partitions keep their streams, and the others are closed or
 * opened. */
static bool apply_assignment(const struct mount *mount, struct member *m, const uint32_t *parts,
			     unsigned cnt, struct refusal *r)
{
	struct assigned *assignment = calloc(cnt + 1, sizeof(*assignment)), *old = m->assignment;
	unsigned old_cnt = m->cnt, at = 0;
	struct resets resets = { 0 };
	bool good = true;

	if (!assignment)
		return refuse(r, ENOMEM, "not enough memory for a group member");
	m->assignment = assignment;
	m->cnt = 0;
	for (unsigned i = 0; good && i < cnt; i++) {
		assignment[i] = (struct assigned){ .partition = parts[i], .is_held = true };
		good = move_assigned(old, old_cnt, &at, parts[i], &assignment[i]) ||
		       open_assigned(mount, m, &assignment[i], &resets, r);
		if (!good)
			offsets_set(&m->next, parts[i], -1);
		m->cnt += good;
	}
	for (unsigned k = 0; k < old_cnt; k++) {
		if (old[k].is_held)
			offsets_set(&m->next, old[k].partition, -1);
		feed_close(&old[k].feed);
	}
	resets_fini(&resets);
	free(old);
	return good;
}

/* Parses an array such as [0,1] and appends its elements as uint32_t. */
static void take_numbers(struct scan *s, struct buf *out)
{
	struct scan_value value;

	scan_open(s, '[');
	while (scan_element(s) && scan_value(s, &value)) {
		uint64_t number = 0;
		uint32_t partition;

		if (!scan_uint(&value, PARTITION_CNT_MAX - 1, &number))
			scan_fail(s, "invalid partition number");
		partition = (uint32_t)number;
		buf_put(out, &partition, sizeof(partition));
	}
}

/*
 * Applies a line from join. Its assignment contains only the subscribed topic:
 *
 *	{"group":…,"member":…,"generation":…,"strategy":…,
 *	 "assignment":[{"topic":"t","partitions":[0,1]}]}
 */
static bool take_generation(const struct mount *mount, struct member *m, const char *line,
			    size_t len, struct refusal *r)
{
	struct buf parts = { 0 };
	struct scan s;
	bool good;

	scan_init(&s, line, len);
	scan_open(&s, '{');
	while (scan_find(&s, "assignment")) {
		scan_open(&s, '[');
		while (scan_element(&s) && scan_open(&s, '{'))
			while (scan_find(&s, "partitions"))
				take_numbers(&s, &parts);
	}
	good = scan_end(&s) && !buf_err(&parts);
	if (good)
		good = apply_assignment(mount, m, (void *)parts.data, (unsigned)(parts.len / 4), r);
	else
		refuse(r, EIO, "the mount returned a malformed group assignment");
	buf_fini(&parts);
	m->has_generation = good;
	return good;
}

/* Applies all pending generations. The final read, which finds none, tells the broker that the
 * revoked partitions have been released. */
static bool take_generations(const struct mount *mount, struct member *m, struct refusal *r)
{
	bool was_expelled = false;
	const char *line;
	size_t len;

	for (;;) {
		switch (feed_next(&m->join, r, &line, &len)) {
		case FEED_NOTHING:
			return true;
		case FEED_LINE:
			if (!take_generation(mount, m, line, len, r))
				return false;
			mount_join_save(m->join.file);
			break;
		case FEED_FAILED:
			/* ESTALE: the member was expelled and has rejoined. It restarts at the
			 * committed offsets. */
			if (r->err != ESTALE || was_expelled ||
			    !apply_assignment(mount, m, NULL, 0, r))
				return false;
			*r = (struct refusal){ 0 };
			was_expelled = true;
			m->has_generation = false;
			break;
		}
	}
}

/* ---- Records ---- */

/* Finds the streams that have gained records since an earlier request has drained them. One read
 * of the status saves a round trip for each partition that is still at its end. */
static void find_new_records(const struct mount *mount, struct member *m)
{
	struct offsets ends = { 0 };
	unsigned cnt = 0;

	for (unsigned i = 0; i < m->cnt; i++)
		cnt += m->assignment[i].was_drained;
	if (cnt > FEW_STREAMS + m->cnt / STATUS_LINES_PER_READ)
		offsets_read_usable(&ends, mount, m->topic, "end", OFFSETS_NONE,
				    &(struct refusal){ 0 });
	for (struct assigned *s = m->assignment; s < m->assignment + m->cnt; s++) {
		const int64_t end = offsets_get(&ends, s->partition);

		if (s->was_drained && (end < 0 || end != offsets_get(&m->next, s->partition)))
			s->feed.is_drained = false;
		s->was_drained = false;
	}
	offsets_fini(&ends);
}

static enum feed_got next_line(const struct mount *mount, struct member *m, struct assigned *s,
			       const char **ret_line, size_t *ret_len)
{
	if (s->was_drained)
		find_new_records(mount, m);
	if (!s->feed.file || s->feed.is_drained)
		return FEED_NOTHING;
	return feed_next(&s->feed, &m->deferred_error, ret_line, ret_len);
}

/* Appends one record from the next partition that has one. A stream error is deferred until a
 * response has no records, because records that were already read cannot be read again. */
static enum feed_got take_record(const struct mount *mount, struct member *m, struct buf *out,
				 bool is_first)
{
	struct place place = { 0 };
	const char *line;
	size_t len;

	for (unsigned i = 0; i < m->cnt; i++) {
		struct assigned *s = &m->assignment[m->turn % m->cnt];
		enum feed_got got = next_line(mount, m, s, &line, &len);

		if (got == FEED_FAILED && is_offline(mount, m, s->partition, &m->deferred_error)) {
			feed_close(&s->feed);
			got = FEED_NOTHING;
		}
		if (got == FEED_FAILED)
			return got;
		if (got == FEED_NOTHING) {
			m->turn++;
			continue;
		}
		if (!is_first)
			buf_put_u8(out, ',');
		if (!message_put_given(line, len, m->is_decoded, out, &place)) {
			refuse(&m->deferred_error, EIO, "the mount returned a malformed record");
			return FEED_FAILED;
		}
		offsets_set(&m->next, s->partition, place.offset + 1);
		offsets_set(&m->delivered, s->partition, place.offset + 1);
		return got;
	}
	return FEED_NOTHING;
}

static enum wait_end wait_more(struct request *q, struct member *m, int64_t deadline_ms)
{
	struct feed *feeds = calloc(m->cnt + 1, sizeof(*feeds));
	enum wait_end end;

	if (!feeds)
		return WAIT_TIMEOUT;
	feeds[0] = m->join;
	for (unsigned i = 0; i < m->cnt; i++)
		feeds[i + 1] = m->assignment[i].feed;
	/* A client's first request waits for the assignment even with a timeout of 0. */
	if (!m->has_generation)
		deadline_ms = MAX(deadline_ms, clock_read_ms(CLOCK_MONOTONIC) + JOIN_MS);
	end = feeds_wait(feeds, m->cnt + 1, request_socket(q), q->http->quit_fd, deadline_ms);
	for (unsigned i = 0; i < m->cnt; i++)
		m->assignment[i].feed.is_drained = feeds[i + 1].is_drained;
	free(feeds);
	return end;
}

/* Called when no partition has a record. Passes the offsets without records at their ends. */
static void reach_ends(const struct mount *mount, struct member *m)
{
	struct refusal ignored = { 0 };
	struct offsets ends = { 0 };

	offsets_read(&ends, mount, m->topic, "end", OFFSETS_NONE, &ignored);
	for (const struct assigned *s = m->assignment; s < m->assignment + m->cnt; s++)
		if (s->feed.file &&
		    offsets_get(&m->next, s->partition) < offsets_get(&ends, s->partition))
			offsets_skip_removed(&m->next, mount, m->topic, s->partition);
	offsets_fini(&ends);
}

static bool take_records(struct request *q, struct member *m, uint64_t max, int64_t deadline_ms,
			 struct buf *out)
{
	const struct mount *mount = &q->http->mount;
	enum feed_got got = FEED_NOTHING;
	uint64_t cnt = 0;

	if (!reopen_offline(mount, m, &q->refusal))
		return false;
	for (unsigned i = 0; i < m->cnt; i++)
		m->assignment[i].was_drained = m->assignment[i].feed.is_drained;
	buf_put_str(out, "{\"messages\":[");
	while (!m->deferred_error.status && got != FEED_FAILED) {
		if (!take_generations(mount, m, &q->refusal))
			return false;
		while (cnt < max && request_has_room(q, out->len) &&
		       (got = take_record(mount, m, out, !cnt)) == FEED_LINE)
			cnt++;
		if (!cnt && are_all_offline(m))
			return refuse(&q->refusal, EHOSTUNREACH,
				      "all partitions assigned to this client are offline");
		if (cnt || (got == FEED_NOTHING && wait_more(q, m, deadline_ms) != WAIT_READY))
			break;
	}
	if (!cnt && m->deferred_error.status) {
		q->refusal = m->deferred_error;
		m->deferred_error = (struct refusal){ 0 };
		return false;
	}
	if (!cnt)
		reach_ends(mount, m);
	buf_put_str(out, "],\"next_offsets\":");
	offsets_put(&m->next, out);
	buf_put_str(out, "}\n");
	return true;
}

/* A member's files stay open between requests, and its user may have lost a permission since. */
static bool is_permitted(struct request *q, const struct member *m)
{
	const struct mount *mount = &q->http->mount;

	return !q->user ||
	       (mount_permits(mount, R_OK | W_OK, &q->refusal, "groups/%s/join", m->group) &&
		mount_permits(mount, R_OK, &q->refusal, "topics/%s/all", m->topic));
}

/* Records a request's sequence number. Returns whether the client has all earlier records. An error
 * has no records. The responses to a repeated request can differ, and the client may have any of
 * them, because an abandoned attempt can be handled last. */
static bool take_sequence(struct member *m, uint64_t sequence)
{
	bool is_same = sequence == m->sequence;
	bool is_next = m->sequence && sequence == m->sequence + 1 && !m->is_repeated;

	m->is_repeated = is_same && (m->is_repeated || !m->has_failed);
	m->sequence = sequence;
	return !sequence || is_next || (is_same && m->has_failed);
}

/* Without a sequence number, only a commit shows that the client has received the earlier records.
 * Returns false if that is not certain, with an error in q->refusal if it has not committed them.
 */
static bool has_committed(struct request *q, struct member *m)
{
	for (uint32_t i = 0; i < m->delivered.cnt; i++) {
		int64_t committed;

		if (m->delivered.next[i] < 0)
			continue;
		if (!committed_read(&q->http->mount, m->group, m->topic, i, &committed,
				    &(struct refusal){ 0 }))
			return false;
		if (committed < m->delivered.next[i])
			return refuse(&q->refusal, ESTALE,
				      "partition %u has uncommitted records before offset %lld, so "
				      "a response may have been lost; the next poll starts at the "
				      "committed offsets: commit before each poll, or number the "
				      "polls with sequence",
				      i, (long long)m->delivered.next[i]);
	}
	offsets_fini(&m->delivered);
	return true;
}

bool member_take(struct request *q, const char *group, const char *client, uint64_t sequence,
		 uint64_t max, int64_t deadline_ms, struct buf *out)
{
	struct members *all = q->http->members;
	struct member *m = get(all, q, group, client, deadline_ms);
	bool was_joined, restarts, good;

	if (!m)
		return false;
	/* Joining again gives the error, or succeeds if the group was only deleted. */
	if (m->join.file && !is_permitted(q, m)) {
		leave(m);
		q->refusal = (struct refusal){ 0 };
	}
	restarts = !take_sequence(m, sequence) || is_topic_deleted(m) ||
		   (!sequence && !has_committed(q, m));
	if (restarts)
		forget_positions(m);
	/* The streams are reopened in the other format, where the last response ended. */
	for (unsigned i = 0; m->is_decoded != q->is_decoded && i < m->cnt; i++)
		feed_close(&m->assignment[i].feed);
	m->is_decoded = q->is_decoded;
	was_joined = m->join.file;
	if (!was_joined)
		snprintf(m->address, sizeof(m->address), "%s", q->conn ? q->conn->peer : "");
	/* A restart must not reopen partitions that were deleted with their topic. */
	good = !q->refusal.status && (was_joined || join(all->mount, m, &q->refusal)) &&
	       (!restarts || take_generations(all->mount, m, &q->refusal)) &&
	       take_records(q, m, max, deadline_ms, out);
	for (unsigned i = 0; !good && i < RESUMES_MAX && m->join.file &&
			     feed_is_disconnected(&q->refusal) && resume(m);
	     i++) {
		buf_reset(out);
		q->refusal = (struct refusal){ 0 };
		good = take_records(q, m, max, deadline_ms, out);
	}
	/* The member's broker has died. A new broker may be serving the mount, so rejoin. */
	if (!good && was_joined && q->refusal.err == ENOTCONN) {
		leave(m);
		buf_reset(out);
		q->refusal = (struct refusal){ 0 };
		good = join(all->mount, m, &q->refusal) &&
		       take_records(q, m, max, deadline_ms, out);
	}
	/* After ESTALE, a member that has an assignment can keep reading its streams. */
	if (!good && (q->refusal.err != ESTALE || !m->has_generation))
		leave(m);
	m->has_failed = !good;
	put(all, m);
	return good;
}
