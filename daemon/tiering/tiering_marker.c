/*
 * Checks that this broker's store is the cluster's, before the broker writes to it. A mistyped URL
 * would otherwise spread one partition's objects over two stores.
 *
 * The controller writes the marker (store/tier/signs.h) when the cluster first uses a store. A
 * store without one is also accepted if it has snapshots of the cluster, as after an upgrade, or if
 * a restored cluster finds what it was restored from.
 *
 * The marker is read again with each background check. If it has gone, the store was emptied.
 */
#include "daemon/tiering/tiering_impl.h"

#include "store/tier/signs.h"
#include "store/tier/snapshot.h"

#include <stdio.h>

#define POLL_MIN_MS 20
#define POLL_MAX_MS 5000
/* In a cluster, the controller may be about to write the marker. */
#define PATIENCE_MS 10000

enum step { GET_MARKER, LIST_SNAPSHOTS, LIST_COPIES, LIST_ANCESTOR, PUT_MARKER };

static const struct metadata_ancestor *parent_of(const struct tiering *all)
{
	const struct metadata_tiering *t = metadata_tiering(host_metadata(all->host));

	return t->ancestor_cnt ? &t->ancestors[t->ancestor_cnt - 1] : NULL;
}

/* Whether this incarnation has never begun a snapshot. */
static bool is_new(const struct tiering *all)
{
	const struct metadata_ancestor *parent = parent_of(all);

	return metadata_tiering(host_metadata(all->host))->snapshot_cnt ==
	       (parent ? parent->snapshot_cnt : 0);
}

static bool has_manifests(const struct tiering *all)
{
	const struct metadata_topic *t;

	for (uint32_t i = 0; (t = metadata_topic_at(host_metadata(all->host), i)); i++)
		for (uint32_t k = 0; t->remote && k < t->partition_cnt; k++)
			if (tier_extent_has_manifest(&t->remote[k].extent))
				return true;
	return false;
}

/* ---- The end of an attempt ---- */

static void finish_repair(struct tiering *all, int err)
{
	struct metadata_cmd cmd = { .kind = METADATA_TIER,
				    .tier = { .action = TIER_ABANDON,
					      .epoch = NOTICE_REPAIR_ALL } };
	struct completion *token = all->marker.token;
	struct be_why why = { 0 };

	all->marker.token = NULL;
	if (err)
		snprintf(why.text, sizeof(why.text), "%s", all->marker.req.why);
	err = err ? -EHOSTUNREACH : host_propose(all->host, &cmd, token, &why);
	if (err != -EINPROGRESS)
		complete(token, err, &why);
}

static void end(struct tiering *all, int err)
{
	struct tier_marker *m = &all->marker;
	int64_t waited_ms = m->missed_ms ? host_round_ms(all->host) - m->missed_ms : 0;

	m->is_running = false;
	m->due_ms = host_round_ms(all->host) + MIN(MAX(waited_ms / 2, POLL_MIN_MS), POLL_MAX_MS);
	buf_fini(&m->req.data);
	if (!err) {
		m->is_found = true;
		m->was_seen |= m->req.op != BUCKET_LIST;
		m->is_reported = all->host->bucket->is_foreign = false;
	}
	if (m->is_found)
		m->due_ms = host_round_ms(all->host) + all->host->options->config.remote_check_ms;
	if (m->token)
		finish_repair(all, err);
}

static void reject(struct tiering *all, int err)
{
	struct tier_marker *m = &all->marker;
	struct host *host = all->host;

	if (!m->missed_ms)
		m->missed_ms = host_round_ms(all->host);
	host->bucket->is_foreign |= err == -ENOENT;
	m->is_found &= err != -ENOENT;
	if (m->is_reported || (err == -ENOENT && m->was_new && !tier_is_controller(all) &&
			       host_round_ms(all->host) - m->missed_ms < PATIENCE_MS)) {
		end(all, err);
		return;
	}
	m->is_reported = true;
	if (err == -ENOENT)
		host_tell(
			host, -ENXIO, 0, "topics",
			"uploads and deletions are suspended: %.200s is not this cluster's store. "
			"Check remote.storage.url. If the store was emptied or replaced, write "
			"repair-store to cluster/control",
			host->bucket->url);
	else
		tier_warn(all, NULL, err, "cannot use %s: %s", m->req.key, m->req.why);
	end(all, err);
}

/* ---- Requests ---- */

static void on_response(struct bucket_req *req);

static void request(struct tiering *all, enum step step)
{
	const uint8_t *id = metadata_cluster_id(host_metadata(all->host));
	struct bucket_req *req = &all->marker.req;

	buf_fini(&req->data);
	*req = (struct bucket_req){ .op = BUCKET_LIST, .len = 1, .done = on_response };
	if (step == GET_MARKER || step == PUT_MARKER) {
		req->op = step == GET_MARKER ? BUCKET_GET : BUCKET_PUT;
		tier_marker_key(id, req->key);
	} else if (step == LIST_COPIES) {
		tier_prefix_all(id, req->key);
	} else {
		tier_snapshot_prefix(step == LIST_ANCESTOR ? parent_of(all)->id : id, req->key);
	}
	if (step == PUT_MARKER)
		buf_put_str(&req->data, TIER_MARKER_TEXT);
	if (step == GET_MARKER)
		all->marker.was_new = is_new(all);
	all->marker.step = step;
	all->marker.is_running = true;
	bucket_submit(all->host->bucket, req);
}

static void on_nothing(struct tiering *all, enum step step)
{
	if (all->marker.token || (is_new(all) && tier_is_controller(all) && !has_manifests(all)))
		request(all, PUT_MARKER);
	else if (step == GET_MARKER && !all->marker.was_seen)
		request(all, LIST_SNAPSHOTS);
	else if (step == LIST_SNAPSHOTS && is_new(all))
		request(all, LIST_COPIES);
	else if (step == LIST_COPIES && parent_of(all))
		request(all, LIST_ANCESTOR);
	else
		reject(all, -ENOENT);
}

static void on_response(struct bucket_req *req)
{
	struct tiering *all = CONTAINER_OF(req, struct tiering, marker.req);

	if (tier_on_response(all, req))
		end(all, req->err);
	else if (req->err && (req->err != -ENOENT || req->op != BUCKET_GET))
		reject(all, req->err);
	else if (req->err || (req->op == BUCKET_LIST && !req->data.len))
		on_nothing(all, (enum step)all->marker.step);
	else if (req->op == BUCKET_LIST && (tier_is_controller(all) || all->marker.token))
		request(all, PUT_MARKER);
	else
		end(all, 0);
}

/* ---- Scheduling ---- */

void marker_step(struct tiering *all)
{
	const struct tier_marker *m = &all->marker;

	if (!m->is_running && all->host->bucket && (!m->is_found || tier_pass_ms(all)) &&
	    tier_is_due(all, MAX(m->due_ms, all->retry_ms)))
		request(all, GET_MARKER);
}

int tiering_repair(struct tiering *all, struct completion *token, struct be_why *why)
{
	const char *problem = NULL;

	if (!all->host->bucket || all->host->options->bootstrap)
		problem = "repair-store needs a broker with remote.storage.url";
	else if (!metadata_tiering(host_metadata(all->host))->generation)
		problem = "no topic has used tiered storage";
	else if (snapshots_are_foreign(all->snapshots))
		problem = "the store was taken over, or is newer than this broker's metadata";
	else if (all->marker.token)
		problem = "another repair-store is being started";
	if (problem)
		return why_fail(why, all->marker.token ? -EBUSY : -EINVAL, "%s", problem);
	all->marker.token = token;
	if (!all->marker.is_running)
		request(all, GET_MARKER);
	return -EINPROGRESS;
}

void marker_fini(struct tiering *all)
{
	if (all->marker.is_running)
		bucket_cancel(all->host->bucket, &all->marker.req);
	buf_fini(&all->marker.req.data);
}
