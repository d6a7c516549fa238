/* Lists the snapshots and claims in an object store, and reads them. */
#include "daemon/tiering/backup/backup.h"

#include "daemon/bucket/client.h"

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

int backup_request(struct backup *b, enum bucket_op op, const char *key, const char *text)
{
	const char *verb = op == BUCKET_GET ? "read" : op == BUCKET_PUT ? "write" : "delete";
	struct bucket_req req = { .op = op, .len = 1 };
	int r;

	snprintf(req.key, sizeof(req.key), "%s", key);
	if (text)
		buf_put_str(&req.data, text);
	r = buf_err(&req.data) ?: bucket_call(b->bucket, &req);
	buf_fini(&req.data);
	if (!r || (r == -ENOENT && op == BUCKET_GET))
		return r;
	return backup_fail(-EIO, "cannot %s %s: %s", verb, key, req.why);
}

int backup_each_page(struct backup *b, const char *prefix,
		     int (*fn)(struct backup *b, const struct buf *keys))
{
	struct bucket_req req = { .op = BUCKET_LIST };
	char after[BUCKET_KEY_MAX + 1] = "";
	int r;

	snprintf(req.key, sizeof(req.key), "%s", prefix);
	do {
		buf_reset(&req.data);
		r = bucket_call(b->bucket, &req);
		r = r ? backup_fail(r, "cannot list %s: %s", b->bucket->url, req.why)
		      : fn(b, &req.data);
		for (size_t pos = 0; !r && pos < req.data.len; pos++)
			pos += (size_t)snprintf(after, sizeof(after), "%s", req.data.data + pos);
		req.after = after;
	} while (!r && req.has_more);
	buf_fini(&req.data);
	return r;
}

/* ---- Claims ---- */

void backup_removal_id(const uint8_t id[16], uint8_t ret[16])
{
	for (size_t i = 0; i < 16; i++)
		ret[i] = (uint8_t)~id[i];
}

bool backup_is_removal(const uint8_t id[16], const uint8_t successor[16])
{
	uint8_t removal[16];

	backup_removal_id(id, removal);
	return !memcmp(removal, successor, 16);
}

int backup_get_claim(struct backup *b, const uint8_t id[16], uint8_t ret_successor[16])
{
	struct bucket_req req = { .op = BUCKET_GET, .len = TIER_ID_TEXT_LEN };
	int r;

	tier_claim_key(id, req.key);
	r = bucket_call(b->bucket, &req);
	buf_put_u8(&req.data, 0);
	if (r && r != -ENOENT)
		r = backup_fail(r, "cannot read %s: %s", req.key, req.why);
	else if (!r && (buf_err(&req.data) || !tier_id_parse((char *)req.data.data, ret_successor)))
		r = backup_fail(-EIO, "%s must contain the ID of the cluster that took over",
				req.key);
	buf_fini(&req.data);
	return r;
}

const struct backup_claim *backup_claim_at(const struct backup *b, size_t idx)
{
	const struct backup_claim *v = (const void *)b->claims.data;

	return idx < b->claims.len / sizeof(*v) ? &v[idx] : NULL;
}

const uint8_t *backup_successor(const struct backup *b, const uint8_t id[16])
{
	const struct backup_claim *c;

	for (size_t i = 0; (c = backup_claim_at(b, i)); i++)
		if (!memcmp(c->id, id, 16))
			return c->successor;
	return NULL;
}

static int add_claim(struct backup *b, const uint8_t id[16])
{
	struct backup_claim claim;
	int r = backup_get_claim(b, id, claim.successor);

	memcpy(claim.id, id, 16);
	if (!r)
		buf_put(&b->claims, &claim, sizeof(claim));
	return r == -ENOENT ? 0 : r;
}

/* ---- Snapshots ---- */

static int add_listed(struct backup *b, const struct buf *keys)
{
	struct tier_snapshot_name name;
	int r = 0;

	for (size_t pos = 0; !r && pos < keys->len;) {
		const char *key = (const char *)keys->data + pos;

		pos += strlen(key) + 1;
		if (tier_snapshot_parse(key, &name))
			continue;
		if (name.number == TIER_CLAIM_NUMBER)
			r = add_claim(b, name.incarnation);
		else
			buf_put(&b->names, &name, sizeof(name));
	}
	return buf_err(&b->names) || buf_err(&b->claims) ? backup_fail(-ENOMEM, "out of memory")
							 : r;
}

int backup_open(struct backup *b, const struct config *config)
{
	struct bucket_settings settings;
	int r;

	*b = (struct backup){ 0 };
	config_bucket(config, &settings);
	r = bucket_open(&settings, &b->bucket);
	if (r)
		return backup_fail(r, "cannot open %s: %s", settings.url, strerror(-r));
	return backup_each_page(b, TIER_SNAPSHOT_PREFIX, add_listed);
}

void backup_close(struct backup *b)
{
	metadata_free(b->md);
	buf_fini(&b->object);
	buf_fini(&b->names);
	buf_fini(&b->claims);
	bucket_close(b->bucket);
}

const struct tier_snapshot_name *backup_name_at(const struct backup *b, size_t idx)
{
	const struct tier_snapshot_name *v = (const void *)b->names.data;

	return idx < b->names.len / sizeof(*v) ? &v[idx] : NULL;
}

void backup_label(const struct tier_snapshot_name *name, char ret[BACKUP_LABEL_MAX])
{
	tier_id_format(name->incarnation, ret);
	ret[TIER_ID_TEXT_LEN] = '@';
	rfc3339_encode(name->time_ms, ret + TIER_ID_TEXT_LEN + 1);
}

void backup_list(const struct backup *b)
{
	char label[BACKUP_LABEL_MAX];

	for (size_t i = 0; backup_name_at(b, i); i++) {
		backup_label(backup_name_at(b, i), label);
		puts(label);
	}
}

int backup_read(struct backup *b, const struct tier_snapshot_name *name)
{
	struct bucket_req req = { .op = BUCKET_GET, .len = TIER_SNAPSHOT_LEN_MAX };
	int r;

	metadata_free(b->md);
	b->md = NULL;
	buf_fini(&b->object);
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
	return r ? backup_fail(r, "cannot load %s: %s", req.key, strerror(-r)) : 0;
}
