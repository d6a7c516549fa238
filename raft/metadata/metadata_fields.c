/* The encodings of the fields that commands and snapshots share. See metadata_cmd.h. */
#include "raft/metadata/metadata_cmd.h"

#include <errno.h>

void metadata_get_str(struct cursor *c, size_t max, char *ret)
{
	cur_copy_str(c, cur_get_u8(c), max, ret);
}

void metadata_put_members(struct buf *out, const struct raft_members *m)
{
	uint8_t data[RAFT_MEMBERS_LEN_MAX];
	size_t len = raft_members_encode(m, data);

	buf_put_le16(out, (uint16_t)len);
	buf_put(out, data, len);
}

void metadata_get_members(struct cursor *c, struct raft_members *ret)
{
	size_t len = cur_get_le16(c);
	const void *data = cur_get(c, len);

	if (!data || raft_members_decode(data, len, ret))
		c->err = -EBADMSG;
}

void metadata_put_insync(struct buf *out, const struct metadata_insync *change)
{
	buf_put(out, change->topic_id, 16);
	buf_put_le32(out, change->partition);
	buf_put_le32(out, (uint32_t)change->epoch);
	if (change->what == METADATA_INSYNC_TRIM) {
		buf_put_le64(out, (uint64_t)change->offset);
	} else {
		buf_put_le32(out, change->version);
		buf_put_le32(out, change->node);
	}
	buf_put_u8(out, (uint8_t)change->what);
}

void metadata_get_insync(const struct metadata_cmd *cmd, unsigned idx, struct metadata_insync *ret)
{
	const uint8_t *data = cmd->insync + idx * METADATA_INSYNC_LEN;

	PRE(idx < cmd->insync_cnt);
	memcpy(ret->topic_id, data, 16);
	ret->partition = le32_load(data + 16);
	ret->epoch = (int32_t)le32_load(data + 20);
	ret->version = le32_load(data + 24);
	ret->node = le32_load(data + 28);
	ret->what = data[32];
	ret->offset = ret->what == METADATA_INSYNC_TRIM ? (int64_t)le64_load(data + 24) : 0;
}

void metadata_put_assign(struct buf *out, const struct metadata_assign *a)
{
	buf_put(out, a->topic_id, 16);
	buf_put_le32(out, a->partition);
	for (unsigned i = 0; i < FACTOR_MAX; i++)
		buf_put_le32(out, a->nodes[i]);
}

void metadata_get_assign(const struct metadata_cmd *cmd, unsigned idx, struct metadata_assign *ret)
{
	const uint8_t *data = cmd->assign + idx * METADATA_ASSIGN_LEN;

	PRE(idx < cmd->assign_cnt);
	memcpy(ret->topic_id, data, 16);
	ret->partition = le32_load(data + 16);
	for (unsigned i = 0; i < FACTOR_MAX; i++)
		ret->nodes[i] = le32_load(data + 20 + i * 4);
}

void metadata_put_reference(struct buf *out, const struct metadata_reference *ref)
{
	buf_put_word8(out, word_of(ref->name));
	buf_put_word8(out, word_of(ref->subject));
	buf_put_le32(out, ref->version);
	buf_put_le32(out, ref->id);
}

bool metadata_next_reference(struct cursor *c, struct metadata_reference *ret)
{
	if (c->err || !cur_left(c))
		return false;
	metadata_get_str(c, METADATA_STR_MAX, ret->name);
	metadata_get_str(c, TOPIC_NAME_MAX, ret->subject);
	ret->version = cur_get_le32(c);
	ret->id = cur_get_le32(c);
	return !c->err;
}

bool metadata_references_are_valid(const uint8_t *data, size_t len)
{
	struct metadata_reference ref;
	struct cursor c = cur_of(data, len);

	for (unsigned cnt = 1; metadata_next_reference(&c, &ref); cnt++)
		if (cnt > SCHEMA_DIRECT_MAX || !*ref.name || strpbrk(ref.name, "\r\n"))
			return false;
	return !c.err;
}
