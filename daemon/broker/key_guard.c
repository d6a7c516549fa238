/*
 * Turns key.index off for a topic that has a key outside its home partition.
 *
 * Writers check each key (replication/keys/part_key_home.h). However, release 0.4.0 could turn the
 * setting on while a record was in flight or staged. The partition cannot reject that record,
 * because it may be part of a committed transaction. Reads of its key would miss it, so they must
 * fail instead.
 *
 * The index of every replica notices such a record, also after a restart.
 */
#include "daemon/broker/broker.h"

#include "lib/base/log.h"

#include <errno.h>
#include <stdio.h>

#define RETRY_MS 1000

void key_guard_on_stray(struct broker *b, const uint8_t topic_id[16], uint32_t partition)
{
	char path[TOPIC_NAME_MAX + 16], message[SENTENCE_MAX];
	struct be_topic *t = host_stored_topic(&b->host, topic_id);

	if (!t || !t->has_key_index || t->has_stray_key)
		return;
	t->has_stray_key = true;
	snprintf(path, sizeof(path), "topics/%s/config", t->name);
	snprintf(message, sizeof(message),
		 "setting key.index=false: partition %u has a key that belongs in another "
		 "partition, from a write that began before the index was turned on",
		 partition);
	LOG_AT(LOG_WARN, path, -EINVAL, "%s", message);
	broker_note(b, -EINVAL, 0, path, message);
	b->key_guard_ms = 1;
}

static void turn_off(struct broker *b, const struct metadata_topic *mt)
{
	struct metadata_cmd cmd = { .kind = METADATA_CONFIG,
				    .basis = metadata_basis(mt),
				    .changes = { { .setting = TOPIC_KEY_INDEX } },
				    .change_cnt = 1 };
	struct be_why why;
	int r;

	if (mt->own.set[TOPIC_KEY_TTL_MS])
		cmd.changes[cmd.change_cnt++] =
			(struct setting_change){ .setting = TOPIC_KEY_TTL_MS, .reset = true };
	memcpy(cmd.topic_id, mt->id, sizeof(cmd.topic_id));
	r = broker_propose(b, &cmd, NULL, &why);
	if (r && r != -EINPROGRESS)
		LOG_AT(LOG_WARN, mt->name, r, "cannot set key.index=false yet: %s", why.text);
}

void key_guard_tick(struct broker *b)
{
	const struct metadata_topic *mt;

	if (!b->key_guard_ms || !b->host.ready || !timers_is_due(&b->host.timers, b->key_guard_ms))
		return;
	b->key_guard_ms = 0;
	for (uint32_t i = 0; (mt = metadata_topic_at(host_metadata(&b->host), i)); i++) {
		const struct be_topic *t = host_stored_topic(&b->host, mt->id);

		if (!t || !t->has_stray_key)
			continue;
		b->key_guard_ms = b->host.timers.now_ms + RETRY_MS;
		if (!mt->trash.key)
			turn_off(b, mt);
	}
}
