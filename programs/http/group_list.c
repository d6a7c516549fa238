/*
 * Lists the consumer groups of the cluster, or those of one topic.
 *
 * The file `list` of a group summarizes all groups of its coordinator (lib/protocol/group_list.h).
 * The gateway walks the names in groups/, and reads that file for each group that no earlier file
 * has covered. That takes one read per broker, and a group whose coordinator changes meanwhile is
 * neither missed nor listed twice.
 */
#include "programs/client/text.h"
#include "programs/http/calls.h"

#include "lib/base/array.h"
#include "lib/protocol/group_list.h"

#include <errno.h>
#include <unistd.h>

struct entry {
	struct word name;
	bool is_covered;
	size_t begin, len; /* of its summary in `summaries` */
};

struct listing {
	struct request *q;
	const char *topic; /* NULL for all topics */
	struct entry *entries;
	size_t cnt;
	struct buf summaries, unreadable;
	bool has_old_broker;
};

static int compare_names(struct word a, struct word b)
{
	return memcmp(a.text, b.text, MIN(a.len, b.len)) ?: (a.len > b.len) - (a.len < b.len);
}

static void cover(struct listing *l, struct word name, struct word summary)
{
	size_t i = ARRAY_SEARCH(k, 0, l->cnt, compare_names(l->entries[k].name, name) < 0);

	if (i == l->cnt || l->entries[i].is_covered || compare_names(l->entries[i].name, name))
		return;
	l->entries[i] = (struct entry){ l->entries[i].name, true, l->summaries.len, summary.len };
	buf_put(&l->summaries, summary.text, summary.len);
}

static bool read_list(struct listing *l, struct word group, struct refusal *r)
{
	struct buf text = { 0 };
	bool good = mount_read(&l->q->http->mount, &text, r, "groups/%.*s/" GROUP_LIST_FILE "%s%s",
			       (int)group.len, group.text, l->topic ? "@" : "", l->topic ?: "");
	struct word line;

	for (size_t pos = 0; good && text_line(&text, &pos, &line);) {
		const char *slash = memchr(line.text, '/', line.len);
		size_t len = slash ? (size_t)(slash - line.text) : 0;

		if (slash)
			cover(l, (struct word){ line.text, len },
			      (struct word){ slash + 1, line.len - len - 1 });
	}
	buf_fini(&text);
	return good;
}

/* ---- ONLY FOR AN UPGRADE FROM 0.4.0, whose brokers have no `list` ---- */

static void take_problems(struct scan *s, struct buf *out)
{
	struct scan_value value;

	for (scan_open(s, '['); scan_element(s) && scan_open(s, '{');) {
		while (scan_find(s, "name") && scan_value(s, &value)) {
			buf_put_str(out, out->len ? "," : "");
			word_put((struct word){ value.text, value.len }, out);
		}
	}
}

static void take_state(const struct buf *state, struct group_summary *sum)
{
	struct scan_value name, value;
	struct scan s;

	scan_init(&s, state->data, state->len);
	scan_open(&s, '{');
	while (scan_member(&s, &name)) {
		if (scan_is(&name, "members")) {
			for (scan_open(&s, '['); scan_element(&s) && scan_value(&s, &value);)
				sum->member_cnt++;
		} else if (scan_is(&name, "problems")) {
			take_problems(&s, &sum->problems);
		} else if (scan_value(&s, &value) && scan_is(&name, "state")) {
			sum->state = (struct word){ value.text, value.len };
		}
	}
}

static bool read_own_files(struct listing *l, struct entry *e, struct refusal *r)
{
	const struct mount *m = &l->q->http->mount;
	struct group_summary sum = { .name = e->name, .state = word_of("") };
	struct buf state = { 0 }, lag = { 0 };
	const int len = (int)e->name.len;

	if (mount_read(m, &lag, r, "groups/%.*s/lag", len, e->name.text) &&
	    (lag_sum_up(&lag, l->topic, &sum.lag) || !l->topic) &&
	    mount_read(m, &state, r, "groups/%.*s/state", len, e->name.text)) {
		take_state(&state, &sum);
		e->begin = l->summaries.len;
		group_summary_put(&sum, &l->summaries);
		e->len = l->summaries.len - e->begin;
	}
	buf_fini(&sum.problems);
	buf_fini(&state);
	buf_fini(&lag);
	return !r->status;
}

/* ---- The response ---- */

/* Finds the summary of a group, and of others on the way. A group may have been deleted since the
 * listing. A quarantined group fails with EIO, and is only named so that it does not hide others.
 */
static bool ask_about(struct listing *l, struct entry *e)
{
	struct refusal r = { 0 };

	if (l->q->user && mount_hides(&l->q->http->mount, "groups", e->name))
		return true;
	if (!l->has_old_broker && read_list(l, e->name, &r))
		return true;
	if (l->has_old_broker || r.err == ENOENT) {
		r = (struct refusal){ 0 };
		l->has_old_broker |= read_own_files(l, e, &r);
	}
	if (r.err == EHOSTUNREACH)
		return refuse(&l->q->refusal, r.err, "the group coordinator is unavailable");
	if (r.err == EIO) {
		buf_put_str(&l->unreadable, l->unreadable.len ? "," : "],\"unreadable\":[");
		word_put(e->name, &l->unreadable);
	} else if (r.status && r.err != ENOENT && r.err != ESTALE && r.err != EACCES) {
		l->q->refusal = r;
		return false;
	}
	return true;
}

static bool put_groups(struct listing *l, struct buf *out)
{
	const char *separator = "";

	buf_put_str(out, "{\"consumer_groups\":[");
	for (struct entry *e = l->entries; e < l->entries + l->cnt; e++) {
		if (!e->is_covered && !ask_about(l, e))
			return false;
		if (buf_err(&l->summaries) || buf_err(&l->unreadable))
			return refuse(&l->q->refusal, ENOMEM, "out of memory");
		if (!e->len)
			continue;
		buf_put_str(out, separator);
		buf_put(out, l->summaries.data + e->begin, e->len);
		separator = ",";
	}
	buf_put(out, l->unreadable.data, l->unreadable.len);
	buf_put_str(out, "]}\n");
	return true;
}

static bool list_groups(struct request *q, const char *topic, struct answer *a)
{
	struct listing l = { .q = q, .topic = topic };
	struct buf names = { 0 }, entries = { 0 };
	bool good = mount_list(&q->http->mount, &names, &q->refusal, "groups");
	struct entry e = { 0 };

	for (size_t pos = 0; good && text_line(&names, &pos, &e.name);)
		buf_put(&entries, &e, sizeof(e));
	if (buf_err(&entries))
		good = refuse(&q->refusal, ENOMEM, "out of memory");
	l.entries = (void *)entries.data;
	l.cnt = entries.len / sizeof(e);
	good = good && put_groups(&l, &a->body);
	buf_fini(&l.summaries);
	buf_fini(&l.unreadable);
	buf_fini(&entries);
	buf_fini(&names);
	return good;
}

bool call_group_list(struct request *q, struct answer *a)
{
	return list_groups(q, NULL, a);
}

bool call_topic_consumers(struct request *q, struct answer *a)
{
	return mount_permits(&q->http->mount, R_OK, &q->refusal, "topics/%s/status", q->name) &&
	       list_groups(q, q->name, a);
}
