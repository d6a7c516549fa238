/*
 * Uploads the cluster's snapshots (store/tier/snapshot.h) and expires the superseded ones. The
 * controller makes one *run* per remote.snapshot.interval.ms:
 *
 *   read the groups' state -> list -> read the log ends -> commit the next number -> upload
 *   -> delete the expired ones
 *
 * A run makes no request if nothing has changed and nothing has expired.
 *
 * The *floor* is the newest snapshot that is older than remote.snapshot.retention.ms. All earlier
 * ones have been superseded for that long, whether a listing shows them or not. The collector
 * deletes only what was unreferenced at the floor, so no later snapshot loses an object.
 *
 * A snapshot's number is committed before its upload. If the store has a higher number than the
 * metadata, the metadata is outdated. Each broker lists once when it starts, and neither uploads
 * nor deletes while that is so. A lagging broker then catches up, and an old copy never does.
 */
#include "daemon/tiering/tiering_impl.h"

#include "daemon/tiering/tiering_offsets.h"
#include "lib/base/clock.h"
#include "lib/base/metrics.h"
#include "store/tier/signs.h"
#include "store/tier/snapshot.h"

#include <stdio.h>
#include <stdlib.h>

/* A broker of a cluster reports outdated metadata only after this long, because it may just lag. */
#define LAG_MS 10000
/* After this many locked snapshots, a run assumes that the newer ones are locked too. */
#define LOCKED_MAX 16U
/* A transaction writes its offsets before its records, so the log ends are read this much later. */
#define COMMIT_MS 1000

struct tier_snapshots {
	struct tiering *all;
	bool is_controller, is_running;
	bool is_checked;    /* a listing has completed in this process */
	bool is_reported;   /* the last run has failed, and that is in `errors` */
	bool is_failing;    /* the same, but including outages */
	int64_t newest_ms;  /* the time of the newest snapshot that was listed or uploaded */
	int64_t due_ms;	    /* monotonic; the next run */
	int64_t behind_ms;  /* monotonic; when to report outdated metadata; 0: not due */
	int64_t expires_ms; /* on the retention clock; when the floor rises next */
	uint64_t listed;    /* the highest number in the store */
	uint64_t uploaded;  /* the metadata index of the last upload; 0: none as this controller */
	int64_t renew_ms;   /* monotonic; an unchanged snapshot is written again, in case it is lost
			     */
	struct offsets_copy offsets, producers;
	enum { FINAL_NONE, FINAL_WANTED, FINAL_RUNNING, FINAL_DONE } final; /* snapshots_flush() */
	/* The last snapshots_request(), the one that the current run serves, and the last that has
	 * ended. */
	uint64_t requested, serving, served;
	bool wants_listing; /* for snapshots_newest_ms() */
	int64_t listing_ms; /* monotonic; it asks for no other listing before this time */
	bool has_reported_lock;
	char failure[SENTENCE_MAX]; /* if is_failing */

	/* The current run. */
	void (*next)(struct tier_snapshots *s);
	struct completion done;
	struct bucket_req req;
	bool is_requesting;
	struct read_ctx read;
	struct be_why why;
	char after[BUCKET_KEY_MAX + 1];
	struct buf names; /* struct tier_snapshot_name, oldest first */
	size_t name_idx;
	unsigned locked_cnt;
	bool only_lists, has_offsets;
	bool has_listing, has_ends;
	int64_t ends_ms; /* monotonic; when to read the log ends; 0: the run does not wait */
	struct buf ends;
	struct tier_snapshot_name name; /* of the upload */
};

static const struct tier_snapshot_name *name_at(const struct tier_snapshots *s, size_t idx)
{
	const struct tier_snapshot_name *v = (const void *)s->names.data;

	return idx < s->names.len / sizeof(*v) ? &v[idx] : NULL;
}

static bool is_behind(const struct tier_snapshots *s)
{
	return s->listed > metadata_tiering(host_metadata(s->all->host))->snapshot_cnt;
}

bool snapshots_are_foreign(const struct tier_snapshots *s)
{
	return is_behind(s) && (!s->behind_ms || s->listed == TIER_CLAIM_NUMBER);
}

void snapshots_on_claimed(struct tier_snapshots *s, bool notifies)
{
	struct host *host = s->all->host;

	if (s->listed == TIER_CLAIM_NUMBER || !host->bucket)
		return;
	s->listed = TIER_CLAIM_NUMBER;
	tiering_suspend(s->all, true);
	host_tell(
		host, -ESTALE, 0, "topics",
		"uploads and deletions are suspended: this cluster's objects in %s were taken over "
		"or removed with topicfs restore",
		host->bucket->url);
	if (notifies && host->cluster && !host->options->bootstrap)
		notice_send(s->all, NOTICE_CLAIMED, NULL, 0);
}

static bool is_requested(const struct tier_snapshots *s)
{
	return s->requested > s->served;
}

static bool may_write(const struct tier_snapshots *s)
{
	return (s->is_controller || s->final || is_requested(s) || s->serving) && !is_behind(s) &&
	       !s->all->is_stopped;
}

static bool is_changed(const struct tier_snapshots *s)
{
	return s->final == FINAL_RUNNING || s->serving || s->offsets.is_changed ||
	       s->producers.is_changed ||
	       s->uploaded != metadata_applied_index(host_metadata(s->all->host)) ||
	       (tier_pass_ms(s->all) && host_round_ms(s->all->host) >= s->renew_ms);
}

/* ---- The steps of a run ---- */

/* -ECANCELED is not reported. */
static void end(struct tier_snapshots *s, int err)
{
	struct host *host = s->all->host;

	if (err && err != -ECANCELED && !s->is_reported && !s->final)
		tier_warn(s->all, NULL, err, "cannot update the snapshot in the object store: %s",
			  *s->why.text ? s->why.text : log_errno_name(err));
	if (err && (err != -ECANCELED || *s->why.text))
		snprintf(s->failure, sizeof(s->failure), "%.*s", SENTENCE_MAX - 1,
			 *s->why.text ? s->why.text : log_errno_name(err));
	if (err != -ECANCELED)
		s->is_failing = s->is_reported = err;
	s->due_ms =
		clock_add(host_round_ms(s->all->host), host->options->config.snapshot_interval_ms);
	/* All uploads wait for the first listing, so an outage must not delay it further. */
	if (!s->is_checked && s->all->failure_cnt)
		s->due_ms = s->all->retry_ms;
	if (s->final == FINAL_RUNNING)
		s->final = err ? FINAL_WANTED : FINAL_DONE;
	if (!err)
		s->served = MAX(s->served, s->serving);
	s->serving = 0;
	if (s->final == FINAL_WANTED || is_requested(s))
		s->due_ms = err ? host_round_ms(s->all->host) + BACKOFF_SHORT_MS : 0;
	s->is_running = s->read.may_block = s->has_offsets = s->has_listing = s->has_ends = false;
	s->locked_cnt = 0;
	s->why.text[0] = s->after[0] = '\0';
	s->name_idx = 0;
	buf_fini(&s->ends);
	buf_fini(&s->names);
	buf_fini(&s->req.data);
}

static void on_response(struct bucket_req *req)
{
	struct tier_snapshots *s = CONTAINER_OF(req, struct tier_snapshots, req);

	s->is_requesting = false;
	if (req->op == BUCKET_DELETE && (req->err == -EACCES || req->err == -EIO)) {
		if (!s->has_reported_lock)
			tier_warn(s->all, NULL, req->err,
				  "cannot delete an expired snapshot, which may be locked: %s",
				  req->why);
		s->has_reported_lock = true;
		s->locked_cnt++;
		s->next(s);
		return;
	}
	s->is_failing |= req->err != 0;
	if (req->err)
		snprintf(s->why.text, sizeof(s->why.text), "%s", req->why);
	if (tier_on_response(s->all, req))
		end(s, -ECANCELED);
	else if (req->err)
		end(s, req->err);
	else
		s->next(s);
}

static void request(struct tier_snapshots *s, enum bucket_op op,
		    void (*next)(struct tier_snapshots *s))
{
	PRE(!s->is_requesting);
	/* A broker with outdated metadata would replace or delete a newer backup. */
	PRE(op == BUCKET_LIST || (s->is_checked && may_write(s)));
	s->next = next;
	s->req.op = op;
	s->req.done = on_response;
	s->req.after = op == BUCKET_LIST && *s->after ? s->after : NULL;
	s->is_requesting = true;
	if (op != BUCKET_PUT)
		buf_fini(&s->req.data);
	bucket_submit(s->all->host->bucket, &s->req);
}

static void on_done(struct completion *token, int err, const struct be_why *why)
{
	struct tier_snapshots *s = CONTAINER_OF(token, struct tier_snapshots, done);

	host_wake(s->all->host);
	if (err && why)
		s->why = *why;
	if (!may_write(s))
		end(s, -ECANCELED);
	else if (err)
		end(s, err);
	else
		s->next(s);
}

/* Continues with `next` after an operation that was given s->done and has returned `result`. */
static void await(struct tier_snapshots *s, int result, void (*next)(struct tier_snapshots *s))
{
	s->next = next;
	if (result != -EINPROGRESS)
		on_done(&s->done, result, NULL);
}

static int64_t expiry_ms(const struct tier_snapshots *s, const struct tier_snapshot_name *name)
{
	return name ? clock_add(name->time_ms, s->all->host->config.snapshot_retention_ms)
		    : INT64_MAX;
}

static bool has_expired(const struct tier_snapshots *s, int64_t at_ms)
{
	return at_ms <= store_steady_ms(s->all->host->store);
}

/* Deletes one snapshot before the floor, and then passes the floor to the collector. */
static void expire(struct tier_snapshots *s)
{
	const struct tier_snapshot_name *name = name_at(s, s->name_idx);
	int64_t superseded_ms = expiry_ms(s, name_at(s, ++s->name_idx));

	if (!may_write(s)) {
		end(s, -ECANCELED);
		return;
	}
	if (s->final || !s->is_controller) {
		end(s, 0);
		return;
	}
	while (s->locked_cnt >= LOCKED_MAX && has_expired(s, superseded_ms)) {
		name = name_at(s, s->name_idx);
		superseded_ms = expiry_ms(s, name_at(s, ++s->name_idx));
	}
	if (has_expired(s, superseded_ms)) {
		/* The newest snapshot is never deleted. */
		ASSERT(name_at(s, s->name_idx));
		tier_snapshot_key(name, s->req.key);
		request(s, BUCKET_DELETE, expire);
		return;
	}
	s->expires_ms = expiry_ms(s, name);
	if (has_expired(s, s->expires_ms)) {
		s->expires_ms = superseded_ms;
		collector_on_floor(s->all->collector, name);
	}
	end(s, 0);
}

static void on_uploaded(struct tier_snapshots *s)
{
	s->uploaded = s->name.index;
	s->newest_ms = s->name.time_ms;
	s->listed = MAX(s->listed, s->name.number);
	s->renew_ms = host_round_ms(s->all->host) + tier_pass_ms(s->all);
	s->offsets.is_changed = s->producers.is_changed = false;
	buf_put(&s->names, &s->name, sizeof(s->name));
	expire(s);
}

static void upload(struct tier_snapshots *s)
{
	const struct metadata *md = host_metadata(s->all->host);
	struct host *host = s->all->host;
	struct buf *out = &s->req.data;
	int r;

	s->name = (struct tier_snapshot_name){ .number = metadata_tiering(md)->snapshot_cnt,
					       .index = metadata_applied_index(md),
					       .time_ms = MAX(host->now_ms, 0) };
	memcpy(s->name.incarnation, metadata_cluster_id(md), 16);
	buf_reset(out);
	tier_snapshot_begin(out);
	metadata_encode(md, out);
	tier_snapshot_end_metadata(out);
	offsets_copy_put(&s->offsets, host, out);
	offsets_copy_put(&s->producers, host, out);
	buf_put(out, s->ends.data, s->ends.len);
	r = tier_snapshot_end(out);
	if (!r)
		r = disk_random(host->disk, &s->name.random, sizeof(s->name.random));
	if (r) {
		end(s, r);
		return;
	}
	tier_snapshot_key(&s->name, s->req.key);
	request(s, BUCKET_PUT, on_uploaded);
}

static void read_offsets(struct tier_snapshots *s);

/* A producer that has begun since the first read may have uploaded records by now. */
static void read_again(struct tier_snapshots *s)
{
	s->has_listing = true;
	s->read.since = parts_round(s->all->host->parts);
	read_offsets(s);
}

/* Afterwards the metadata has every upload that the producers' records refer to. */
static void commit_number(struct tier_snapshots *s)
{
	uint64_t number = metadata_tiering(host_metadata(s->all->host))->snapshot_cnt + 1;
	struct metadata_cmd cmd = { .kind = METADATA_TIER,
				    .tier = { .action = TIER_SNAPSHOT, .generation = number } };

	await(s, host_propose(s->all->host, &cmd, &s->done, &s->why), upload);
}

static void list(struct tier_snapshots *s);

static void on_listed(struct tier_snapshots *s)
{
	bool was_checked = s->is_checked;

	tier_snapshot_collect(&s->req.data, &s->names, s->after);
	if (buf_err(&s->names)) {
		end(s, -ENOMEM);
		return;
	}
	if (s->req.has_more) {
		list(s);
		return;
	}
	for (size_t i = 0; name_at(s, i); i++) {
		if (name_at(s, i)->number == TIER_CLAIM_NUMBER) {
			snapshots_on_claimed(s, true);
			break;
		}
		s->listed = MAX(s->listed, name_at(s, i)->number);
		s->newest_ms = name_at(s, i)->time_ms;
	}
	s->is_checked = true;
	s->wants_listing = false;
	if (is_behind(s))
		s->behind_ms = host_round_ms(s->all->host) + (s->all->host->cluster ? LAG_MS : 1);
	if (!was_checked || s->only_lists || !may_write(s)) {
		end(s, s->final == FINAL_RUNNING || s->serving ? -ECANCELED : 0);
		s->due_ms = 0;
	} else if (s->offsets.is_changed && !s->final) {
		s->ends_ms = host_round_ms(s->all->host) + 1 +
			     MIN(s->all->host->options->config.snapshot_interval_ms / 4, COMMIT_MS);
		host_wake(s->all->host);
	} else if (is_changed(s)) {
		read_again(s);
	} else {
		expire(s);
	}
}

static void list(struct tier_snapshots *s)
{
	tier_snapshot_prefix(metadata_cluster_id(host_metadata(s->all->host)), s->req.key);
	request(s, BUCKET_LIST, on_listed);
}

static void read_offsets(struct tier_snapshots *s)
{
	struct parts *parts = s->all->host->parts;
	int r = s->has_offsets ? 0
			       : offsets_copy_update(&s->read, &s->offsets, s->all->host, &s->why);

	s->has_offsets = !r;
	if (!r && s->has_listing && !s->has_ends && s->offsets.tree) {
		r = offsets_read_ends(&s->read, s->all->host, &s->ends);
		s->has_ends = !r;
	}
	if (!r)
		r = offsets_copy_update(&s->read, &s->producers, s->all->host, &s->why);
	s->read.may_block = false;
	if (r == -EAGAIN) {
		r = part_fetch(&s->read, parts, &s->done);
		s->read.may_block = !r;
		await(s, r ? r : parts_take_turn(parts, &s->done), read_offsets);
	} else if (r == -EINPROGRESS) {
		await(s, parts_take_turn(parts, &s->done), read_offsets);
	} else if (!r && s->has_listing) {
		commit_number(s);
	} else if (!r && (is_changed(s) || has_expired(s, s->expires_ms))) {
		s->why.text[0] = '\0';
		list(s);
	} else {
		end(s, r);
	}
}

/* ---- Scheduling ---- */

static int64_t run_ms(const struct tier_snapshots *s)
{
	if (s->is_running || !s->all->marker.is_found || s->final == FINAL_DONE ||
	    (s->is_checked && !may_write(s) && !s->wants_listing))
		return INT64_MAX;
	return MAX(s->due_ms, s->all->retry_ms);
}

static void report_behind(struct tier_snapshots *s)
{
	s->behind_ms = 0;
	if (is_behind(s) && s->listed != TIER_CLAIM_NUMBER)
		host_tell(
			s->all->host, -ESTALE, 0, "topics",
			"uploads and deletions are suspended: %s has a newer snapshot of this "
			"cluster than the broker's metadata. If the data directory is an old copy, "
			"use topicfs restore or topicfs rescue",
			s->all->host->bucket->url);
}

void snapshots_step(struct tier_snapshots *s)
{
	struct host *host = s->all->host;

	s->is_controller = tier_is_controller(s->all);
	tiering_suspend(s->all, host->bucket && (!s->is_checked || is_behind(s) ||
						 !s->all->marker.is_found));
	if (s->behind_ms && tier_is_due(s->all, s->behind_ms))
		report_behind(s);
	if (!s->is_controller && !s->is_running && !is_requested(s) &&
	    (s->uploaded || s->offsets.next)) {
		offsets_copy_fini(&s->offsets);
		offsets_copy_fini(&s->producers);
		s->uploaded = 0;
	}
	if (s->ends_ms && (s->final || tier_is_due(s->all, s->ends_ms))) {
		s->ends_ms = 0;
		await(s, 0, read_again);
	}
	if (!tier_is_due(s->all, run_ms(s)))
		return;
	s->is_running = true;
	if (s->final && s->is_checked)
		s->final = FINAL_RUNNING;
	s->read.since = parts_round(host->parts);
	s->only_lists = !s->is_checked || !may_write(s);
	s->serving = !s->only_lists && is_requested(s) ? s->requested : 0;
	if (s->only_lists)
		list(s);
	else
		read_offsets(s);
}

uint64_t snapshots_request(struct tier_snapshots *s)
{
	s->due_ms = 0;
	return ++s->requested;
}

bool snapshots_have(const struct tier_snapshots *s, uint64_t request)
{
	return s->served >= request;
}

void snapshots_withdraw(struct tier_snapshots *s)
{
	s->served = s->requested;
}

bool snapshots_are_failing(const struct tier_snapshots *s)
{
	return s->is_failing;
}

int64_t snapshots_newest_ms(struct tier_snapshots *s)
{
	struct host *host = s->all->host;

	/* Another broker has written one. The controller then writes its next snapshot early. */
	if (s->is_checked && !s->is_running && host_round_ms(host) >= s->listing_ms &&
	    s->listed < metadata_tiering(host_metadata(host))->snapshot_cnt) {
		s->listing_ms = host_round_ms(host) + BACKOFF_LONG_MS;
		s->wants_listing = true;
		s->due_ms = 0;
		host_wake(host);
	}
	return s->newest_ms;
}

bool snapshots_flush(struct tier_snapshots *s)
{
	if (!s->final) {
		s->final = FINAL_WANTED;
		s->due_ms = 0;
	}
	return s->final == FINAL_DONE;
}

void snapshots_health(const struct tier_snapshots *s, struct health *h)
{
	const struct bucket *bucket = s->all->host->bucket;

	if (snapshots_are_foreign(s) || s->all->marker.is_reported)
		health_report(h, HEALTH_UPLOADS_SUSPENDED, HEALTH_SELF, 0, "%s %s", bucket->url,
			      s->listed == TIER_CLAIM_NUMBER ? "was taken over by another cluster"
			      : is_behind(s) ? "has a newer snapshot than this broker's metadata"
			      : bucket->is_foreign ? "is not this cluster's store"
						   : "has a marker that cannot be used");
	if (s->is_failing && (s->is_controller || !s->is_checked))
		health_report(h, HEALTH_SNAPSHOTS_FAILING, HEALTH_SELF, 0,
			      "cannot update the snapshot in the object store: %s", s->failure);
}

void snapshots_metrics(const struct tier_snapshots *s, struct buf *out)
{
	metrics_number(
		out, "topicfs_remote_suspended", "gauge", "",
		"1 while the object store is not this cluster's, or is ahead of its metadata.",
		is_behind(s) || s->all->marker.is_reported);
	metrics_number(out, "topicfs_remote_snapshots_failing", "gauge", "",
		       "1 if the last attempt to update the snapshot has failed.",
		       (s->is_failing && (s->is_controller || !s->is_checked)) ||
			       (!s->is_checked && s->all->failure_cnt));
	metrics_number(out, "topicfs_remote_snapshot_timestamp_seconds", "gauge", "seconds",
		       "Time of the newest snapshot that this broker knows.",
		       (uint64_t)s->newest_ms / 1000);
}

struct tier_snapshots *snapshots_new(struct tiering *all)
{
	struct tier_snapshots *s = calloc(1, sizeof(*s));

	if (s)
		*s = (struct tier_snapshots){ .all = all,
					      .done = { on_done },
					      .producers.has_producers = true };
	return s;
}

void snapshots_free(struct tier_snapshots *s)
{
	if (!s)
		return;
	if (s->is_requesting)
		bucket_cancel(s->all->host->bucket, &s->req);
	offsets_copy_fini(&s->offsets);
	offsets_copy_fini(&s->producers);
	buf_fini(&s->ends);
	buf_fini(&s->names);
	buf_fini(&s->req.data);
	free(s);
}
