#include "daemon/broker/follower.h"

#include "fusefs/fs.h"
#include "lib/base/clock.h"
#include "lib/base/metrics.h"
#include "lib/base/rfc3339.h"
#include "raft/metadata/metadata_view.h"
#include "replication/parts.h"
#include "store/tier/signs.h"

#include <stdio.h>
#include <stdlib.h>

struct follower {
	struct host *host;
	struct tier_snapshot_name name; /* of the snapshot that is shown */
	bool is_pinned;
	int err;		  /* of the last poll; it has been reported */
	char cause[SENTENCE_MAX]; /* of err */
	bool is_requesting;	  /* req is in flight */
	struct timer poll;
	struct bucket_req req;
	char after[BUCKET_KEY_MAX + 1];
	struct tier_snapshot_name newest; /* of the current poll */
};

void follower_encode(const struct tier_snapshot_name *name, const struct tier_snapshot *snapshot,
		     struct buf *out)
{
	char key[BUCKET_KEY_MAX + 1];

	tier_snapshot_key(name, key);
	buf_put(out, key, strlen(key) + 1);
	buf_put(out, snapshot->metadata, snapshot->metadata_len);
}

/* Decodes the content of FOLLOWER_FILE. */
static int decode(const struct buf *file, struct tier_snapshot_name *ret_name,
		  struct metadata **ret)
{
	const uint8_t *end = file->len ? memchr(file->data, 0, file->len) : NULL;
	struct metadata *md = NULL;
	int r;

	if (!end || tier_snapshot_parse((const char *)file->data, ret_name))
		return -EBADMSG;
	r = metadata_decode(end + 1, file->len - (size_t)(end + 1 - file->data), &md);
	if (!r && memcmp(metadata_cluster_id(md), ret_name->incarnation, 16) != 0) {
		metadata_free(md);
		return -EBADMSG;
	}
	*ret = md;
	return r;
}

static void adopt(struct follower *f, const struct tier_snapshot_name *name, struct metadata *md)
{
	struct parts *parts = f->host->parts;

	f->name = *name;
	metadata_make_view(md);
	/* Kafka clients ignore metadata with a lower epoch than that of a record. */
	parts->leader_epoch = MAX(parts->leader_epoch, (int32_t)metadata_applied_term(md));
	metalog_replace(f->host->meta, md);
}

/* Shows the snapshot that has been downloaded. */
static int install(struct follower *f)
{
	struct host *host = f->host;
	struct tier_snapshot_name name;
	struct tier_snapshot snapshot;
	struct metadata *md = NULL;
	struct buf file = { 0 };
	int r = tier_snapshot_decode(f->req.data.data, f->req.data.len, &snapshot);

	if (r)
		return r;
	follower_encode(&f->newest, &snapshot, &file);
	r = buf_err(&file);
	if (!r)
		r = decode(&file, &name, &md);
	if (!r)
		r = store_write_file(host->store, FOLLOWER_FILE, file.data, file.len);
	buf_fini(&file);
	if (r) {
		metadata_free(md);
		return r;
	}
	adopt(f, &name, md);
	host->ops->on_metadata_replaced(host);
	/* Readers of `all` must find the partitions that were added. */
	for (struct be_topic *t = host_topic_next(host, ""); t && host->fs;
	     t = host_topic_next(host, t->name))
		fs_wake_list(host->fs, &t->waiting);
	return 0;
}

/* ---- Polling ---- */

static int64_t age_ms(const struct follower *f)
{
	return MAX(f->host->now_ms - f->name.time_ms, 0);
}

static void report(struct follower *f, int err)
{
	char time[RFC3339_LEN + 1], text[2 * BUCKET_KEY_MAX];
	const char *why = f->req.err	    ? f->req.why
			  : err == -ESTALE  ? "another cluster has taken over; restart the mount"
			  : err == -EBADMSG ? "the object is corrupt"
			  : err == -EPROTONOSUPPORT ? "it was written by a newer version of topicfs"
						    : strerror(-err);

	/* `health` shows the latest cause. The log gets one line for each error number. */
	snprintf(f->cause, sizeof(f->cause), "%.*s", SENTENCE_MAX - 1, why);
	if (err == f->err)
		return;
	rfc3339_encode(f->name.time_ms, time);
	snprintf(text, sizeof(text),
		 "the mount stays at its snapshot of %s, which is %lld s old: cannot %s %s: %s",
		 time, (long long)(age_ms(f) / 1000), f->req.op == BUCKET_LIST ? "list" : "load",
		 f->req.key, why);
	err = err == -EBADMSG ? -EIO : err;
	LOG_AT(LOG_WARN, "bucket", err, "%s", text);
	f->host->ops->note(f->host, err, 0, "topics", text);
}

static void end_poll(struct follower *f, int err)
{
	if (err)
		report(f, err);
	else if (f->err)
		LOG_AT(LOG_INFO, "bucket", 0, "the mount is up to date again");
	f->err = err;
	f->is_requesting = false;
	timer_arm(&f->host->timers, &f->poll,
		  clock_add(f->host->timers.now_ms, f->host->options->config.snapshot_interval_ms));
	buf_fini(&f->req.data);
}

static void on_downloaded(struct bucket_req *req)
{
	struct follower *f = CONTAINER_OF(req, struct follower, req);

	end_poll(f, req->err ? req->err : install(f));
}

static void on_listed(struct bucket_req *req)
{
	struct follower *f = CONTAINER_OF(req, struct follower, req);
	char shown[BUCKET_KEY_MAX + 1], newest[BUCKET_KEY_MAX + 1];

	if (req->err) {
		end_poll(f, req->err);
		return;
	}
	tier_snapshot_key(&f->name, shown);
	tier_snapshot_key(&f->newest, newest);
	/* The keys are compared here too, because a store may ignore `after`. */
	for (size_t pos = 0; pos < req->data.len;) {
		const char *key = (const char *)req->data.data + pos;
		struct tier_snapshot_name name;

		pos += strlen(key) + 1;
		snprintf(f->after, sizeof(f->after), "%s", key);
		if (strcmp(key, newest) <= 0 || tier_snapshot_parse(key, &name) ||
		    memcmp(name.incarnation, f->name.incarnation, 16) != 0)
			continue;
		if (name.number == TIER_CLAIM_NUMBER) {
			end_poll(f, -ESTALE);
			return;
		}
		f->newest = name;
		snprintf(newest, sizeof(newest), "%s", key);
	}
	if (!req->has_more && !strcmp(newest, shown)) {
		end_poll(f, 0);
		return;
	}
	buf_fini(&req->data);
	if (!req->has_more) {
		*req = (struct bucket_req){ .op = BUCKET_GET,
					    .len = TIER_SNAPSHOT_LEN_MAX,
					    .done = on_downloaded };
		tier_snapshot_key(&f->newest, req->key);
	}
	bucket_submit(f->host->bucket, req);
}

static void start_poll(struct timer *t)
{
	struct follower *f = CONTAINER_OF(t, struct follower, poll);

	f->newest = f->name;
	f->req = (struct bucket_req){ .op = BUCKET_LIST, .after = f->after, .done = on_listed };
	tier_snapshot_key(&f->name, f->after);
	tier_snapshot_prefix(f->name.incarnation, f->req.key);
	f->is_requesting = true;
	bucket_submit(f->host->bucket, &f->req);
}

void follower_put_status(const struct follower *f, struct buf *out)
{
	char id[TIER_ID_TEXT_LEN + 1], time[RFC3339_LEN + 1];

	if (!f)
		return;
	tier_id_format(f->name.incarnation, id);
	rfc3339_encode(f->name.time_ms, time);
	buf_printf(out, " state=%s snapshot=%s@%s age_ms=%lld",
		   f->is_pinned ? "pinned"
		   : f->err	? "stale"
				: "following",
		   id, time, (long long)age_ms(f));
}

void follower_health(const struct follower *f, struct health *h)
{
	if (f && f->err)
		health_report(h, HEALTH_BUCKET_MOUNT_STALE, HEALTH_SELF, 0,
			      "its snapshot is %s old, and it cannot load a newer one: %s",
			      health_age(age_ms(f)).text, f->cause);
}

void follower_metrics(const struct follower *f, struct buf *out)
{
	metrics_number(out, "topicfs_remote_mount_stale", "gauge", "",
		       "1 while a bucket mount cannot follow its cluster's snapshots.",
		       f && f->err);
}

int follower_open(struct host *host, struct follower **ret, char *sentence)
{
	struct follower *f = calloc(1, sizeof(*f));
	struct tier_snapshot_name name;
	struct metadata *md = NULL;
	struct buf file = { 0 };
	int r = f ? store_read_file(host->store, FOLLOWER_FILE, &file) : -ENOMEM;

	if (!r)
		r = decode(&file, &name, &md);
	buf_fini(&file);
	if (r) {
		snprintf(sentence, SENTENCE_MAX, "cannot load the saved snapshot: %s",
			 strerror(-r));
		free(f);
		return r;
	}
	f->host = host;
	/* A selector has a time after the incarnation and its "@". */
	f->is_pinned = strlen(host->options->snapshot) > TIER_ID_TEXT_LEN + 1;
	host->parts->is_read_only = host->ready = true;
	adopt(f, &name, md);
	f->poll.fire = start_poll;
	timer_arm(&host->timers, &f->poll, f->is_pinned ? INT64_MAX : 0);
	*ret = f;
	return 0;
}

void follower_free(struct follower *f)
{
	if (!f)
		return;
	if (f->is_requesting)
		bucket_cancel(f->host->bucket, &f->req);
	timer_cancel(&f->poll);
	buf_fini(&f->req.data);
	free(f);
}
