#include "programs/kafka/sessions.h"

#include "lib/base/hash.h"
#include "lib/base/table.h"
#include "lib/protocol/share_ticket.h"
#include "lib/quota/tally.h"
#include "programs/kafka/limits.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/random.h>

struct session {
	struct table_link link;
	struct list of_owner;
	const struct user *user;
	uint64_t holder;
	uint64_t serial; /* of the last request */
	size_t charged;	 /* to the budget */
	size_t key_len;
	struct buf bytes; /* the group and the member as they are in a request, then the state */
};

struct sessions {
	pthread_mutex_t lock; /* guards the other fields, and the sessions */
	struct hash_table table;
	struct tally users;
	uint64_t last_serial;
};

struct sessions *sessions_new(void)
{
	struct sessions *all = calloc(1, sizeof(*all));

	if (all)
		pthread_mutex_init(&all->lock, NULL);
	return all;
}

void sessions_free(struct sessions *all)
{
	if (!all)
		return;
	PRE(!all->table.cnt);
	hash_table_fini(&all->table);
	tally_fini(&all->users);
	pthread_mutex_destroy(&all->lock);
	free(all);
}

/* ---- With the lock ---- */

static struct word state_of(const struct session *s)
{
	return (struct word){ (const char *)s->bytes.data + s->key_len, s->bytes.len - s->key_len };
}

/* Returns false, and changes nothing, if the budget has no room for a state of this length. */
static bool charge(const struct client *c, struct session *s, size_t state_len)
{
	return budget_set_state(c->kafka->budget, client_uid(c), &s->charged,
				sizeof(*s) + s->key_len + state_len);
}

static void drop(const struct client *c, struct session *s)
{
	struct sessions *all = c->kafka->sessions;

	hash_table_remove(&all->table, &s->link);
	list_remove(&s->of_owner);
	tally_subtract(&all->users, client_uid(c), 1);
	budget_set_state(c->kafka->budget, client_uid(c), &s->charged, 0);
	buf_fini(&s->bytes);
	free(s);
}

/* Returns NULL if a resource has run out. */
static struct session *add(const struct client *c, struct word key, uint32_t hash)
{
	struct sessions *all = c->kafka->sessions;
	struct session *s = tally_has_room(&all->users, client_uid(c), 1, KAFKA_SHARE_SESSIONS_MAX)
				    ? malloc(sizeof(*s))
				    : NULL;

	if (!s)
		return NULL;
	*s = (struct session){ .user = c->user, .key_len = key.len };
	list_init(&s->of_owner);
	hash_table_add(&all->table, &s->link, hash);
	tally_add(&all->users, client_uid(c), 1);
	if (charge(c, s, 0))
		buf_put(&s->bytes, key.text, key.len);
	if (s->bytes.len && getrandom(&s->holder, sizeof(s->holder), 0) > 0 && s->holder)
		return s;
	drop(c, s);
	return NULL;
}

static struct session *find(const struct client *c, struct word key, uint32_t hash)
{
	TABLE_FOREACH(pos, &c->kafka->sessions->table, hash) {
		struct session *s = CONTAINER_OF(pos, struct session, link);

		if (s->user == c->user && s->key_len == key.len &&
		    !memcmp(s->bytes.data, key.text, key.len))
			return s;
	}
	return NULL;
}

static void store(const struct client *c, struct session *s, const struct buf *state)
{
	struct buf bytes = { 0 };

	buf_put(&bytes, s->bytes.data, s->key_len);
	buf_put(&bytes, state->data, state->len);
	buf_fini(&s->bytes);
	s->bytes = bytes;
	if (!state->len || buf_err(&bytes) || !charge(c, s, state->len))
		drop(c, s);
}

/* ---- Requests ---- */

int sessions_begin(const struct client *c, struct session_user *u, struct frame *request,
		   struct call q)
{
	struct sessions *all = c->kafka->sessions;
	struct share_ticket ticket = { 0 };
	struct word key = call_rest(&q);
	struct session *s;
	bool opens;

	in_text(&q);
	in_text(&q);
	key.len -= cur_left(&q.in);
	opens = in_i32(&q) == SHARE_EPOCH_OPENS;
	if (q.in.err)
		return -EBADMSG;
	u->hash = (uint32_t)hash_xxh3(key.text, key.len);
	pthread_mutex_lock(&all->lock);
	u->serial = ++all->last_serial;
	s = find(c, key, u->hash) ?: opens ? add(c, key, u->hash) : NULL;
	if (s) {
		size_t room = state_of(s).len + SHARE_STATE_GROWTH * request->bytes.len;

		s->serial = u->serial;
		ticket = (struct share_ticket){ .state = state_of(s), .holder = s->holder };
		ticket.room = (uint32_t)(charge(c, s, room) ? room : ticket.state.len);
	}
	if (s && opens)
		list_move(&u->owned, &s->of_owner);
	share_ticket_put(&ticket, &request->bytes);
	pthread_mutex_unlock(&all->lock);
	socket_frame_end(&request->bytes, 0);
	return buf_err(&request->bytes);
}

void sessions_finish(const struct client *c, struct session_user *u, const struct buf *state)
{
	struct sessions *all = c->kafka->sessions;
	struct session *s = NULL;

	pthread_mutex_lock(&all->lock);
	TABLE_FOREACH(pos, &all->table, u->hash)
		if (CONTAINER_OF(pos, struct session, link)->serial == u->serial)
			s = CONTAINER_OF(pos, struct session, link);
	if (s)
		store(c, s, state);
	pthread_mutex_unlock(&all->lock);
}

static void put_close(const struct session *s, uint8_t flags, struct frames *out)
{
	struct frame *f = frame_new();
	struct call q = { .out = f ? &f->bytes : NULL };

	if (!f)
		return;
	f->key = API_SHARE_ACKNOWLEDGE;
	socket_frame_begin(q.out);
	out_i16(&q, f->key);
	out_i16(&q, 1);	 /* version */
	out_i32(&q, 0);	 /* correlation ID */
	out_str(&q, ""); /* client ID */
	q.is_flexible = true;
	out_tags(&q);
	buf_put(q.out, s->bytes.data, s->key_len);
	out_i32(&q, SHARE_EPOCH_CLOSES);
	out_cnt(&q, 0); /* topics */
	out_tags(&q);
	share_ticket_put(&(struct share_ticket){ state_of(s), UINT32_MAX, s->holder, flags },
			 q.out);
	socket_frame_end(q.out, 0);
	if (buf_err(q.out))
		frame_free(f);
	else
		frames_put(out, f);
}

void sessions_end(const struct client *c, struct session_user *u, struct frames *out)
{
	struct pollfd quit = { c->kafka->quit_fd, POLLIN, 0 };

	pthread_mutex_lock(&c->kafka->sessions->lock);
	LIST_FOREACH_SAFE(pos, tmp, &u->owned) {
		struct session *s = LIST_ENTRY(pos, struct session, of_owner);

		put_close(s, poll(&quit, 1, 0) > 0 ? TICKET_IS_STOPPING : 0, out);
		drop(c, s);
	}
	pthread_mutex_unlock(&c->kafka->sessions->lock);
}
