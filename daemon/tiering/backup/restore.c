/*
 * `topicfs restore` builds the data directory of a standalone broker from a snapshot. Like a
 * rescued broker, it is a new incarnation, from which a cluster can grow.
 *
 * The directory gets only the metadata and the state of groups and producers. When the broker opens
 * a tiered log, it continues at the uploaded end, or for a compacted topic first downloads the
 * records.
 *
 * meta.properties has another name until everything is durable, so no broker starts on the result
 * of an interrupted restore.
 */
#include "daemon/tiering/backup/restore.h"
#include "daemon/config/commands.h"
#include "raft/metalog/metalog_impl.h"

#include "daemon/bucket/client.h"
#include "lib/base/log.h"
#include "lib/io/disk.h"
#include "lib/record/base64.h"
#include "store/replica/copy.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>

#define PROPERTIES "meta.properties"
#define UNFINISHED "unfinished-restore"

/* ---- Partitions ---- */

static bool is_dropped(const struct backup_part *p)
{
	return !tier_extent_has_manifest(&p->topic->remote[p->owner.partition].extent);
}

/* Leaves the partition empty, at its end offset. */
static void drop_partition(void *restore, const struct backup_part *p)
{
	const struct tier_extent *e = &p->extent;
	const struct metadata_remote remote = { .extent = { .start = e->end,
							    .end = e->end,
							    .start_pos = e->end_pos,
							    .end_pos = e->end_pos,
							    .last_epoch = e->last_epoch } };
	struct restore *r = restore;

	if (!is_dropped(p))
		printf("%s-%u: the records before offset %lld are dropped\n", p->topic->name,
		       p->owner.partition, (long long)e->end);
	metadata_set_remote(r->backup.md, p->topic->id, p->owner.partition, &remote);
}

static void keep_partition(void *restore, const struct backup_part *p)
{
	((struct restore *)restore)->is_damaged = true;
}

static int put(struct restore *r, const struct backup_part *p, const struct tier_name *name,
	       const struct buf *object)
{
	struct bucket_req req = { .op = BUCKET_PUT, .data = *object };

	tier_key_format(&p->owner, name, req.key);
	if (bucket_call(r->backup.bucket, &req))
		return backup_fail(-EIO, "cannot write %s: %s", req.key, req.why);
	return 0;
}

static int copy_range(void *restore, const struct backup_part *p, const struct tier_entry *range,
		      const struct buf *object)
{
	struct restore *r = restore;
	struct tier_entry copy = *range;
	int err;

	if (is_dropped(p))
		return 0;
	copy.ref.name.stamp = r->stamp;
	err = tier_manifest_append(&r->root, &copy);
	if (err)
		return backup_fail(err, "cannot copy %s: %s", p->topic->name, strerror(-err));
	return tier_is_placeholder(range) ? 0 : put(r, p, &copy.ref.name, object);
}

static int finish_copy(void *restore, const struct backup_part *p)
{
	struct restore *r = restore;
	struct metadata_remote remote = p->topic->remote[p->owner.partition];
	struct tier_update u = { 0 };
	int err;

	if (is_dropped(p)) {
		tier_manifest_fini(&r->root);
		return 0;
	}
	err = tier_manifest_seal(&r->root, &p->owner, &r->stamp, &p->extent, &u);
	if (err)
		return backup_fail(err, "out of memory");
	for (uint32_t i = 0; !err && i < u.cnt; i++)
		err = put(r, p, &u.v[i].ref.name, &u.v[i].data);
	remote.extent = u.extent;
	metadata_set_remote(r->backup.md, p->topic->id, p->owner.partition, &remote);
	tier_update_fini(&u);
	tier_manifest_fini(&r->root);
	return err;
}

/* ---- The directory ---- */

static int on_name(void *ctx, const char *name)
{
	return strcmp(name, "lost+found") != 0 ? -ENOTEMPTY : 0;
}

static int rename_durably(struct restore *r, const char *from, const char *to)
{
	int err = disk_rename(r->disk, from, to);

	return restore_fail_disk(r, err ? err : disk_sync_dir(r->disk, "."));
}

static int create_directory(struct restore *r)
{
	const struct io_disk_config io = { .refuse_io_uring = true, .threads = 1 };
	const struct store_config config = { .retention_check_ms = INT32_MAX };
	const char *path = r->options->data;
	struct store_open_report report;
	int err = mkdir(path, 0750) && errno != EEXIST ? -errno : io_disk_open(path, &io, &r->disk);

	if (!err)
		err = disk_list(r->disk, ".", on_name, NULL);
	if (err == -ENOTEMPTY)
		return backup_fail(err, "%s is not empty; a restore needs a new directory", path);
	if (!err)
		err = store_open(r->disk, &config, r->now_ms, &r->store, &report);
	return err ? restore_fail_disk(r, err) : rename_durably(r, PROPERTIES, UNFINISHED);
}

static int write_metadata(struct restore *r)
{
	const struct metadata *md = r->backup.md;
	struct buf b = { 0 };
	struct plog *log;
	char path[128];
	int err = restore_open_log(r, METALOG_TOPIC, metalog_topic_id, 0, &log);

	metalog_snapshot_path(metadata_applied_index(md), metadata_applied_term(md), path,
			      sizeof(path));
	metadata_encode(md, &b);
	if (!err)
		err = buf_err(&b);
	if (!err)
		err = store_write_file(r->store, path, b.data, b.len);
	/* A broker whose metadata log ends at 0 would join the cluster that an empty peer creates.
	 */
	if (!err)
		err = store_restart_log(r->store, log, (int64_t)metadata_applied_index(md), 0);
	buf_fini(&b);
	return restore_fail_disk(r, err);
}

/* The number of oldest ancestors that a take-over leaves alone. One that has continued since the
 * fork still needs its own objects and those of its ancestors. */
static uint32_t spared_cnt(const struct restore *r)
{
	const struct metadata_tiering *tiering = metadata_tiering(r->backup.md);
	uint32_t cnt = tiering->ancestor_cnt;

	while (cnt && !backup_has_continued(&r->backup, &tiering->ancestors[cnt - 1]))
		cnt--;
	return cnt;
}

static void start_incarnation(struct restore *r)
{
	struct metadata *md = r->backup.md;
	uint32_t spared = spared_cnt(r);

	/* The oldest ancestor is about to be forgotten. */
	spared -= spared && metadata_tiering(md)->ancestor_cnt == METADATA_ANCESTOR_MAX;
	if (metadata_broker_at(md, 0) && !metadata_broker_at(md, 1))
		metadata_adopt_overrides(md, metadata_broker_at(md, 0)->directory_id);
	metadata_rescue(md, store_cluster_id(r->store), 0);
	if (r->options->takes_over)
		metadata_own_ancestors(md, spared);
	else if (r->options->copies)
		metadata_leave_ancestors(md);
	r->stamp.generation = metadata_tiering(md)->generation;
	memcpy(r->stamp.incarnation, metadata_cluster_id(md), 16);
}

static int build(struct restore *r)
{
	const struct backup_visitor v = { .ctx = r,
					  .on_range = r->options->copies ? copy_range : NULL,
					  .on_end = finish_copy,
					  .on_fault = r->options->drops_damaged	  ? drop_partition
						      : r->options->keeps_damaged ? keep_partition
										  : NULL };
	int err = backup_check_floor(&r->backup) ?: create_directory(r);

	if (err)
		return err;
	start_incarnation(r);
	err = restore_fail_disk(r, disk_random(r->disk, &r->stamp.random, sizeof(r->stamp.random)));
	if (!err)
		err = backup_scan(&r->backup, &v);
	if (!err)
		err = restore_groups(r);
	if (!err)
		err = restore_producers(r);
	if (!err)
		err = write_metadata(r);
	if (!err) {
		err = restore_fail_disk(r, store_close(r->store));
		r->store = NULL;
	}
	if (!err && r->options->takes_over)
		err = backup_take_over(&r->backup);
	if (!err)
		return rename_durably(r, UNFINISHED, PROPERTIES);
	if (err == -EBADMSG)
		backup_fail(err,
			    "use an older --snapshot, keep what is left with --keep-damaged, or "
			    "give up the partition's records with --drop-damaged");
	return backup_fail(err, "the restore has failed; delete %s before you try again",
			   r->options->data);
}

/* ---- The command ---- */

static void report_topics(const struct metadata *md)
{
	const struct metadata_topic *t;

	for (uint32_t i = 0; (t = metadata_live_topic_at(md, i)); i++) {
		const enum tier_use use = metadata_tier_use(md, t);

		if (!t->remote && !t->is_internal)
			printf("%s: has no records, because it did not use tiered storage\n",
			       t->name);
		else if (use == TIER_OPTED_OUT || use == TIER_UNUSED)
			printf("%s: may lack its newer records, because it had stopped using "
			       "tiered storage\n",
			       t->name);
	}
}

/* The restored cluster knows none of them. */
static void report_brokers(const struct metadata *md)
{
	const struct metadata_broker *b;

	if (!metadata_is_cluster(md))
		return;
	fputs("The old cluster's brokers were", stdout);
	for (uint32_t i = 0; (b = metadata_broker_at(md, i)); i++)
		if (b->duty != DUTY_REMOVED)
			printf(" %u@%s", b->node, b->address);
	puts(".\nA broker rejoins if the first one's --cluster lists it, or after `add "
	     "ID@HOST:PORT`.");
}

static int confirm_take_over(const struct restore *r)
{
	const struct metadata_tiering *tiering = metadata_tiering(r->backup.md);
	char id[TIER_ID_TEXT_LEN + 1];

	if (!r->options->takes_over)
		return 0;
	tier_id_format(r->backup.name.incarnation, id);
	printf("takes over the objects and snapshots of %s\n", id);
	for (uint32_t i = 0; i < tiering->ancestor_cnt; i++) {
		tier_id_format(tiering->ancestors[i].id, id);
		if (tiering->ancestors[i].objects == ANCESTOR_COPIED)
			continue;
		if (i < spared_cnt(r))
			printf("only borrows from %s, because another history needs it\n", id);
		else
			printf("takes over the objects and snapshots of %s\n", id);
	}
	if (r->options->is_confirmed)
		return 0;
	return backup_fail(
		-EPERM,
		"nothing was changed. A take-over stops the old cluster's uploads for good, "
		"and the new cluster deletes these objects when it no longer needs them. "
		"Add --yes to continue");
}

/* Prints a value so that a shell reads it as it is. */
static void print_word(const char *text)
{
	bool is_plain = true;

	for (const char *c = text; *c; c++)
		is_plain &= isalnum((unsigned char)*c) || strchr("%+,-./:=@_", *c);
	fputs(is_plain ? "" : "'", stdout);
	for (const char *c = text; *c; c++)
		if (*c == '\'')
			fputs("'\\''", stdout);
		else
			putchar(*c);
	fputs(is_plain ? "" : "'", stdout);
}

static void report_done(const struct restore *r, const struct bucket_settings *settings)
{
	const struct backup_options *o = r->options;
	char id[TIER_ID_TEXT_LEN + 1], base64_id[BASE64_ID_LEN + 1];

	tier_id_format(metadata_cluster_id(r->backup.md), id);
	base64_put_id(metadata_cluster_id(r->backup.md), base64_id);
	report_topics(r->backup.md);
	if (!o->copies && !o->takes_over)
		printf("The objects are only borrowed: the old cluster deletes them if it still "
		       "runs.\n");
	if (r->has_offsets && r->is_unchecked)
		puts("Unless the old cluster shut down cleanly, a group's offsets can be newer "
		     "than "
		     "its output in other topics. Reset such a group to an earlier time.");
	if (r->is_damaged)
		puts("Once the broker runs, write repair-store to cluster/control.");
	printf("The new cluster's ID is %s in the store, and %s in cluster/controller.\n", id,
	       base64_id);
	fputs("Done. Start the broker as usual, or with --data ", stdout);
	print_word(o->data);
	for (size_t i = 0; i < BUCKET_SETTING_CNT; i++) {
		const char *value = (const char *)settings + bucket_setting_table[i].field;

		if (!*value)
			continue;
		printf(" --set %s=", bucket_setting_table[i].name);
		print_word(value);
	}
	putchar('\n');
}

int cmd_restore(const struct backup_options *options, const struct config *config)
{
	struct restore r = { .options = options, .now_ms = (int64_t)time(NULL) * 1000 };
	int err;

	log_set_level(LOG_ERROR);
	err = backup_open(&r.backup, config);
	if (!err && options->lists) {
		backup_list(&r.backup);
	} else if (!err && options->removed) {
		err = backup_remove(&r.backup, options->removed, options->is_confirmed);
	} else if (!err) {
		err = backup_load(&r.backup, options->snapshot);
		if (!err)
			err = confirm_take_over(&r);
		if (!err)
			report_brokers(r.backup.md);
		if (!err)
			err = build(&r);
		if (!err)
			report_done(&r, &config->bucket);
	}
	store_free(r.store);
	io_disk_free(r.disk);
	tier_manifest_fini(&r.root);
	backup_close(&r.backup);
	return err || fflush(stdout) ? 1 : 0;
}
