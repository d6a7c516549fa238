/*
 * Kafka's dynamic broker settings. The metadata has one set of these *overrides* for all brokers,
 * and one for each broker. A broker's own override wins over the common one, and both win over the
 * broker's static settings (daemon/config/config.h).
 *
 * Some of the settings are *shared*: see docs/internals/decisions/shared-settings.md.
 *
 * Encoding: a mask of the settings that are set, then an i64 for each, lowest bit first. The
 * numbers of the settings are therefore part of the disk format, and new ones go at the end. A mask
 * is a u32 with the settings 0 to 30. If its highest bit is set, a u32 with the others follows.
 */
#ifndef TOPICFS_METADATA_BROKER_OVERRIDES_H
#define TOPICFS_METADATA_BROKER_OVERRIDES_H

#include "raft/metadata/topic_config.h"

#define OVERRIDE_RETENTION_MS 0U
#define OVERRIDE_COMPRESSION 14U
#define OVERRIDE_LEADER_RATE 18U
#define OVERRIDE_FOLLOWER_RATE 19U
#define OVERRIDE_SYNC 23U
#define OVERRIDE_LOGINS 24U
#define OVERRIDE_STORAGE_FORMAT 35U
#define OVERRIDE_REMOTE_STORAGE 36U
#define OVERRIDE_CNT 37U
#define OVERRIDE_ALL ((1ULL << OVERRIDE_CNT) - 1)
/* The settings that Kafka's requests can change. The others need `alter` on the cluster. */
#define OVERRIDE_KAFKAS ((1ULL << OVERRIDE_LOGINS) - 1)

/* The values of OVERRIDE_LOGINS. An upgrade stores LOGINS_UPGRADED, which acts like LOGINS_OPEN. */
enum login_access { LOGINS_PRIVATE, LOGINS_OPEN, LOGINS_UPGRADED };

struct broker_overrides {
	uint64_t set;		      /* bit i: values[i] is set */
	int64_t values[OVERRIDE_CNT]; /* 0 unless it is set */
};

/* Whether the settings include a compression.type that requires wire version 9. */
static inline bool overrides_have_new_compression(const struct broker_overrides *o)
{
	return o->set >> OVERRIDE_COMPRESSION & 1 &&
	       o->values[OVERRIDE_COMPRESSION] > COMPRESSION_ZSTD;
}

/* The name, type and bounds of a setting. Its other fields are meaningless. */
struct setting override_setting(unsigned idx);
/* Whether it is the default of a topic setting, and that setting. */
bool override_is_topic_default(unsigned idx);
enum topic_setting override_topic_setting(unsigned idx);
/* The number of the setting with that name, or -1. */
int override_find(const char *name, size_t len);

/* Changes the settings in `mask`. Those that are not set in `from` are removed. */
void overrides_change(struct broker_overrides *o, uint64_t mask,
		      const struct broker_overrides *from);
/* The mask of the settings that are set in `o`, and are unset or have another value in `other`. */
uint64_t overrides_differences(const struct broker_overrides *o,
			       const struct broker_overrides *other);
/* The mask of the shared settings. */
uint64_t overrides_shared(void);
/* Takes each shared setting from `other` that is unset in `o`, or that is safer there. */
void overrides_keep_safer(struct broker_overrides *o, const struct broker_overrides *other);
/* A hash for metadata_cmd.basis. It is never 0. */
uint64_t overrides_basis(const struct broker_overrides *o);

void overrides_put_mask(uint64_t mask, struct buf *out);
uint64_t overrides_get_mask(struct cursor *c);
void overrides_encode(const struct broker_overrides *o, struct buf *out);
/* Errors stick in the cursor: -EBADMSG, or -EPROTONOSUPPORT for an unknown setting. */
void overrides_decode(struct cursor *c, struct broker_overrides *ret);

#endif
