/*
 * UpdateFeatures. The cluster sets the feature levels itself, so only an update to the current
 * level succeeds. As in Kafka, one invalid update fails the whole request.
 */
#include "daemon/kafka/admin.h"
#include "daemon/kafka/admin/admin_job.h"
#include "lib/protocol/api.h"

#include <errno.h>

enum { TYPE_UPGRADE = 1, TYPE_SAFE_DOWNGRADE, TYPE_UNSAFE_DOWNGRADE };

struct update {
	struct word name;
	int16_t level;
	int8_t type;
};

static void in_update(struct call *q, struct update *ret)
{
	ret->name = in_text(q);
	ret->level = in_i16(q);
	ret->type = in_i8(q);
	if (q->version == 0)
		ret->type = ret->type ? TYPE_SAFE_DOWNGRADE : TYPE_UPGRADE;
	in_tags(q);
	if (!ret->name.text)
		q->in.err = -EBADMSG;
}

static int check_update(const struct update *u, char ret_message[SENTENCE_MAX])
{
	int level = api_feature_level(u->name);
	int len = (int)MIN(u->name.len, (size_t)64);

	if (u->type < TYPE_UPGRADE || u->type > TYPE_UNSAFE_DOWNGRADE)
		return sentence_refuse(ret_message, "unknown upgrade type %d for %.*s", u->type,
				       len, u->name.text);
	if (level < 0)
		return sentence_refuse(ret_message, "topicfs does not have the feature %.*s", len,
				       u->name.text);
	if (level != u->level)
		return sentence_refuse(ret_message,
				       "cannot set %.*s to %d; topicfs supports only level %d", len,
				       u->name.text, u->level, level);
	return 0;
}

void admin_update_features(struct request *r)
{
	char message[SENTENCE_MAX] = "only root and the broker's user can administer the cluster";
	int error = request_permits_cluster(r, ACL_ALTER, MAY_OWN)
			    ? ERROR_NONE
			    : ERROR_CLUSTER_AUTHORIZATION_FAILED;
	struct call *q = &r->q, again;
	struct update u;
	int32_t cnt;

	in_i32(q); /* timeout */
	cnt = admin_in_cnt(q);
	again = *q;
	for (int32_t i = 0; i < cnt && !q->in.err; i++) {
		in_update(q, &u);
		if (!error && !q->in.err && check_update(&u, message))
			error = ERROR_INVALID_UPDATE_VERSION;
	}
	if (q->version >= 1)
		in_i8(q); /* validate only */
	if (q->in.err)
		return;
	out_i32(q, 0); /* throttle time */
	out_error(q, error);
	out_str(q, error ? message : NULL);
	if (q->version < 2)
		out_cnt(q, error ? 0 : cnt);
	for (int32_t i = 0; q->version < 2 && !error && i < cnt; i++) {
		in_update(&again, &u);
		out_text(q, u.name);
		out_error(q, ERROR_NONE);
		out_str(q, NULL);
		out_tags(q);
	}
	out_tags(q);
}
