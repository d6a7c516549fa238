#include "programs/kafka/share/session.h"

#include "programs/client/shares.h"
#include "programs/kafka/limits.h"
#include "programs/kafka/share/share.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/random.h>
#include <unistd.h>

struct share_sessions {
	pthread_mutex_t lock;
	pthread_cond_t is_put;
	struct list all;
	struct tally users;
};

/* ---- Topics ---- */

size_t session_topic_cnt(const struct share_session *s)
{
	return s->topics.len / sizeof(struct session_topic);
}

struct session_topic *session_topic_at(const struct share_session *s, size_t idx)
{
	PRE(idx < session_topic_cnt(s));
	return (struct session_topic *)s->topics.data + idx;
}

int session_add_topic(struct share_session *s, const uint8_t id[TOPIC_ID_LEN])
{
	size_t cnt = session_topic_cnt(s);
	struct session_topic t = { 0 };

	for (size_t i = 0; i < cnt; i++)
		if (!memcmp(session_topic_at(s, i)->ref.id, id, TOPIC_ID_LEN))
			return (int)i;
	if (cnt == KAFKA_SHARE_TOPICS_MAX)
		return -1;
	memcpy(t.ref.id, id, TOPIC_ID_LEN);
	snprintf(t.holder, sizeof(t.holder), "kafka-%016llx-%zu",
		 (unsigned long long)s->random_bits, cnt);
	buf_put(&s->topics, &t, sizeof(t));
	return buf_err(&s->topics) ? -1 : (int)cnt;
}

void session_close_topic(struct session_topic *t)
{
	mount_file_close(t->receive);
	t->receive = NULL;
}

/* ---- The table ---- */

static void session_free(struct share_session *s)
{
	for (size_t i = 0; i < session_topic_cnt(s); i++)
		session_close_topic(session_topic_at(s, i));
	if (s->wake_fd >= 0)
		close(s->wake_fd);
	if (s->descriptors)
		shares_give_back(s->descriptors, s->uid, 1);
	budget_set_state(s->budget, s->uid, &s->charged, 0);
	buf_fini(&s->member);
	buf_fini(&s->partitions);
	buf_fini(&s->topics);
	free(s);
}

static struct share_session *next_session(struct share_sessions *all, const struct share_session *s)
{
	struct list *next = s ? s->link.next : all->all.next;

	return next == &all->all ? NULL : LIST_ENTRY(next, struct share_session, link);
}

struct share_sessions *share_sessions_new(void)
{
	struct share_sessions *all = calloc(1, sizeof(*all));

	if (all) {
		pthread_mutex_init(&all->lock, NULL);
		pthread_cond_init(&all->is_put, NULL);
		list_init(&all->all);
	}
	return all;
}

void share_sessions_free(struct share_sessions *all)
{
	if (!all)
		return;
	for (struct share_session *s = next_session(all, NULL), *next; s; s = next) {
		next = next_session(all, s);
		session_free(s);
	}
	tally_fini(&all->users);
	pthread_cond_destroy(&all->is_put);
	pthread_mutex_destroy(&all->lock);
	free(all);
}

/* The caller holds the lock. Returns NULL if a resource has run out. */
static struct share_session *add(struct share_sessions *all, const struct client *c,
				 const char *group, struct word member)
{
	const struct user *user = c->user;
	struct share_session *s =
		tally_has_room(&all->users, shares_uid(user), 1, KAFKA_SHARE_SESSIONS_MAX)
			? calloc(1, sizeof(*s))
			: NULL;

	if (!s)
		return NULL;
	s->budget = c->kafka->budget;
	s->user = user;
	s->uid = shares_uid(user);
	snprintf(s->group, sizeof(s->group), "%s", group);
	buf_put(&s->member, member.text, member.len);
	s->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (s->wake_fd >= 0 && shares_take_descriptor(c->kafka->mount.files, s->uid, s->wake_fd))
		s->descriptors = c->kafka->mount.files;
	if (buf_err(&s->member) || !s->descriptors ||
	    getrandom(&s->random_bits, sizeof(s->random_bits), 0) != sizeof(s->random_bits)) {
		session_free(s);
		return NULL;
	}
	list_put(&all->all, &s->link);
	tally_add(&all->users, s->uid, 1);
	return s;
}

static struct share_session *find(struct share_sessions *all, const struct user *user,
				  const char *group, struct word member)
{
	struct share_session *s = NULL;

	do
		s = next_session(all, s);
	while (s && (s->user != user || s->member.len != member.len ||
		     memcmp(s->member.data, member.text, member.len) != 0 ||
		     strcmp(s->group, group) != 0));
	return s;
}

/* The session may be freed meanwhile, so the caller must look for it again. */
static void wait_for_put(struct share_sessions *all, const struct share_session *s)
{
	eventfd_write(s->wake_fd, 1);
	pthread_cond_wait(&all->is_put, &all->lock);
}

int session_get(const struct call *q, const char *group, struct word member, int32_t epoch,
		struct share_session **ret)
{
	struct client *c = client_of(q);
	struct share_sessions *all = c->kafka->share_sessions;
	struct share_session *s;
	int error = ERROR_NONE;
	eventfd_t wakes;

	PRE(member.len);
	pthread_mutex_lock(&all->lock);
	while ((s = find(all, c->user, group, member)) && s->is_busy)
		wait_for_put(all, s);
	if (!s && epoch == SESSION_OPENS)
		s = add(all, c, group, member);
	if (!s)
		error = epoch == SESSION_OPENS ? ERROR_SHARE_SESSION_LIMIT_REACHED
					       : ERROR_SHARE_SESSION_NOT_FOUND;
	else if (epoch != SESSION_OPENS && epoch != SESSION_CLOSES && epoch != s->epoch)
		error = ERROR_INVALID_SHARE_SESSION_EPOCH;
	if (!error) {
		/* A session that is opened again keeps its leases, as in Kafka. */
		if (epoch == SESSION_OPENS) {
			s->owner = c;
			c->has_share_sessions = true;
			buf_reset(&s->partitions);
		}
		s->epoch = epoch % INT32_MAX + 1;
		s->is_busy = true;
		eventfd_read(s->wake_fd, &wakes);
		*ret = s;
	}
	pthread_mutex_unlock(&all->lock);
	return error;
}

static void end_leases(const struct mount *m, const struct share_session *s, const char *verb)
{
	struct refusal r = { 0 };
	struct buf lines = { 0 };

	for (size_t i = 0; i < session_topic_cnt(s); i++)
		buf_printf(&lines, "%s holder=%s\n", verb, session_topic_at(s, i)->holder);
	if (lines.len && !buf_err(&lines))
		mount_write(m, &lines, &r, "groups/%s/ack", s->group);
	buf_fini(&lines);
}

/* A shutdown does not count as a failed delivery. If the write fails, the leases expire. */
static void release_records(const struct kafka *k, struct share_session *s)
{
	bool is_stopping = poll(&(struct pollfd){ k->quit_fd, POLLIN, 0 }, 1, 0) > 0;

	for (size_t i = 0; i < session_topic_cnt(s); i++)
		session_close_topic(session_topic_at(s, i));
	end_leases(&k->mount, s, is_stopping ? "return" : "release");
}

void session_put(const struct kafka *k, struct share_session *s, bool ends)
{
	struct share_sessions *all = k->share_sessions;

	pthread_mutex_lock(&all->lock);
	s->is_busy = false;
	if (ends) {
		list_remove(&s->link);
		tally_subtract(&all->users, s->uid, 1);
	}
	pthread_cond_broadcast(&all->is_put);
	pthread_mutex_unlock(&all->lock);
	if (ends) {
		release_records(k, s);
		session_free(s);
	}
}

/* Holds a session of the connection. Returns NULL if there is none. */
static struct share_session *get_owned(struct share_sessions *all, const struct client *c)
{
	struct share_session *s = NULL;

	pthread_mutex_lock(&all->lock);
	while ((s = next_session(all, s)) && (s->owner != c || s->is_busy)) {
		if (s->owner != c)
			continue;
		wait_for_put(all, s);
		s = NULL;
	}
	if (s)
		s->is_busy = true;
	pthread_mutex_unlock(&all->lock);
	return s;
}

void share_sessions_end(const struct client *c)
{
	for (struct share_session *s; (s = get_owned(c->kafka->share_sessions, c));)
		session_put(c->kafka, s, true);
}
