/*
 * Lists the consumer groups of the cluster, or those of one topic.
 *
 * The file `list` of a group summarizes all groups of its coordinator (lib/protocol/group_list.h).
 * The gateway gets the name of one group in each shard, and reads that file for each shard that no
 * earlier file has covered. That takes one read per broker. If a shard moves meanwhile, its groups
 * are not missed, and sorting removes their duplicates.
 *
 * If that fails, the gateway reads the files of each group. That is necessary if one of the
 * named groups is quarantined or has just been deleted.
 */
#include "programs/http/calls.h"
#include "shared/client/text.h"

#include "lib/base/sort.h"
#include "lib/base/word_parse.h"
#include "lib/protocol/group_list.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

struct listing {
	struct request *q;
	const char *topic; /* NULL for all topics */
	struct buf lines;  /* NAME/SUMMARY */
};

/* ---- One read per broker ---- */

static uint64_t take_number(struct word *line)
{
	return word_uint(word_take_item(line, ' '));
}

static bool read_list(struct listing *l, struct word group, uint64_t shard_cnt, bool *is_covered,
		      struct refusal *r)
{
	struct buf text = { 0 };
	struct word shards;
	size_t pos = 0;
	bool good = mount_read(&l->q->http->mount, &text, r, "groups/%.*s/" GROUP_LIST_FILE "%s%s",
			       (int)group.len, group.text, l->topic ? "@" : "", l->topic ?: "") &&
		    text_line(&text, &pos, &shards) && take_number(&shards) == shard_cnt;

	while (good && shards.len)
		is_covered[take_number(&shards) % shard_cnt] = true;
	if (good)
		buf_put(&l->lines, text.data + pos, text.len - pos);
	buf_fini(&text);
	return good;
}

/* Returns false without an error if the groups were spread over more shards meanwhile. */
static bool read_lists(struct listing *l, struct refusal *r)
{
	struct buf text = { 0 };
	struct word line;
	size_t pos = 0;
	bool good = mount_read(&l->q->http->mount, &text, r, "cluster/" GROUP_SHARDS_FILE) &&
		    text_line(&text, &pos, &line);
	const uint64_t shard_cnt = good ? word_uint(line) : 0;
	bool *is_covered = shard_cnt ? calloc(shard_cnt, sizeof(*is_covered)) : NULL;

	for (good = is_covered; good && text_line(&text, &pos, &line);)
		if (!is_covered[take_number(&line) % shard_cnt])
			good = read_list(l, line, shard_cnt, is_covered, r);
	free(is_covered);
	buf_fini(&text);
	return good;
}

/* ---- Two reads per group ---- */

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
		/* Classic Kafka consumers follow, and replace, the member that stands for them. */
		if (scan_is(&name, "members") || scan_is(&name, "kafka_members")) {
			sum->member_cnt = 0;
			for (scan_open(&s, '['); scan_element(&s) && scan_value(&s, &value);)
				sum->member_cnt++;
		} else if (scan_is(&name, "problems")) {
			take_problems(&s, &sum->problems);
		} else if (scan_value(&s, &value) && scan_is(&name, "state")) {
			sum->state = (struct word){ value.text, value.len };
		}
	}
}

/* A quarantined group fails with EIO, and is only named so that it does not hide others. */
static void read_own_files(struct listing *l, struct word name, struct refusal *r)
{
	const struct mount *m = &l->q->http->mount;
	struct group_summary sum = { .name = name, .state = word_of("") };
	struct buf state = { 0 }, lag = { 0 };
	const int len = (int)name.len;

	if (mount_read(m, &lag, r, "groups/%.*s/lag", len, name.text) &&
	    (lag_sum_up(&lag, l->topic, &sum.lag) || !l->topic) &&
	    mount_read(m, &state, r, "groups/%.*s/state", len, name.text)) {
		take_state(&state, &sum);
		buf_printf(&l->lines, "%.*s/", len, name.text);
		group_summary_put(&sum, &l->lines);
		buf_put_u8(&l->lines, '\n');
	} else if (r->err == EIO) {
		buf_printf(&l->lines, "%.*s/\n", len, name.text);
	}
	buf_fini(&sum.problems);
	buf_fini(&state);
	buf_fini(&lag);
}

static bool read_each_group(struct listing *l, struct refusal *r)
{
	const struct mount *m = &l->q->http->mount;
	struct buf names = { 0 };
	struct word name;

	*r = (struct refusal){ 0 };
	buf_reset(&l->lines);
	mount_list(m, &names, r, "groups");
	for (size_t pos = 0; !r->status && text_line(&names, &pos, &name);) {
		if (l->q->user && mount_hides(m, "groups", name))
			continue;
		read_own_files(l, name, r);
		/* A group may have been deleted since the listing. */
		if (r->err == EIO || r->err == ENOENT || r->err == ESTALE || r->err == EACCES)
			*r = (struct refusal){ 0 };
	}
	buf_fini(&names);
	return !r->status;
}

/* ---- The response ---- */

struct entry {
	struct word name, summary;
};

static int order_entries(const void *a, const void *b)
{
	return word_compare(((const struct entry *)a)->name, ((const struct entry *)b)->name);
}

static void put_groups(const struct buf *lines, struct buf *out)
{
	struct buf entries = { 0 }, unreadable = { 0 };
	const char *separator = "";
	const struct entry *v;
	struct entry e;

	for (size_t pos = 0; text_line(lines, &pos, &e.summary);) {
		e.name = word_take_item(&e.summary, '/');
		buf_put(&entries, &e, sizeof(e));
	}
	buf_sort(&entries, sizeof(e), order_entries);
	v = (const void *)entries.data;
	buf_put_str(out, "{\"consumer_groups\":[");
	for (size_t i = 0; i < entries.len / sizeof(e); i++) {
		if (i && !order_entries(&v[i - 1], &v[i]))
			continue;
		if (v[i].summary.len) {
			buf_put_str(out, separator);
			buf_put(out, v[i].summary.text, v[i].summary.len);
			separator = ",";
		} else {
			buf_put_str(&unreadable, unreadable.len ? "," : "],\"unreadable\":[");
			word_put(v[i].name, &unreadable);
		}
	}
	buf_put(out, unreadable.data, unreadable.len);
	buf_put_str(out, "]}\n");
	out->err = out->err ?: buf_err(lines) ?: buf_err(&entries) ?: buf_err(&unreadable);
	buf_fini(&unreadable);
	buf_fini(&entries);
}

static bool list_groups(struct request *q, const char *topic, struct answer *a)
{
	struct listing l = { .q = q, .topic = topic };
	struct refusal r = { 0 };
	const bool good = read_lists(&l, &r) || (r.err != EHOSTUNREACH && read_each_group(&l, &r));

	if (good)
		put_groups(&l.lines, &a->body);
	else if (r.err == EHOSTUNREACH)
		refuse(&q->refusal, r.err, "the group coordinator is unavailable");
	else
		q->refusal = r;
	buf_fini(&l.lines);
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
