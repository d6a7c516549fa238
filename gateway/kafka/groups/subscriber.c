#include "gateway/kafka/groups/subscriber.h"

#include "gateway/kafka/groups/stored.h"
#include "gateway/kafka/limits.h"
#include "gateway/kafka/nodes.h"
#include "gateway/kafka/topic_id.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct subscribers {
	pthread_mutex_t lock;
	struct subscriber **v; /* owns the array and its elements */
	unsigned cnt, cap;
};

struct subscribers *subscribers_new(void)
{
	struct subscribers *all = calloc(1, sizeof(*all));

	if (all)
		pthread_mutex_init(&all->lock, NULL);
	return all;
}

/* Closing the file also leaves the group. */
static void subscriber_free(struct subscriber *s)
{
	mount_file_close(s->join);
	free(s->group);
	free(s->id);
	free(s->instance);
	free(s->rack);
	free(s->client_id);
	free(s->host);
	subscription_fini(&s->subscription);
	buf_fini(&s->request);
	buf_fini(&s->shares);
	buf_fini(&s->owned);
	buf_fini(&s->line);
	buf_fini(&s->pins);
	free(s);
}

void subscribers_free(struct subscribers *all)
{
	for (unsigned i = 0; all && i < all->cnt; i++)
		subscriber_free(all->v[i]);
	if (all) {
		free(all->v);
		pthread_mutex_destroy(&all->lock);
	}
	free(all);
}

/* Removes the member from the table. The caller holds the lock. */
static void remove_locked(struct subscribers *all, const struct subscriber *s)
{
	unsigned i = 0;

	while (all->v[i] != s)
		i++;
	all->v[i] = all->v[--all->cnt];
}

/* nodes is NULL if this gateway is unregistered. */
static bool should_remove(const struct subscriber *s, const struct nodes *nodes)
{
	struct node n = { 0 };

	if (s->is_busy)
		return false;
	if (s->state == SUBSCRIBER_REVOKING && s->lost_ms < mount_now_ms() - KAFKA_SESSION_MS)
		return true;
	if (nodes)
		n = nodes_choose(nodes, (struct word){ s->group, strlen(s->group) });
	return s->seen_ms < mount_now_ms() - KAFKA_SESSION_MS || (n.id && n.id != nodes->self);
}

void subscribers_tend(const struct kafka *k)
{
	struct subscribers *all = k->subscribers;
	struct subscriber *gone;
	struct nodes nodes;
	bool has_nodes = nodes_look(k, &nodes);

	do {
		gone = NULL;
		pthread_mutex_lock(&all->lock);
		for (unsigned i = 0; i < all->cnt && !gone; i++)
			if (should_remove(all->v[i], has_nodes ? &nodes : NULL))
				gone = all->v[i];
		if (gone)
			remove_locked(all, gone);
		pthread_mutex_unlock(&all->lock);
		if (gone)
			subscriber_free(gone);
	} while (gone);
	nodes_fini(&nodes);
}

static struct subscriber *find(const struct subscribers *all, const char *group, struct word id)
{
	for (unsigned i = 0; i < all->cnt; i++)
		if (word_is(id, all->v[i]->id) && !strcmp(all->v[i]->group, group))
			return all->v[i];
	return NULL;
}

static struct subscriber *find_instance(const struct subscribers *all, const char *group,
					struct word instance)
{
	for (unsigned i = 0; instance.text && i < all->cnt; i++)
		if (all->v[i]->instance && word_is(instance, all->v[i]->instance) &&
		    !strcmp(all->v[i]->group, group))
			return all->v[i];
	return NULL;
}

struct subscriber *subscriber_get(const struct call *q, const char *group, struct word id,
				  int *ret_error)
{
	struct subscribers *all = client_of(q)->kafka->subscribers;
	struct subscriber *s;

	pthread_mutex_lock(&all->lock);
	s = find(all, group, id);
	/* is_busy means that an earlier request on another connection is still in flight. */
	*ret_error = !s				     ? ERROR_UNKNOWN_MEMBER_ID
		     : s->user != client_of(q)->user ? ERROR_GROUP_AUTHORIZATION_FAILED
		     : s->is_busy		     ? ERROR_COORDINATOR_NOT_AVAILABLE
						     : ERROR_NONE;
	if (!*ret_error)
		s->is_busy = true;
	pthread_mutex_unlock(&all->lock);
	return *ret_error ? NULL : s;
}

void subscriber_put(struct subscribers *all, struct subscriber *s, bool is_gone)
{
	pthread_mutex_lock(&all->lock);
	s->is_busy = false;
	s->seen_ms = mount_now_ms();
	if (is_gone)
		remove_locked(all, s);
	pthread_mutex_unlock(&all->lock);
	if (is_gone)
		subscriber_free(s);
}

int subscriber_remove(const struct call *q, const char *group, struct word id, struct word instance)
{
	struct subscribers *all = client_of(q)->kafka->subscribers;
	struct subscriber *s;
	int error = ERROR_UNKNOWN_MEMBER_ID;

	pthread_mutex_lock(&all->lock);
	s = instance.text ? find_instance(all, group, instance) : find(all, group, id);
	if (s)
		error = id.len && !word_is(id, s->id) ? ERROR_FENCED_INSTANCE_ID
			: s->is_busy		      ? ERROR_COORDINATOR_NOT_AVAILABLE
						      : ERROR_NONE;
	if (!error)
		remove_locked(all, s);
	pthread_mutex_unlock(&all->lock);
	if (!error)
		subscriber_free(s);
	return error;
}

int subscriber_check(struct subscribers *all, const char *group, struct word id, int32_t epoch,
		     struct buf *ret_pins)
{
	struct subscriber *s;
	int error = ERROR_UNKNOWN_MEMBER_ID;

	pthread_mutex_lock(&all->lock);
	s = find(all, group, id);
	if (s)
		error = epoch >= s->first_epoch && epoch <= s->epoch ? ERROR_NONE
								     : ERROR_STALE_MEMBER_EPOCH;
	if (s && ret_pins)
		buf_put(ret_pins, s->pins.data, s->pins.len);
	pthread_mutex_unlock(&all->lock);
	return error;
}

bool subscribers_has_group(struct subscribers *all, const char *group)
{
	bool found = false;

	pthread_mutex_lock(&all->lock);
	for (unsigned i = 0; i < all->cnt && !found; i++)
		found = !strcmp(all->v[i]->group, group);
	pthread_mutex_unlock(&all->lock);
	return found;
}

static void out_described(struct call *q, const struct subscriber *s)
{
	const struct subscription *sub = &s->subscription;
	struct word topic;

	out_str(q, s->id);
	out_str(q, s->instance);
	out_str(q, s->rack);
	out_i32(q, s->epoch);
	out_str(q, s->client_id);
	out_str(q, s->host);
	out_cnt(q, (int32_t)text_line_cnt(&sub->names));
	for (size_t pos = 0; text_line(&sub->names, &pos, &topic);)
		out_text(q, topic);
	out_text(q, sub->regex.len ? (struct word){ (const char *)sub->regex.data, sub->regex.len }
				   : word_of(""));
}

bool subscriber_describe(struct call *q, const char *group, struct word name)
{
	struct subscribers *all = client_of(q)->kafka->subscribers;
	bool found = false;

	pthread_mutex_lock(&all->lock);
	for (unsigned i = 0; i < all->cnt && !found; i++) {
		const struct subscriber *s = all->v[i];

		found = s->state == SUBSCRIBER_JOINED && word_is(name, s->name) &&
			!strcmp(s->group, group);
		if (found)
			out_described(q, s);
	}
	pthread_mutex_unlock(&all->lock);
	return found;
}

bool subscriber_name(struct subscribers *all, const char *group, struct word id,
		     char ret[TOPIC_TEXT_LEN])
{
	struct subscriber *s;

	pthread_mutex_lock(&all->lock);
	s = find(all, group, id);
	/* The next broker process may have given the name to another member. */
	if (s)
		snprintf(ret, TOPIC_TEXT_LEN, "%s",
			 s->state == SUBSCRIBER_JOINED ? s->name : "departed");
	pthread_mutex_unlock(&all->lock);
	return s;
}

/* ---- Losing the broker process ---- */

static enum subscriber_state state_of(struct subscribers *all, const struct subscriber *s)
{
	enum subscriber_state state;

	pthread_mutex_lock(&all->lock);
	state = s->state;
	pthread_mutex_unlock(&all->lock);
	return state;
}

static void set_state(struct subscribers *all, struct subscriber *s, enum subscriber_state state)
{
	pthread_mutex_lock(&all->lock);
	s->state = state;
	pthread_mutex_unlock(&all->lock);
}

/* Starts the revocation if err means that the connection of `join` has ended, and returns whether
 * it does. The files of the group's other members have ended too. */
static bool note_loss(const struct kafka *k, const struct subscriber *s, int err)
{
	struct subscribers *all = k->subscribers;

	if (!k->mount.is_socket || (err != ENOTCONN && err != ECONNABORTED))
		return false;
	pthread_mutex_lock(&all->lock);
	for (unsigned i = 0; i < all->cnt; i++) {
		if (all->v[i]->state != SUBSCRIBER_JOINED || strcmp(all->v[i]->group, s->group))
			continue;
		all->v[i]->state = SUBSCRIBER_REVOKING;
		all->v[i]->lost_ms = mount_now_ms();
	}
	pthread_mutex_unlock(&all->lock);
	return true;
}

/* Whether a member may own partitions that the broker considers free. */
static bool is_revoking(struct subscribers *all, const char *group)
{
	bool found = false;

	pthread_mutex_lock(&all->lock);
	for (unsigned i = 0; i < all->cnt && !found; i++)
		found = all->v[i]->state == SUBSCRIBER_REVOKING && !strcmp(all->v[i]->group, group);
	pthread_mutex_unlock(&all->lock);
	return found;
}

/* ---- Joining ---- */

/* Whether another member has this instance ID and has not left. */
static bool is_taken(struct subscribers *all, const char *group, struct word instance)
{
	bool taken;

	pthread_mutex_lock(&all->lock);
	taken = find_instance(all, group, instance);
	pthread_mutex_unlock(&all->lock);
	return taken;
}

static bool add(struct subscribers *all, struct subscriber *s)
{
	bool has_room;

	pthread_mutex_lock(&all->lock);
	if (all->cnt == all->cap) {
		unsigned cap = MAX(2 * all->cap, 8U);
		struct subscriber **v = reallocarray(all->v, cap, sizeof(struct subscriber *));

		all->v = v ? v : all->v;
		all->cap = v ? cap : all->cap;
	}
	has_room = all->cnt < all->cap;
	if (has_room)
		all->v[all->cnt++] = s;
	pthread_mutex_unlock(&all->lock);
	return has_room;
}

static char *copy_word(struct word w)
{
	return w.text ? strndup(w.text, w.len) : NULL;
}

static int write_request(struct subscriber *s, const struct buf *request, struct refusal *r)
{
	if (mount_file_write(s->join, request->data, request->len, MOUNT_POS_CURRENT, r) >= 0)
		return ERROR_NONE;
	return r->err == ESTALE			     ? ERROR_FENCED_MEMBER_EPOCH
	       : r->err == EINVAL || r->err == EBUSY ? ERROR_INVALID_REQUEST
	       : r->err == ENOSPC		     ? ERROR_GROUP_MAX_SIZE_REACHED
						     : error_of_group(r->err);
}

static bool is_same(const struct buf *a, const struct buf *b)
{
	return a->len == b->len && (!a->len || !memcmp(a->data, b->data, a->len));
}

int subscriber_ask(const struct client *c, struct subscriber *s, struct subscription *change,
		   struct refusal *r)
{
	struct subscribers *all = c->kafka->subscribers;
	struct buf request = { 0 };
	int error;

	subscription_inherit(change, &s->subscription);
	error = subscription_put_request(change, s->instance, &request, r);
	/* A write would also tell the broker that the revoked partitions are released. */
	if (!error && !is_same(&request, &s->request) && state_of(all, s) == SUBSCRIBER_JOINED) {
		error = write_request(s, &request, r);
		if (error && note_loss(c->kafka, s, r->err))
			error = ERROR_NONE;
	}
	buf_fini(error ? &request : &s->request);
	if (error)
		return error;
	s->request = request;
	pthread_mutex_lock(&all->lock);
	subscription_fini(&s->subscription);
	s->subscription = *change;
	pthread_mutex_unlock(&all->lock);
	*change = (struct subscription){ 0 };
	return ERROR_NONE;
}

/* Creates the group if it does not exist. */
static struct mount_file *open_join(const struct mount *m, const char *group, struct refusal *r)
{
	int flags = O_RDWR | O_NONBLOCK;
	struct mount_file *f = mount_file_open(m, flags, r, "groups/%s/join", group);

	if (!f && r->err == ENOENT && (stored_create(m, group, r) || r->err == EEXIST))
		f = mount_file_open(m, flags, r, "groups/%s/join", group);
	return f;
}

/* Joins the mount's group with s->request. Returns a Kafka error code. */
static int enter(const struct mount *m, struct subscriber *s, struct refusal *r)
{
	s->join = open_join(m, s->group, r);
	return s->join ? write_request(s, &s->request, r) : error_of_group(r->err);
}

struct subscriber *subscriber_new(struct call *q, const char *group,
				  const struct subscriber_join *j,
				  struct subscription *subscription, int *ret_error,
				  struct refusal *r)
{
	const struct mount *m = &client_of(q)->kafka->mount;
	struct subscriber *s;

	*ret_error = ERROR_UNRELEASED_INSTANCE_ID;
	if (is_taken(client_of(q)->kafka->subscribers, group, j->instance))
		return NULL;
	*ret_error = ERROR_COORDINATOR_LOAD_IN_PROGRESS;
	if (is_revoking(client_of(q)->kafka->subscribers, group))
		return NULL;
	*ret_error = ERROR_COORDINATOR_NOT_AVAILABLE;
	s = calloc(1, sizeof(*s));
	if (!s)
		return NULL;
	s->is_busy = true;
	s->user = client_of(q)->user;
	s->group = strdup(group);
	s->id = copy_word(j->id);
	s->instance = copy_word(j->instance);
	s->rack = copy_word(j->rack);
	s->client_id = copy_word(q->client_id.text ? q->client_id : word_of(""));
	s->host = strdup(client_of(q)->peer);
	s->subscription = *subscription;
	*subscription = (struct subscription){ 0 };
	if (s->group && s->id && s->client_id && s->host && !s->instance == !j->instance.text)
		*ret_error =
			subscription_put_request(&s->subscription, s->instance, &s->request, r);
	if (!*ret_error)
		*ret_error = enter(m, s, r);
	if (!*ret_error && add(client_of(q)->kafka->subscribers, s))
		return s;
	if (!*ret_error)
		*ret_error = ERROR_COORDINATOR_NOT_AVAILABLE;
	subscriber_free(s);
	return NULL;
}

/* ---- Assignments ---- */

static int by_bytes(const void *a, const void *b)
{
	return memcmp(a, b, SHARE_LEN);
}

/* Sorts the partitions and removes duplicates. */
static void sort(struct buf *shares)
{
	size_t len = MIN(shares->len, (size_t)SHARE_LEN);

	if (!len)
		return;
	qsort(shares->data, shares->len / SHARE_LEN, SHARE_LEN, by_bytes);
	for (size_t pos = SHARE_LEN; pos < shares->len; pos += SHARE_LEN) {
		if (!by_bytes(shares->data + pos, shares->data + len - SHARE_LEN))
			continue;
		memmove(shares->data + len, shares->data + pos, SHARE_LEN);
		len += SHARE_LEN;
	}
	shares->len = len;
}

void subscriber_own(struct subscriber *s, int32_t epoch, struct buf *shares)
{
	/* A client with an older epoch may since have acquired partitions from later assignments,
	 * so those are kept. */
	if (epoch == s->epoch)
		buf_reset(&s->owned);
	buf_put(&s->owned, shares->data, shares->len);
	sort(&s->owned);
}

static bool has_share(const struct buf *shares, const uint8_t *share)
{
	return shares->len &&
	       bsearch(share, shares->data, shares->len / SHARE_LEN, SHARE_LEN, by_bytes);
}

/* Whether the client owns only partitions of this assignment. */
static bool owns_only(const struct subscriber *s, const struct buf *shares)
{
	for (size_t pos = 0; pos < s->owned.len; pos += SHARE_LEN)
		if (!has_share(shares, s->owned.data + pos))
			return false;
	return true;
}

/* If the assignment revokes partitions, removes those that it adds. Returns whether it did. Clients
 * compare assignments by topic name, so they would not notice a topic whose ID alone has changed.
 */
static bool defer_additions(const struct subscriber *s, struct buf *shares)
{
	size_t len = 0, before = shares->len;

	if (owns_only(s, shares))
		return false;
	for (size_t pos = 0; pos < before; pos += SHARE_LEN) {
		if (!has_share(&s->owned, shares->data + pos))
			continue;
		memmove(shares->data + len, shares->data + pos, SHARE_LEN);
		len += SHARE_LEN;
	}
	shares->len = len;
	return len < before;
}

/* An assignment whose topic IDs are not known yet. */
struct draft {
	struct buf topics; /* a set of topic_id.h; the broker lists them in order */
	struct buf shares; /* the place of each topic ID holds the index of its name */
	uint32_t topic_cnt;
	struct scan_value member;
};

/* Parses one topic of an assignment: {"topic":"orders","partitions":[0,1]}. */
static void take_topic(struct scan *text, struct draft *d)
{
	uint8_t share[SHARE_LEN] = { 0 };
	struct scan_value name, value, topic = { .text = "" };

	if (!scan_open(text, '{'))
		return;
	le32_store(share, d->topic_cnt++);
	while (scan_member(text, &name)) {
		uint64_t number;

		if (scan_is(&name, "topic")) {
			scan_value(text, &topic);
			continue;
		}
		if (!scan_open(text, '['))
			break;
		while (scan_element(text) && scan_value(text, &value)) {
			if (!scan_uint(&value, INT32_MAX, &number))
				continue;
			le32_store(share + TOPIC_ID_LEN, htobe32((uint32_t)number));
			buf_put(&d->shares, share, sizeof(share));
		}
	}
	topic_refs_add(&d->topics,
		       (struct word){ topic.text, MIN(topic.len, (size_t)TOPIC_NAME_MAX) }, NULL);
}

static bool take_draft(const struct buf *line, struct draft *d)
{
	struct scan_value name, value;
	struct scan text;

	scan_init(&text, line->data, line->len);
	if (!scan_open(&text, '{'))
		return false;
	while (scan_member(&text, &name)) {
		if (scan_is(&name, "member"))
			scan_value(&text, &d->member);
		else if (!scan_is(&name, "assignment"))
			scan_value(&text, &value);
		else if (scan_open(&text, '['))
			while (scan_element(&text))
				take_topic(&text, d);
	}
	return scan_end(&text) && !buf_err(&d->topics) && !buf_err(&d->shares);
}

/* Fills in the topic IDs, and leaves out the topics that have none. Sets *ret_is_whole if no
 * partition was left out. */
static bool resolve(const struct client *c, struct draft *d, bool *ret_is_whole)
{
	bool good = topic_refs_resolve(c, &d->topics, TOPIC_BY_NAME) &&
		    topic_refs_cnt(&d->topics) == d->topic_cnt;
	size_t len = 0;

	for (size_t pos = 0; good && pos < d->shares.len; pos += SHARE_LEN) {
		const uint8_t *id = topic_refs_at(&d->topics, le32_load(d->shares.data + pos))->id;

		if (topic_id_is_zero(id))
			continue;
		memmove(d->shares.data + len, d->shares.data + pos, SHARE_LEN);
		memcpy(d->shares.data + len, id, TOPIC_ID_LEN);
		len += SHARE_LEN;
	}
	*ret_is_whole = len == d->shares.len;
	d->shares.len = len;
	sort(&d->shares);
	return good;
}

/* Applies s->line. On a later attempt, a new epoch starts only if it adds partitions. */
static bool take_line(const struct client *c, struct subscriber *s, bool is_first, bool *ret_is_new)
{
	struct subscribers *all = c->kafka->subscribers;
	struct draft d = { 0 };
	bool is_changed;
	bool is_whole = false, good = take_draft(&s->line, &d) && resolve(c, &d, &is_whole);

	*ret_is_new = good && (is_first || d.shares.len > s->shares.len);
	if (*ret_is_new) {
		if (owns_only(s, &d.shares)) {
			pthread_mutex_lock(&all->lock);
			buf_fini(&s->pins);
			s->pins = d.topics;
			pthread_mutex_unlock(&all->lock);
			d.topics = (struct buf){ 0 };
		}
		if (defer_additions(s, &d.shares))
			is_whole = false;
		is_changed = !s->epoch || !is_same(&s->shares, &d.shares);
		buf_reset(&s->shares);
		buf_put(&s->shares, d.shares.data, d.shares.len);
		buf_put(&s->owned, s->shares.data, s->shares.len);
		sort(&s->owned);
		pthread_mutex_lock(&all->lock);
		if (d.member.text)
			snprintf(s->name, sizeof(s->name), "%.*s", (int)d.member.len,
				 d.member.text);
		s->epoch++;
		s->first_epoch = is_changed ? s->epoch : s->first_epoch;
		pthread_mutex_unlock(&all->lock);
	}
	if (is_whole)
		buf_fini(&s->line);
	buf_fini(&d.topics);
	buf_fini(&d.shares);
	return good && !buf_err(&s->shares) && !buf_err(&s->owned);
}

/* Reads a whole line. Returns 0 or an errno, which is EAGAIN if no line is available. */
static int read_line(struct mount_file *f, struct buf *ret)
{
	do {
		ssize_t got = mount_file_read(f, ret, STREAM_ANSWER_MAX, NULL);

		if (got <= 0)
			return got ? (int)-got : EIO;
	} while (ret->data[ret->len - 1] != '\n');
	return 0;
}

/* Replaces s->line if another is available. Returns 0 or an errno. */
static int next_line(struct subscriber *s, bool *ret_is_new)
{
	struct buf line = { 0 };
	int err = read_line(s->join, &line);

	if (err) {
		buf_fini(&line);
		return err == EAGAIN ? 0 : err;
	}
	buf_fini(&s->line);
	s->line = line;
	*ret_is_new = true;
	return 0;
}

/* Revokes all partitions, and joins again once no member of the group owns any. Returns a Kafka
 * error code. */
static int recover(const struct kafka *k, struct subscriber *s, bool *ret_is_new)
{
	struct subscribers *all = k->subscribers;
	struct refusal r = { 0 };

	buf_fini(&s->line);
	if (s->shares.len || !s->epoch) {
		buf_reset(&s->shares);
		*ret_is_new = true;
		pthread_mutex_lock(&all->lock);
		s->first_epoch = ++s->epoch;
		pthread_mutex_unlock(&all->lock);
	}
	if (s->owned.len)
		return ERROR_NONE;
	mount_file_close(s->join);
	s->join = NULL;
	set_state(all, s, SUBSCRIBER_RELEASED);
	if (is_revoking(all, s->group))
		return ERROR_NONE;
	if (enter(&k->mount, s, &r))
		return ERROR_FENCED_MEMBER_EPOCH;
	set_state(all, s, SUBSCRIBER_JOINED);
	return ERROR_NONE;
}

/* Returns 0 or an errno. */
static int advance(const struct client *c, struct subscriber *s, int wait_ms, bool *ret_is_new)
{
	struct refusal r = { 0 };
	bool is_line_new = false;
	int err;

	/* An empty line is a heartbeat. */
	if (!owns_only(s, &s->shares)) {
		if (mount_file_write(s->join, "\n", 1, MOUNT_POS_CURRENT, &r) == 1)
			return 0;
		return r.err ? r.err : EIO;
	}
	if (wait_ms)
		poll(&(struct pollfd){ mount_file_poll_fd(s->join), POLLIN, 0 }, 1, wait_ms);
	err = next_line(s, &is_line_new);
	if (!err && s->line.len && !take_line(c, s, is_line_new, ret_is_new))
		err = EIO;
	return err;
}

int subscriber_step(const struct client *c, struct subscriber *s, int wait_ms, bool *ret_is_new)
{
	*ret_is_new = false;
	if (state_of(c->kafka->subscribers, s) == SUBSCRIBER_JOINED) {
		int err = advance(c, s, wait_ms, ret_is_new);

		if (!note_loss(c->kafka, s, err))
			return err ? ERROR_FENCED_MEMBER_EPOCH : ERROR_NONE;
	}
	return recover(c->kafka, s, ret_is_new);
}
