/*
 * `topicfs rescue` turns a stopped broker into a standalone one, after the majority of its cluster
 * has been lost permanently. Started with --listen, the broker is then the only voter of a new
 * cluster, which other brokers join with empty data directories.
 *
 * The command first reports what may be lost. It recovers the directory in memory (offline.h), and
 * the metadata shows which partitions the broker hosted and which of them were in sync.
 *
 * With tiered storage, the store may have a newer snapshot than this broker's metadata. Its remote
 * records are adopted, so that their offsets are not used again. That also applies to a standalone
 * broker whose data directory is an old copy.
 *
 * It then writes two files. The first is a metadata snapshot without the cluster
 * (raft/metadata/metadata_rescue.c), at the index after the end of the metadata log. The second is
 * meta.properties with the snapshot's new cluster id, which is the commit point. The new id also
 * keeps brokers of the old cluster from connecting.
 *
 * A crash before the commit point changes nothing except that the Raft vote, which is no longer
 * needed, may be deleted. A crash after it can leave older snapshots, which the broker deletes when
 * it writes its next one.
 */
#include "daemon/config/commands.h"
#include "daemon/offline/offline.h"
#include "daemon/tiering/backup/backup.h"
#include "raft/metalog/metalog_impl.h"

#include "lib/base/name.h"
#include "lib/base/rfc3339.h"
#include "store/replica/copy.h"
#include "store/texts.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define META_DIR METALOG_TOPIC "-0"

struct rescue {
	const struct backup_options *options;
	const struct config *config;
	struct offline o;
	struct metalog *meta;
	uint32_t node;		   /* node ID of this directory; 0: never registered */
	uint64_t term;		   /* the highest leader epoch in its logs */
	int64_t newest_ms;	   /* the newest timestamp in a user topic; -1: none */
	unsigned cnt, in_sync_cnt; /* number of partitions: all, and in sync here */
};

static void on_applied(void *ctx, const struct metadata_result *res, struct completion *token)
{
}

/* ---- Reporting what may be lost ---- */

static uint32_t find_node(const struct rescue *r)
{
	const struct metadata_broker *b;

	for (uint32_t i = 0; (b = metadata_broker_at(metalog_state(r->meta), i)); i++)
		if (!memcmp(b->directory_id, store_directory_id(r->o.store), 16))
			return b->node;
	return 0;
}

static void print_time(const char *before, int64_t ms)
{
	char text[RFC3339_LEN + 1];

	rfc3339_encode(ms, text);
	printf("%s%s", before, text);
}

static void print_replicas(const struct metadata_partition *p)
{
	for (unsigned i = 0; i < p->replica_cnt; i++)
		printf("%s%u", i ? "," : "", p->replicas[i]);
}

/* Opens a log and notes its last epoch and newest timestamp. *ret_end is 0 if it does not exist. */
static int inspect_log(struct rescue *r, struct offline_dir *d, int64_t *ret_end)
{
	const struct metadata_topic *t = metadata_find_home(metalog_state(r->meta), d->topic);
	int32_t epoch = -1;
	int err;

	*ret_end = 0;
	offline_open_dir(&r->o, d);
	if (!d->plog)
		return d->err == -ENOENT ? 0 : d->err;
	*ret_end = d->plog->next_offset;
	err = d->err ? d->err : plog_epoch_before(d->plog, d->plog->next_offset, &epoch);
	r->term = MAX(r->term, (uint64_t)MAX(epoch, 0));
	if (t ? !t->is_internal : !topic_name_is_internal(d->topic))
		r->newest_ms = MAX(r->newest_ms, d->plog->max_ts_ms);
	plog_close_idle(d->plog);
	plog_close_idle(d->plog);
	return err;
}

static void report_partition(struct rescue *r, const struct metadata_topic *t, uint32_t number)
{
	const struct metadata_partition *p = &t->partitions[number];
	struct offline_dir d = { .partition = number, .has_id = true };
	unsigned i = 0;
	int64_t end;
	int err;

	while (i < p->replica_cnt && p->replicas[i] != r->node)
		i++;
	r->cnt++;
	if (i == p->replica_cnt) {
		printf("%s-%u: all records%s are lost: its replicas were on ", t->name, number,
		       t->remote ? " that were not uploaded" : "");
		print_replicas(p);
		putchar('\n');
		return;
	}
	snprintf(d.topic, sizeof(d.topic), "%s", metadata_topic_home(t));
	memcpy(d.topic_id, t->id, 16);
	err = inspect_log(r, &d, &end);
	if (err)
		printf("%s-%u: is corrupt, see topicfs verify: %s\n", t->name, number,
		       d.plog && *d.plog->fault ? d.plog->fault : strerror(-err));
	else if (!(p->in_sync >> i & 1) || p->marked >> i & 1)
		printf("%s-%u: records from offset %lld on may be lost: this replica was not in "
		       "sync\n",
		       t->name, number, (long long)end);
	else
		r->in_sync_cnt++;
}

static void report_brokers(const struct rescue *r, const char *path)
{
	const struct metadata *md = metalog_state(r->meta);
	const struct metadata_broker *b;
	const char *comma = "";

	printf("%s: broker %u in the cluster of brokers ", path, r->node);
	for (uint32_t i = 0; (b = metadata_broker_at(md, i)); i++) {
		if (b->duty == DUTY_REMOVED)
			continue;
		printf("%s%u", comma, b->node);
		comma = ",";
	}
	putchar('\n');
}

static void report(struct rescue *r, const char *path)
{
	const struct metadata *md = metalog_state(r->meta);
	const struct metadata_topic *t;

	report_brokers(r, path);
	printf("metadata: up to index %llu", (unsigned long long)metadata_applied_index(md));
	if (r->meta->log->max_ts_ms >= 0)
		print_time(", written at ", r->meta->log->max_ts_ms);
	putchar('\n');
	for (uint32_t i = 0; (t = metadata_topic_at(md, i)); i++)
		for (uint32_t k = 0; k < t->partition_cnt; k++)
			report_partition(r, t, k);
	printf("in sync: %u of %u partitions", r->in_sync_cnt, r->cnt);
	if (r->newest_ms >= 0)
		print_time("; the newest record is from ", r->newest_ms);
	printf("\nLater changes and records that only the other brokers received are also lost.\n");
}

/* ---- Tiered storage ---- */

static void report_missing(const struct metadata *md, const struct metadata *newer)
{
	const struct metadata_topic *t;

	for (uint32_t i = 0; (t = metadata_topic_at(newer, i)); i++) {
		const struct metadata_topic *own = metadata_find_topic_id(md, t->id);

		if (t->remote && (!own || own->partition_cnt < t->partition_cnt))
			printf("%s: has partitions that this broker does not know; only topicfs "
			       "restore "
			       "recovers them\n",
			       t->name);
	}
}

static int adopt_snapshot(struct rescue *r)
{
	struct metadata *md = metalog_state(r->meta);
	char id[TIER_ID_TEXT_LEN + 1];
	struct backup b;
	int err;

	if (!metadata_tiering(md)->generation || r->options->ignores_bucket)
		return 0;
	if (!*r->config->bucket.url)
		return backup_fail(-EINVAL, "the cluster uses tiered storage: pass its store with "
					    "--from URL, or use --ignore-bucket");
	tier_id_format(metadata_cluster_id(md), id);
	err = backup_open(&b, r->config);
	if (!err)
		err = backup_load(&b, id);
	if (!err && b.name.number > metadata_tiering(md)->snapshot_cnt) {
		printf("The snapshot is newer than this broker's metadata. Its uploaded records "
		       "replace "
		       "local ones that differ.\n");
		report_missing(md, b.md);
		metadata_adopt_remote(md, b.md);
	}
	backup_close(&b);
	return err ? backup_fail(err, "use --ignore-bucket to proceed without the snapshot") : 0;
}

/* ---- Changing the directory ---- */

/* Replaces a file atomically and durably. */
static int write_file(struct disk *d, const char *dir, const char *name, const void *data,
		      size_t len)
{
	char path[160], unfinished[170];
	int fd, close_err, err;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	snprintf(unfinished, sizeof(unfinished), "%s.new", path);
	err = disk_open(d, unfinished, DISK_CREATE, &fd);
	if (err)
		return err;
	err = disk_truncate(d, fd, 0);
	if (!err)
		err = disk_write(d, fd, data, len, 0);
	if (!err)
		err = disk_fsync(d, fd);
	close_err = disk_close(d, fd);
	if (!err)
		err = close_err;
	if (!err)
		err = disk_rename(d, unfinished, path);
	return err ? err : disk_sync_dir(d, dir);
}

static int write_snapshot(struct rescue *r, const uint8_t cluster_id[16])
{
	struct metadata *md = metalog_state(r->meta);
	char path[128];
	struct buf b = { 0 };
	int err;

	metadata_adopt_overrides(md, store_directory_id(r->o.store));
	metadata_rescue(md, cluster_id, r->term);
	metalog_snapshot_path(metadata_applied_index(md), metadata_applied_term(md), path,
			      sizeof(path));
	metadata_encode(md, &b);
	err = buf_err(&b);
	if (!err)
		err = write_file(r->o.lower, META_DIR, path + strlen(META_DIR "/"), b.data, b.len);
	buf_fini(&b);
	return err;
}

struct older {
	uint64_t index; /* index of the snapshot to keep */
	char path[128];
};

static int find_older(void *ctx, const char *name)
{
	struct older *o = ctx;
	const char *dot = strrchr(name, '.');

	if (strspn(name, "0123456789") != 20 || !dot || strcmp(dot, ".checkpoint") != 0 ||
	    strtoull(name, NULL, 10) >= o->index)
		return 0;
	snprintf(o->path, sizeof(o->path), META_DIR "/%.80s", name);
	return 1;
}

/* Deletes the snapshots of the old cluster. */
static int drop_older(struct disk *d, uint64_t index)
{
	struct older o = { .index = index };
	int err;

	while ((err = disk_list(d, META_DIR, find_older, &o)) == 1) {
		err = disk_unlink(d, o.path);
		if (err)
			return err;
	}
	return err ? err : disk_sync_dir(d, META_DIR);
}

static int change(struct rescue *r)
{
	struct meta_text m = { .version = store_format_version(r->o.store) };
	char text[TEXTS_MAX];
	int err = disk_random(r->o.lower, m.cluster_id, 16);

	memcpy(m.directory_id, store_directory_id(r->o.store), 16);
	if (!err)
		err = write_snapshot(r, m.cluster_id);
	if (!err)
		err = disk_unlink(r->o.lower, META_DIR "/quorum-state");
	if (!err || err == -ENOENT)
		err = disk_sync_dir(r->o.lower, META_DIR);
	if (!err)
		err = write_file(r->o.lower, ".", "meta.properties", text,
				 texts_put_meta(&m, text));
	return err ? err : drop_older(r->o.lower, metadata_applied_index(metalog_state(r->meta)));
}

/* ---- The command ---- */

static int rescue(struct rescue *r, const char *path)
{
	char message[SENTENCE_MAX];
	bool is_member;
	int err;

	if (r->o.bad_properties) {
		fprintf(stderr, "topicfs: %s: meta.properties: %s\n", path, r->o.bad_sentence);
		return 2;
	}
	if (metalog_open(r->o.store, on_applied, NULL, &r->meta, message)) {
		fprintf(stderr, "topicfs: %s: %s\n", path, message);
		return 2;
	}
	r->node = find_node(r);
	is_member = metadata_is_cluster(metalog_state(r->meta)) && r->node;
	if (!is_member && (metadata_is_cluster(metalog_state(r->meta)) ||
			   !metadata_tiering(metalog_state(r->meta))->generation)) {
		fprintf(stderr, "topicfs: %s does not belong to a cluster\n", path);
		return 2;
	}
	if (is_member)
		report(r, path);
	if (adopt_snapshot(r))
		return 1;
	if (!r->options->is_confirmed) {
		printf("Nothing was changed. Use --yes to start a new cluster from this broker's "
		       "data.\n");
		return 1;
	}
	err = change(r);
	if (err) {
		fprintf(stderr, "topicfs: %s: rescue failed: %s\n", path, strerror(-err));
		return 1;
	}
	printf("Done. Start this broker, then start the other brokers with empty data "
	       "directories.\n");
	return 0;
}

int cmd_rescue(const struct backup_options *options, const struct config *config)
{
	struct rescue r = { .options = options, .config = config, .newest_ms = -1 };
	const char *path = options->data;
	char message[1024];
	int status = 2;

	if (offline_open(&r.o, path, message, sizeof(message)))
		fprintf(stderr, "topicfs: %s\n", message);
	else
		status = rescue(&r, path);
	metalog_free(r.meta);
	if (offline_close(&r.o) && !status)
		status = 1;
	if (fflush(stdout) || ferror(stdout)) {
		fprintf(stderr, "topicfs: cannot write the rescue report\n");
		return 1;
	}
	return status;
}
