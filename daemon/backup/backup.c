/* Finds a snapshot in an object store, and loads it. */
#include "daemon/backup/backup.h"

#include "base/rfc3339.h"
#include "bucket/client/client.h"

#include <errno.h>
#include <stdio.h>

int backup_fail(int err, const char *fmt, ...)
{
	va_list ap;

	fflush(stdout);
	fputs("topicfs: ", stderr);
	va_start(ap, fmt);
	vfprintf(stderr, fmt, ap);
	va_end(ap);
	fputc('\n', stderr);
	return err;
}

int backup_open(struct backup *b, const struct config *config)
{
	struct bucket_req req = { .op = BUCKET_LIST, .key = TIER_SNAPSHOT_PREFIX };
	char after[BUCKET_KEY_MAX + 1] = "";
	struct bucket_settings settings;
	int r;

	*b = (struct backup){ 0 };
	config_bucket(config, &settings);
	r = bucket_open(&settings, &b->bucket);
	if (r)
		return backup_fail(r, "cannot open %s: %s", settings.url, strerror(-r));
	do {
		buf_reset(&req.data);
		r = bucket_call(b->bucket, &req);
		if (!r)
			tier_snapshot_collect(&req.data, &b->names, after);
		req.after = after;
	} while (!r && req.has_more);
	buf_fini(&req.data);
	if (r)
		return backup_fail(r, "cannot list %s: %s", settings.url, req.why);
	return buf_err(&b->names) ? backup_fail(-ENOMEM, "out of memory") : 0;
}

void backup_close(struct backup *b)
{
	metadata_free(b->md);
	buf_fini(&b->object);
	buf_fini(&b->names);
	bucket_close(b->bucket);
}

static const struct tier_snapshot_name *name_at(const struct backup *b, size_t idx)
{
	const struct tier_snapshot_name *v = (const void *)b->names.data;

	return idx < b->names.len / sizeof(*v) ? &v[idx] : NULL;
}

#define LABEL_MAX (TIER_ID_TEXT_LEN + RFC3339_LEN + 2)

/* The label is the incarnation and the time. A user selects a snapshot by a prefix of it. */
static void format_label(const struct tier_snapshot_name *name, char ret[LABEL_MAX])
{
	tier_id_format(name->incarnation, ret);
	ret[TIER_ID_TEXT_LEN] = '@';
	rfc3339_encode(name->time_ms, ret + TIER_ID_TEXT_LEN + 1);
}

void backup_list(const struct backup *b)
{
	char label[LABEL_MAX];

	for (size_t i = 0; name_at(b, i); i++) {
		format_label(name_at(b, i), label);
		puts(label);
	}
}

static bool matches(const struct tier_snapshot_name *name, const char *wanted)
{
	char label[LABEL_MAX];

	if (!name)
		return false;
	format_label(name, label);
	return !strncmp(label, wanted, strlen(wanted));
}

static bool is_same_cluster(const struct tier_snapshot_name *a, const struct tier_snapshot_name *b)
{
	return a && b && !memcmp(a->incarnation, b->incarnation, 16);
}

/* Within an incarnation the order of the keys decides, and between incarnations the time. */
static const struct tier_snapshot_name *choose(const struct backup *b, const char *wanted)
{
	const struct tier_snapshot_name *best = NULL, *name;

	for (size_t i = 0; (name = name_at(b, i)); i++) {
		const struct tier_snapshot_name *next = name_at(b, i + 1);

		if (!matches(name, wanted) ||
		    (is_same_cluster(name, next) && matches(next, wanted)))
			continue;
		if (!best || name->time_ms > best->time_ms)
			best = name;
	}
	return best;
}

bool backup_has_continued(const struct backup *b, const struct metadata_ancestor *a)
{
	const struct tier_snapshot_name *name;

	for (size_t i = 0; (name = name_at(b, i)); i++)
		if (!memcmp(name->incarnation, a->id, 16) && name->number > a->snapshot_cnt)
			return true;
	return false;
}

/* Whether the loaded snapshot includes the history of this one. */
static bool includes(const struct backup *b, const struct tier_snapshot_name *name)
{
	const struct metadata_tiering *tiering = metadata_tiering(b->md);

	for (uint32_t i = 0; i < tiering->ancestor_cnt; i++)
		if (!memcmp(tiering->ancestors[i].id, name->incarnation, 16))
			return name->number <= tiering->ancestors[i].snapshot_cnt;
	return is_same_cluster(name, &b->name);
}

/* The newest snapshot may be that of a restored copy, while the original has more records. */
static int check_unambiguous(const struct backup *b, const char *wanted)
{
	const struct tier_snapshot_name *name;
	char label[LABEL_MAX];
	int r = 0;

	format_label(&b->name, label);
	for (size_t i = 0; (name = name_at(b, i)); i++) {
		if (!matches(name, wanted) || is_same_cluster(name, name_at(b, i + 1)) ||
		    includes(b, name))
			continue;
		if (!r)
			r = backup_fail(-ENOTUNIQ,
					"%s has clusters with different histories. Choose one with "
					"--snapshot ID, where ID is the text before the @:\n  %s",
					b->bucket->url, label);
		format_label(name, label);
		fprintf(stderr, "  %s\n", label);
	}
	if (!r)
		printf("snapshot: %s\n", label);
	return r;
}

int backup_load(struct backup *b, const char *wanted)
{
	const struct tier_snapshot_name *name = choose(b, wanted);
	struct bucket_req req = { .op = BUCKET_GET, .len = TIER_SNAPSHOT_LEN_MAX };
	int r;

	if (!name && b->names.len)
		return backup_fail(-ENOENT, "%s has no snapshot that starts with %s",
				   b->bucket->url, wanted);
	if (!name)
		return backup_fail(-ENOENT,
				   "%s has no snapshot; check the URL, including its prefix",
				   b->bucket->url);
	b->name = *name;
	tier_snapshot_key(name, req.key);
	r = bucket_call(b->bucket, &req);
	b->object = req.data;
	if (r)
		return backup_fail(r, "cannot read %s: %s", req.key, req.why);
	r = tier_snapshot_decode(b->object.data, b->object.len, &b->snapshot);
	if (!r)
		r = metadata_decode(b->snapshot.metadata, b->snapshot.metadata_len, &b->md);
	if (!r && memcmp(metadata_cluster_id(b->md), name->incarnation, 16) != 0)
		r = -EBADMSG;
	if (r == -EBADMSG)
		return backup_fail(r, "%s is corrupt; select an older one with --snapshot",
				   req.key);
	if (r == -EPROTONOSUPPORT)
		return backup_fail(r, "%s was written by a newer version of topicfs", req.key);
	return r ? backup_fail(r, "cannot load %s: %s", req.key, strerror(-r))
		 : check_unambiguous(b, wanted);
}
