#include "replication/append/record_check.h"

#include "lib/record/json_time.h"

int produce_check_keyless(const struct be_topic *t, struct be_why *why)
{
	if (!t->wants_keys)
		return 0;
	return why_fail(why, -EINVAL,
			"the topic is compacted (cleanup.policy), so every record needs a key");
}

int batch_check_time(const struct be_topic *t, int64_t now, int64_t ts, bool is_loose,
		     struct be_why *why)
{
	const char *unit = is_loose ? json_time_unit(ts) : NULL;

	if (ts == RECORD_NO_TIMESTAMP || t->log_append_time)
		return 0;
	if (unit)
		return why_fail(
			why, -EINVAL,
			"timestamp %lld appears to be in %s: use milliseconds since 1970 (now "
			"%lld)",
			(long long)ts, unit, (long long)now);
	if (ts >= now ? ts - now <= t->ts_after_max_ms
		      : (uint64_t)now - (uint64_t)ts <= (uint64_t)t->ts_before_max_ms)
		return 0;
	return why_fail(why, -EINVAL,
			"timestamp %lld is further from the broker's clock than "
			"message.timestamp.before.max.ms or .after.max.ms allow",
			(long long)ts);
}

int batch_check_size(const struct record *r, uint32_t max, struct be_why *why)
{
	size_t key_len = r->key_len == RECORD_NULL ? 0 : r->key_len;
	size_t value_len = r->value_len == RECORD_NULL ? 0 : r->value_len;

	if (value_len + key_len + r->headers_len <= max)
		return 0;
	return why_fail(why, -EMSGSIZE, "the record is larger than max.message.bytes (%u)", max);
}

int batch_check_value(const struct be_topic *t, const struct record *r, struct be_why *why)
{
	return r->value_len == RECORD_NULL ? 0 : part_check_value(t, r->value, r->value_len, why);
}

int batch_check_content(const struct be_topic *t, const struct record *r, bool is_loose_time,
			int64_t now_ms, struct be_why *why)
{
	int err = r->key_len == RECORD_NULL ? produce_check_keyless(t, why) : 0;

	if (!err)
		err = batch_check_time(t, now_ms, r->timestamp_ms, is_loose_time, why);
	return err ? err : batch_check_value(t, r, why);
}

int batch_check_record(const struct be_topic *t, const struct record *r, bool is_loose_time,
		       int64_t now_ms, struct be_why *why)
{
	int err = batch_check_size(r, t->max_message_bytes, why);

	return err ? err : batch_check_content(t, r, is_loose_time, now_ms, why);
}
