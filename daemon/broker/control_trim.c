/*
 * `delete-records`. The deletion is not a metadata command, so it cannot be atomic with its audit
 * record. The record is committed first: no deletion lacks one, but a recorded deletion may fail.
 */
#include "daemon/broker/control.h"
#include "daemon/tiering/tiering.h"

#include <errno.h>
#include <stdlib.h>

/* A request that waits for its audit records. It has a reference to each topic. */
struct pending_trim {
	struct list link; /* broker.trims */
	struct broker *b;
	struct completion recorded, *token;
	unsigned cnt;
	struct part_trim v[];
};

static int start_deleting(struct pending_trim *t, struct be_why *why)
{
	for (unsigned i = 0; i < t->cnt; i++) {
		if (!t->v[i].part->topic->deleted)
			continue;
		return why_fail(why, -ENOENT, "the topic no longer exists");
	}
	return tiering_trim(t->b->host.tiering, t->v, t->cnt, t->token, why);
}

static void on_recorded(struct completion *recorded, int err, const struct be_why *reason)
{
	struct pending_trim *t = CONTAINER_OF(recorded, struct pending_trim, recorded);
	struct be_why why = { 0 };

	if (!err)
		err = start_deleting(t, &why);
	else if (reason)
		why = *reason;
	if (err != -EINPROGRESS)
		complete(t->token, err, &why);
	for (unsigned i = 0; i < t->cnt; i++)
		host_topic_unref(&t->b->host, t->v[i].part->topic);
	list_remove(&t->link);
	free(t);
}

static int propose_records(struct pending_trim *t, uint32_t uid, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_AUDIT,
				    .actor = metadata_actor_of(uid),
				    .audit = { .action = AUDIT_DELETE_RECORDS,
					       .deletion_cnt = (uint16_t)t->cnt } };
	struct buf deletions = { 0 };
	int r;

	for (unsigned i = 0; i < t->cnt; i++) {
		struct audit_deletion d = { .partition = t->v[i].part->number,
					    .offset = t->v[i].offset };

		memcpy(d.topic_id, t->v[i].part->topic->id, 16);
		audit_put_deletion(&deletions, &d);
	}
	cmd.audit.deletions = deletions.data;
	r = buf_err(&deletions) ?: broker_propose(t->b, &cmd, &t->recorded, why);
	buf_fini(&deletions);
	return r;
}

int control_trim(struct broker *b, uint32_t uid, const struct part_trim *v, unsigned cnt,
		 struct completion *token, struct be_why *why)
{
	struct pending_trim *t;
	int r;

	PRE(cnt && cnt <= UINT16_MAX);
	if (!metadata_audit(host_metadata(&b->host))->is_on)
		return tiering_trim(b->host.tiering, v, cnt, token, why);
	t = malloc(sizeof(*t) + cnt * sizeof(*v));
	if (!t)
		return -ENOMEM;
	*t = (struct pending_trim){
		.b = b, .recorded.done = on_recorded, .token = token, .cnt = cnt
	};
	for (unsigned i = 0; i < cnt; i++)
		t->v[i] = v[i];
	r = propose_records(t, uid, why);
	if (r != -EINPROGRESS) {
		free(t);
		return r;
	}
	for (unsigned i = 0; i < cnt; i++)
		v[i].part->topic->refs++;
	list_put(&b->trims, &t->link);
	return r;
}

void control_trims_free(struct broker *b)
{
	LIST_FOREACH_SAFE(pos, tmp, &b->trims)
		free(LIST_ENTRY(pos, struct pending_trim, link));
}
