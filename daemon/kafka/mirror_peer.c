/* Serves the private request of another topicfs cluster's link; see shared/mirror/peer.h. */
#include "daemon/kafka/handlers.h"

#include "daemon/mirrors/mirrors.h"
#include "raft/metadata/access/copies.h"
#include "shared/mirror/mirror_message.h"
#include "shared/mirror/peer.h"

#include <errno.h>
#include <stdio.h>

static void reject(struct request *r, int error, const char *reason)
{
	out_error(&r->q, error);
	mirror_row_put(r->q.out, &(struct mirror_row){ .text = word_of(reason) });
}

static enum peer_relation relation_of(const struct metadata_topic *t, struct word cluster)
{
	const struct metadata_mirror *m = t->mirror;

	if (!m || m->state == MIRROR_SAVING || !word_is(cluster, m->source))
		return PEER_UNRELATED;
	if (mirror_is_demoting(m))
		return mirror_has_reached(t, STEP_SEALED) ? PEER_SEALED : PEER_CLOSING;
	return m->state == MIRROR_RELEASED ? PEER_RELEASED : PEER_MIRROR;
}

/* As in a Metadata request for all topics. */
static bool is_visible(struct request *r, const struct metadata_topic *t)
{
	return t && host_topic_by_id(r->host, t->id) && !t->is_internal && request_sees(r, t);
}

static struct word related_id(const struct metadata_topic *t)
{
	return (struct word){ (const char *)t->mirror->source_id, 16 };
}

/* The copy must not be more readable than the original. */
static uint32_t mode_of(const struct request *r, uint32_t mode)
{
	return host_ignores_others(r->host) ? mode & ~0007U : mode;
}

static void list_topics(struct request *r, struct word cluster)
{
	const struct metadata_topic *t;

	out_error(&r->q, ERROR_NONE);
	mirror_row_put(r->q.out, &(struct mirror_row){ .num = { r->host->now_ms } });
	for (uint32_t i = 0; (t = metadata_live_topic_at(host_metadata(r->host), i)); i++) {
		uint64_t denied = acls_denied_hash(host_access(r->host), t->name);
		uint8_t perms_ms[8];
		struct mirror_row row = { .name = word_of(t->name),
					  .text = { (const char *)perms_ms, 8 },
					  .partition = (int32_t)t->partition_cnt,
					  .num = { t->uid, t->gid,
						   (int64_t)(denied << 32 | mode_of(r, t->mode)),
						   relation_of(t, cluster) } };

		memcpy(row.id, t->id, 16);
		le64_store(perms_ms, (uint64_t)t->perms_ms);
		if (row.num[3] != PEER_UNRELATED)
			row.key = related_id(t);
		if (is_visible(r, t))
			mirror_row_put(r->q.out, &row);
	}
}

static void put_ends(struct request *r, const struct metadata_topic *t)
{
	for (uint32_t i = 0; i < t->partition_cnt; i++) {
		const struct mirror_partition *p = &t->mirror->partitions[i];

		mirror_row_put(r->q.out, &(struct mirror_row){ .key = related_id(t),
							       .partition = (int32_t)i,
							       .num = { p->end, p->source_epoch,
									p->local_epoch,
									t->mirror->synced_ms } });
	}
}

/* The IDs must ascend, which bounds the response. */
static void list_ends(struct request *r, struct word cluster)
{
	uint8_t last[16] = { 0 };
	struct mirror_row row;

	out_error(&r->q, ERROR_NONE);
	while (mirror_row_next(&r->q.in, &row)) {
		const struct metadata_topic *t =
			metadata_live_topic(host_metadata(r->host), row.id);

		if (memcmp(last, row.id, 16) >= 0)
			r->q.in.err = -EBADMSG;
		else if (is_visible(r, t) && relation_of(t, cluster) == PEER_RELEASED)
			put_ends(r, t);
		memcpy(last, row.id, 16);
	}
}

static void list_groups(struct request *r)
{
	char name[TOPIC_NAME_MAX + 1];
	struct mirror_row row;

	out_error(&r->q, ERROR_NONE);
	while (mirror_row_next(&r->q.in, &row)) {
		const struct metadata_group *g;

		snprintf(name, sizeof(name), "%.*s", (int)MIN(row.name.len, sizeof(name)),
			 row.name.text);
		g = metadata_find_group(host_metadata(r->host), name);
		if (g && host_allows(r->host, &r->who, ACL_OBJECT(ACL_GROUP, g), ACL_DESCRIBE,
				     MAY_READ | MAY_SEARCH))
			mirror_row_put(r->q.out,
				       &(struct mirror_row){
					       .name = word_of(g->name),
					       .num = { g->uid, g->gid, mode_of(r, g->mode) } });
	}
}

static void on_listed(struct request *r)
{
	if (r->err)
		r->q.in.err = r->err;
}

static void list_commits(struct request *r)
{
	out_error(&r->q, ERROR_NONE);
	if (request_count(r, mirrors_list_commits(r->host->mirrors, r->q.out, request_token(r))) ==
	    -EINPROGRESS)
		request_then(r, on_listed);
	else
		r->q.in.err = -ENOMEM;
}

/* Prefers the link that the first topic already belongs to. */
static const struct metadata_link *find_link(const struct metadata *md, struct word cluster,
					     const struct buf *ids)
{
	const struct metadata_topic *t = ids->len ? metadata_live_topic(md, ids->data) : NULL;
	const struct metadata_link *l, *found = NULL;

	for (uint32_t i = 0; (l = metadata_link_at(md, i)); i++)
		if (l->state == LINK_RUNNING && *l->source && word_is(cluster, l->source) &&
		    (!found || (t && t->mirror && t->mirror->link == l->serial)))
			found = l;
	return found;
}

static void on_demoted(struct request *r)
{
	if (r->err)
		reject(r,
		       r->err == -EHOSTUNREACH ? ERROR_REQUEST_TIMED_OUT : ERROR_POLICY_VIOLATION,
		       r->why.text);
	else
		out_error(&r->q, ERROR_NONE);
}

static void propose(struct request *r, struct word cluster, const struct buf *ids)
{
	const struct metadata_link *l = find_link(host_metadata(r->host), cluster, ids);
	struct metadata_cmd cmd = { .kind = METADATA_LINK,
				    .actor = metadata_actor_of(r->who.uid),
				    .link = { .action = LINK_DEMOTE,
					      .text = cluster,
					      .data = { (const char *)ids->data, ids->len } } };
	struct be_why why = { 0 };

	if (!l) {
		reject(r, ERROR_POLICY_VIOLATION,
		       "the source needs a running link that has connected to this cluster");
		return;
	}
	memcpy(cmd.name, l->name, sizeof(cmd.name));
	cmd.link.serial = l->serial;
	r->is_changing = true;
	if (request_count(r, host_propose(r->host, &cmd, request_token(r), &why)) == -EINPROGRESS)
		request_then(r, on_demoted);
	else
		reject(r, ERROR_POLICY_VIOLATION, why.text);
}

static void demote(struct request *r, struct word cluster)
{
	struct buf ids = { 0 };
	struct mirror_row row;

	while (mirror_row_next(&r->q.in, &row)) {
		if (row.key.len != 16)
			r->q.in.err = -EBADMSG;
		buf_put(&ids, row.id, 16);
		buf_put(&ids, row.key.text, MIN(row.key.len, (size_t)16));
	}
	if (r->q.in.err || buf_err(&ids) || !ids.len)
		r->q.in.err = -EBADMSG;
	else if (!request_permits_cluster(r, ACL_ALTER, MAY_WRITE))
		reject(r, ERROR_CLUSTER_AUTHORIZATION_FAILED,
		       "the link's user lacks the permission Alter on the source's cluster");
	else
		propose(r, cluster, &ids);
	buf_fini(&ids);
}

void mirror_peer_handle(struct request *r)
{
	struct mirror_row head;

	if (!mirror_row_next(&r->q.in, &head) || !head.key.len)
		r->q.in.err = -EBADMSG;
	else if (head.num[0] == PEER_TOPICS)
		list_topics(r, head.key);
	else if (head.num[0] == PEER_ENDS)
		list_ends(r, head.key);
	else if (head.num[0] == PEER_DEMOTE)
		demote(r, head.key);
	else if (head.num[0] == PEER_GROUPS)
		list_groups(r);
	else if (head.num[0] == PEER_COMMITS)
		list_commits(r);
	else
		reject(r, ERROR_INVALID_REQUEST, "the source is too old for this command");
}
