#include "gateway/kafka/nodes.h"

#include "protocol/place.h"

#include <errno.h>
#include <stdio.h>

/* Gets the gateway address from a line of cluster/brokers. */
static struct word place_of(struct word line, bool *ret_is_down)
{
	struct word place = text_value(line, "kafka");

	*ret_is_down = place_take_ended(&place) || word_is(text_value(line, "state"), "down");
	return place;
}

/* Iterates over the gateways, starting with *pos at 0. Returns false at the end. */
static bool nodes_next(const struct nodes *all, size_t *pos, struct node *ret)
{
	struct word line, id;

	if (!text_line(&all->text, pos, &line) || !text_word(&line, &id) ||
	    !text_word(&line, &ret->place) || !text_word(&line, &ret->listeners))
		return false;
	ret->id = (int32_t)word_uint(id);
	ret->is_down = line.len;
	return true;
}

static bool find(const struct nodes *all, int32_t id, struct node *ret)
{
	for (size_t pos = 0; nodes_next(all, &pos, ret);)
		if (ret->id == id)
			return true;
	return false;
}

struct node nodes_self(const struct nodes *all)
{
	struct node n = { 0 };

	find(all, all->self, &n);
	return n;
}

int32_t nodes_id(const struct nodes *all, struct word place)
{
	struct node n;

	for (size_t pos = 0; nodes_next(all, &pos, &n);)
		if (n.place.len == place.len && !memcmp(n.place.text, place.text, place.len))
			return n.id;
	return place_node_id(place);
}

struct word nodes_address(const struct nodes *all, const struct node *n, const struct client *c,
			  char scratch[SOCKET_ADDRESS_LEN])
{
	struct node listed;

	/* An unregistered gateway is known only by its place. */
	if (!*c->listener || !find(all, n->id, &listed))
		return n->place;
	if (n->id != all->self)
		return place_find_listener(listed.listeners, c->listener);
	client_print_address(c, scratch);
	return word_of(scratch);
}

/* Rendezvous hashing: if a gateway joins or leaves, only its own groups move. */
static struct node choose(const struct nodes *all, struct word key, bool is_cut_off)
{
	struct node n, best = { 0 };
	uint64_t most = 0;

	for (size_t pos = 0; nodes_next(all, &pos, &n);) {
		uint64_t h = place_weight(key, n.id);

		if ((is_cut_off ? n.id == all->self : n.is_down) || h < most)
			continue;
		most = h;
		best = n;
	}
	return best;
}

struct node nodes_choose(const struct nodes *all, struct word key)
{
	return choose(all, key, false);
}

struct node nodes_choose_other(const struct nodes *all, struct word key)
{
	return choose(all, key, true);
}

/* Lists only this gateway, at the address that the client used. */
static void only_self(struct call *q, struct nodes *ret)
{
	char place[SOCKET_ADDRESS_LEN];

	client_print_address(client_of(q), place);
	ret->self = place_node_id((struct word){ place, strlen(place) });
	buf_reset(&ret->text);
	buf_printf(&ret->text, "%d %s -\n", ret->self, place);
}

static bool controller_has(const struct kafka *k, const char *name, const char *value)
{
	struct refusal r = { 0 };
	struct buf text;
	struct word line;
	size_t pos = 0;
	bool ret = false;

	buf_init(&text);
	if (mount_read(&k->mount, &text, &r, "cluster/controller") && text_line(&text, &pos, &line))
		ret = word_is(text_value(line, name), value);
	buf_fini(&text);
	return ret;
}

/* Whether a client must ask another broker. A rejoining broker has only the metadata that it saved
 * before it restarted. */
static bool is_outdated(const struct kafka *k)
{
	return controller_has(k, "state", "rejoining");
}

static bool has_new_gateways(struct kafka *k)
{
	if (!k->has_new_gateways && controller_has(k, "gateways", "new"))
		k->has_new_gateways = true;
	return k->has_new_gateways;
}

void nodes_watch(struct kafka *k)
{
	bool is_cut_off = controller_has(k, "coordinators", "unreachable") || is_outdated(k);

	has_new_gateways(k);
	if (atomic_exchange(&k->is_cut_off, is_cut_off) != is_cut_off)
		fprintf(stderr, "topicfs kafka: %s\n",
			is_cut_off
				? "the broker is cut off from the cluster; sending the members of "
				  "groups to other gateways"
				: "serving the members of groups again");
}

/* Returns false if the list cannot be read, or if this gateway's broker has restarted and the
 * gateway has not registered again yet. */
static bool read_all(const struct kafka *k, struct nodes *ret)
{
	struct refusal r = { 0 };
	struct buf brokers;
	struct word line;
	bool good, is_new = false;

	*ret = (struct nodes){ 0 };
	buf_init(&ret->text);
	buf_init(&brokers);
	good = mount_read(&k->mount, &brokers, &r, "cluster/brokers");
	if (!good)
		buf_reset(&brokers);
	for (size_t pos = 0; text_line(&brokers, &pos, &line);) {
		struct word id = text_value(line, "id"), place;
		struct word list = text_value(line, "listeners");
		bool is_down;

		place = place_of(line, &is_down);
		if (!place.len) {
			is_new = is_new || (int32_t)word_uint(id) == k->node;
			continue;
		}
		list = list.len ? list : word_of("-");
		buf_printf(&ret->text, "%.*s %.*s %.*s%s\n", (int)id.len, id.text, (int)place.len,
			   place.text, (int)list.len, list.text, is_down ? " down" : "");
		if (word_is(place, k->place))
			ret->self = (int32_t)word_uint(id);
	}
	buf_fini(&brokers);
	return good && !is_new;
}

void nodes_read(struct call *q, struct nodes *ret)
{
	/* Close the connection. A client that learned only of this gateway would never find the
	 * others again. */
	if (!read_all(client_of(q)->kafka, ret) || is_outdated(client_of(q)->kafka))
		q->in.err = -ENOTCONN;
	if (!ret->self || buf_err(&ret->text))
		only_self(q, ret);
}

bool nodes_look(const struct kafka *k, struct nodes *ret)
{
	return read_all(k, ret) && !is_outdated(k) && ret->self && !buf_err(&ret->text);
}

void nodes_fini(struct nodes *all)
{
	buf_fini(&all->text);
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
	struct buf brokers;
	int32_t id = 0;

	buf_init(&brokers);
	*ret_is_taken = false;
	if (mount_read(&k->mount, &brokers, &r, "cluster/brokers"))
		id = find_self(k, &brokers, ret_is_taken);
	buf_fini(&brokers);
	return id;
}

/* Writes to cluster/control, and frees the lines. */
static int control(struct kafka *k, struct buf *lines)
{
	struct refusal r = { 0 };
	int err = buf_err(lines);

	if (!err && !mount_write(&k->mount, lines, &r, "cluster/control"))
		err = -r.err;
	buf_fini(lines);
	k->is_denied |= err == -EACCES || err == -EPERM || err == -EOPNOTSUPP;
	return err;
}

static int write_place(struct kafka *k, bool ends, const char *suffix)
{
	char list[PLACE_LIST_MAX + 1];
	struct buf lines = { 0 };

	buf_printf(&lines, "kafka %s%s%s\n", k->place, ends ? PLACE_ENDED : "", suffix);
	if (listeners_print(&k->listeners, list) && *list)
		buf_printf(&lines, "listeners %s\n", list);
	return control(k, &lines);
}

static void register_place(struct kafka *k, bool ends)
{
	bool is_taken;
	int32_t self = read_self(k, &is_taken);
	int err;

	/* The gateway that registered last keeps the broker's slot until it exits. */
	if (!k->is_placed || (!self && (ends || is_taken)))
		return;
	err = write_place(k, ends, " new");
	if (err == -EINVAL) /* The broker has not been upgraded yet. */
		err = write_place(k, ends, "");
	if (!err) {
		k->node = ends ? 0 : read_self(k, &is_taken);
	} else if (k->is_denied || err == -EINVAL) {
		k->is_placed = false;
		k->node = 0;
	}
}

void nodes_tell(struct kafka *k, bool ends)
{
	struct buf line = { 0 };

	register_place(k, ends);
	if (ends || has_new_gateways(k) || k->is_denied)
		return;
	buf_put_str(&line, "features\n");
	if (!control(k, &line))
		has_new_gateways(k);
}
