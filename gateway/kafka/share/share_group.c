#include "gateway/kafka/share/share_group.h"

#include "base/name.h"
#include "gateway/kafka/limits.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#define QUOTE(number) #number
#define TEXT_OF(number) QUOTE(number)

static const struct share_setting settings[] = {
	{ "share.record.lock.duration.ms", "lease.ms", TEXT_OF(SHARE_LEASE_MS), INT32_MAX,
	  "How long a record stays leased to a consumer." },
	{ "share.auto.offset.reset", "auto.offset.reset", "latest", 0,
	  "Where the group starts in a partition that has no start offset: earliest or latest." },
	{ "share.delivery.count.limit", "max.deliveries", "5", INT16_MAX,
	  "The deliveries after which a record goes to the dead-letter topic." },
	{ "share.partition.max.record.locks", "max.leases", "2000", 1000000,
	  "The most records of one partition that are leased at a time." },
	{ "share.heartbeat.interval.ms", NULL, TEXT_OF(KAFKA_BEAT_MS), INT32_MAX,
	  "How often a member sends a heartbeat." },
	{ "share.session.timeout.ms", NULL, TEXT_OF(KAFKA_SESSION_MS), INT32_MAX,
	  "How long a member stays in the group without a heartbeat." },
	{ "share.isolation.level", NULL, "read_committed", 0,
	  "Consumers receive only committed records." },
};

const struct share_setting *share_setting_at(unsigned idx)
{
	return idx < ARRAY_CNT(settings) ? &settings[idx] : NULL;
}

struct word share_setting_get(const struct share_setting *s, const struct buf *config)
{
	struct word value = s->name ? text_setting(config, s->name) : word_of("");

	return !value.len || (s == settings && word_is(value, "0")) ? word_of(s->standard) : value;
}

int32_t share_lease_ms(const struct buf *config)
{
	return (int32_t)MIN(word_uint(share_setting_get(settings, config)), (uint64_t)INT32_MAX);
}

void out_share_error(struct call *q, int error, const struct refusal *r)
{
	out_error(q, error);
	out_str(q, error && *r->detail ? r->detail : NULL);
}

static int refuse_other_type(const char *group, struct refusal *r)
{
	refuse(r, EMEDIUMTYPE, "Group %s is not a share group.", group);
	return ERROR_GROUP_ID_NOT_FOUND;
}

int share_group_read(const struct call *q, const char *group, struct buf *ret_config,
		     struct refusal *r)
{
	const struct mount *m = &client_of(q)->kafka->mount;
	struct buf own = { 0 }, *config = ret_config ? ret_config : &own;
	int error = ERROR_NONE;

	if (mount_read(m, config, r, "groups/%s/config", group)) {
		if (!word_is(text_setting(config, "mode"), "queue"))
			error = refuse_other_type(group, r);
	} else if (r->err == ENOENT && mount_answers(m, r)) {
		refuse(r, ENOENT, "Group %s not found.", group);
		error = ERROR_GROUP_ID_NOT_FOUND;
	} else {
		error = error_of_group(r->err);
	}
	buf_fini(&own);
	return error;
}

/* A group is created in two steps, so a concurrent or interrupted attempt leaves an unused one. */
static int check_unused(const struct call *q, const char *group, struct refusal *r)
{
	struct stored members, offsets = { 0 };
	int error = stored_read(q, group, GROUP_FILE_MEMBERS, &members);
	bool is_used;

	if (!error)
		error = stored_read(q, group, GROUP_FILE_OFFSETS, &offsets);
	is_used =
		members.report.has_label || members.report.member_cnt || offsets.report.offset_cnt;
	stored_fini(&members);
	stored_fini(&offsets);
	if (error)
		return error == ERROR_GROUP_ID_NOT_FOUND ? ERROR_NONE : error;
	/* It may have become a queue, and been used, in the meantime. */
	return is_used ? share_group_read(q, group, NULL, r) : ERROR_NONE;
}

int share_group_check(const struct call *q, const char *group, struct refusal *r)
{
	int error = share_group_read(q, group, NULL, r);

	return error == ERROR_GROUP_ID_NOT_FOUND ? check_unused(q, group, r) : error;
}

/* Kafka delivers a released record again at once, so there is no backoff. */
static void put_defaults(const char *group, struct buf *out)
{
	char dlq[TOPIC_TEXT_LEN + sizeof(".dlq")], topic[TOPIC_TEXT_LEN];

	buf_put_str(out, "mode=queue\nredelivery.backoff.ms=0\n");
	for (const struct share_setting *s = settings; s->name; s++)
		buf_printf(out, "%s=%s\n", s->name, s->standard);
	snprintf(dlq, sizeof(dlq), "%s.dlq", group);
	if (topic_name_of(word_of(dlq), topic))
		return;
	name_escape(group, strlen(group), topic);
	buf_printf(out, "dlq=%s.dlq\n", topic);
}

static int make_queue(const struct call *q, const struct group_ref *g, struct refusal *r)
{
	const struct mount *m = &client_of(q)->kafka->mount;
	struct buf text = { 0 };
	bool good;

	if (!stored_create(m, g->name, r) && r->err != EEXIST)
		return error_of_group(r->err);
	put_defaults(g->name, &text);
	good = !buf_err(&text) && mount_write(m, &text, r, "groups/%s/config", g->name);
	buf_fini(&text);
	if (good && !word_is(g->id, g->name))
		stored_label(q, g, false, word_of(""));
	if (good)
		return ERROR_NONE;
	/* The cluster is not upgraded yet, or the broker does not know the settings. */
	if (r->err == EOPNOTSUPP || r->err == EINVAL)
		return ERROR_UNSUPPORTED_VERSION;
	return r->err == EBUSY ? refuse_other_type(g->name, r) : error_of_group(r->err);
}

int share_group_create(const struct call *q, const struct group_ref *g, struct refusal *r)
{
	int error = share_group_read(q, g->name, NULL, r);

	if (error != ERROR_GROUP_ID_NOT_FOUND)
		return error;
	error = check_unused(q, g->name, r);
	if (error || !share_group_read(q, g->name, NULL, r))
		return error;
	return make_queue(q, g, r);
}
