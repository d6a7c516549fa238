#include "raft/metadata/audit/audit.h"

#include <errno.h>

#define DELETION_LEN ((size_t)28)

void audit_change_encode(const struct audit_change *change, struct buf *out)
{
	buf_put_u8(out, (uint8_t)change->action);
	if (change->action == AUDIT_TRIM)
		buf_put_le64(out, change->end_seq);
	if (change->action != AUDIT_DELETE_RECORDS)
		return;
	buf_put_le16(out, change->deletion_cnt);
	buf_put(out, change->deletions, change->deletion_cnt * DELETION_LEN);
}

int audit_change_decode(struct cursor *c, struct audit_change *ret)
{
	uint8_t action = cur_get_u8(c);

	if (action > AUDIT_DENY)
		return -EPROTONOSUPPORT;
	*ret = (struct audit_change){ .action = (enum audit_action)action };
	if (action == AUDIT_TRIM)
		ret->end_seq = cur_get_le64(c);
	if (action == AUDIT_DELETE_RECORDS) {
		ret->deletion_cnt = cur_get_le16(c);
		ret->deletions = cur_get(c, ret->deletion_cnt * DELETION_LEN);
	}
	return 0;
}

void audit_put_deletion(struct buf *out, const struct audit_deletion *d)
{
	buf_put(out, d->topic_id, 16);
	buf_put_le32(out, d->partition);
	buf_put_le64(out, (uint64_t)d->offset);
}

void audit_get_deletion(const struct audit_change *change, unsigned idx, struct audit_deletion *ret)
{
	const uint8_t *data = change->deletions + idx * DELETION_LEN;

	PRE(idx < change->deletion_cnt);
	memcpy(ret->topic_id, data, 16);
	ret->partition = le32_load(data + 16);
	ret->offset = (int64_t)le64_load(data + 20);
}
