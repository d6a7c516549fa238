#include "fusefs/groups/stream_name.h"

#include "lib/base/duration.h"
#include "lib/base/limits.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum option { UNTIL, WAIT, COMMIT, TAKE, LEASE, PEEK, RECORDS, OPTION_CNT };

static const struct {
	const char *prefix, *expected;
} options[OPTION_CNT] = {
	[UNTIL] = { "until=", "end" },
	[WAIT] = { "wait=", DURATION_FORM },
	[COMMIT] = { "commit=", "next-read, on-read, manual or shell" },
	[TAKE] = { "take=", "a number from 1 to 65536" },
	[LEASE] = { "lease=", "a duration from 1ms to 24d, such as 30s or 10m" },
	[PEEK] = { "peek", "peek without a value" },
	[RECORDS] = { "records=", "a number from 1 to 4096" },
};

static enum be_commit_mode parse_commit(const char *value)
{
	static const char *const names[] = { [BE_COMMIT_NEXT_READ] = "next-read",
					     [BE_COMMIT_ON_READ] = "on-read",
					     [BE_COMMIT_MANUAL] = "manual",
					     [BE_COMMIT_SHELL] = "shell" };
	enum be_commit_mode mode = BE_COMMIT_SHELL;

	while (mode && strcmp(value, names[mode]) != 0)
		mode--;
	return mode;
}

static bool set_option(struct stream_options *o, enum option which, const char *value)
{
	unsigned long cnt = value[strspn(value, "0123456789")] ? 0 : strtoul(value, NULL, 10);

	switch (which) {
	case UNTIL:
		o->until_end = true;
		return !strcmp(value, "end");
	case WAIT:
		o->has_wait = true;
		return !strcmp(value, "0") || !duration_parse(value, &o->wait_ms);
	case COMMIT:
		o->commit = parse_commit(value);
		return o->commit;
	case TAKE:
		o->take = (uint32_t)cnt;
		return cnt && cnt <= STREAM_TAKE_MAX;
	case RECORDS:
		o->records = (uint16_t)cnt;
		return cnt && cnt <= STREAM_RECORDS_MAX;
	case LEASE:
		return !duration_parse(value, &o->lease_ms) && o->lease_ms &&
		       o->lease_ms <= INT32_MAX;
	case PEEK:
		o->peeks = o->until_end = true;
		return !*value;
	case OPTION_CNT:
		break;
	}
	return false;
}

static int parse_option(const char *text, unsigned *seen, struct stream_options *o, char *why)
{
	enum option which = 0;

	while (which < OPTION_CNT &&
	       strncmp(text, options[which].prefix, strlen(options[which].prefix)) != 0)
		which++;
	if (which == OPTION_CNT)
		snprintf(why, STREAM_NAME_WHY_LEN,
			 "unknown option \"%.64s\"; a group's stream accepts until=end, "
			 "wait=DURATION, commit=MODE, records=N, take=N, lease=DURATION and peek, "
			 "but no "
			 "position",
			 text);
	else if (*seen & 1U << which)
		snprintf(why, STREAM_NAME_WHY_LEN, "the option %s is given twice",
			 options[which].prefix);
	else if (!set_option(o, which, text + strlen(options[which].prefix)))
		snprintf(why, STREAM_NAME_WHY_LEN, "invalid option \"%.64s\"; expected %s", text,
			 options[which].expected);
	*seen |= 1U << which;
	return *why ? -EINVAL : 0;
}

static const char *find_conflict(const struct stream_options *o, enum view_format format)
{
	if (format == VIEW_BATCH)
		return "a group's stream has the formats lines, json, jsonl and msg";
	if (o->peeks && (o->has_wait || o->commit || o->take || o->lease_ms))
		return "peek cannot be combined with wait=, commit=, take= or lease=";
	if (o->peeks && format == VIEW_MSG)
		return "peek needs the format lines, json or jsonl";
	if (o->take && !view_is_json(format))
		return "take= needs the format json or jsonl, because only they have the lease "
		       "token";
	if (o->take && o->commit && o->commit != BE_COMMIT_MANUAL)
		return "take= never commits automatically: write each result to ack";
	if (o->records && (o->take || o->peeks))
		return "records= cannot be combined with take= or peek";
	if (o->lease_ms && !o->take)
		return "lease= needs take=; a stream uses the group's lease.ms";
	return NULL;
}

int stream_name_parse(const char *name, struct stream_options *ret, enum view_format *ret_format,
		      char why[STREAM_NAME_WHY_LEN])
{
	char list[NODE_NAME_MAX + 1], *rest = list;
	const char *at = strchr(name, '@'), *conflict;
	struct stream_options o = { 0 };
	enum view_format format;
	unsigned seen = 0;
	size_t len;

	PRE(at);
	len = strlen(++at);
	format = view_cut_format(at, &len);
	snprintf(list, sizeof(list), "%.*s", (int)len, at);
	*why = '\0';
	while (rest)
		if (parse_option(strsep(&rest, ","), &seen, &o, why))
			return -EINVAL;
	if (o.take && !at[len])
		format = VIEW_JSON;
	conflict = find_conflict(&o, format);
	if (conflict) {
		snprintf(why, STREAM_NAME_WHY_LEN, "%s", conflict);
		return -EINVAL;
	}
	*ret = o;
	*ret_format = format;
	return 0;
}
