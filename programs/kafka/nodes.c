#include "programs/kafka/nodes.h"

#include "lib/protocol/place.h"

#include <errno.h>
#include <stdio.h>

/* Gets the gateway address from a line of cluster/brokers. */
static struct word place_of(struct word line, bool *ret_is_down)
{
	struct word place = text_value(line, "kafka");

	*ret_is_down = place_take_ended(&place) || word_is(text_value(line, "state"), "down");
	return place;
}

/* Updates k->cluster. Returns whether clients must use another broker. A
 * rejoining broker has only the metadata that it saved before it restarted. */
static bool take_controller(struct kafka *k, struct word line)
{
	if (!line.len)
		return false;
	line.len -= line.text[line.len - 1] == '\n';
	k->cluster = api_cluster_hash(text_value(line, "cluster"));
	return word_is(text_value(line, "coordinators"), "unreachable") ||
	       word_is(text_value(line, "state"), "rejoining");
}

/* The first clients may connect before the first status arrives. */
static void read_controller(struct kafka *k)
{
	struct refusal r = { 0 };
	struct buf text = { 0 };

	if (mount_read(&k->mount, &text, &r, "cluster/controller"))
		take_controller(k, (struct word){ (const char *)text.data, text.len });
	buf_fini(&text);
}

void nodes_on_status(void *ctx, const struct gateway_status *status, bool is_live)
{
	struct kafka *k = ctx;
	bool is_cut_off = take_controller(k, status->controller);

	pthread_mutex_lock(&k->lock);
	buf_reset(&k->brokers);
	buf_put(&k->brokers, status->brokers.text, status->brokers.len);
	pthread_mutex_unlock(&k->lock);
	if (atomic_exchange(&k->is_cut_off, is_cut_off) != is_cut_off)
		fprintf(stderr, "topicfs kafka: %s\n",
			is_cut_off
				? "the broker is cut off from the cluster; sending the members of "
				  "groups to other gateways"
				: "serving the members of groups again");
}

bool nodes_are_several(struct kafka *k)
{
	struct word line;
	unsigned cnt = 0;

	pthread_mutex_lock(&k->lock);
	for (size_t pos = 0; text_line(&k->brokers, &pos, &line);)
		cnt++;
	pthread_mutex_unlock(&k->lock);
	return cnt > 1;
}

/* Returns the node ID of the broker that this gateway is registered with, or 0. Sets *ret_is_taken
 * if another gateway has replaced it there. */
static int32_t find_self(const struct kafka *k, const struct buf *brokers, bool *ret_is_taken)
{
	struct word line;
	int32_t self = 0;

	for (size_t pos = 0; text_line(brokers, &pos, &line);) {
		int32_t id = (int32_t)word_uint(text_value(line, "id"));
		bool is_down;
		struct word place = place_of(line, &is_down);

		if (is_down)
			continue;
		if (word_is(place, k->place))
			self = id;
		else if (id == k->node && place.len)
			*ret_is_taken = true;
	}
	return self;
}

static int32_t read_self(struct kafka *k, bool *ret_is_taken)
{
	struct refusal r = { 0 };
	struct buf brokers = { 0 };
	int32_t id = 0;

	*ret_is_taken = false;
	if (mount_read(&k->mount, &brokers, &r, "cluster/brokers"))
		id = find_self(k, &brokers, ret_is_taken);
	buf_fini(&brokers);
	return id;
}

/* Whether the last status shows that this gateway is still registered with its broker. */
static bool is_registered(struct kafka *k)
{
	bool is_taken = false, ret;

	pthread_mutex_lock(&k->lock);
	ret = k->node && find_self(k, &k->brokers, &is_taken) == k->node;
	pthread_mutex_unlock(&k->lock);
	return ret;
}

static int write_place(struct kafka *k, bool ends)
{
	char list[PLACE_LIST_MAX + 1];
	struct refusal r = { 0 };
	struct buf lines = { 0 };
	int err;

	buf_printf(&lines, "kafka %s%s\n", k->place, ends ? PLACE_ENDED : "");
	if (listeners_print(&k->listeners, list) && *list)
		buf_printf(&lines, "listeners %s\n", list);
	err = buf_err(&lines);
	if (!err && !mount_write(&k->mount, &lines, &r, "cluster/control"))
		err = -r.err;
	buf_fini(&lines);
	k->is_denied |= err == -EACCES || err == -EPERM || err == -EOPNOTSUPP;
	return err;
}

static void register_place(struct kafka *k, bool ends)
{
	bool is_taken = false, renews = !ends && is_registered(k);
	int32_t self = renews ? k->node : read_self(k, &is_taken);
	int err;

	/* The gateway that registered last keeps the broker's slot until it exits. */
	if (!self && (ends || is_taken))
		return;
	err = write_place(k, ends);
	if (!err && renews)
		return;
	if (!err) {
		k->node = ends ? 0 : read_self(k, &is_taken);
	} else if (k->is_denied || err == -EINVAL) {
		k->is_placed = false;
		k->node = 0;
	}
}

void nodes_tell(struct kafka *k, bool ends)
{
	if (k->is_placed)
		register_place(k, ends);
	if (!ends && !k->cluster)
		read_controller(k);
}
