#include "programs/kafka/error.h"

#include "programs/client/refusal.h"

#include <errno.h>
#include <stdlib.h>

int error_of(int err)
{
	/* The mount died or the cluster did not respond. Consumers retry after NOT_LEADER, but they
	 * pass REQUEST_TIMED_OUT and UNKNOWN on to the application. */
	return error_of_errno(err, !err || refusal_outcome(err) == OUTCOME_UNKNOWN
					   ? ERROR_NOT_LEADER
					   : ERROR_UNKNOWN);
}

int error_of_change(int err)
{
	return err && refusal_outcome(err) != OUTCOME_NOT_DONE ? ERROR_REQUEST_TIMED_OUT
							       : error_of(err);
}

int error_of_group(int err)
{
	/* Kafka does not find a group of another type. */
	if (abs(err) == EMEDIUMTYPE)
		return ERROR_GROUP_ID_NOT_FOUND;
	return abs(err) == EACCES || abs(err) == EPERM ? ERROR_GROUP_AUTHORIZATION_FAILED
						       : ERROR_COORDINATOR_NOT_AVAILABLE;
}
