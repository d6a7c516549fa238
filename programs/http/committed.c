#include "programs/http/committed.h"

#include "lib/protocol/lag.h"
#include "programs/http/offsets.h"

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
static bool find_latest(const struct mount *mount, const char *group, const char *topic,
			uint32_t partition, int64_t *ret, struct refusal *r)
{
	struct buf text = { 0 };
	struct lag_reader reader = { .text = &text };
	struct lag_row row;
	bool good = mount_read(mount, &text, r, "groups/%s/lag", group);

	*ret = -1;
	while (good && *ret < 0 && lag_next(&reader, &row)) {
		if (!word_is(row.topic, topic) || row.partition != partition)
			continue;
		if (row.committed != LAG_MISSING)
			*ret = row.committed;
		else if (row.lag != LAG_MISSING)
			*ret = row.end - row.lag;
	}
	buf_fini(&text);
	if (good && *ret < 0)
		return refuse(r, EHOSTUNREACH, "the end offset of partition %u is not known",
			      partition);
	return good;
}

bool committed_find_start(const struct mount *mount, const char *group, const char *topic,
			  uint32_t partition, int64_t *ret, struct refusal *r)
{
	struct offsets known = { 0 };
	struct buf config = { 0 };
	struct word reset;
	bool good = committed_read(mount, group, topic, partition, ret, r);

	if (!good || *ret >= 0)
		return good;
	good = mount_read(mount, &config, r, "groups/%s/config", group);
	reset = text_setting(&config, "auto.offset.reset");
	if (good && word_is(reset, "none"))
		good = refuse(r, ESTALE,
			      "partition %u has no committed offset, and auto.offset.reset is none",
			      partition);
	if (good && word_is(reset, "latest")) {
		good = find_latest(mount, group, topic, partition, ret, r);
	} else if (good) {
		good = offsets_read(&known, mount, topic, "start", partition, r);
		*ret = MAX(offsets_get(&known, partition), 0);
	}
	offsets_fini(&known);
	buf_fini(&config);
	return good;
}
