#include "programs/http/committed.h"

#include "programs/client/text.h"
#include "programs/http/offsets.h"

#include <errno.h>

bool committed_read(const struct mount *mount, const char *group, const char *topic,
		    uint32_t partition, int64_t *ret, struct refusal *r)
{
	struct buf text = { 0 };
	struct word line, first;
	size_t pos = 0;
	bool good = mount_read(mount, &text, r, "groups/%s/offsets/%s/%u", group, topic, partition);

	*ret = -1;
	if (good && text_line(&text, &pos, &line) && text_word(&line, &first))
		*ret = (int64_t)word_uint(first);
	buf_fini(&text);
	return good;
}

/* With auto.offset.reset=latest, only the broker knows whether a partition was added later and is
 * read from its start. Its choice shows in the group's lag. */
static bool find_latest(const struct mount *mount, const char *group, const char *topic,
			uint32_t partition, int64_t *ret, struct refusal *r)
{
	enum { TOPIC, PARTITION, COMMITTED, END, LAG, COLUMN_CNT };
	struct buf text = { 0 };
	struct word line, w[COLUMN_CNT];
	size_t pos = 0;
	bool good = mount_read(mount, &text, r, "groups/%s/lag", group);

	*ret = -1;
	while (good && *ret < 0 && text_line(&text, &pos, &line)) {
		unsigned cnt = 0;

		while (cnt < COLUMN_CNT && text_word(&line, &w[cnt]))
			cnt++;
		if (cnt < COLUMN_CNT || !word_is(w[TOPIC], topic) ||
		    word_uint(w[PARTITION]) != partition)
			continue;
		if (word_is_int(w[COMMITTED]))
			*ret = (int64_t)word_uint(w[COMMITTED]);
		else if (word_is_int(w[LAG]))
			*ret = (int64_t)(word_uint(w[END]) - word_uint(w[LAG]));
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
