#include "gateway/kafka/groups/claim.h"
#include "gateway/kafka/groups/stored.h"
#include "gateway/kafka/groups/subscriber.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

/* Prefix of a gateway's member name in the mount's groups: "kafka@127.0.0.1:9092". */
#define PREFIX "kafka@"
/* The broker learns of a close() a moment later, so a join may need retries. */
#define RETRY_MS 20
#define RETRY_CNT 100

/* Appends the address of the gateway that holds the group, if any. Returns a Kafka error code. */
static int find_holder(const struct kafka *k, const char *group, struct buf *ret_place,
		       struct refusal *r)
{
	static const char name[] = "\"exclusive\":\"" PREFIX;
	const char *at;
	struct buf text;

	buf_init(&text);
	if (!mount_read(&k->mount, &text, r, "groups/%s/state", group)) {
		buf_fini(&text);
		/* Permissions are enforced later, by the operation itself. */
		return r->err == ENOENT || r->err == EACCES || r->err == EPERM
			       ? ERROR_NONE
			       : ERROR_COORDINATOR_NOT_AVAILABLE;
	}
	at = memmem(text.data, text.len, name, sizeof(name) - 1);
	if (at)
		buf_put(ret_place, at + sizeof(name) - 1, strcspn(at + sizeof(name) - 1, "\""));
	buf_fini(&text);
	return buf_err(ret_place) ? ERROR_COORDINATOR_NOT_AVAILABLE : ERROR_NONE;
}

int claim_server(const struct kafka *k, const struct nodes *nodes, const char *group,
		 struct buf *place, struct node *ret, struct refusal *r)
{
	int error = find_holder(k, group, place, r);
	struct word at = { (const char *)place->data, place->len };

	if (error)
		return error;
	if (!at.len)
		*ret = nodes_choose(nodes, (struct word){ group, strlen(group) });
	else if (word_is(at, k->place))
		*ret = nodes_self(nodes);
	else
		*ret = (struct node){ .id = nodes_id(nodes, at), .place = at };
	return ERROR_NONE;
}

struct word claim_holder(const struct report *r)
{
	struct word name = r->head.exclusive;
	size_t len = strlen(PREFIX);

	if (name.len <= len || memcmp(name.text, PREFIX, len) != 0)
		return word_of("");
	return (struct word){ name.text + len, name.len - len };
}

bool claim_is_own(const struct kafka *k, const struct report *r)
{
	return claim_holder(r).len && word_is(claim_holder(r), k->place);
}

bool claim_is_elsewhere(struct call *q, const char *group)
{
	struct refusal r = { 0 };
	struct node n = { 0 };
	struct nodes nodes;
	struct buf place;
	bool is_known;

	buf_init(&place);
	nodes_read(q, &nodes);
	is_known = !claim_server(client_of(q)->kafka, &nodes, group, &place, &n, &r) && n.id;
	buf_fini(&place);
	nodes_fini(&nodes);
	return is_known && n.id != nodes.self;
}

/* Finds a value in the group's state. Returns an empty word if it is missing. */
static struct word find_value(const struct buf *state, const char *name)
{
	const char *at = memmem(state->data, state->len, name, strlen(name));

	at = at ? at + strlen(name) : "";
	return (struct word){ at, strcspn(at, "\",}") };
}

static int find_commit_prefix(const struct kafka *k, const char *group, struct word member,
			      char *ret, size_t len)
{
	struct refusal r = { 0 };
	struct word holder, generation;
	char name[TOPIC_TEXT_LEN];
	struct buf state;

	*ret = 0;
	buf_init(&state);
	if (!mount_read(&k->mount, &state, &r, "groups/%s/state", group)) {
		buf_fini(&state);
		return r.err == ENOENT ? ERROR_NONE : ERROR_COORDINATOR_NOT_AVAILABLE;
	}
	buf_put_u8(&state, 0);
	holder = find_value(&state, "\"exclusive\":\"");
	generation = find_value(&state, "\"generation\":");
	if (!holder.len && subscriber_name(k->subscribers, group, member, name))
		holder = (struct word){ name, strlen(name) };
	if (holder.len)
		snprintf(ret, len, "member=%.*s generation=%.*s ", (int)holder.len, holder.text,
			 (int)generation.len, generation.text);
	buf_fini(&state);
	return ERROR_NONE;
}

/* ---- Acquiring ---- */

/* Joins exclusively. Returns the file that holds the group, or NULL with the error in *r. */
static struct mount_file *join(const struct kafka *k, const char *group, struct refusal *r)
{
	char request[sizeof(k->place) + 64];
	int len =
		snprintf(request, sizeof(request), "exclusive=yes member=" PREFIX "%s\n", k->place);
	struct mount_file *f = mount_file_open(&k->mount, O_RDWR, r, "groups/%s/join", group);

	if (!f && r->err == ENOENT && (stored_create(&k->mount, group, r) || r->err == EEXIST))
		f = mount_file_open(&k->mount, O_RDWR, r, "groups/%s/join", group);
	if (!f || mount_file_write(f, request, (size_t)len, MOUNT_POS_CURRENT, r) == len)
		return f;
	mount_file_close(f);
	return NULL;
}

/* Returns the Kafka error for a group that is already in use. Sets *ret_again if the holder is this
 * gateway, whose close() the broker has not seen yet. */
static int conflict_error(const struct kafka *k, const char *group, bool *ret_again)
{
	struct refusal r = { 0 };
	struct buf place;
	int error;

	buf_init(&place);
	error = find_holder(k, group, &place, &r);
	*ret_again =
		!error && place.len == strlen(k->place) && !memcmp(place.data, k->place, place.len);
	if (!error)
		error = place.len ? ERROR_NOT_COORDINATOR : ERROR_INCONSISTENT_GROUP_PROTOCOL;
	buf_fini(&place);
	return error;
}

static int try_join(const struct kafka *k, const char *group, struct mount_file **ret)
{
	struct pollfd end = { k->quit_fd, POLLIN, 0 };

	for (unsigned tries = 0;; tries++) {
		struct refusal r = { 0 };
		bool is_own = false;
		int error;

		*ret = join(k, group, &r);
		if (*ret)
			return ERROR_NONE;
		if (r.err == EACCES || r.err == EPERM)
			return ERROR_GROUP_AUTHORIZATION_FAILED;
		if (r.err == EMEDIUMTYPE)
			return ERROR_INCONSISTENT_GROUP_PROTOCOL;
		if (r.err != EBUSY && r.err != EEXIST)
			return ERROR_COORDINATOR_NOT_AVAILABLE;
		error = conflict_error(k, group, &is_own);
		if (!is_own || tries == RETRY_CNT || poll(&end, 1, RETRY_MS))
			return error;
	}
}

int claim_take(struct kafka *k, struct held_group *h)
{
	struct mount_file *f;
	int error;

	if (!groups_claim(k->groups, h))
		return ERROR_NONE;
	pthread_mutex_unlock(&k->groups->lock);
	error = try_join(k, h->name, &f);
	pthread_mutex_lock(&k->groups->lock);
	groups_claimed(h, f);
	return error;
}

/* ---- Maintaining ---- */

/* Whether the mount no longer lists this gateway as a member, as happens after a broker exits. */
static bool is_lost(const struct kafka *k, const char *group)
{
	struct refusal r = { 0 };

	return !mount_permits(&k->mount, F_OK, &r, "groups/%s/members/" PREFIX "%s", group,
			      k->place) &&
	       r.err == ENOENT;
}

/* Reacquires a lost hold. If another consumer got the group first, drops the local members. */
static void reacquire(struct kafka *k, struct held_group *h)
{
	struct mount_file *f = h->claim;
	int error = ERROR_NONE;

	h->is_claiming = true;
	pthread_mutex_unlock(&k->groups->lock);
	if (!f || is_lost(k, h->name)) {
		mount_file_close(f);
		error = try_join(k, h->name, &f);
	}
	pthread_mutex_lock(&k->groups->lock);
	groups_claimed(h, f);
	if (error == ERROR_NOT_COORDINATOR || error == ERROR_INCONSISTENT_GROUP_PROTOCOL)
		group_fini(&h->group);
}

void claims_tend(struct kafka *k)
{
	struct held_group *h;

	for (unsigned i = 0; (h = groups_hold_at(k->groups, i)); i++) {
		if (h->group.cnt && !h->is_claiming)
			reacquire(k, h);
		groups_unhold(k->groups, h);
	}
}

int claim_words(struct kafka *k, const char *group, struct word member, char *ret, size_t len)
{
	int error = find_commit_prefix(k, group, member, ret, len);
	struct held_group *h;
	bool is_lost;
	int64_t now_ms;

	if (error || *ret)
		return error;
	/* The group has local members but no hold. A broker restart may have dropped it. */
	h = groups_hold(k->groups, group, &now_ms);
	is_lost = h && h->group.cnt && !h->is_claiming;
	if (is_lost)
		reacquire(k, h);
	if (h)
		groups_unhold(k->groups, h);
	return is_lost ? find_commit_prefix(k, group, member, ret, len) : error;
}
