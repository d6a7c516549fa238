/* Endpoints for work in progress: partition moves, broker changes and open transactions. */
#include "programs/client/text.h"
#include "programs/http/calls.h"

#include "lib/base/limits.h"
#include "lib/base/name.h"

#include <errno.h>

/* ---- cluster/control ---- */

/* Appends "DONE of TOTAL" as two fields. */
static void put_progress(struct word rest, struct buf *out)
{
	struct word done = { 0 }, total = { 0 };

	text_word(&rest, &done);
	text_word(&rest, &total);
	text_word(&rest, &total);
	buf_printf(out, ",\"done\":%llu,\"total\":%llu", (unsigned long long)word_uint(done),
		   (unsigned long long)word_uint(total));
}

/* "ID@HOST:PORT [refused: REASON]" */
static void put_addition(struct word broker, struct word rest, struct buf *out)
{
	const char *at = memchr(broker.text, '@', broker.len);
	size_t len = at ? (size_t)(at - broker.text) : 0;
	struct word refused;

	buf_printf(out, ",\"broker\":%llu,\"address\":",
		   (unsigned long long)word_uint((struct word){ broker.text, len }));
	word_put((struct word){ broker.text + len + 1, broker.len - len - 1 }, out);
	if (text_word(&rest, &refused) && rest.len) {
		buf_put_str(out, ",\"error\":");
		word_put((struct word){ rest.text + 1, rest.len - 1 }, out);
	}
}

static void put_operation(struct word line, struct buf *out)
{
	struct word type, subject = { 0 }, partition, replicas;

	if (!text_word(&line, &type) ||
	    (!word_is(type, "rebalance") && !text_word(&line, &subject)))
		return;
	buf_put_str(out, out->data[out->len - 1] == '[' ? "{\"type\":" : ",{\"type\":");
	word_put(type, out);
	if (word_is(type, "add")) {
		put_addition(subject, line, out);
	} else if (word_is(type, "rebalance")) {
		put_progress(line, out);
	} else if (word_is(type, "drain")) {
		buf_printf(out, ",\"broker\":%llu", (unsigned long long)word_uint(subject));
		put_progress(line, out);
	} else if (word_is(type, "reassign") && text_word(&line, &partition) &&
		   text_word(&line, &replicas)) {
		buf_put_str(out, ",\"topic\":");
		word_put(subject, out);
		buf_printf(out, ",\"partition\":%llu,\"replicas\":[%.*s]",
			   (unsigned long long)word_uint(partition), (int)replicas.len,
			   replicas.text);
		put_progress(line, out);
	}
	buf_put_u8(out, '}');
}

bool call_operation_list(struct request *q, struct answer *a)
{
	struct buf text = { 0 };
	struct word line;
	bool good = mount_read(&q->http->mount, &text, &q->refusal, "cluster/control");

	buf_put_str(&a->body, "{\"operations\":[");
	for (size_t pos = 0; good && !buf_err(&a->body) && text_line(&text, &pos, &line);)
		put_operation(line, &a->body);
	buf_put_str(&a->body, "]}\n");
	buf_fini(&text);
	return good;
}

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
	struct scan s;

	scan_init(&s, q->body.data, q->body.len);
	for (scan_open(&s, '{'); scan_member(&s, &name);) {
		if (scan_is(&name, "replicas"))
			take_replicas(&s, &replicas);
		else if (!scan_is(&name, "partition"))
			scan_fail(&s, "unknown field; expected partition or replicas");
		else if (scan_value(&s, &v) && !scan_uint(&v, PARTITION_CNT_MAX - 1, &partition))
			scan_fail(&s, "partition must be a valid partition number");
	}
	if (scan_end(&s) && (partition == UINT64_MAX || !replicas.len))
		scan_fail(&s, "partition and replicas are required");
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
	good = take_reassignment(q, &command) &&
	       mount_write(&q->http->mount, &command, &q->refusal, "cluster/control");
	a->status = 204;
	buf_fini(&command);
	return good;
}

/* ---- Transactions ---- */

static bool is_unfinished(const struct buf *state)
{
	struct scan_value name, value;
	struct scan s;

	scan_init(&s, state->data, state->len);
	for (scan_open(&s, '{'); scan_member(&s, &name) && scan_value(&s, &value);)
		if (scan_is(&name, "state"))
			return !scan_is(&value, "none");
	return false;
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
