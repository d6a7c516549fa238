/* Endpoints for work in progress: partition moves and open transactions. */
#include "programs/http/calls.h"
#include "shared/client/text.h"

#include "lib/base/limits.h"
#include "lib/base/name.h"

#include <errno.h>

/* ---- Reassignments ---- */

/* Converts an array of node IDs to "1,2,3". */
static void take_replicas(struct scan *s, struct buf *out)
{
	struct scan_value v;
	uint64_t node;

	buf_reset(out);
	scan_open(s, '[');
	for (unsigned cnt = 0; scan_element(s) && scan_value(s, &v); cnt++) {
		if (cnt == FACTOR_MAX)
			scan_fail(s, "replicas has too many brokers");
		else if (!scan_uint(&v, UINT32_MAX, &node))
			scan_fail(s, "replicas must be an array of node IDs");
		else
			buf_printf(out, "%s%llu", cnt ? "," : "", (unsigned long long)node);
	}
}

/* Converts {"partition":0,"replicas":[2,3]} to a command. */
static bool take_reassignment(struct request *q, struct buf *out)
{
	uint64_t partition = UINT64_MAX;
	struct scan_value name, v;
	struct buf replicas = { 0 };
	bool cancels = false;
	struct scan s;

	scan_init(&s, q->body.data, q->body.len);
	for (scan_open(&s, '{'); scan_member(&s, &name);) {
		if (scan_is(&name, "replicas"))
			take_replicas(&s, &replicas);
		else if (scan_is(&name, "cancel"))
			cancels = scan_value(&s, &v) && v.type == SCAN_BOOL && *v.text == 't';
		else if (!scan_is(&name, "partition"))
			scan_fail(&s, "unknown field; expected partition, replicas or cancel");
		else if (scan_value(&s, &v) && !scan_uint(&v, PARTITION_CNT_MAX - 1, &partition))
			scan_fail(&s, "partition must be a valid partition number");
	}
	if (scan_end(&s) && (partition == UINT64_MAX || !replicas.len != cancels))
		scan_fail(&s, "partition and either replicas or cancel are required");
	if (cancels)
		buf_put_str(&replicas, "cancel");
	buf_printf(out, "reassign %s %llu ", q->name, (unsigned long long)partition);
	buf_put(out, replicas.data, replicas.len);
	buf_put_u8(out, '\n');
	if (buf_err(&replicas))
		out->err = buf_err(&replicas);
	buf_fini(&replicas);
	if (buf_err(out))
		return refuse(&q->refusal, ENOMEM, "not enough memory for the reassignment");
	return !s.why || refuse_http(&q->refusal, 400, "invalid request body: %s", s.why);
}

bool call_reassign(struct request *q, struct answer *a)
{
	struct buf command = { 0 };
	bool good;

	/* The name becomes a word of a command. */
	if (topic_name_check(q->name))
		return refuse_http(&q->refusal, 400, "invalid topic name");
	good = take_reassignment(q, &command) && cluster_put_condition(q, &command) &&
	       mount_write(&q->http->mount, &command, &q->refusal, "cluster/control");
	a->status = 204;
	buf_fini(&command);
	return good;
}

/* ---- Transactions ---- */

static bool is_unfinished(const struct buf *state)
{
	struct scan_value value;
	struct scan s;

	scan_init(&s, state->data, state->len);
	return scan_open(&s, '{') && scan_find(&s, "state") && scan_value(&s, &value) &&
	       !scan_is(&value, "none");
}

bool call_transaction_list(struct request *q, struct answer *a)
{
	const struct mount *m = &q->http->mount;
	struct buf names = { 0 }, state = { 0 };
	bool good = mount_list(m, &names, &q->refusal, "transactions");
	const char *comma = "";
	struct word id;

	buf_put_str(&a->body, "{\"transactions\":[");
	for (size_t pos = 0; good && text_line(&names, &pos, &id);) {
		struct refusal r = { 0 };

		if (q->user && mount_hides(m, "transactions", id))
			continue;
		buf_reset(&state);
		if (!mount_read(m, &state, &r, "transactions/%.*s/state", (int)id.len, id.text)) {
			/* Skip an ID that was just deleted, or that the user may not read. */
			good = r.err == ENOENT || r.err == EACCES;
			if (!good)
				q->refusal = r;
		} else if (is_unfinished(&state)) {
			buf_put_str(&a->body, comma);
			buf_put(&a->body, state.data, state.len - 1);
			comma = ",";
		}
	}
	buf_put_str(&a->body, "]}\n");
	buf_fini(&names);
	buf_fini(&state);
	return good;
}
