/* Endpoints that start, follow and cancel the redrive of a dead-letter topic. */
#include "programs/client/text.h"
#include "programs/http/calls.h"

#include "lib/base/limits.h"

#include <errno.h>
#include <stdio.h>

bool call_redrive_get(struct request *q, struct answer *a)
{
	return mount_read(&q->http->mount, &a->body, &q->refusal, "topics/%s/redrive", q->name);
}

/* Responds with the status. The command has taken effect even if that fails. */
static bool run_command(struct request *q, const char *command, struct answer *a)
{
	if (mount_write_str(&q->http->mount, command, &q->refusal, "topics/%s/redrive", q->name))
		return call_redrive_get(q, a) || refusal_set_done(&q->refusal);
	/* The redrive of one record was canceled, or has failed after its check. */
	if (q->refusal.err == ECANCELED)
		q->refusal.status = 409;
	return false;
}

/* {} or {"partition":0,"offset":7} */
bool call_redrive_start(struct request *q, struct answer *a)
{
	enum { PARTITION, OFFSET, CNT };
	static const char *const names[CNT] = { "partition", "offset" };
	char command[64] = "start\n";
	uint64_t partition, offset;
	struct scan_value v[CNT];
	struct scan s;

	scan_init(&s, q->body.data, q->body.len);
	if (scan_fields(&s, names, CNT, "unknown field; expected partition or offset", v) &&
	    (v[PARTITION].text || v[OFFSET].text)) {
		if (v[PARTITION].text && v[OFFSET].text &&
		    scan_uint(&v[PARTITION], PARTITION_CNT_MAX - 1, &partition) &&
		    scan_uint(&v[OFFSET], INT64_MAX - 1, &offset))
			snprintf(command, sizeof(command), "start %llu %llu\n",
				 (unsigned long long)partition, (unsigned long long)offset);
		else
			scan_fail(&s, "partition and offset must both be non-negative integers");
	}
	if (!scan_end(&s))
		return refuse_http(&q->refusal, 400, "invalid request body: %s", s.why);
	return run_command(q, command, a);
}

bool call_redrive_cancel(struct request *q, struct answer *a)
{
	return run_command(q, "cancel\n", a);
}
