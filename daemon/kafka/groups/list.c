/*
 * ListGroups and DeleteGroups.
 *
 * Clients ask every gateway for its list and join the results, so a gateway lists only the groups
 * for which FindCoordinator names it. It asks each shard for those.
 *
 *   item    i32 states, i32 types, i32 this gateway, an array of the IDs of all gateways
 *   result  i32 count, then the groups as in the response
 */
#include "daemon/kafka/groups/group_job.h"

#include "daemon/kafka/gateways.h"
#include "daemon/kafka/groups/summary.h"
#include "daemon/kafka/handlers.h"

#include <endian.h>
#include <errno.h>
#include <strings.h>

/* A filter has one bit for each of these. The types are in the order of enum roster_kind. */
static const char *const filter_values[] = {
	"classic", "consumer",		 "share",
	"Empty",   "PreparingRebalance", "CompletingRebalance",
	"Stable",  "Assigning",		 "Reconciling",
	"Unknown",
};

static int32_t filter_bit(struct word value)
{
	for (unsigned i = 0; i < ARRAY_CNT(filter_values); i++)
		if (value.len == strlen(filter_values[i]) &&
		    !strncasecmp(value.text, filter_values[i], value.len))
			return 1 << i;
	return 0;
}

static int32_t in_filter(struct call *q, int since)
{
	int32_t cnt = q->version >= since ? in_cnt(q) : 0, bits = cnt > 0 ? 0 : -1;

	for (; cnt > 0 && !q->in.err; cnt--)
		bits |= filter_bit(in_text(q));
	return bits;
}

static bool is_listed_by(struct call gateways, int32_t self, const char *name)
{
	uint64_t own = place_weight(word_of(name), self);

	for (int32_t cnt = in_cnt(&gateways); cnt > 0 && !gateways.in.err; cnt--)
		if (place_weight(word_of(name), in_i32(&gateways)) > own)
			return false;
	return true;
}

/* Returns whether the group has passed the filters. */
static bool out_group(struct group_job *j, struct be_group *g, int32_t states, int32_t types)
{
	struct summary s = { .id = word_of(g->name), .protocol_type = word_of(CONSUMER_PROTOCOL) };
	const char *state = "Unknown";
	struct call *q = &j->q;

	/* The names of all groups are public, except to a confined login. */
	if (host_allows(j->r->host, &j->r->who, ACL_OBJECT(ACL_GROUP, g), ACL_DESCRIBE,
			MAY_READ | MAY_SEARCH)) {
		s = summary_of(g);
		state = summary_state(&s);
	} else if (host_confines(j->r->host, &j->r->who)) {
		return false;
	}
	if (!(states & filter_bit(word_of(state))) || !(types & 1 << s.kind))
		return false;
	out_text(q, s.id);
	out_text(q, s.protocol_type);
	if (q->version >= 4)
		out_str(q, state);
	if (q->version >= 5)
		out_str(q, filter_values[s.kind]);
	out_tags(q);
	return true;
}

static void serve_list(struct group_job *j)
{
	struct coordinator *c = j->r->host->groups;
	int32_t states = in_i32(&j->q), types = in_i32(&j->q), self = in_i32(&j->q);
	struct be_group *g;
	uint32_t cnt = 0;

	out_i32(&j->q, 0);
	for (uint32_t i = 0; !j->error && (g = coordinator_group_at(c, i)); i++)
		if (g->hash % coordinator_shard_cnt(c) == j->shard &&
		    is_listed_by(j->q, self, g->name))
			cnt += out_group(j, g, states, types);
	if (!buf_err(j->q.out))
		buf_set_le32(j->q.out, 0, htobe32(cnt));
}

static void respond(struct group_job *j, int error)
{
	struct call *q = &j->r->q;

	if (q->version >= 1)
		out_i32(q, 0); /* throttle time */
	out_error(q, error);
	out_cnt(q, error ? 0 : j->found_cnt);
	buf_put(q->out, j->found.data, error ? 0 : j->found.len);
	out_tags(q);
}

static void ask_next(struct request *r);

static void on_listed(struct group_job *j)
{
	struct call result = { 0 };

	cur_init(&result.in, j->q.out->data, j->q.out->len);
	j->found_cnt += in_i32(&result);
	if (!result.in.err)
		buf_put(&j->found, result.in.data + result.in.pos, cur_left(&result.in));
	/* j->flag notices a spread. */
	if ((j->error && j->error != ERROR_NOT_COORDINATOR) || result.in.err || j->found.err ||
	    j->flag != (coordinator_shard_cnt(j->r->host->groups) > 1))
		respond(j, ERROR_COORDINATOR_NOT_AVAILABLE);
	else
		request_then(j->r, ask_next);
}

static void ask_next(struct request *r)
{
	struct group_job *j = r->state;
	struct buf item = { 0 };
	struct call q = { .is_flexible = r->q.is_flexible, .out = &item };
	struct gateways all;

	if (!describe_get_gateways(r, &all))
		return;
	request_rewind(r);
	out_i32(&q, in_filter(&r->q, 4));
	out_i32(&q, in_filter(&r->q, 5));
	out_i32(&q, all.self);
	out_cnt(&q, (int32_t)all.cnt);
	for (uint32_t i = 0; i < all.cnt; i++)
		out_i32(&q, all.v[i].place.len && !all.v[i].is_down ? all.v[i].id : all.self);
	gateways_fini(&all);
	r->q.in.err = r->q.in.err ?: item.err;
	if (j->left_cnt)
		group_job_send_to(j, (uint32_t)--j->left_cnt, word_of_buf(&item), on_listed);
	else
		respond(j, ERROR_NONE);
	buf_fini(&item);
}

void groups_list(struct request *r)
{
	struct group_job *j = group_job_new(r, serve_list);

	if (!j)
		return;
	if (metadata_group_cnt(host_metadata(r->host)))
		j->left_cnt = (int32_t)coordinator_shard_cnt(r->host->groups);
	j->flag = j->left_cnt > 1;
	ask_next(r);
}

/* ---- DeleteGroups ---- */

static int delete_group(struct group_job *j, struct word id)
{
	struct request *r = j->r;
	int err = r->err;

	if (!j->has_begun || j->error) {
		int error = group_job_open(j, id, GROUP_TO_DESCRIBE);

		if (error)
			return error;
		if (!group_job_permits(j, j->group, ACL_DELETE, MAY_OWN))
			return ERROR_GROUP_AUTHORIZATION_FAILED;
		j->has_begun = true;
		err = coordinator_delete_as(r->host->groups, &r->who, j->group, request_token(r));
	}
	if (request_count(r, err) == -EINPROGRESS)
		return group_job_wait(j);
	if (err == -ENOENT)
		return ERROR_GROUP_ID_NOT_FOUND;
	return err == -EBUSY ? ERROR_NON_EMPTY_GROUP : group_error(err);
}

static void serve_delete(struct group_job *j)
{
	struct word id = in_text(&j->q);

	out_text(&j->q, id);
	out_error(&j->q, delete_group(j, id));
	out_tags(&j->q);
}

void groups_delete(struct request *r)
{
	group_job_each(r, serve_delete, NULL, false);
}
