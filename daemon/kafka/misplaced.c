#include "daemon/kafka/misplaced.h"

#include "daemon/kafka/request.h"

static struct misplaced_topic *find_entry(struct misplaced *m, const struct be_topic *t)
{
	struct misplaced_topic *oldest = m->topics;

	for (struct misplaced_topic *e = m->topics; e < m->topics + MISPLACED_TOPICS_MAX; e++) {
		if (!memcmp(e->id, t->id, sizeof(e->id)))
			return e;
		if (e->last_us < oldest->last_us)
			oldest = e;
	}
	return oldest;
}

void misplaced_note(struct misplaced *m, const struct request *r, const struct be_topic *t)
{
	struct misplaced_topic *e = find_entry(m, t);
	const struct word client = r->q.client_id;

	*e = (struct misplaced_topic){ .last_us = MAX(r->host->mono_us, 1), .uid = r->who.uid };
	memcpy(e->id, t->id, sizeof(e->id));
	for (size_t i = 0; i < MIN(client.len, sizeof(e->client_id) - 1); i++)
		e->client_id[i] =
			client.text[i] >= ' ' && client.text[i] <= '~' ? client.text[i] : '?';
}

void misplaced_health(const struct misplaced *m, struct host *host, struct health *h)
{
	for (unsigned i = 0; i < MISPLACED_TOPICS_MAX; i++) {
		const struct misplaced_topic *e = &m->topics[i];
		const int64_t age_ms = (host->mono_us - e->last_us) / 1000;
		const struct be_topic *t = e->last_us && age_ms < HEALTH_RECENT_MS
						   ? host_stored_topic(host, e->id)
						   : NULL;

		if (t && !topic_is_gone(t) && t->has_key_index)
			health_report(h, HEALTH_KEYS_MISPLACED, HEALTH_OF(ACL_TOPIC, t), 0,
				      "records of the Kafka client '%s' (uid %u) were rejected %s "
				      "ago, because their keys belong in other partitions",
				      e->client_id, e->uid, health_age(age_ms).text);
	}
}
