#include "fusefs/forward/guest_scope.h"

#include "fusefs/forward/remote.h"

#include <linux/fuse.h>

/* Whether the body ends with a name that starts at this position. */
static bool ends_with_name(const uint8_t *body, size_t len, size_t pos)
{
	return len > pos + 1 && memchr(body + pos, 0, len - pos) == body + len - 1 &&
	       !memchr(body + pos, '/', len - pos);
}

static bool is_path_request(uint32_t opcode, const uint8_t *body, size_t len)
{
	switch (opcode) {
	case FUSE_LOOKUP:
	case FUSE_RMDIR:
		return ends_with_name(body, len, 0);
	case FUSE_MKDIR:
		return ends_with_name(body, len, sizeof(struct fuse_mkdir_in));
	case FUSE_GETATTR:
		return len == sizeof(struct fuse_getattr_in) &&
		       !((const struct fuse_getattr_in *)body)->getattr_flags;
	case FUSE_OPEN: /* the state of a reopened file may follow */
		return len >= sizeof(struct fuse_open_in);
	case FUSE_READDIR:
		return len == sizeof(struct fuse_read_in) &&
		       ((const struct fuse_read_in *)body)->size <= FUSE_WRITE_MAX;
	default:
		return opcode == REMOTE_RECLAIMED;
	}
}

static bool is_file_request(uint32_t opcode, const uint8_t *body, size_t len)
{
	switch (opcode) {
	case FUSE_READ:
		return len == sizeof(struct fuse_read_in) &&
		       ((const struct fuse_read_in *)body)->size <= FUSE_WRITE_MAX;
	case FUSE_WRITE:
		return len >= sizeof(struct fuse_write_in) &&
		       ((const struct fuse_write_in *)body)->size ==
			       len - sizeof(struct fuse_write_in);
	case FUSE_FSYNC:
		return len == sizeof(struct fuse_fsync_in);
	case FUSE_LSEEK:
		return len == sizeof(struct fuse_lseek_in);
	case FUSE_POLL:
		return len == sizeof(struct fuse_poll_in);
	default:
		return opcode == FUSE_RELEASE && len == sizeof(struct fuse_release_in);
	}
}

bool guest_is_well_formed(const struct buf *request, bool has_path)
{
	const struct fuse_in_header *head = (const void *)request->data;
	const uint8_t *body = request->data + sizeof(*head);
	size_t len = request->len - sizeof(*head);

	return head->len == request->len && (has_path ? is_path_request(head->opcode, body, len)
						      : is_file_request(head->opcode, body, len));
}

void guest_drop_groups(const struct id_scope *scope, struct identity *who)
{
	uint32_t cnt = 0;

	for (uint32_t i = 0; i < who->group_cnt; i++)
		if (id_scope_has_group(scope, who->groups[i]))
			who->groups[cnt++] = who->groups[i];
	who->group_cnt = cnt;
}
