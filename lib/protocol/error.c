#include "lib/protocol/error.h"

#include "lib/base/assert.h"

#include <errno.h>
#include <stdlib.h>

static const struct {
	int err;
	int error;
} errors[] = {
	{ ENOENT, ERROR_UNKNOWN_TOPIC_OR_PARTITION },
	{ ENOTDIR, ERROR_UNKNOWN_TOPIC_OR_PARTITION },
	{ ESTALE, ERROR_UNKNOWN_TOPIC_OR_PARTITION },
	{ EINVAL, ERROR_INVALID_RECORD },
	{ EBADMSG, ERROR_INVALID_RECORD },
	{ EMSGSIZE, ERROR_MESSAGE_TOO_LARGE },
	{ ERANGE, ERROR_OUT_OF_ORDER_SEQUENCE },
	{ EILSEQ, ERROR_OUT_OF_ORDER_SEQUENCE },
	{ ESRCH, ERROR_UNKNOWN_PRODUCER_ID },
	{ EIDRM, ERROR_INVALID_PRODUCER_EPOCH },
	{ EACCES, ERROR_TOPIC_AUTHORIZATION_FAILED },
	{ EPERM, ERROR_TOPIC_AUTHORIZATION_FAILED },
	{ EEXIST, ERROR_TOPIC_ALREADY_EXISTS },
	/* Clients retry after all of the following. */
	{ EROFS, ERROR_NOT_ENOUGH_REPLICAS },
	{ ENOSPC, ERROR_KAFKA_STORAGE },
	{ EDQUOT, ERROR_KAFKA_STORAGE },
	{ EIO, ERROR_KAFKA_STORAGE },
	{ ENOMEM, ERROR_NOT_LEADER },
	{ EMFILE, ERROR_NOT_LEADER },
	{ ENFILE, ERROR_NOT_LEADER },
	{ EAGAIN, ERROR_NOT_LEADER },
};

int error_of_errno(int err, int otherwise)
{
	for (size_t i = 0; i < ARRAY_CNT(errors); i++)
		if (errors[i].err == abs(err))
			return errors[i].error;
	return otherwise;
}
