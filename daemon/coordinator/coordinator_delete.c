/*
 * Deletes groups. A group without offsets skips the trash, but a replaced coordinator would not
 * know of its successor's commits. Such a deletion therefore first commits an empty metadata entry.
 * Once that is applied, this broker knows of every election that preceded the request.
 */
#include "daemon/coordinator/coordinator_impl.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

struct deletion {
	struct list link; /* in coordinator.deletions */
	struct coordinator *c;
	struct metadata_cmd cmd;
	struct completion confirmed;
	struct completion *token;
};

static int propose(struct coordinator *c, struct coord_group *g, struct metadata_cmd *cmd,
		   struct completion *token, struct be_why *why)
{
	cmd->skips_trash = !group_offset_cnt(g->core);
	return host_propose(c->host, cmd, token, why);
}

static int resume(struct deletion *d, int err, struct be_why *why)
{
	struct be_group *bg = coordinator_group_by_id(d->c, d->cmd.group_id);
	struct coord_group *g = bg && !bg->key ? coord_group_of(bg) : NULL;

	if (!g) {
		snprintf(why->text, sizeof(why->text), "the group no longer exists");
		return -ENOENT;
	}
	if (err || !tenure_is_current(coord_shard(d->c, g))) {
		snprintf(why->text, sizeof(why->text),
			 "the group was not deleted, because this broker may no longer be its "
			 "coordinator; try again");
		return -EHOSTUNREACH;
	}
	return coord_check_empty(d->c->host, bg, why) ?: propose(d->c, g, &d->cmd, d->token, why);
}

static void on_confirmed(struct completion *confirmed, int err, const struct be_why *unused)
{
	struct deletion *d = CONTAINER_OF(confirmed, struct deletion, confirmed);
	struct completion *token = d->token;
	struct be_why why = { 0 };
	int r = resume(d, err, &why);

	list_remove(&d->link);
	free(d);
	if (r != -EINPROGRESS)
		complete(token, r, &why);
}

static int confirm(struct coordinator *c, const struct metadata_cmd *cmd, struct completion *token,
		   struct be_why *why)
{
	struct deletion *d = malloc(sizeof(*d));
	int r;

	if (!d)
		return -ENOMEM;
	*d = (struct deletion){
		.c = c, .cmd = *cmd, .confirmed.done = on_confirmed, .token = token
	};
	list_init(&d->link);
	r = host_propose_unique(c->host, &d->confirmed, why);
	if (r == -EINPROGRESS)
		list_put(&c->deletions, &d->link);
	else
		free(d);
	return r;
}

int coord_delete(struct coordinator *c, struct coord_group *g, uint32_t uid,
		 struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_GROUP_DELETE,
				    .actor = metadata_actor_of(uid) };
	int r = coord_check_empty(c->host, &g->be, why);

	if (r)
		return r;
	memcpy(cmd.group_id, g->be.id, 16);
	return c->host->cluster && !group_offset_cnt(g->core) ? confirm(c, &cmd, token, why)
							      : propose(c, g, &cmd, token, why);
}

void coord_deletions_free(struct coordinator *c)
{
	LIST_FOREACH_SAFE(pos, tmp, &c->deletions) {
		list_remove(pos);
		free(LIST_ENTRY(pos, struct deletion, link));
	}
}
