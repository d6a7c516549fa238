#include "shared/backend/view.h"

#include "replication/part.h"

#include <errno.h>

int consume_position(struct read_ctx *rc, struct be_partition *part, const struct position *pos,
		     int64_t *ret_offset)
{
	int64_t cnt;

	switch (pos->kind) {
	case POSITION_EARLIEST:
		*ret_offset = part_view(part)->start;
		return 0;
	case POSITION_NONE:
	case POSITION_LATEST:
		*ret_offset = part_view(part)->end;
		return 0;
	case POSITION_OFFSET:
		*ret_offset = pos->value;
		return 0;
	case POSITION_LAST_N:
		return part_back(rc, part, part_view(part)->end, pos->value, ret_offset, &cnt);
	case POSITION_TIME_MS:
		return part_offset_of_time(rc, part, pos->value, ret_offset);
	case POSITION_AGE_MS:
		break;
	}
	return -EINVAL;
}
