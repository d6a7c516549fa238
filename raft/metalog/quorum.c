#include "raft/metalog/quorum_impl.h"

#include "lib/base/fund.h"
#include "lib/base/log.h"
#include "raft/metadata/versions/table.h"
#include "store/replica/copy.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The size of the pieces in which a snapshot is sent. */
#define PIECE_LEN (256U * KIB)
/* The pause after a write has failed, as on a full disk. */
#define BACKOFF_MS 200

/* A write of entries that is waiting for its sync. */
struct mark {
	struct list link;
	uint64_t write, index;
};

/* ---- Entries and records ---- */

/* Encodes a Raft entry as a metadata command, which is what a log record contains. */
static void put_entry(const struct raft_entry *e, struct buf *out)
{
	struct metadata_cmd cmd = { .kind = METADATA_NOOP };

	buf_reset(out);
	if (e->kind == RAFT_COMMAND) {
		buf_put(out, e->data, e->len);
		return;
	}
	if (e->kind == RAFT_MEMBERS) {
		cmd.kind = METADATA_MEMBERS;
		if (raft_members_decode(e->data, e->len, &cmd.members))
			ASSERT(!"members are validated before they are appended to the log");
	}
	metadata_cmd_encode(&cmd, out);
}

/* Loads a log record as a Raft entry: the inverse of put_entry(). */
static int load_record(struct quorum *q, uint64_t term, const struct record *rec)
{
	uint8_t members[RAFT_MEMBERS_LEN_MAX];
	struct metadata_cmd cmd;
	int r = metadata_cmd_decode(rec->value, rec->value_len, &cmd);

	if (r)
		return r;
	if (cmd.kind == METADATA_MEMBERS)
		return raft_load(q->raft, term, RAFT_MEMBERS, members,
				 raft_members_encode(&cmd.members, members));
	if (cmd.kind == METADATA_VERSION && !cmd.upgrade.node)
		q->loaded_version = MAX(q->loaded_version, (unsigned)cmd.upgrade.version);
	if (cmd.kind == METADATA_JOIN && q->o.heard)
		q->o.heard(q->o.ctx, cmd.node, cmd.address);
	return raft_load(q->raft, term, RAFT_COMMAND, rec->value, rec->value_len);
}

/* ---- Term and vote ---- */

static int save_state(struct metalog *m)
{
	return quorum_state_save(m->store, &m->quorum->state);
}

enum quorum_loss quorum_loss(const struct metalog *m, bool clean)
{
	const struct quorum_state *st = &m->quorum->state;
	uint64_t run = store_incarnation(m->store);

	/* A broker that was standalone reports no loss, because no other broker has its records. */
	if (!st->start || (st->start == run && !memcmp(st->boot_id, store_boot_id(m->store), 16)))
		return QUORUM_LOST_NOTHING;
	if (le64_load(st->boot_id) == UINT64_MAX)
		return QUORUM_LOST_SYNCED;
	if (store_has_cache_of(m->store, st->boot_id) || (clean && run == st->start + 1))
		return QUORUM_LOST_NOTHING;
	return QUORUM_LOST_CACHE;
}

bool quorum_is_old_copy(const struct metalog *m, uint32_t node)
{
	const struct metadata_broker *self = metadata_find_broker(m->md, node);
	const uint8_t *id = store_directory_id(m->store);

	return self && !memcmp(self->directory_id, id, 16) &&
	       self->incarnation > m->quorum->state.number &&
	       metadata_forwarder_life(m->md, id) != m->quorum->o.incarnation;
}

uint64_t quorum_registration(const struct metalog *m)
{
	return m->quorum->state.number;
}

unsigned quorum_loaded_version(const struct metalog *m)
{
	return m->quorum->loaded_version;
}

int quorum_on_registered(struct metalog *m, uint64_t number)
{
	struct quorum_state *st = &m->quorum->state;

	st->number = number;
	st->start = store_incarnation(m->store);
	memcpy(st->boot_id, store_boot_id(m->store), 16);
	return save_state(m);
}

int quorum_on_lost(struct metalog *m)
{
	/* No machine has this boot ID. */
	memset(m->quorum->state.boot_id, 0xff, 16);
	return save_state(m);
}

bool quorum_restore(struct metalog *m, uint64_t index, uint64_t term)
{
	return raft_restore_commit(m->quorum->raft, index, term);
}

int quorum_is_empty(struct store *s, bool *ret)
{
	struct quorum_state st;
	int64_t start, end;
	bool has;
	int r = store_has(s, METALOG_TOPIC, metalog_topic_id, 0, &has);

	*ret = false;
	if (r)
		return r;
	if (has && !(store_ends(s, METALOG_TOPIC, metalog_topic_id, 0, &start, &end) && !end))
		return 0;
	r = quorum_state_load(s, &st);
	*ret = r == -ENOENT || (!r && !st.term);
	return r == -ENOENT ? 0 : r;
}

/* ---- Opening ---- */

static int load_records(struct metalog *m)
{
	int64_t off = (int64_t)metadata_applied_index(m->md);
	const struct batch *b;
	int r = 0;

	while (!r && off < m->log->next_offset) {
		r = plog_batch(m->log, off, &b);
		for (uint32_t i = r ? 0 : (uint32_t)(off - b->head.base_offset);
		     !r && i < b->head.cnt; i++, off++)
			r = load_record(m->quorum, (uint64_t)b->head.leader_epoch, &b->recs[i]);
	}
	return r;
}

int quorum_open(struct metalog *m, const struct quorum_options *o, int64_t mono_ms, char *sentence)
{
	struct quorum *q = calloc(1, sizeof(*q));
	uint64_t index = metadata_applied_index(m->md);
	struct raft_members members = *metadata_members(m->md);
	struct raft_options ro = { .seed = o->seed,
				   .election_ms = o->election_ms,
				   .heartbeat_ms = o->heartbeat_ms };
	int32_t epoch = -1;
	int r;

	if (!q)
		return -ENOMEM;
	m->quorum = q;
	q->o = *o;
	q->mono_ms = mono_ms;
	q->loaded_version = metadata_version(m->md);
	list_init(&q->changes);
	list_init(&q->marks);
	ro.id = quorum_id(o->node, store_directory_id(m->store));
	r = quorum_state_load(m->store, &q->state);
	if (r == -ENOENT || (!r && !q->state.term && !m->log->next_offset)) {
		/* The broker was standalone until now, or its log is empty. */
		q->state.alone = o->founds || m->log->next_offset > 0;
		r = plog_epoch_before(m->log, m->log->next_offset, &epoch);
		q->state.term = MAX((uint64_t)MAX(epoch, 0), metadata_applied_term(m->md));
		if (!r)
			r = save_state(m);
	}
	if (r) {
		snprintf(sentence, SENTENCE_MAX, "%s: %s", STATE_PATH, log_errno_name(r));
		return r;
	}
	if (!members.cnt && q->state.alone) {
		members.cnt = 1;
		members.v[0].id = ro.id;
		members.v[0].votes = true;
	}
	q->raft = raft_new(&ro, mono_ms, q->state.term, q->state.vote, index,
			   metadata_applied_term(m->md), &members);
	return q->raft ? load_records(m) : -ENOMEM;
}

void quorum_free(struct metalog *m)
{
	struct quorum *q = m->quorum;

	if (!q)
		return;
	changes_free(q);
	LIST_FOREACH_SAFE(pos, tmp, &q->marks)
		free(LIST_ENTRY(pos, struct mark, link));
	buf_fini(&q->out);
	buf_fini(&q->in);
	buf_fini(&q->piece);
	raft_free(q->raft);
	free(q);
	m->quorum = NULL;
}

const struct raft *quorum_raft(const struct metalog *m)
{
	return m->quorum ? m->quorum->raft : NULL;
}

uint32_t quorum_controller(const struct metalog *m)
{
	return quorum_node(raft_leader(m->quorum->raft));
}

bool quorum_leads(const struct metalog *m)
{
	return raft_is_settled(m->quorum->raft) &&
	       metadata_applied_term(m->md) == raft_term(m->quorum->raft);
}

int quorum_set_members(struct metalog *m, const struct raft_members *members)
{
	uint64_t index, term;
	int r = raft_propose_members(m->quorum->raft, members, &index, &term);

	return r == -EBUSY ? -EAGAIN : r;
}

/* ---- Raft's I/O ---- */

static int append_entry(struct metalog *m, int64_t now_ms, const struct raft_entry *e,
			struct buf *mem)
{
	struct record rec = { .key_len = RECORD_NULL, .timestamp_ms = now_ms };
	struct plog_appended done;
	int r;

	put_entry(e, mem);
	r = buf_err(mem);
	rec.value = mem->data;
	rec.value_len = (uint32_t)mem->len;
	m->log->leader_epoch = (int32_t)e->term;
	return r ? r : store_append_internal(m->store, m->log, now_ms, &rec, 1, NULL, &done);
}

static int write_entries(struct metalog *m, int64_t now_ms, const struct raft_update *u)
{
	uint64_t from = u->write_from, to = u->write_to;
	struct quorum *q = m->quorum;
	struct mark *mark = malloc(sizeof(*mark));
	struct buf mem = { 0 };
	int64_t end;
	int r = mark ? 0 : -ENOMEM;

	if (!r && m->log->next_offset >= (int64_t)from)
		r = store_cut(m->store, m->log, (int64_t)from - 1, &end);
	for (uint64_t i = from; !r && i <= to; i++)
		r = append_entry(m, now_ms, raft_entry_at(q->raft, i), &mem);
	buf_fini(&mem);
	if (r) {
		free(mark);
		LOG_AT(LOG_ERROR, METALOG_TOPIC, r, "the metadata log cannot be written");
		raft_on_failed(q->raft, q->mono_ms);
		q->resume_ms = q->mono_ms + BACKOFF_MS;
		return r == -EIO ? r : 0;
	}
	mark->write = u->write;
	mark->index = to;
	list_put(&q->marks, &mark->link);
	r = metalog_sync(m, now_ms, u->write);
	return r == -EINPROGRESS ? 0 : r;
}

/* A sync makes all earlier writes durable too. */
void quorum_on_synced(struct metalog *m, uint64_t write)
{
	struct quorum *q = m->quorum;

	LIST_FOREACH_SAFE(pos, tmp, &q->marks) {
		struct mark *mark = LIST_ENTRY(pos, struct mark, link);

		/* An earlier sync can complete after a later one has removed its mark. */
		if (mark->write > write)
			return;
		raft_on_written(q->raft, mark->write, mark->index);
		list_remove(pos);
		free(mark);
	}
}

/* Fills a message with its piece of the snapshot. */
static int fill_piece(struct metalog *m, struct raft_message *msg)
{
	struct quorum *q = m->quorum;
	char path[128];
	int r = 0;

	if (q->out_index != msg->index) {
		metalog_snapshot_path(msg->index, msg->log_term, path, sizeof(path));
		r = store_read_snapshot(m->store, path, &q->out);
		q->out_index = r ? 0 : msg->index;
	}
	if (r || msg->offset > q->out.len)
		return r ? r : -ERANGE;
	msg->total = q->out.len;
	msg->data = q->out.data + msg->offset;
	msg->len = MIN(q->out.len - msg->offset, PIECE_LEN);
	return 0;
}

void quorum_feed(struct metalog *m, uint64_t to, uint64_t index, uint64_t offset)
{
	struct quorum *q = m->quorum;
	struct raft_message msg;

	if (!raft_feed(q->raft, to, index, offset, &msg))
		return;
	/* If a newer snapshot has replaced the one being sent, start over. */
	if (msg.kind == RAFT_SNAPSHOT && fill_piece(m, &msg)) {
		msg.offset = 0;
		if (fill_piece(m, &msg))
			return;
	}
	q->o.send(q->o.ctx, quorum_node(to), &msg);
}

static void send_messages(struct metalog *m, const struct raft_update *u)
{
	struct quorum *q = m->quorum;

	for (unsigned i = 0; i < u->message_cnt; i++) {
		struct raft_message *msg = &u->messages[i];

		if (msg->kind == RAFT_SNAPSHOT && fill_piece(m, msg))
			LOG_AT(LOG_ERROR, METALOG_TOPIC, 0,
			       "the snapshot at index %llu cannot be sent",
			       (unsigned long long)msg->index);
		else
			q->o.send(q->o.ctx, quorum_node(msg->to), msg);
	}
}

/* Replaces the state and the log with a snapshot whose last piece has arrived. */
static int install(struct metalog *m, const struct raft_message *piece)
{
	uint64_t index = piece->index, term = piece->log_term;
	struct raft_members members = piece->members;
	struct quorum *q = m->quorum;
	struct metadata *md = NULL;
	char path[128];
	int r = metadata_decode(q->in.data, q->in.len, &md);

	if (r) {
		LOG_AT(LOG_ERROR, METALOG_TOPIC, r,
		       "the snapshot received from the controller is corrupt");
		return r == -ENOMEM ? r : 0;
	}
	metalog_snapshot_path(index, term, path, sizeof(path));
	r = store_write_file(m->store, path, q->in.data, q->in.len);
	if (!r) {
		metalog_note_deleted(m, md);
		r = store_restart_log(m->store, m->log, (int64_t)index, m->log->end_pos);
	}
	if (r) {
		metadata_free(md);
		return r;
	}
	metadata_free(m->md);
	m->md = md;
	m->snapshot_index = m->good_index = index;
	LOG_AT(LOG_INFO, METALOG_TOPIC, 0, "installed the controller's snapshot at index %llu",
	       (unsigned long long)index);
	q->o.replaced(q->o.ctx);
	raft_on_installed(q->raft, index, term, &members);
	return 0;
}

static int take_piece(struct metalog *m, const struct raft_message *piece)
{
	struct quorum *q = m->quorum;
	int r;

	if (!piece->offset)
		buf_reset(&q->in);
	if (q->in.len != piece->offset)
		return 0;
	buf_put(&q->in, piece->data, piece->len);
	if (buf_err(&q->in))
		return -ENOMEM;
	if (q->in.len != piece->total)
		return 0;
	r = install(m, piece);
	buf_fini(&q->in);
	return r;
}

static int apply(struct metalog *m, uint64_t to)
{
	struct quorum *q = m->quorum;
	struct metadata_result res;
	struct metadata_cmd cmd;
	struct buf mem = { 0 };
	int r = 0;

	for (uint64_t i = metadata_applied_index(m->md) + 1; !r && i <= to; i++) {
		const struct raft_entry *e = raft_entry_at(q->raft, i);

		r = fund_fill();
		put_entry(e, &mem);
		if (!r)
			r = buf_err(&mem);
		if (r)
			break; /* out of memory: retry later */
		if (m->watcher && e->kind == RAFT_COMMAND)
			m->watcher(m->ctx, mem.data, mem.len);
		metadata_apply(m->md, i, e->term, mem.data, mem.len, &res);
		if (res.err == -EBADMSG || res.err == -EPROTONOSUPPORT) {
			LOG_AT(LOG_ERROR, METALOG_TOPIC, res.err,
			       "the metadata change at index %llu is not supported by this version",
			       (unsigned long long)i);
			r = -EIO;
			break;
		}
		m->fn(m->ctx, &res, 0);
		if (e->kind != RAFT_COMMAND || metadata_cmd_decode(mem.data, mem.len, &cmd))
			continue;
		if (cmd.kind == METADATA_INSYNC && res.placements && q->o.insync_changed)
			q->o.insync_changed(q->o.ctx, &cmd);
		changes_on_applied(m, &cmd, i, &res);
	}
	buf_fini(&mem);
	return r == -ENOMEM ? 0 : r;
}

/* Raft sends nothing that depends on the term and vote until they are saved. */
static int save_vote(struct metalog *m)
{
	struct quorum *q = m->quorum;
	int r = save_state(m);

	if (r == -ENOSPC) {
		LOG_AT(LOG_ERROR, STATE_PATH, r, "cannot save the Raft vote");
		q->resume_ms = q->mono_ms + BACKOFF_MS;
		return 0;
	}
	if (!r)
		raft_on_saved(q->raft, q->unsaved);
	q->unsaved = 0;
	return r;
}

/* Saves a new term or vote on a helper thread. Raft's other work waits, so that the log never has
 * a newer term than the file. After a failure, save_vote() tries again. */
static bool awaits_vote(struct metalog *m)
{
	struct quorum *q = m->quorum;
	struct raft_update u;

	if (q->is_saving) {
		int r = store_save_result(m->store, STORE_SAVE_VOTE);

		if (r == -EINPROGRESS)
			return true;
		if (!r) {
			raft_on_saved(q->raft, q->unsaved);
			q->unsaved = 0;
		}
		q->is_saving = false;
	}
	raft_take_save(q->raft, &u);
	if (u.save) {
		q->state.term = u.term;
		q->state.vote = u.vote;
		q->unsaved = u.save;
		q->is_saving = !quorum_state_begin_save(m->store, &q->state);
	}
	return q->is_saving;
}

/* Does one batch of Raft's work. *ret_more is set if there may be more. */
static int process_update(struct metalog *m, int64_t now_ms, bool *ret_more)
{
	struct quorum *q = m->quorum;
	struct raft_update u;
	int r = 0;

	*ret_more = false;
	if (awaits_vote(m))
		return 0;
	raft_take(q->raft, &u);
	ASSERT(!u.save);
	*ret_more = q->unsaved || u.write_from || u.piece;
	send_messages(m, &u);
	if (u.piece)
		r = take_piece(m, u.piece);
	if (!r && q->unsaved)
		r = save_vote(m);
	if (!r && q->unsaved && u.write_from)
		raft_on_failed(q->raft, q->mono_ms);
	/* Skip entries that were just replaced by a snapshot. */
	else if (!r && u.write_from && raft_entry_at(q->raft, u.write_from))
		r = write_entries(m, now_ms, &u);
	return r ? r : apply(m, u.commit);
}

/* Takes a snapshot if one is due, and discards the entries before the previous snapshot. */
static void compact(struct metalog *m)
{
	struct quorum *q = m->quorum;
	uint64_t old = m->good_index;

	if (raft_stable_index(q->raft) < metadata_applied_index(m->md))
		return;
	/* An older cluster may reject this broker, and its release must then read the directory. */
	if (metadata_is_cluster(m->md) && metadata_version(m->md) < WIRE_OLDEST)
		return;
	metalog_snapshot(m);
	if (old && m->good_index != old)
		raft_compact(q->raft, old);
}

int quorum_step(struct metalog *m, int64_t now_ms, int64_t mono_ms)
{
	struct quorum *q = m->quorum;
	bool has_more = true;
	int r = 0;

	q->mono_ms = mono_ms;
	raft_tick(q->raft, mono_ms);
	if (quorum_controller(m) == q->o.node)
		q->heard_ms = mono_ms;
	changes_retry(m);
	if (mono_ms >= q->resume_ms) {
		while (!r && has_more && mono_ms >= q->resume_ms)
			r = process_update(m, now_ms, &has_more);
		changes_complete(q);
	}
	if (r)
		LOG_AT(LOG_ERROR, METALOG_TOPIC, r, "fatal error; the broker must exit");
	else
		compact(m);
	return r;
}

int64_t quorum_deadline(const struct metalog *m)
{
	const struct quorum *q = m->quorum;

	return MAX(MIN(raft_deadline(q->raft), changes_deadline(m)), q->resume_ms);
}

void quorum_on_message(struct metalog *m, int64_t mono_ms, const struct raft_message *msg)
{
	struct quorum *q = m->quorum;
	struct raft_message copy = *msg;
	int err;

	if (msg->kind == RAFT_APPEND || msg->kind == RAFT_SNAPSHOT)
		q->heard_ms = mono_ms;
	/* The data belongs to the connection, but Raft returns it at the end of the round, so copy
	 * it. Raft ignores an old leader's piece, which must not overwrite a piece from the new
	 * leader. */
	if (msg->kind == RAFT_SNAPSHOT && msg->term >= raft_term(q->raft)) {
		buf_reset(&q->piece);
		buf_put(&q->piece, msg->data, msg->len);
		if (buf_err(&q->piece))
			return;
		copy.data = q->piece.data;
	}
	/* The message is treated as lost without memory, or if it contradicts the committed log. */
	err = raft_on_message(q->raft, mono_ms, &copy);
	if (err)
		LOG_AT(err == -ENOMEM ? LOG_WARN : LOG_ERROR, METALOG_TOPIC, err,
		       "dropped a Raft message");
}

void quorum_on_gone(struct metalog *m, int64_t mono_ms, uint64_t id)
{
	raft_on_gone(m->quorum->raft, mono_ms, id);
}
