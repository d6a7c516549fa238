#include "gateway/kafka/error.h"

#include "gateway/client/refusal.h"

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
	{ 0, ERROR_NOT_LEADER },
	{ ENOMEM, ERROR_NOT_LEADER },
	{ EMFILE, ERROR_NOT_LEADER },
	{ ENFILE, ERROR_NOT_LEADER },
	{ EAGAIN, ERROR_NOT_LEADER },
};

int error_of(int err)
{
	for (size_t i = 0; i < ARRAY_CNT(errors); i++)
		if (errors[i].err == abs(err))
			return errors[i].error;
	/* The mount died or the cluster did not respond. Consumers retry after this error, but they
	 * pass REQUEST_TIMED_OUT and UNKNOWN on to the application. */
	return refusal_outcome(err) == OUTCOME_UNKNOWN ? ERROR_NOT_LEADER : ERROR_UNKNOWN;
}

int error_of_change(int err)
{
	return err && refusal_outcome(err) != OUTCOME_NOT_DONE ? ERROR_REQUEST_TIMED_OUT
							       : error_of(err);
}

int error_of_group(int err)
{
	return abs(err) == EACCES || abs(err) == EPERM ? ERROR_GROUP_AUTHORIZATION_FAILED
						       : ERROR_COORDINATOR_NOT_AVAILABLE;
}
