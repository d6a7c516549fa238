/*
 * Finds a group that would receive another group's dead letters from a redrive.
 *
 * Only a group's coordinator knows its topics, so a request asks each shard in turn. Both messages
 * are little-endian, and the header's ID identifies the question.
 *
 *   FORWARDED_ASK_CONSUMERS   u32 shard count, u32 shard, and for each target: u8[16] topic ID,
 *                             u16 length and the name of the group that may consume it
 *   FORWARDED_CONSUMERS       nothing, or u8[16] topic ID and the name of another group
 *
 * A broker that does not hold the shard stays silent, and the question is repeated.
 */
#include "daemon/coordinators/groups/letters/redrive_impl.h"

#include "daemon/core/forwarded.h"

#include <errno.h>

#define REPEAT_MS 200
#define PATIENCE_MS 5000
#define CHOICES "add all-groups to send to all groups, or to=TOPIC to send to another topic"

struct target {
	const uint8_t *id;
	struct word group;
};

static bool next_target(struct cursor *in, struct target *ret)
{
	if (!cur_left(in))
		return false;
	ret->id = cur_get(in, 16);
	ret->group.len = cur_get_le16(in);
	ret->group.text = cur_get(in, ret->group.len);
	return !in->err;
}

int redrive_audience_add(struct redrive_audience *a, const struct be_topic *t, const char *group)
{
	struct target known;
	struct cursor in;
	unsigned cnt = 0;

	/* Every consumer differs from one of two groups, so a third changes nothing. */
	cur_init(&in, a->targets.data, a->targets.len);
	while (next_target(&in, &known))
		if (!memcmp(known.id, t->id, 16) && (++cnt == 2 || word_is(known.group, group)))
			return 0;
	buf_put(&a->targets, t->id, 16);
	buf_put_word16(&a->targets, word_of(group));
	return buf_err(&a->targets);
}

/* Appends the response about a shard that this broker holds. */
static void find_consumer(struct coordinator *c, uint32_t shard, struct cursor *targets,
			  struct buf *out)
{
	struct target target;

	while (next_target(targets, &target)) {
		const struct be_topic *t = host_topic_by_id(c->host, target.id);

		for (uint32_t i = 0; t && i < c->group_cnt; i++) {
			const struct coord_group *g = c->groups[i];

			if (g->be.key || coord_shard(c, g) != &c->shards[shard] ||
			    word_is(target.group, g->be.name) ||
			    !(group_wants(g->core, t->name) || coord_is_begun(g, t)))
				continue;
			buf_put(out, t->id, 16);
			buf_put_str(out, g->be.name);
			return;
		}
	}
}

static void take_response(struct coordinator *c, struct redrive_audience *a, const char *data,
			  size_t len)
{
	const struct be_topic *t =
		len > 16 ? host_topic_by_id(c->host, (const uint8_t *)data) : NULL;

	a->id = 0;
	a->shard++;
	if (len > 16)
		a->err = why_fail(&a->why, -EUSERS,
				  "the group %.*s also consumes %.128s, and would get the records "
				  "again: " CHOICES,
				  (int)MIN(len - 16, (size_t)128), data + 16,
				  t ? t->name : "a target");
}

static int ask(struct coordinator *c, struct redrive_audience *a, struct be_why *why)
{
	const uint32_t node = coord_shard_node(c, a->shard);
	const int64_t now_ms = host_round_ms(c->host);
	struct buf message = {};
	int err;

	if (!a->id) {
		err = disk_random(c->host->disk, &a->id, sizeof(a->id));
		if (err)
			return err;
		a->id |= 1;
		a->asked_ms = now_ms;
		a->sent_ms = now_ms - REPEAT_MS;
	}
	if (now_ms - a->asked_ms >= PATIENCE_MS)
		return why_fail(why, -EHOSTUNREACH,
				"other groups may consume a target, because a coordinator is "
				"unavailable or not upgraded: try again, " CHOICES);
	if (now_ms - a->sent_ms >= REPEAT_MS) {
		a->sent_ms = now_ms;
		buf_put_le32(&message, c->shard_cnt);
		buf_put_le32(&message, a->shard);
		buf_put(&message, a->targets.data, a->targets.len);
	}
	if (message.len && !buf_err(&message) && node && node != c->host->options->node)
		c->host->ops->forward(
			c->host, node,
			&(struct forwarded){ .kind = FORWARDED_ASK_CONSUMERS, .id = a->id },
			message.data, message.len);
	buf_fini(&message);
	timers_wake_at(&c->host->timers, a->sent_ms + REPEAT_MS);
	return -EAGAIN;
}

int redrive_audience_check(struct coordinator *c, struct redrive_audience *a, struct be_why *why)
{
	while (!a->err && a->targets.len && a->shard < c->shard_cnt) {
		struct buf response = {};
		struct cursor targets;

		if (!tenure_is_held(&c->shards[a->shard]))
			return ask(c, a, why);
		cur_init(&targets, a->targets.data, a->targets.len);
		find_consumer(c, a->shard, &targets, &response);
		a->err = buf_err(&response);
		take_response(c, a, (const char *)response.data, response.len);
		buf_fini(&response);
	}
	if (a->err)
		*why = a->why;
	return a->err;
}

void coordinator_on_consumers(struct coordinator *c, uint32_t node, const struct forwarded *head,
			      const void *data, size_t len)
{
	struct redrive_audience *a;
	struct buf response = {};
	uint32_t shard_cnt, shard;
	struct cursor in;

	if (!c)
		return;
	if (head->kind == FORWARDED_CONSUMERS) {
		a = head->id ? redrive_find_audience(c, head->id) : NULL;
		if (a)
			take_response(c, a, data, len);
		host_wake(c->host);
		return;
	}
	cur_init(&in, data, len);
	shard_cnt = cur_get_le32(&in);
	shard = cur_get_le32(&in);
	if (in.err || shard_cnt != c->shard_cnt || shard >= shard_cnt ||
	    !tenure_is_held(&c->shards[shard]))
		return;
	find_consumer(c, shard, &in, &response);
	if (!in.err && !buf_err(&response))
		c->host->ops->forward(
			c->host, node,
			&(struct forwarded){ .kind = FORWARDED_CONSUMERS, .id = head->id },
			response.data, response.len);
	buf_fini(&response);
}
