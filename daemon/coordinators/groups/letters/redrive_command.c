/*
 * Writes to a topic's file `redrive`; see redrive_impl.h.
 *
 *   start                     sends all unmarked dead letters up to the current ends
 *   start PARTITION OFFSET    sends one, and returns when it is sent
 *   cancel                    ends the run after its current step
 *
 * Both forms of `start` take the words group=GROUP, to=TOPIC, all-groups and outdated.
 *
 * A request gets the ends of the partitions, checks the dead letters, creates the group if there is
 * none, and then stores the run. It holds no pointer to the group, and looks it up in each round.
 * The group's own permissions do not apply: its marks follow from what the caller may send.
 */
#include "daemon/coordinators/groups/letters/redrive_impl.h"

#include "lib/base/name.h"
#include "lib/base/word_parse.h"

#include <errno.h>
#include <stdlib.h>

/* One user's share of the requests and jobs. A job holds the records of one step. */
#define REDRIVE_CNT_MAX 16U
#define USAGE                                                                                      \
	"usage: start [PARTITION OFFSET] [group=GROUP] [all-groups | to=TOPIC] [outdated], or "    \
	"cancel"

struct start_line {
	struct redrive_options options;
	struct redrive_range only; /* if is_single */
	bool is_single, allows_all_groups;
};

struct request {
	struct list link;
	struct coordinator *c;
	struct be_topic *topic; /* a reference */
	struct completion *token;
	struct redrive_run run; /* its ID is the one that it would get */
	uint32_t uid;
	bool is_single, allows_all_groups;
	char sole_group[GROUP_NAME_MAX + 1];
	struct redrive_audience audience;
	struct part_cursor source;
	struct marks marks;
	struct buf headers;

	uint32_t opened_cnt;	   /* the ranges that have their end */
	uint32_t checked_cnt;	   /* the ranges before `next` */
	int64_t next;		   /* the offset to check */
	bool has_sendable;	   /* of the dead letters so far */
	int first_err;		   /* of those that are not; run.error has the reason */
	struct completion created; /* of the group; its callback is set while it is awaited */
	int create_err;
	struct be_why create_why;
};

/* ---- The check ---- */

/* Ends each range at the end of its partition. */
static int find_ends(struct request *q, struct be_why *why)
{
	for (; q->opened_cnt < q->run.range_cnt; q->opened_cnt++) {
		struct redrive_range *range = &q->run.ranges[q->opened_cnt];
		struct part_reading got;

		part_cursor_seek(&q->source, q->topic->parts[range->partition], 0, INT64_MAX);
		if (part_cursor_open(&q->source, &got) != READ_END) {
			*why = got.why;
			return got.err;
		}
		range->to = MIN(range->to, part_view(q->source.part)->end);
	}
	return 0;
}

static int check_record(struct request *q, const struct record *rec, struct be_why *why)
{
	struct redrive_target to;
	int err = redrive_find_target(q->c, &q->run, q->sole_group, rec, &q->headers, &to, why);

	if (!err && to.is_origin && !q->allows_all_groups)
		err = redrive_audience_add(&q->audience, to.part->topic, to.origin.group);
	if (err == -ESRCH && q->is_single)
		return why_fail(why, -EINVAL, "the dead letter does not belong to that group");
	if (err == -ENOMSG && q->is_single)
		return why_fail(why, -EINVAL, "the record has no valid header dlq.topic");
	if (err == -ENOMSG || err == -ESRCH)
		return 0;
	if (err == -EACCES || err == -ENOMEM)
		return err;
	q->run.total++;
	q->has_sendable |= !err;
	q->first_err = q->first_err ?: err;
	if (err)
		redrive_note_error(&q->run, q->source.part->number, rec->offset, why->text);
	return 0;
}

/* Checks the unmarked records of the current range, as far as the budget allows. */
static int check_range(struct request *q, const struct coord_group *g, int64_t *budget,
		       struct be_why *why)
{
	const struct redrive_range *range = &q->run.ranges[q->checked_cnt];
	struct be_partition *p = q->topic->parts[range->partition];
	int err = redrive_get_marks(g, p, &q->marks);

	while (!err && *budget > 0) {
		const int64_t offset = marks_skip(&q->marks, MAX(q->next, range->from));
		enum part_result result;
		struct part_reading got;

		part_cursor_seek(&q->source, p, offset, range->to);
		result = part_cursor_next(&q->source, &got);
		*budget -= COMMIT_READ_COST + (got.batch ? got.batch->head.plain_len : 0);
		if (got.err) {
			*why = got.why;
			return got.err;
		}
		if (q->is_single && offset == range->from && result != READ_RECORDS)
			return why_fail(why, -ENOENT, "%s %u has no record at offset %lld",
					q->topic->name, p->number, (long long)offset);
		q->next = result == READ_END ? 0 : got.to;
		q->checked_cnt += result == READ_END;
		if (result == READ_END)
			break;
		for (uint32_t i = 0; !err && i < got.cnt; i++)
			if (marks_skip(&q->marks, got.recs[i].offset) == got.recs[i].offset)
				err = check_record(q, &got.recs[i], why);
	}
	return err;
}

static int check_letters(struct request *q, const struct coord_group *g, struct be_why *why)
{
	const uint64_t id = g && g->redrive ? g->redrive->run.id + 1 : 1;
	int64_t budget = REDRIVE_ROUND_BYTES;
	int err = find_ends(q, why);

	/* Another run started first, and may have sent some of the dead letters. */
	if (q->run.id != id) {
		q->run.id = id;
		q->run.total = q->checked_cnt = 0;
		q->next = q->first_err = 0;
		q->has_sendable = false;
		buf_fini(&q->audience.targets);
		q->audience = (struct redrive_audience){};
		*q->run.error = '\0';
	}
	while (!err && q->checked_cnt < q->run.range_cnt) {
		if (budget <= 0) {
			host_wake(q->c->host);
			return -EAGAIN;
		}
		err = check_range(q, g, &budget, why);
	}
	return err;
}

/* ---- The start ---- */

static void on_created(struct completion *token, int err, const struct be_why *why)
{
	struct request *q = CONTAINER_OF(token, struct request, created);

	q->created.done = NULL;
	q->create_err = err;
	q->create_why = why ? *why : (struct be_why){};
	host_wake(q->c->host);
}

static bool may_create(const struct request *q)
{
	return !q->create_err || q->create_err == -EEXIST || q->create_err == -EAGAIN;
}

/* The group belongs to the topic's owner, so the first caller gains nothing over the others. */
static int create_group(struct request *q, struct be_why *why)
{
	const struct be_caller owner = { .uid = q->topic->uid, .gid = q->topic->gid };
	struct host *host = q->c->host;
	char name[GROUP_NAME_MAX + 1];

	redrive_group_name(q->topic, name);
	if (may_create(q)) {
		q->created.done = on_created;
		q->create_err = be_group_create(host, name, &owner, q->topic->mode & 0755,
						&q->created, &q->create_why);
	}
	if (q->create_err == -EINPROGRESS)
		return -EAGAIN;
	q->created.done = NULL;
	if (!may_create(q))
		return why_fail(why, q->create_err, "cannot create the group %.128s: %.240s", name,
				q->create_why.text);
	/* Another request is creating it. */
	timers_wake_at(&host->timers, host_round_ms(host) + BACKOFF_SHORT_MS);
	return -EAGAIN;
}

/* Moves the run to the group. Returns -EINPROGRESS if it has passed the token on. */
static int start_run(struct request *q, struct coord_group *g, struct be_why *why)
{
	struct coord_redrive *r = calloc(1, sizeof(*r));
	struct redrive_job *j = r && q->has_sendable ? redrive_job_new(g, q->topic, q->uid) : NULL;
	int err = j || (r && !q->has_sendable) ? 0 : -ENOMEM;

	q->run.started_ms = q->c->host->now_ms;
	q->run.state = j ? REDRIVE_RUNNING : REDRIVE_FINISHED;
	if (j)
		j->step.run_id = q->run.id;
	else
		q->run.range_cnt = 0;
	if (!err)
		err = redrive_write(g, &q->run, &(struct redrive_step){ .run_id = q->run.id },
				    false, NULL);
	if (err) {
		redrive_job_free(j);
		free(r);
		return why_fail(why, err, "cannot store the redrive: %s", log_errno_name(err));
	}
	LOG_AT(LOG_INFO, q->topic->name, 0, "user %u redrives %llu dead letters", q->uid,
	       (unsigned long long)q->run.total);
	redrive_forget(g, 0);
	*r = (struct coord_redrive){ .run = q->run, .job = j };
	q->run = (struct redrive_run){};
	g->redrive = r;
	coord_sync(g);
	if (!q->is_single || !j)
		return coord_keep(q->c, g, q->token);
	j->token = q->token;
	return -EINPROGRESS;
}

static int check_group(const struct coord_group *g, struct be_why *why)
{
	if (redrive_is_running(g))
		return why_fail(why, -EBUSY, "a redrive of this topic is already running");
	if (g->be.is_queue || group_member_cnt(g->core))
		return why_fail(why, -EBUSY, "the group %s must not have members or be a queue",
				g->be.name);
	return 0;
}

/* A repeated command leaves the result of the first one in place. */
static bool repeats_last_run(const struct request *q, const struct coord_group *g)
{
	const struct redrive_run *last = g && g->redrive ? &g->redrive->run : NULL;

	return last && last->state == REDRIVE_FINISHED && !last->outdated_cnt &&
	       !memcmp(last->topic_id, q->topic->id, 16) &&
	       !strcmp(last->options.group, q->run.options.group) &&
	       !strcmp(last->options.to, q->run.options.to);
}

/* Returns -EAGAIN while the request continues. */
static int advance(struct request *q, struct be_why *why)
{
	struct coord_group *g = redrive_group(q->c, q->topic);
	int err;

	if (q->created.done)
		return -EAGAIN;
	if (topic_is_gone(q->topic))
		return why_fail(why, -ESTALE, "the topic was deleted");
	err = redrive_refuse_away(q->c, q->topic, why) ?: g ? check_group(g, why) : 0;
	if (!err)
		err = part_cursor_is_waiting(&q->source) ? -EAGAIN : check_letters(q, g, why);
	if (err)
		return err;
	if (!q->has_sendable && (q->first_err || q->is_single || repeats_last_run(q, g)))
		return why_fail(why, q->first_err, "%s", q->run.error);
	err = redrive_audience_check(q->c, &q->audience, why);
	if (err)
		return err;
	if (!g)
		return create_group(q, why);
	return coord_check_growth(q->c, g, q->run.range_cnt * sizeof(struct group_offset), why)
		       ?: start_run(q, g, why);
}

static void request_free(struct request *q)
{
	list_remove(&q->link);
	part_cursor_cancel(&q->source);
	tally_subtract(&q->c->redrive_owners, q->uid, 1);
	host_topic_unref(q->c->host, q->topic);
	redrive_run_fini(&q->run);
	marks_fini(&q->marks);
	buf_fini(&q->headers);
	buf_fini(&q->audience.targets);
	free(q);
}

struct redrive_audience *redrive_find_audience(struct coordinator *c, uint64_t id)
{
	LIST_FOREACH(pos, &c->redrive_requests)
		if (LIST_ENTRY(pos, struct request, link)->audience.id == id)
			return &LIST_ENTRY(pos, struct request, link)->audience;
	return NULL;
}

void redrives_step(struct coordinator *c)
{
	LIST_FOREACH_SAFE(pos, tmp, &c->redrive_requests) {
		struct request *q = LIST_ENTRY(pos, struct request, link);
		struct completion *token = q->token;
		struct be_why why = {};
		int err = advance(q, &why);

		if (err == -EAGAIN)
			continue;
		request_free(q);
		if (err != -EINPROGRESS)
			complete(token, err, &why);
	}
	redrive_jobs_step(c);
}

void redrives_free(struct coordinator *c)
{
	LIST_FOREACH_SAFE(pos, tmp, &c->redrive_requests)
		request_free(LIST_ENTRY(pos, struct request, link));
	for (uint32_t i = 0; i < c->group_cnt; i++)
		redrive_forget(c->groups[i], 0);
	tally_fini(&c->redrive_owners);
}

/* ---- Commands ---- */

static void on_source_due(struct part_cursor *cursor)
{
	host_wake(CONTAINER_OF(cursor, struct request, source)->c->host);
}

static int start(struct coordinator *c, struct be_topic *t, const struct be_caller *caller,
		 const struct start_line *cmd, struct completion *token, struct be_why *why)
{
	const struct redrive_range *only = cmd->is_single ? &cmd->only : NULL;
	struct request *q;
	int err;

	if (!tally_has_room(&c->redrive_owners, caller->uid, 1, REDRIVE_CNT_MAX))
		return why_fail(why, -EBUSY, "too many redrives are running; try again later");
	q = malloc(sizeof(*q));
	if (!q)
		return -ENOMEM;
	*q = (struct request){ .c = c,
			       .topic = t,
			       .token = token,
			       .uid = caller->uid,
			       .is_single = only,
			       .allows_all_groups = cmd->allows_all_groups,
			       .run.options = cmd->options };
	redrive_sole_group(c, t, q->sole_group);
	memcpy(q->run.topic_id, t->id, 16);
	topic_ref(t);
	part_cursor_init(&q->source, CURSOR_TO_COMMITTED, on_source_due);
	list_put(&c->redrive_requests, &q->link);
	tally_add(&c->redrive_owners, q->uid, 1);
	q->run.who = (struct identity){ .uid = caller->uid, .gid = caller->gid };
	q->run.range_cnt = only ? 1 : t->part_cnt;
	q->run.ranges = calloc(q->run.range_cnt, sizeof(*q->run.ranges));
	err = q->run.ranges ? session_groups(caller->pid, &q->run.who.groups, &q->run.who.group_cnt)
			    : -ENOMEM;
	for (uint32_t i = 0; !err && i < q->run.range_cnt; i++)
		q->run.ranges[i] = only ? *only : (struct redrive_range){ i, 0, INT64_MAX };
	if (err)
		request_free(q);
	host_wake(c->host);
	return err ?: -EINPROGRESS;
}

static int cancel(struct coordinator *c, const struct be_topic *t, const struct be_caller *caller,
		  struct completion *token, struct be_why *why)
{
	struct coord_group *g = redrive_group(c, t);
	struct coord_redrive *r = g ? g->redrive : NULL;
	struct redrive_run canceled;
	int err;

	if (!r || !r->job || r->job->topic != t)
		return 0;
	if (caller->uid != r->run.who.uid &&
	    host_check_caller(c->host, caller, ACL_OBJECT(ACL_TOPIC, t), ACL_ALTER, MAY_OWN, why))
		return -EACCES;
	canceled = r->run;
	canceled.state = REDRIVE_CANCELING;
	err = redrive_write(g, &canceled, &r->job->step, r->job->phase == PHASE_DECIDED, NULL);
	if (err)
		return why_fail(why, err, "cannot store the cancellation: %s", log_errno_name(err));
	r->run.state = REDRIVE_CANCELING;
	r->job->due_ms = 0;
	host_wake(c->host);
	coord_sync(g);
	return coord_keep(c, g, token);
}

static struct word take_word(struct word *line)
{
	*line = word_trim(*line, " ");
	return word_take_item(line, ' ');
}

/* A group's name can have spaces, which the command spells as %20. */
static bool parse_group(struct word w, char ret[GROUP_NAME_MAX + 1])
{
	size_t len = 0;

	while (w.len && *w.text && len < GROUP_NAME_MAX) {
		if (word_take_prefix(&w, "%20")) {
			ret[len++] = ' ';
		} else if (word_take_prefix(&w, "%25")) {
			ret[len++] = '%';
		} else {
			ret[len++] = *w.text++;
			w.len--;
		}
	}
	ret[len] = '\0';
	return !w.len && !group_name_check(ret);
}

static bool parse_word(struct word w, struct start_line *cmd)
{
	struct redrive_options *o = &cmd->options;

	if (word_is(w, "all-groups"))
		return cmd->allows_all_groups = true;
	if (word_is(w, "outdated"))
		return o->sends_outdated = true;
	if (!*o->group && word_take_prefix(&w, "group="))
		return parse_group(w, o->group);
	if (*o->to || !word_take_prefix(&w, "to=") || topic_name_check_len(w.text, w.len))
		return false;
	snprintf(o->to, sizeof(o->to), "%.*s", (int)w.len, w.text);
	return true;
}

static int parse_start(struct word line, const struct be_topic *t, struct start_line *ret,
		       struct be_why *why)
{
	struct word w = take_word(&line);
	uint64_t partition, offset;

	ret->is_single = !word_parse_uint(w, UINT32_MAX, &partition);
	if (ret->is_single) {
		if (word_parse_uint(take_word(&line), INT64_MAX - 1, &offset))
			return why_fail(why, -EINVAL, USAGE);
		if (partition >= t->part_cnt)
			return why_fail(why, -ENOENT, "%s has no partition %llu", t->name,
					(unsigned long long)partition);
		ret->only = (struct redrive_range){ (uint32_t)partition, (int64_t)offset,
						    (int64_t)offset + 1 };
		w = take_word(&line);
	}
	for (; w.len; w = take_word(&line))
		if (!parse_word(w, ret))
			return why_fail(why, -EINVAL, USAGE);
	return 0;
}

static int check_options(struct coordinator *c, const struct be_topic *t,
			 const struct redrive_options *o, struct be_why *why)
{
	if ((*o->group || *o->to) &&
	    metadata_version(host_metadata(c->host)) < SINCE_REDRIVE_OPTIONS)
		return why_fail(why, -EOPNOTSUPP, "group= and to= require a finalized upgrade");
	if (!strcmp(o->to, t->name))
		return why_fail(why, -EINVAL, "dead letters cannot be redriven to their own topic");
	if (*o->to && !host_topic_find(c->host, o->to))
		return why_fail(why, -ENOENT, "topic \"%s\" does not exist", o->to);
	return 0;
}

int be_redrive_write(struct host *host, struct be_topic *t, const struct be_caller *caller,
		     struct word text, struct completion *token, struct be_why *why)
{
	struct word line = word_trim(word_skip_bom(text), WORD_SPACES);
	const struct word verb = take_word(&line);
	struct coordinator *c = host->groups;
	struct start_line cmd = {};
	int err = coord_check_caller(c, caller, t, ACL_READ, why) ?: redrive_refuse_away(c, t, why);

	if (err || !verb.len)
		return err;
	if (word_is(verb, "cancel") && !line.len)
		return cancel(c, t, caller, token, why);
	if (!word_is(verb, "start"))
		return why_fail(why, -EINVAL, USAGE);
	return parse_start(line, t, &cmd, why) ?: check_options(c, t, &cmd.options, why)
						?: start(c, t, caller, &cmd, token, why);
}
