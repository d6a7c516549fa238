/*
 * The commits of `topicfs pipe`. A commit is a compare-and-swap of the group's offsets:
 * pipe_verify() compares, and the transaction fails if the generation has changed since then.
 */
#include "lib/base/word_parse.h"
#include "programs/cli/pipe_impl.h"
#include "programs/cli/work_commit.h"
#include "shared/client/text.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>

/* The metadata of an offset after dead letters, followed by the number of bad records in a row. */
#define FAILURES_PREFIX "pipe.failures="

/* ---- Membership ---- */

/* Enters the value of an object's field. The scan must be just before the object. */
static bool find_field(struct scan *s, const char *field)
{
	return scan_open(s, '{') && scan_find(s, field);
}

static bool read_member(struct pipe *p, const char *member)
{
	buf_reset(&p->text);
	return mount_read(p->mount, &p->text, &p->refusal, "groups/%s/members/%s",
			  p->options->group, member);
}

static bool list_members(struct pipe *p, struct buf *out)
{
	char path[PIPE_NAME_LEN + 32];

	snprintf(path, sizeof(path), "groups/%s/members", p->options->group);
	return mount_list(p->mount, out, &p->refusal, path);
}

static bool has_line(const struct buf *text, struct word wanted)
{
	struct word line;

	for (size_t pos = 0; text_line(text, &pos, &line);)
		if (!word_compare(line, wanted))
			return true;
	return false;
}

static void set_member(struct pipe *p, struct word id)
{
	snprintf(p->s.member, sizeof(p->s.member), "%.*s", (int)id.len, id.text);
}

/* Outside the mount's PID namespace there is no members/self, so this takes the only new member. */
static bool find_member(struct pipe *p, const struct buf *before, const struct buf *after)
{
	struct scan_value id;
	struct word line;
	unsigned cnt = 0;
	struct scan s;

	if (read_member(p, "self")) {
		scan_init(&s, p->text.data, p->text.len);
		cnt = find_field(&s, "member_id") && scan_value(&s, &id);
		if (cnt)
			set_member(p, (struct word){ id.text, id.len });
	} else if (p->refusal.err != ENOENT) {
		return false;
	} else {
		for (size_t pos = 0; text_line(after, &pos, &line);)
			if (!has_line(before, line) && !cnt++)
				set_member(p, line);
	}
	return cnt == 1 || refuse(&p->refusal, EAGAIN, "another member joined at the same time");
}

/* Removes the transactional IDs that killed instances have left. An ID in use cannot be removed.
 * The members are listed last, so they include an instance that has yet to open its new ID. */
static void remove_old_ids(struct pipe *p)
{
	struct refusal ignored = { 0 };
	char prefix[PIPE_NAME_LEN];
	struct buf ids = { 0 }, members = { 0 };
	struct word id;
	size_t len;

	pipe_name_id(p, "m-", prefix);
	len = strlen(prefix) - strlen("m-");
	mount_list(p->mount, &ids, &ignored, "transactions");
	if (!list_members(p, &members))
		buf_reset(&ids);
	for (size_t pos = 0; text_line(&ids, &pos, &id);)
		if (id.len > strlen(prefix) && !memcmp(id.text, prefix, strlen(prefix)) &&
		    !has_line(&members, (struct word){ id.text + len, id.len - len }))
			mount_rmdir(p->mount, &ignored, "transactions/%.*s", (int)id.len, id.text);
	buf_fini(&ids);
	buf_fini(&members);
}

/* The ID is named after the member, so only one process at a time can commit as that member. */
static bool open_id(struct pipe *p)
{
	struct pipe_session *s = &p->s;

	if (!p->options->to)
		return true;
	pipe_name_id(p, s->member, s->id);
	if (!mount_mkdir(p->mount, &p->refusal, "transactions/%s", s->id) &&
	    p->refusal.err != EEXIST)
		return false;
	s->control =
		mount_file_open(p->mount, O_RDWR, &p->refusal, "transactions/%s/control", s->id);
	buf_reset(&p->text);
	if (!s->control || mount_file_read(s->control, &p->text, KIB, &p->refusal) < 0)
		return false;
	s->number = word_uint(text_first_line(&p->text));
	return true;
}

bool pipe_join(struct pipe *p)
{
	struct buf before = { 0 }, after = { 0 };
	bool good = mount_topic_instance(p->mount, p->options->from, &p->s.instance, &p->refusal) &&
		    list_members(p, &before) && pipe_input_open(p) && list_members(p, &after) &&
		    find_member(p, &before, &after) && open_id(p);

	if (good && p->options->to)
		remove_old_ids(p);
	buf_fini(&before);
	buf_fini(&after);
	return good;
}

void pipe_leave(struct pipe *p)
{
	struct pipe_session *s = &p->s;

	pipe_input_close(p);
	mount_file_close(s->control);
	if (s->control)
		mount_rmdir(p->mount, &(struct refusal){ 0 }, "transactions/%s", s->id);
	buf_fini(&s->reasons);
	*s = (struct pipe_session){ 0 };
}

/* ---- Lost connections ---- */

static bool has_lost_id(const struct pipe *p)
{
	const struct pipe_session *s = &p->s;

	return p->options->to && mount_stream_roams(s->in.stream) &&
	       (!s->control || mount_file_has_ended(s->control));
}

/* This fences the previous connection. So an unanswered commit has either taken effect, which the
 * next pipe_verify() sees, or never will. */
static bool reopen_id(struct pipe *p)
{
	if (!pipe_input_resume(p)) {
		p->refusal = p->s.in.error;
		return false;
	}
	mount_file_close(p->s.control);
	p->s.control = NULL;
	return open_id(p);
}

bool pipe_reconnect(struct pipe *p)
{
	const struct pipe_session *s = &p->s;

	if (!mount_stream_roams(s->in.stream) || p->has_failed || s->is_outdated ||
	    s->in.has_failed || !(outage_is_cause(&p->refusal) || has_lost_id(p)))
		return false;
	do {
		if (outage_is_cause(&p->refusal))
			outage_note(&p->outage, &p->retry, p->name, p->mount, &p->refusal);
		poll(NULL, 0, RETRY_MS);
		if (reopen_id(p))
			return true;
	} while (!p->is_stopped && outage_is_cause(&p->refusal));
	return false;
}

/* ---- Verifying the records ---- */

static bool read_assignment(struct pipe *p)
{
	struct scan_value value;
	uint64_t number;
	struct scan s;

	if (!read_member(p, p->s.member))
		return p->refusal.err == ENOENT &&
		       refuse(&p->refusal, ESTALE, "the member has left the group%s",
			      mount_stream_loss_cnt(p->s.in.stream)
				      ? " while the connection to the broker was lost"
				      : "");
	scan_init(&s, p->text.data, p->text.len);
	if (!find_field(&s, "generation") || !scan_value(&s, &value) ||
	    !scan_uint(&value, UINT64_MAX, &p->s.generation))
		return refuse(&p->refusal, EBADMSG, "cannot decode the member's generation");
	for (uint32_t i = 0; i < pipe_partition_cnt(p); i++)
		pipe_partitions(p)[i].is_assigned = pipe_partitions(p)[i].has_next = false;
	scan_init(&s, p->text.data, p->text.len);
	p->s.has_others = false;
	if (!find_field(&s, "assignment") || !find_field(&s, p->options->from) ||
	    !scan_open(&s, '['))
		return true;
	while (scan_element(&s) && scan_value(&s, &value) &&
	       scan_uint(&value, UINT32_MAX, &number)) {
		struct pipe_partition *part =
			number < pipe_partition_cnt(p) ? &pipe_partitions(p)[number] : NULL;

		if (part)
			part->is_assigned = !part->is_stalled;
		p->s.has_others |= !part || !part->is_stalled;
	}
	return true;
}

/* The read waits for a commit of the partition's previous owner. */
static bool read_committed(struct pipe *p, uint32_t partition)
{
	struct pipe_partition *part = &pipe_partitions(p)[partition];
	struct word line = { 0 }, offset = { 0 }, note = { 0 };
	size_t pos = 0;

	buf_reset(&p->text);
	if (!mount_read(p->mount, &p->text, &p->refusal, "groups/%s/offsets/%s/%u",
			p->options->group, p->options->from, partition))
		return false;
	if (text_line(&p->text, &pos, &line) && text_word(&line, &offset))
		text_word(&line, &note);
	part->failure_cnt = 0;
	if (word_take_prefix(&note, FAILURES_PREFIX))
		part->failure_cnt = (uint32_t)MIN(word_uint(note), (uint64_t)INT32_MAX);
	part->next = (int64_t)word_uint(offset);
	part->has_next = true;
	return true;
}

enum pipe_result pipe_verify(struct pipe *p, uint32_t cnt)
{
	struct pipe_input *in = &p->s.in;
	struct batch_record *records = pipe_records(p);
	uint32_t kept = 0, first_removed = UINT32_MAX;
	size_t from = 0, to = 0;
	uint64_t instance;

	/* If the topic is deleted after this check, the generation changes. */
	if (!read_assignment(p) ||
	    !mount_topic_instance(p->mount, p->options->from, &instance, &p->refusal))
		return PIPE_ERROR;
	if (instance != p->s.instance) {
		refuse(&p->refusal, ESTALE, "%s was deleted and created again", p->options->from);
		return PIPE_ERROR;
	}
	for (uint32_t i = 0; i < pipe_record_cnt(p); i++) {
		const struct batch_record rec = records[i];
		struct pipe_partition *part = &pipe_partitions(p)[rec.partition];

		if (part->is_assigned && !part->has_next && !read_committed(p, rec.partition))
			return PIPE_ERROR;
		from += rec.len;
		if (!part->is_assigned || rec.off < part->next) {
			first_removed = MIN(first_removed, i);
			continue;
		}
		if (rec.after > part->next) {
			refuse(&p->refusal, ESTALE, "the offset of partition %u has moved back",
			       rec.partition);
			return PIPE_ERROR;
		}
		part->next = rec.off + 1;
		if (kept < i)
			memmove(in->text.data + to, in->text.data + from - rec.len, rec.len);
		records[kept++] = rec;
		to += rec.len;
	}
	in->records.len = kept * sizeof(*records);
	in->text.len = to;
	if (first_removed <= p->s.bad_cnt) {
		p->s.bad_cnt = p->s.attempt_cnt = 0;
		buf_reset(&p->s.reasons);
	}
	return first_removed < cnt ? PIPE_AGAIN : PIPE_DONE;
}

/* ---- Dead letters ---- */

static enum pipe_result reject(struct pipe *p)
{
	struct pipe_session *s = &p->s;

	while (s->bad_cnt) {
		const struct batch_record *rec = pipe_records(p);
		struct word reason = { 0 };
		size_t len = 0;

		text_line(&s->reasons, &len, &reason);
		buf_reset(&p->text);
		buf_printf(&p->text, "%s %u %lld %.*s\n", p->options->from, rec->partition,
			   (long long)rec->off, (int)reason.len, reason.text);
		if (!mount_write(p->mount, &p->text, &p->refusal, "groups/%s/reject",
				 p->options->group))
			return PIPE_ERROR;
		fprintf(stderr, "topicfs %s: %s %u %lld is a dead letter\n", p->name,
			p->options->from, rec->partition, (long long)rec->off);
		buf_consume(&s->reasons, len);
		pipe_input_consume(p, 1);
		s->bad_cnt--;
		p->failure_cnt++;
	}
	return PIPE_DONE;
}

/* The count must outlive the process, or a broken command under cron would never stop. */
enum pipe_result pipe_reject(struct pipe *p)
{
	const struct batch_record last = pipe_records(p)[p->s.bad_cnt - 1];

	if (reject(p) != PIPE_DONE)
		return PIPE_ERROR;
	buf_reset(&p->text);
	buf_printf(&p->text, "member=%s generation=%llu %s %u %lld " FAILURES_PREFIX "%u\n",
		   p->s.member, (unsigned long long)p->s.generation, p->options->from,
		   last.partition, (long long)last.off + 1, p->failure_cnt);
	return mount_write(p->mount, &p->text, &p->refusal, "groups/%s/commit", p->options->group)
		       ? PIPE_DONE
		       : PIPE_ERROR;
}

/* ---- The transaction ---- */

static bool control(struct pipe *p, const char *command, struct refusal *r)
{
	return mount_file_write(p->s.control, command, strlen(command), MOUNT_POS_CURRENT, r) >= 0;
}

/* Each write opens its own file, because a file would skip bad lines that it had rejected before.
 */
static bool write_file(struct pipe *p, const struct buf *text, const char *dir, const char *name,
		       const char *suffix)
{
	struct mount_file *f =
		mount_file_open(p->mount, O_WRONLY, &p->refusal, "transactions/%s@%llu/%s/%s%s",
				p->s.id, (unsigned long long)p->s.number, dir, name, suffix);
	ssize_t len = f ? 0 : -1;

	for (size_t pos = 0; len >= 0 && pos < text->len; pos += (size_t)len) {
		const uint8_t *data = text->data + pos;
		size_t max = MIN(text->len - pos, (size_t)ATOMIC_WRITE_MAX);
		const uint8_t *end = memrchr(data, '\n', max);

		/* `offsets/` takes only whole lines. */
		len = mount_file_write(f, data, end ? (size_t)(end - data) + 1 : max,
				       MOUNT_POS_CURRENT, &p->refusal);
	}
	mount_file_close(f);
	return len >= 0;
}

static enum pipe_result blame_batch(struct pipe *p)
{
	return control(p, "abort\n", &p->refusal) ? PIPE_BAD : PIPE_ERROR;
}

static enum pipe_result write_output(struct pipe *p)
{
	int err;

	if (!p->output.len || write_file(p, &p->output, "topics", p->options->to,
					 p->options->is_json ? "/all.json" : "/all"))
		return PIPE_DONE;
	err = p->refusal.err;
	if (err != EMSGSIZE && err != EBADMSG && err != EINVAL && err != ENOBUFS)
		return PIPE_ERROR;
	refusal_take_line(&p->refusal);
	return blame_batch(p);
}

/* Sets each partition's `next` to its end in the first cnt records, or to 0. */
static void find_ends(struct pipe *p, uint32_t cnt)
{
	struct pipe_partition *parts = pipe_partitions(p);

	for (uint32_t i = 0; i < pipe_partition_cnt(p); i++)
		parts[i].next = 0;
	for (uint32_t i = 0; i < cnt; i++)
		parts[pipe_records(p)[i].partition].next = pipe_records(p)[i].off + 1;
}

static bool write_offsets(struct pipe *p, uint32_t cnt)
{
	const struct pipe_partition *parts = pipe_partitions(p);

	find_ends(p, cnt);
	buf_reset(&p->text);
	for (uint32_t i = 0; i < pipe_partition_cnt(p); i++)
		if (parts[i].next)
			buf_printf(&p->text, "member=%s generation=%llu %s %u %lld\n", p->s.member,
				   (unsigned long long)p->s.generation, p->options->from, i,
				   (long long)parts[i].next);
	if (buf_err(&p->text))
		return refuse(&p->refusal, ENOMEM, "out of memory");
	return write_file(p, &p->text, "offsets", p->options->group, "");
}

/* The bad records are rejected only when the topic has accepted the output. */
static enum pipe_result transact(struct pipe *p, uint32_t cnt)
{
	enum pipe_result r = control(p, "begin\n", &p->refusal) ? write_output(p) : PIPE_ERROR;

	if (r == PIPE_DONE)
		r = reject(p);
	if (r != PIPE_DONE || (write_offsets(p, cnt) && control(p, "commit\n", &p->refusal)))
		return r;
	return p->refusal.err == ENOBUFS ? blame_batch(p) : PIPE_ERROR;
}

static enum pipe_result try_commit(struct pipe *p, uint32_t cnt)
{
	if (has_lost_id(p) && !reopen_id(p))
		return PIPE_ERROR;
	for (uint64_t refused = UINT64_MAX;; refused = p->s.generation) {
		enum pipe_result r = pipe_verify(p, p->s.bad_cnt + cnt);

		if (r != PIPE_DONE)
			return r;
		if (p->s.generation == refused)
			return PIPE_ERROR;
		r = transact(p, cnt);
		if (r == PIPE_DONE)
			pipe_input_consume(p, cnt);
		/* After a rebalance, the output is still valid if the partitions have stayed. */
		if (r != PIPE_ERROR || p->refusal.err != ESTALE || !control(p, "abort\n", NULL))
			return r;
	}
}

/* The command has had its effect, so this commits whatever has become of the partitions. A later
 * offset of another member ends the session. */
static enum pipe_result commit_sink(struct pipe *p, uint32_t cnt)
{
	struct work_job last = { .group = p->options->group, .topic = p->options->from };

	if (reject(p) != PIPE_DONE)
		return PIPE_ERROR;
	find_ends(p, cnt);
	for (; last.partition < pipe_partition_cnt(p); last.partition++) {
		last.record.offset = pipe_partitions(p)[last.partition].next - 1;
		if (last.record.offset >= 0 &&
		    !work_commit(p->mount, &last, p->s.instance, &p->refusal))
			return PIPE_ERROR;
	}
	pipe_input_consume(p, cnt);
	return PIPE_DONE;
}

enum pipe_result pipe_commit(struct pipe *p, uint32_t cnt)
{
	enum pipe_result r;

	do
		r = p->options->to ? try_commit(p, cnt) : commit_sink(p, cnt);
	while (r == PIPE_ERROR && pipe_reconnect(p));
	return r;
}
