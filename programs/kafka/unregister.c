/* UnregisterBroker is `remove` in cluster/control, with the same checks. */
#include "programs/kafka/call.h"

#include <errno.h>

static int error_of_removal(int err)
{
	if (err == EACCES || err == EPERM)
		return ERROR_CLUSTER_AUTHORIZATION_FAILED;
	if (err == ENOENT)
		return ERROR_BROKER_ID_NOT_REGISTERED;
	/* The client retries only after a timeout. */
	return refusal_outcome(err) == OUTCOME_NOT_DONE ? ERROR_INVALID_REQUEST
							: ERROR_REQUEST_TIMED_OUT;
}

void call_unregister_broker(struct call *q)
{
	int32_t node = in_i32(q);
	struct refusal r = { 0 };
	struct buf line = { 0 };
	int error = ERROR_NONE;

	if (q->in.err)
		return;
	buf_printf(&line, "remove %d\n", node);
	if (node <= 0) {
		refuse(&r, ENOENT, "there is no broker %d", node);
		error = ERROR_BROKER_ID_NOT_REGISTERED;
	} else if (!mount_write(&client_of(q)->kafka->mount, &line, &r, "cluster/control")) {
		error = error_of_removal(r.err);
	}
	buf_fini(&line);
	out_i32(q, 0); /* throttle time */
	out_error(q, error);
	out_str(q, error ? r.detail : NULL);
	out_tags(q);
}
