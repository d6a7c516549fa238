#include "programs/http/groups/committed.h"

#include "lib/base/limits.h"
#include "lib/protocol/lag.h"

#include <errno.h>

bool committed_read(const struct mount *mount, const char *group, const char *topic,
		    uint32_t partition, int64_t *ret, struct refusal *r)
{
	struct buf text = { 0 };
	bool good = mount_read(mount, &text, r, "groups/%s/offsets/%s/%u", group, topic, partition);
	struct word line = text_first_line(&text), first;

	*ret = good && text_word(&line, &first) ? (int64_t)word_uint(first) : -1;
	buf_fini(&text);
	return good;
}

/* With auto.offset.reset=latest, only the broker knows whether a partition was added later and is
 * read from its start. Its choice shows in the group's lag. */
static bool read_latest(const struct mount *mount, const char *group, const char *topic,
			struct offsets *ret, struct refusal *r)
{
	struct buf text = { 0 };
	struct lag_reader reader = { .text = &text };
	struct lag_row row;
	bool good = mount_read(mount, &text, r, "groups/%s/lag", group);

	while (good && lag_next(&reader, &row)) {
		if (!word_is(row.topic, topic) || row.partition >= PARTITION_CNT_MAX)
			continue;
		if (row.committed != LAG_MISSING)
			offsets_set(ret, row.partition, row.committed);
		else if (row.lag != LAG_MISSING)
			offsets_set(ret, row.partition, row.end - row.lag);
	}
	buf_fini(&text);
	return good;
}

void resets_fini(struct resets *known)
{
	buf_fini(&known->config);
	offsets_fini(&known->offsets);
}

bool committed_find_start(const struct mount *mount, const char *group, const char *topic,
			  uint32_t partition, struct resets *known, int64_t *ret, struct refusal *r)
{
	struct word reset;
	bool is_latest;

	if (!committed_read(mount, group, topic, partition, ret, r))
		return false;
	if (*ret < 0)
		*ret = offsets_get(&known->offsets, partition);
	if (*ret >= 0)
		return true;
	if (!known->config.len && !mount_read(mount, &known->config, r, "groups/%s/config", group))
		return false;
	reset = text_setting(&known->config, "auto.offset.reset");
	if (word_is(reset, "none"))
		return refuse(r, ESTALE,
			      "partition %u has no committed offset, and auto.offset.reset is none",
			      partition);
	is_latest = word_is(reset, "latest");
	if (is_latest ? !read_latest(mount, group, topic, &known->offsets, r)
		      : !offsets_read_usable(&known->offsets, mount, topic, "start", partition, r))
		return false;
	*ret = offsets_get(&known->offsets, partition);
	if (is_latest && *ret < 0)
		return refuse(r, EHOSTUNREACH, "the end offset of partition %u is not known",
			      partition);
	*ret = MAX(*ret, 0);
	return true;
}
