#include "raft/metalog/metalog_impl.h"

#include "lib/base/fund.h"
#include "lib/base/log.h"
#include "store/replica/copy.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

const uint8_t metalog_topic_id[16] = { [15] = 1 };

/* A snapshot is taken when so many commands follow the last one. */
#define SNAPSHOT_COMMANDS 5000

/*
 * A start appends a command, and readers must be served though the disk is full: so there is room
 * ahead, which new topics and groups leave to starts (a command takes some hundred bytes at most).
 */
#define ROOM_LEAST (8U * KIB)
#define ROOM_AHEAD (64U * KIB)

static const struct plog_config log_config = { .segment_bytes = 16 * (int64_t)MIB,
					       .segment_ms = -1,
					       .retention_ms = -1,
					       .retention_bytes = -1,
					       .index_interval_bytes = INDEX_INTERVAL_BYTES };

struct pending {
	struct pending *next;
	uint64_t index, term;
	struct completion *token;
	struct buf cmd;
};

/* Separate from struct pending, because a later sync may apply and free a command first. */
struct sync {
	struct completion done;
	struct list link; /* m->syncs */
	struct metalog *m;
	uint64_t position;
};

void metalog_snapshot_path(uint64_t index, uint64_t term, char *path, size_t len)
{
	snprintf(path, len, "%s-0/%020llu-%010llu.checkpoint", METALOG_TOPIC,
		 (unsigned long long)index, (unsigned long long)term);
}

/* 0; -EIO where it is damaged, -EPROTONOSUPPORT where it is of a newer version, or another errno.
 */
static int read_snapshot(struct metalog *m, const char *path, uint64_t index)
{
	struct metadata *md = NULL;
	struct buf b;
	int r;

	buf_init(&b);
	r = store_read_snapshot(m->store, path, &b);
	if (!r)
		r = metadata_decode(b.data, b.len, &md);
	buf_fini(&b);
	if (!r && memcmp(metadata_cluster_id(md), store_cluster_id(m->store), 16) != 0)
		r = -EBADMSG;
	if (r) {
		metadata_free(md);
		return r == -EBADMSG || disk_is_no_file(r) ? -EIO : r;
	}
	metadata_free(m->md);
	m->md = md;
	m->snapshot_index = m->good_index = index;
	return 0;
}

/*
 * The newest snapshot that can be read: an older one, or none, and the log make up for a damaged
 * one, unless the log begins behind them (replay() says so). sentence then names the newest damaged
 * one.
 */
static int load_snapshot(struct metalog *m, char *sentence)
{
	uint64_t index, term, below = UINT64_MAX;
	char path[128];
	int r;

	for (;;) {
		r = store_last_snapshot(m->store, m->log, below, &index, &term);
		if (r)
			return r == -ENOENT ? 0 : r;
		metalog_snapshot_path(index, term, path, sizeof(path));
		r = read_snapshot(m, path, index);
		if (r != -EIO) {
			if (r)
				snprintf(sentence, SENTENCE_MAX, "%s: %s", path,
					 r == -EPROTONOSUPPORT
						 ? "written by a newer version of topicfs"
						 : log_errno_name(r));
			return r;
		}
		LOG_AT(LOG_ERROR, path, r,
		       "the snapshot is corrupt; trying an older snapshot or the log");
		if (!*sentence)
			snprintf(sentence, SENTENCE_MAX, "%s is corrupt", path);
		below = index;
	}
}

/* A snapshot came from somewhere else, and the log does not go on behind it yet. */
static int follow_snapshot(struct metalog *m)
{
	int64_t index = (int64_t)metadata_applied_index(m->md);

	return m->log->next_offset < index
		       ? store_restart_log(m->store, m->log, index, m->log->end_pos)
		       : 0;
}

static int replay(struct metalog *m, char *sentence)
{
	int64_t off = (int64_t)metadata_applied_index(m->md);
	struct metadata_result res;
	const struct batch *b;
	int r;

	if (off < m->log->start_offset) {
		size_t len = strlen(sentence);

		snprintf(sentence + len, SENTENCE_MAX - len,
			 "%sthe metadata log begins at %lld, but the snapshot before it ends at "
			 "%lld",
			 len ? ", and " : "", (long long)m->log->start_offset, (long long)off);
		return -EIO;
	}
	while (off < m->log->next_offset) {
		r = plog_batch(m->log, off, &b);
		if (r) {
			snprintf(sentence, SENTENCE_MAX, "metadata log at offset %lld: %.200s",
				 (long long)off,
				 *m->log->fault ? m->log->fault : log_errno_name(r));
			return r;
		}
		for (uint32_t i = (uint32_t)(off - b->head.base_offset); i < b->head.cnt; i++) {
			const struct record *rec = &b->recs[i];

			metadata_apply(m->md, (uint64_t)rec->offset + 1,
				       (uint64_t)b->head.leader_epoch, rec->value, rec->value_len,
				       &res);
			if (res.err == -EBADMSG || res.err == -EPROTONOSUPPORT) {
				snprintf(sentence, SENTENCE_MAX,
					 "metadata log at offset %lld: command not supported by "
					 "this version",
					 (long long)rec->offset);
				return res.err;
			}
			off = rec->offset + 1;
		}
	}
	return 0;
}

int metalog_open_quorum(struct store *s, metalog_applied_fn *fn, void *ctx,
			const struct quorum_options *quorum, int64_t mono_ms, struct metalog **ret,
			char *sentence)
{
	struct metalog *m = calloc(1, sizeof(*m));
	int r;

	*sentence = 0;
	if (!m)
		return -ENOMEM;
	m->store = s;
	m->fn = fn;
	m->ctx = ctx;
	m->last = &m->first;
	list_init(&m->syncs);
	m->md = fund_fill() ? NULL : metadata_new(store_cluster_id(s));
	r = m->md ? store_plog(s, METALOG_TOPIC, metalog_topic_id, 0, &log_config, true, &m->log)
		  : -ENOMEM;
	/* What a process that was killed has left there counts from now on. */
	if (!r && m->log->next_offset > m->log->synced.next_offset)
		r = store_settle_log(s, m->log);
	if (!r)
		r = load_snapshot(m, sentence);
	if (!r)
		r = follow_snapshot(m);
	/* What a cluster has agreed on it says itself. */
	if (!r)
		r = quorum ? quorum_open(m, quorum, mono_ms, sentence) : replay(m, sentence);
	if (!r)
		r = store_drop_unfinished(s, m->log);
	if (r) {
		if (!*sentence && m->log && *m->log->fault)
			snprintf(sentence, SENTENCE_MAX, "metadata log: %.250s", m->log->fault);
		else if (!*sentence)
			snprintf(sentence, SENTENCE_MAX, "the metadata cannot be read: %s",
				 log_errno_name(r));
		metalog_free(m);
		return r;
	}
	if (!quorum)
		metalog_raise_term(m);
	*ret = m;
	return 0;
}

int metalog_open(struct store *s, metalog_applied_fn *fn, void *ctx, struct metalog **ret,
		 char *sentence)
{
	return metalog_open_quorum(s, fn, ctx, NULL, 0, ret, sentence);
}

void metalog_watch(struct metalog *m, metalog_applying_fn *fn)
{
	m->watcher = fn;
}

void metalog_free(struct metalog *m)
{
	if (!m)
		return;
	while (m->first) {
		struct pending *p = m->first;

		m->first = p->next;
		buf_fini(&p->cmd);
		free(p);
	}
	LIST_FOREACH_SAFE(pos, tmp, &m->syncs)
		free(LIST_ENTRY(pos, struct sync, link));
	quorum_free(m);
	buf_fini(&m->deleted);
	buf_fini(&m->names);
	metadata_free(m->md);
	free(m);
}

struct metadata *metalog_state(struct metalog *m)
{
	return m->md;
}

void metalog_replace(struct metalog *m, struct metadata *md)
{
	PRE(!m->quorum && !m->log->next_offset);
	metadata_free(m->md);
	m->md = md;
	m->term = metadata_applied_term(md);
}

void metalog_raise_term(struct metalog *m)
{
	PRE(!m->quorum);
	m->term = metadata_applied_term(m->md) + 1;
	m->log->leader_epoch = (int32_t)m->term;
}

uint64_t metalog_term(const struct metalog *m)
{
	return m->quorum ? raft_term(quorum_raft(m)) : m->term;
}

bool metalog_is_idle(const struct metalog *m)
{
	return m->quorum ? quorum_is_idle(m) : !m->first;
}

/* The room that is there is for a start, and for what frees some. */
static int check_room(struct metalog *m, const struct metadata_cmd *cmd, char *sentence)
{
	/* These are the parts of a command that may be long. */
	uint32_t len = cmd->schema_len + cmd->references_len + cmd->contract_len +
		       cmd->assign_cnt * METADATA_ASSIGN_LEN;
	int r;

	for (unsigned i = 0; i < cmd->change_cnt; i++)
		len += (uint32_t)cmd->changes[i].text_len;
	r = plog_keep_room(m->log, ROOM_LEAST + len, ROOM_AHEAD + len);
	if (!r || (cmd->kind != METADATA_CREATE && cmd->kind != METADATA_CREATE_INTERNAL &&
		   cmd->kind != METADATA_CREATE_SET && cmd->kind != METADATA_GROUP_CREATE &&
		   cmd->kind != METADATA_SUBJECT_CREATE && !metadata_kind_has_schema(cmd->kind)))
		return 0;
	snprintf(sentence, SENTENCE_MAX,
		 "the remaining disk space for the metadata log is reserved for the next startup: "
		 "%s",
		 log_errno_name(r));
	return r;
}

int metalog_propose(struct metalog *m, const struct metadata_cmd *cmd, int64_t now_ms,
		    struct completion *token, char *sentence)
{
	struct plog_appended done;
	struct record rec = { .key_len = RECORD_NULL, .timestamp_ms = now_ms };
	struct pending *p;
	int r = metadata_check_proposal(m->md, cmd, sentence);

	/* Once it is stable it is carried out, and that takes memory. */
	if (!r)
		r = fund_fill();
	if (!r)
		r = check_room(m, cmd, sentence);
	if (r)
		return r;
	if (m->quorum)
		return quorum_propose(m, cmd, token);
	p = calloc(1, sizeof(*p));
	if (!p)
		return -ENOMEM;
	metadata_cmd_encode(cmd, &p->cmd);
	r = buf_err(&p->cmd);
	rec.value = p->cmd.data;
	rec.value_len = (uint32_t)p->cmd.len;
	/* Past the reserve: what is deleted and configured must be possible on a full disk. */
	if (!r)
		r = store_append_internal(m->store, m->log, now_ms, &rec, 1, NULL, &done);
	/* btrfs stores a small file inside its metadata, and cannot append to it in the
	 * preallocated blocks. Freeing them lets the broker register, and so start, on a full disk.
	 */
	if (r == -ENOSPC && (cmd->kind == METADATA_BROKER || cmd->kind == METADATA_VERSION)) {
		plog_release_room(m->log);
		r = store_append_internal(m->store, m->log, now_ms, &rec, 1, NULL, &done);
	}
	if (r) {
		snprintf(sentence, SENTENCE_MAX, "the metadata log in %s cannot be written: %s",
			 m->log->dir, log_errno_name(r));
		buf_fini(&p->cmd);
		free(p);
		return r;
	}
	p->index = (uint64_t)done.base_offset + 1;
	p->term = m->term;
	p->token = token;
	*m->last = p;
	m->last = &p->next;
	/* An error leaves the answer to the next change, or to the end of a store that failed. */
	metalog_sync(m, now_ms, p->index);
	return -EINPROGRESS;
}

/* What the snapshot before the newest one makes up for. That one stays, with the log behind it: so
 * damage in one file is never the end of all. */
static int drop_before(struct metalog *m, uint64_t index)
{
	uint64_t pos;
	int r;

	if (!index)
		return 0;
	r = plog_offset_to_pos(m->log, (int64_t)index, &pos);
	if (!r)
		r = store_raise_start(m->store, m->log, (int64_t)index, pos);
	return r ? r : store_drop_snapshots(m->store, m->log, index);
}

static void end_snapshot(struct metalog *m, int r)
{
	uint64_t index = m->saving_index;

	m->saving_index = 0;
	if (r)
		LOG_AT(LOG_WARN, "metadata", r, "cannot write the snapshot at index %llu",
		       (unsigned long long)index);
	/* The controller may have sent a newer snapshot in the meantime. */
	if (r || index <= m->good_index)
		return;
	r = drop_before(m, m->good_index);
	if (r)
		LOG_AT(LOG_WARN, "metadata", r,
		       "cannot delete metadata older than the last two snapshots");
	m->good_index = index;
}

static void on_saved(struct completion *token, int err, const struct be_why *why)
{
	struct metalog *m = CONTAINER_OF(token, struct metalog, saved);

	/* In a cluster, quorum_step() continues. */
	if (!m->quorum && !m->first)
		metalog_snapshot(m);
}

void metalog_snapshot(struct metalog *m)
{
	uint64_t index = metadata_applied_index(m->md), term = metadata_applied_term(m->md);
	int r = store_save_result(m->store, STORE_SAVE_SNAPSHOT);
	char path[128];
	struct buf b;

	if (r == -EINPROGRESS)
		return;
	if (m->saving_index)
		end_snapshot(m, r);
	if (index - m->snapshot_index < SNAPSHOT_COMMANDS)
		return;
	buf_init(&b);
	metadata_encode(m->md, &b);
	metalog_snapshot_path(index, term, path, sizeof(path));
	/* After a failure, the next attempt waits for as many commands again. */
	m->snapshot_index = m->saving_index = index;
	m->saved.done = on_saved;
	r = store_save_begin(m->store, STORE_SAVE_SNAPSHOT, path, &b, completion_id(&m->saved));
	if (r)
		end_snapshot(m, r);
}

static void on_synced(struct metalog *m, uint64_t position)
{
	if (m->quorum) {
		quorum_on_synced(m, position);
		return;
	}
	while (m->first && m->first->index <= position) {
		struct pending *p = m->first;
		struct metadata_result res;

		m->first = p->next;
		if (!m->first)
			m->last = &m->first;
		if (m->watcher)
			m->watcher(m->ctx, p->cmd.data, p->cmd.len);
		metadata_apply(m->md, p->index, p->term, p->cmd.data, p->cmd.len, &res);
		m->fn(m->ctx, &res, p->token);
		buf_fini(&p->cmd);
		free(p);
	}
	if (!m->first)
		metalog_snapshot(m);
}

static void on_sync_done(struct completion *token, int err, const struct be_why *why)
{
	struct sync *s = CONTAINER_OF(token, struct sync, done);

	list_remove(&s->link);
	on_synced(s->m, s->position);
	free(s);
}

int metalog_sync(struct metalog *m, int64_t now_ms, uint64_t position)
{
	struct sync *s = fund_malloc(sizeof(*s));
	int r;

	if (!s)
		return -ENOMEM;
	*s = (struct sync){ .done = { on_sync_done }, .m = m, .position = position };
	list_init(&s->link);
	r = store_fsync(m->store, m->log, now_ms, completion_id(&s->done));
	if (r == -EINPROGRESS) {
		list_put(&m->syncs, &s->link);
		return r;
	}
	free(s);
	if (!r)
		on_synced(m, position);
	return r;
}
