/* Endpoints that start, follow and cancel the redrive of a dead-letter topic. */
#include "programs/http/calls.h"
#include "shared/client/text.h"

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

static void put_place(struct scan *s, const struct scan_value *partition,
		      const struct scan_value *offset, struct buf *out)
{
	uint64_t v[2];

	if (partition->text && offset->text && scan_uint(partition, PARTITION_CNT_MAX - 1, &v[0]) &&
	    scan_uint(offset, INT64_MAX - 1, &v[1]))
		buf_printf(out, " %llu %llu", (unsigned long long)v[0], (unsigned long long)v[1]);
	else if (partition->text || offset->text)
		scan_fail(s, "partition and offset must both be non-negative integers");
}

/* The name must stay one word of the command. */
static void put_name(struct scan *s, const char *option, const struct scan_value *v,
		     struct buf *out)
{
	struct buf name = {};

	if (v->type == SCAN_NULL)
		return;
	if (v->type == SCAN_STRING)
		scan_decode(v, &name);
	if (!name.len)
		scan_fail(s, "group and to must be names");
	buf_printf(out, " %s=", option);
	for (size_t i = 0; i < name.len; i++) {
		if (name.data[i] <= ' ' || name.data[i] == '%')
			buf_printf(out, "%%%02X", name.data[i]);
		else
			buf_put_u8(out, name.data[i]);
	}
	out->err = out->err ?: name.err;
	buf_fini(&name);
}

static void put_flag(struct scan *s, const char *word, const struct scan_value *v, struct buf *out)
{
	if (v->type == SCAN_BOOL && *v->text == 't')
		buf_printf(out, " %s", word);
	else if (v->type != SCAN_BOOL && v->type != SCAN_NULL)
		scan_fail(s, "all_groups and outdated must be true or false");
}

/* {}, or for example {"partition":0,"offset":7,"all_groups":true} */
bool call_redrive_start(struct request *q, struct answer *a)
{
	enum { PARTITION, OFFSET, GROUP, TO, ALL_GROUPS, OUTDATED, CNT };
	static const char *const names[CNT] = { "partition", "offset",	   "group",
						"to",	     "all_groups", "outdated" };
	struct buf command = {};
	struct scan_value v[CNT];
	struct scan s;
	bool good;

	scan_init(&s, q->body.data, q->body.len);
	buf_put_str(&command, "start");
	if (scan_fields(
		    &s, names, CNT,
		    "unknown field; expected partition, offset, group, to, all_groups or outdated",
		    v)) {
		put_place(&s, &v[PARTITION], &v[OFFSET], &command);
		put_name(&s, "group", &v[GROUP], &command);
		put_name(&s, "to", &v[TO], &command);
		put_flag(&s, "all-groups", &v[ALL_GROUPS], &command);
		put_flag(&s, "outdated", &v[OUTDATED], &command);
	}
	buf_put_u8(&command, '\0');
	if (!scan_end(&s))
		good = refuse_http(&q->refusal, 400, "invalid request body: %s", s.why);
	else if (buf_err(&command))
		good = refuse(&q->refusal, ENOMEM, "out of memory");
	else
		good = run_command(q, (const char *)command.data, a);
	buf_fini(&command);
	return good;
}

bool call_redrive_cancel(struct request *q, struct answer *a)
{
	return run_command(q, "cancel\n", a);
}
