#include "fusefs/write/schema_file.h"

#include "fusefs/backend_schemas.h"
#include "fusefs/read/text.h"
#include "fusefs/restart/relay.h"

#include "record/json.h"

#include "record/json_tree.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* "orders/12.avro" */
struct version_name {
	char subject[NODE_NAME_MAX + 1];
	uint32_t version, id; /* id 0: any */
	const char *format;   /* borrowed from the name; "": any */
};

#define DELETED_LIST "@deleted"

/* Takes a positive decimal number of at most max_len digits from the front of *text. 0: none. */
static uint64_t take_number(const char **text, size_t max_len)
{
	const char *digits = *text;
	size_t len = strspn(digits, "0123456789");

	*text += len;
	return len <= max_len && *digits != '0' && len ? strtoull(digits, NULL, 10) : 0;
}

/* Whether the suffix names an operation on a version, and not its format. */
static bool is_operation(const char *suffix)
{
	return !strcmp(suffix, "check") || !strcmp(suffix, "purge");
}

/* Parses "12", "12.avro" or "12@4711". Returns false for any other name. */
static bool parse_version(const char *name, struct version_name *ret)
{
	bool has_id;
	uint64_t id;

	ret->version = (uint32_t)take_number(&name, 5);
	has_id = *name == '@';
	name += has_id;
	id = has_id ? take_number(&name, 10) : 0;
	ret->id = (uint32_t)id;
	ret->format = name + (*name == '.');
	if (!ret->version || (has_id && (!id || id > UINT32_MAX)) || (*name && *name != '.'))
		return false;
	return !*name || !strcmp(ret->format, "json") || !strcmp(ret->format, "avro") ||
	       is_operation(ret->format);
}

/* Finds the soft-deleted version that "@SERIAL" names. */
static bool find_deleted(struct fs *fs, const char *name, struct be_subject *ret_subject,
			 struct be_schema *ret)
{
	uint64_t serial = *name++ == '@' ? take_number(&name, 19) : 0;

	return serial && !*name &&
	       fs->schemas->schema_deleted_from(fs->schemas->ctx, serial, ret_subject, ret) &&
	       ret_subject->serial == serial;
}

/* Splits a node's name, "SUBJECT/FILE". Stores the subject in *ret and returns the file name. */
static const char *split(const char *path, struct version_name *ret)
{
	const char *slash = strchr(path, '/');

	ASSERT(slash);
	snprintf(ret->subject, sizeof(ret->subject), "%.*s", (int)(slash - path), path);
	ret->version = 0;
	ret->format = "";
	return slash + 1;
}

static bool find_version(struct fs *fs, const char *subject, const struct version_name *v,
			 struct be_schema *ret)
{
	return fs->schemas->schema_from(fs->schemas->ctx, subject, v->version, ret) &&
	       ret->version == v->version && (!v->id || v->id == ret->id) &&
	       (!*v->format || is_operation(v->format) || !strcmp(v->format, ret->format));
}

static int new_node(struct fs *fs, const char *subject, const char *name, enum node_kind kind,
		    uint64_t *ret_id)
{
	struct where w = { .kind = kind };
	char path[2 * NODE_NAME_MAX + 2];

	snprintf(path, sizeof(path), "%s/%s", subject, name);
	return strlen(path) > NODE_NAME_MAX ? -ENAMETOOLONG : node_new(fs, &w, NULL, path, ret_id);
}

int schema_file_look_up(struct fs *fs, const struct where *dir, const char *name, uint64_t *ret_id)
{
	struct version_name v;
	struct be_subject s;
	struct be_schema schema;

	if (dir->kind == NODE_SCHEMAS &&
	    (!strcmp(name, DELETED_LIST) || find_deleted(fs, name, &s, &schema)))
		return node_new(fs, &(struct where){ .kind = NODE_SCHEMA }, NULL, name, ret_id);
	if (dir->kind == NODE_SCHEMAS) {
		if (!fs->schemas->subject_find(fs->schemas->ctx, name, &s))
			return -ENOENT;
		*ret_id = node_dir_id(NODE_SUBJECT, s.serial);
		return 0;
	}
	if (!strcmp(name, "config") && dir->subject.has_config)
		return new_node(fs, dir->subject.name, name, NODE_SUBJECT_CONFIG, ret_id);
	if (!parse_version(name, &v) || !find_version(fs, dir->subject.name, &v, &schema))
		return -ENOENT;
	return new_node(fs, dir->subject.name, name, NODE_SCHEMA, ret_id);
}

static void list_file(fuse_req_t req, struct listing *l, const char *subject, const char *name,
		      enum node_kind kind)
{
	char path[2 * NODE_NAME_MAX + 2];
	struct node n = { .name = path };
	struct where w = { .kind = kind, .node = &n };

	snprintf(path, sizeof(path), "%s/%s", subject, name);
	ops_list_name(req, l, name, node_ino(&w), false);
}

void schema_file_list(fuse_req_t req, struct listing *l, const struct where *w)
{
	const struct fs *fs = fs_of(req);
	struct where dir = { .kind = NODE_SUBJECT };
	struct be_schema s = { 0 };
	char name[16];

	if (w->kind == NODE_SCHEMAS) {
		for (uint32_t i = 0; fs->schemas->subject_at(fs->schemas->ctx, i, &dir.subject);
		     i++)
			ops_list_name(req, l, dir.subject.name, node_ino(&dir), true);
		return;
	}
	while (fs->schemas->schema_from(fs->schemas->ctx, w->subject.name, s.version + 1, &s)) {
		snprintf(name, sizeof(name), "%u", s.version);
		list_file(req, l, w->subject.name, name, NODE_SCHEMA);
	}
	if (w->subject.has_config)
		list_file(req, l, w->subject.name, "config", NODE_SUBJECT_CONFIG);
}

bool schema_file_is_deleted(const struct where *w)
{
	return w->kind == NODE_SCHEMA && *w->node->name == '@';
}

bool schema_file_owner(struct fs *fs, const struct where *w, struct stat *st)
{
	struct be_subject s = w->subject;
	struct be_schema schema;
	struct version_name v;
	int64_t ms;

	if (schema_file_is_deleted(w)) {
		if (!find_deleted(fs, w->node->name, &s, &schema))
			return false;
		/* Reading the version also required search permission on its subject. */
		s.mode &= (s.mode & 0111) << 2;
		s.mode |= 0200; /* or rm would ask for confirmation */
	} else if (w->kind == NODE_SCHEMA || w->kind == NODE_SUBJECT_CONFIG) {
		const char *name = split(w->node->name, &v);

		/* The subject may have been deleted since the lookup. */
		if (!fs->schemas->subject_find(fs->schemas->ctx, v.subject, &s))
			s = (struct be_subject){ .name = "", .mode = 0444 };
		if (parse_version(name, &v) && find_version(fs, v.subject, &v, &schema))
			s.changed_ms = schema.created_ms;
		s.mode &= 0666;
	}
	if (!s.name)
		return false;
	ms = s.changed_ms;
	st->st_uid = s.uid;
	st->st_gid = s.gid;
	st->st_mode = (w->kind == NODE_SUBJECT ? S_IFDIR : S_IFREG) | (s.mode & 0777);
	st->st_mtim = (struct timespec){ ms / 1000, ms % 1000 * 1000000 };
	return true;
}

/* The number of the next version. */
static uint32_t next_version(struct fs *fs, const char *subject)
{
	struct be_schema s = { 0 };

	while (fs->schemas->schema_from(fs->schemas->ctx, subject, s.version + 1, &s))
		continue;
	return s.version + 1;
}

int schema_file_make(fuse_req_t req, const struct where *dir, const char *name, uint64_t *ret_id)
{
	struct fs *fs = fs_of(req);
	bool is_config = !strcmp(name, "config");
	struct version_name v = { .format = "" };
	int r;

	if (!is_config && !parse_version(name, &v)) {
		fs_refuse(req, -EPERM, dir, name,
			  "the file name must be a version number: the next version is %u",
			  next_version(fs, dir->subject.name));
		return -EPERM;
	}
	r = !is_operation(v.format)
		    ? new_node(fs, dir->subject.name, name,
			       is_config ? NODE_SUBJECT_CONFIG : NODE_SCHEMA, ret_id)
		    : -ENOENT;
	if (r)
		fuse_reply_err(req, -r);
	return r;
}

static int fill_deleted(struct fs *fs, const char *name, struct buf *out)
{
	struct be_subject s = { 0 };
	struct be_schema schema;

	if (strcmp(name, DELETED_LIST) != 0) {
		if (!find_deleted(fs, name, &s, &schema))
			return -ENOENT;
		buf_put(out, schema.text, schema.len);
		return buf_err(out);
	}
	while (fs->schemas->schema_deleted_from(fs->schemas->ctx, s.serial + 1, &s, &schema))
		buf_printf(out, "id=%u subject=%s version=%u format=%s size=%zu serial=%llu\n",
			   schema.id, s.name, schema.version, schema.format, (size_t)schema.len,
			   (unsigned long long)s.serial);
	return buf_err(out);
}

int schema_file_fill(struct fs *fs, const struct where *w, struct buf *out)
{
	struct be_schema schema;
	struct version_name v;
	const char *name;

	if (schema_file_is_deleted(w))
		return fill_deleted(fs, w->node->name, out);
	name = split(w->node->name, &v);
	if (w->kind == NODE_SUBJECT_CONFIG)
		return fs->schemas->subject_text(fs->schemas->ctx, v.subject, out);
	if (!parse_version(name, &v) || !find_version(fs, v.subject, &v, &schema))
		return -ENOENT;
	buf_put(out, schema.text, schema.len);
	return buf_err(out);
}

/* ---- Changes ---- */

void schema_file_unlink(fuse_req_t req, fuse_ino_t parent, const struct where *dir,
			const char *name)
{
	struct fs *fs = fs_of(req);
	const char *subject = dir->subject.name;
	bool is_config = !strcmp(name, "config"), is_deleted = dir->kind == NODE_SCHEMAS, exists;
	struct be_why why = { 0 };
	struct be_subject deleted;
	struct be_schema schema;
	struct version_name v;
	struct parked *p;
	struct completion *token;
	int r;

	if (is_deleted && !strcmp(name, DELETED_LIST)) {
		fs_refuse(req, -EPERM, dir, name, "this is a list: remove schemas/@SERIAL instead");
		return;
	}
	if (is_deleted)
		exists = find_deleted(fs, name, &deleted, &schema);
	else if (is_config)
		exists = dir->subject.has_config;
	else
		exists = parse_version(name, &v) && find_version(fs, subject, &v, &schema);
	if (!exists) {
		/* If this is a replay after a restart, the original request removed the file. */
		fuse_reply_err(req, fs->relay && fs->relay->since_ms != INT64_MAX ? 0 : ENOENT);
		return;
	}
	p = park(fs, req, PARK_CHANGE, NULL);
	if (!p)
		return;
	p->nodeid = parent;
	snprintf(p->name, sizeof(p->name), "%s", name);
	token = &p->done;
	if (is_deleted)
		r = fs->schemas->schema_purge(fs->schemas->ctx, deleted.name, deleted.serial, token,
					      &why);
	else if (is_config)
		r = fs->schemas->subject_config(fs->schemas->ctx, subject, NULL, 0, token, &why);
	else
		r = fs->schemas->schema_delete(fs->schemas->ctx, subject, v.version,
					       !strcmp(v.format, "purge"), token, &why);
	if (r != -EINPROGRESS)
		fs_on_done(fs, token, r, &why);
}

/* The part of a schema that has been written so far. */
struct schema_text {
	struct buf text;
	uint64_t unique; /* the request id of the last write */
	size_t before;	 /* the length of the text before that write */
	struct json_pieces pieces, pieces_before;
	bool is_done; /* that write completed the schema; the next one starts a new text */
};

struct schema_file {
	struct text text; /* first: see text.h */
	struct schema_text written;
};

static struct schema_text *written_of(const struct handle *h)
{
	struct schema_file *f = h->priv;

	return &f->written;
}

/* The state saved for the next process. The text follows it. */
struct saved_schema {
	uint64_t unique, before, is_done;
};

static void keep(struct fs *fs, const struct handle *h)
{
	const struct schema_text *t = written_of(h);
	struct saved_schema k = { t->unique, t->before, t->is_done };

	if (fs->relay)
		relay_put_bytes(
			fs, h, (struct iovec[]){ { &k, sizeof(k) }, { t->text.data, t->text.len } },
			2);
}

static int resume_written(struct fs *fs, struct handle *h)
{
	struct schema_text *t = written_of(h);
	struct saved_schema k;
	int r = relay_get_bytes(fs->relay, h, &t->text);

	if (r)
		return r == -ENODATA ? 0 : r;
	memcpy(&k, t->text.data, sizeof(k));
	buf_consume(&t->text, sizeof(k));
	t->unique = k.unique;
	t->before = (size_t)k.before;
	t->is_done = k.is_done;
	json_pieces_add(&t->pieces_before, (char *)t->text.data, t->before);
	t->pieces = t->pieces_before;
	json_pieces_add(&t->pieces, (char *)t->text.data + t->before, t->text.len - t->before);
	return 0;
}

/* Adds a write to the text. A write that is replayed after a restart replaces its first attempt.
 * Returns -ENODATA while the schema is incomplete. */
static int add(struct fs *fs, struct schema_text *t, const char *data, size_t len)
{
	uint64_t unique = relay_unique(fs, NULL);

	if (unique && unique == t->unique) {
		t->text.len = t->before;
		t->pieces = t->pieces_before;
	} else if (t->is_done) {
		t->text.len = 0;
		t->pieces = (struct json_pieces){ 0 };
	}
	t->is_done = false;
	t->unique = unique;
	t->before = t->text.len;
	t->pieces_before = t->pieces;
	if (t->text.len + len > SCHEMA_LEN_MAX)
		return -EMSGSIZE;
	buf_put(&t->text, data, len);
	if (buf_err(&t->text))
		return buf_err(&t->text);
	return json_pieces_add(&t->pieces, data, len) ? 0 : -ENODATA;
}

static int put_schema(struct fs *fs, struct handle *h, const char *data, size_t len,
		      struct completion *token, struct be_why *why)
{
	struct schema_text *t = written_of(h);
	struct version_name v;
	const char *name = split(h->name, &v);
	int r = parse_version(name, &v) ? add(fs, t, data, len) : -EINVAL;

	if (!r && !strcmp(v.format, "check"))
		r = fs->schemas->schema_check(fs->schemas->ctx, v.subject, v.version,
					      (char *)t->text.data, t->text.len, why);
	else if (!r)
		r = fs->schemas->schema_put(fs->schemas->ctx, v.subject, v.version, v.id,
					    is_operation(v.format) ? "" : v.format,
					    (char *)t->text.data, t->text.len, token, why);
	if (r == -EMSGSIZE && !*why->text)
		snprintf(why->text, sizeof(why->text), "a schema is limited to %u bytes",
			 SCHEMA_LEN_MAX);
	t->is_done = r != -ENODATA;
	if (t->is_done) {
		t->text.err = 0;
		t->text.len = t->before;
	}
	keep(fs, h);
	return r == -ENODATA ? 0 : r;
}

static int put(struct fs *fs, struct handle *h, const char *data, size_t len,
	       struct completion *token, struct be_why *why)
{
	struct version_name v;

	if (h->kind == NODE_SCHEMA)
		return put_schema(fs, h, data, len, token, why);
	split(h->name, &v);
	return fs->schemas->subject_config(fs->schemas->ctx, v.subject, data, len, token, why);
}

static void schema_file_write(struct fs *fs, fuse_req_t req, struct handle *h,
			      const struct file_write *wr)
{
	struct parked *p = park(fs, req, PARK_CHANGE, h);
	struct completion *token = &p->done;
	struct be_why why = { 0 };
	int r;

	if (!p)
		return;
	p->is_write = true;
	p->size = wr->len;
	p->nodeid = wr->ino;
	r = put(fs, h, wr->data, wr->len, token, &why);
	if (r != -EINPROGRESS)
		fs_on_done(fs, token, r, &why);
}

/* Reports an incomplete schema. */
static void schema_file_flush(struct fs *fs, fuse_req_t req, struct handle *h)
{
	const struct schema_text *t = written_of(h);

	if (t->is_done || !t->text.len || json_is_blank(t->text.data, t->text.len))
		fuse_reply_err(req, 0);
	else
		fs_refuse_handle(req, -EBADMSG, h,
				 "the schema is incomplete: its %zu bytes are discarded",
				 t->text.len);
}

static int schema_file_open(struct fs *fs, struct handle *h, const struct where *w,
			    struct be_caller *c, struct be_why *why)
{
	h->priv = calloc(1, sizeof(struct schema_file));
	return h->priv ? text_open(fs, h, w, c, why) : -ENOMEM;
}

static int schema_file_resume(struct fs *fs, struct handle *h, const struct relay_file *saved,
			      const struct be_caller *c)
{
	int r;

	h->priv = calloc(1, sizeof(struct schema_file));
	if (!h->priv)
		return -ENOMEM;
	r = h->can_write ? resume_written(fs, h) : 0;
	return r ? r : text_resume(fs, h, saved, c);
}

static void schema_file_close(struct fs *fs, struct handle *h)
{
	if (h->priv)
		buf_fini(&written_of(h)->text);
	text_close(fs, h);
}

const struct file_ops schema_file_ops = {
	.open = schema_file_open,
	.release = schema_file_close,
	.read = text_read,
	.save = text_put,
	.resume = schema_file_resume,
	.write = schema_file_write,
	.flush = schema_file_flush,
};

const struct file_ops subject_config_ops = {
	.open = text_open,
	.release = text_close,
	.read = text_read,
	.save = text_put,
	.resume = text_resume,
	.write = schema_file_write,
};
