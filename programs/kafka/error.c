#include "programs/kafka/error.h"

#include <errno.h>
#include <stdlib.h>

int error_of_group(int err)
{
	/* Kafka does not find a group of another type. */
	if (abs(err) == EMEDIUMTYPE)
		return ERROR_GROUP_ID_NOT_FOUND;
	return abs(err) == EACCES || abs(err) == EPERM ? ERROR_GROUP_AUTHORIZATION_FAILED
						       : ERROR_COORDINATOR_NOT_AVAILABLE;
}
