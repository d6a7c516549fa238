#include "daemon/core/host.h"

#include "lib/base/clock.h"
#include "lib/record/base64.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

int64_t host_mono_us(void)
{
	return clock_read_us(CLOCK_MONOTONIC);
}

void host_cluster_id_text(const struct host *host, char ret[CLUSTER_ID_TEXT_LEN + 1])
{
	base64_put_id(metadata_cluster_id(host_metadata(host)), ret);
}

uint64_t host_unique(const struct host *host, uint64_t index)
{
	return le32_load(metadata_cluster_id(host_metadata(host))) + index;
}

void host_tell_at(struct log_site *site, struct host *host, int err, uint32_t uid, const char *path,
		  const char *fmt, ...)
{
	char text[512];
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	log_event(site, LOG_ERROR, path, err, "%s", text);
	host->ops->note(host, err, uid, path, text);
}

static bool is_quarantined(const struct be_partition *p, struct be_why *why)
{
	char dir[TOPIC_DIR_MAX];

	snprintf(dir, sizeof(dir), "%s-%u", p->topic->home, p->number);
	if (p->topic->internal || !quarantine_has(OF_PARTITIONS, dir))
		return false;
	quarantine_explain(OF_PARTITIONS, dir, why->text, sizeof(why->text));
	return true;
}

void host_apply_quarantine(struct host *host)
{
	char text[512];

	parts_set_quarantine(host->parts, quarantine_cnt() ? is_quarantined : NULL);
	for (size_t i = 0; quarantine_at(i); i++) {
		quarantine_explain(quarantine_at(i), NULL, text, sizeof(text));
		host_tell(host, -EIO, 0, "cluster/control", "%s", text);
	}
}

void host_state_topic(const struct host *host, const char *name, uint32_t partition_cnt,
		      struct metadata_cmd *ret)
{
	*ret = (struct metadata_cmd){
		.kind = METADATA_CREATE_INTERNAL,
		.partition_cnt = partition_cnt,
		.uid = geteuid(),
		.gid = getegid(),
		.mode = 0600,
		.changes = { { .setting = TOPIC_RETENTION_MS, .num = -1 },
			     { .setting = TOPIC_RETENTION_BYTES, .num = -1 },
			     { .setting = TOPIC_SEGMENT_BYTES,
			       .num = host->options->config.offsets_segment_bytes },
			     { .setting = TOPIC_CLEANUP_POLICY, .num = CLEANUP_COMPACT } },
		.change_cnt = 4
	};
	snprintf(ret->name, sizeof(ret->name), "%s", name);
}

/* A controller does not accept NOOP from a client-only mount, but every release accepts an empty
 * reassignment. */
int host_propose_unique(struct host *host, struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = host->cluster ? METADATA_ASSIGN : METADATA_NOOP,
				    .assign = (const uint8_t *)"" };

	return host_propose(host, &cmd, token, why);
}

void host_perms_cmd(enum metadata_kind kind, uint32_t actor, const struct be_perm *perm,
		    struct metadata_cmd *ret)
{
	*ret = (struct metadata_cmd){ .kind = kind,
				      .actor = metadata_actor_of(actor),
				      .mode = (uint16_t)perm->mode,
				      .uid = perm->uid,
				      .gid = perm->gid };
	ret->perms_mask =
		(uint8_t)((perm->set_mode ? METADATA_MODE : 0) |
			  (perm->set_uid ? METADATA_UID : 0) | (perm->set_gid ? METADATA_GID : 0));
}

int waiters_add(struct buf *waiters, struct completion *token)
{
	if (buf_reserve(waiters, sizeof(uint64_t))) {
		waiters->err = 0;
		return -ENOMEM;
	}
	buf_put_le64(waiters, completion_id(token));
	return -EINPROGRESS;
}

void waiters_wake(const struct host *host, struct buf *waiters)
{
	struct buf tokens = *waiters;

	buf_init(waiters);
	for (size_t i = 0; host->fs && i < tokens.len; i += sizeof(uint64_t))
		complete(completion_of(le64_load(tokens.data + i)), 0, NULL);
	buf_fini(&tokens);
}
