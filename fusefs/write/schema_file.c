#include "fusefs/write/schema_file.h"

#include "fusefs/listing.h"
#include "fusefs/read/text.h"
#include "fusefs/restart/relay.h"
#include "fusefs/session.h"
#include "fusefs/write/rdwr.h"
#include "fusefs/write/schema_text.h"
#include "shared/backend/backend_schemas.h"

#include "lib/base/word_parse.h"
#include "lib/record/json.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* "orders/12.avro" */
struct version_name {
	char subject[NODE_NAME_MAX + 1];
	uint32_t version, id; /* id 0: any */
	const char *format;   /* borrowed from the name; "": any */
};

#define GLOBAL_CONFIG "@config"
#define QUERY "@query"
#define DELETED_LIST "@deleted"
#define SUBJECT_LIST "@of="
#define ID_LIST "@id="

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

/* Whether the suffix names a read-only file that is derived from a version. */
static bool is_view(const char *suffix)
{
	return !strcmp(suffix, "references") || !strcmp(suffix, "descriptor") ||
	       !strcmp(suffix, "contract");
}

/* Whether a version has a file with this suffix. */
static bool has_suffix(const struct be_schema *schema, const char *suffix)
{
	if (!strcmp(suffix, "descriptor"))
		return !strcmp(schema->format, "protobuf");
	return !*suffix || is_view(suffix) || is_operation(suffix) ||
	       !strcmp(suffix, schema->format);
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
	if (!strcmp(ret->format, "proto"))
		ret->format = "protobuf";
	return !*name || !strcmp(ret->format, "json") || !strcmp(ret->format, "avro") ||
	       !strcmp(ret->format, "protobuf") || is_operation(ret->format) ||
	       is_view(ret->format);
}

/* Finds the soft-deleted version that "@SERIAL" or "@SERIAL.references" names. */
static bool find_deleted(struct fs *fs, const char *name, struct be_subject *ret_subject,
			 struct be_schema *ret)
{
	uint64_t serial = *name++ == '@' ? take_number(&name, 19) : 0;

	return serial && (!*name || (*name == '.' && is_view(name + 1))) &&
	       be_schema_deleted_from(fs->host, serial, ret_subject, ret) &&
	       ret_subject->serial == serial && (!*name || has_suffix(ret, name + 1));
}

/* Splits a node's name, "SUBJECT/FILE". Stores the subject in *ret and returns the file name. A
 * file in schemas/ has the subject "". */
static const char *split(const char *path, struct version_name *ret)
{
	const char *slash = strchr(path, '/');

	snprintf(ret->subject, sizeof(ret->subject), "%.*s", slash ? (int)(slash - path) : 0, path);
	ret->version = 0;
	ret->format = "";
	return slash ? slash + 1 : path;
}

static bool find_version(struct fs *fs, const char *subject, const struct version_name *v,
			 struct be_schema *ret)
{
	return be_schema_from(fs->host, subject, v->version, ret) && ret->version == v->version &&
	       (!v->id || v->id == ret->id) && has_suffix(ret, v->format);
}

static int new_node(struct fs *fs, const char *subject, const char *name, enum node_kind kind,
		    uint64_t *ret_id)
{
	struct where w = { .kind = kind };
	char path[2 * NODE_NAME_MAX + 2];

	snprintf(path, sizeof(path), "%s/%s", subject, name);
	return strlen(path) > NODE_NAME_MAX ? -ENAMETOOLONG : node_new(fs, &w, NULL, path, ret_id);
}

/* The id in "@id=ID", or 0. */
static uint32_t listed_id(const char *name)
{
	struct word rest = word_of(name);

	return word_take_prefix(&rest, ID_LIST) ? schema_number(rest, UINT32_MAX) : 0;
}

bool schema_file_is_list(const char *name)
{
	return !strcmp(name, DELETED_LIST) || listed_id(name) ||
	       !strncmp(name, SUBJECT_LIST, strlen(SUBJECT_LIST));
}

int schema_file_look_up(struct fs *fs, const struct where *dir, const char *name, uint64_t *ret_id)
{
	struct version_name v;
	struct be_subject s;
	struct be_schema schema;

	if (dir->kind == NODE_SCHEMAS && !strcmp(name, GLOBAL_CONFIG))
		return node_new(fs, &(struct where){ .kind = NODE_SUBJECT_CONFIG }, NULL, name,
				ret_id);
	if (dir->kind == NODE_SCHEMAS && (schema_file_is_list(name) || !strcmp(name, QUERY) ||
					  find_deleted(fs, name, &s, &schema)))
		return node_new(fs, &(struct where){ .kind = NODE_SCHEMA }, NULL, name, ret_id);
	if (dir->kind == NODE_SCHEMAS) {
		if (!be_subject_find(fs->host, name, &s))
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

static void list_file(struct fs_req *req, struct listing *l, const char *subject, const char *name,
		      enum node_kind kind)
{
	char path[2 * NODE_NAME_MAX + 2];
	struct node n = { .name = path };
	struct where w = { .kind = kind, .node = &n };

	snprintf(path, sizeof(path), "%s/%s", subject, name);
	ops_list_name(req, l, name, node_ino(&w), false);
}

void schema_file_list(struct fs_req *req, struct listing *l, const struct where *w)
{
	const struct fs *fs = req->fs;
	struct where dir = { .kind = NODE_SUBJECT };
	struct be_schema s = { 0 };
	char name[16];

	if (w->kind == NODE_SCHEMAS) {
		for (uint32_t i = 0; be_subject_at(fs->host, i, &dir.subject); i++)
			listing_add_resource(req, l, dir.subject.name, &dir);
		return;
	}
	while (be_schema_from(fs->host, w->subject.name, s.version + 1, &s)) {
		snprintf(name, sizeof(name), "%u", s.version);
		list_file(req, l, w->subject.name, name, NODE_SCHEMA);
	}
	if (w->subject.has_config)
		list_file(req, l, w->subject.name, "config", NODE_SUBJECT_CONFIG);
}

bool schema_file_is_read_only(const struct where *w)
{
	return w->kind == NODE_SCHEMA && *w->node->name == '@' && strcmp(w->node->name, QUERY) != 0;
}

bool schema_file_owner(struct fs *fs, const struct where *w, struct stat *st)
{
	struct be_subject s = w->subject;
	struct be_schema schema;
	struct version_name v;
	int64_t ms;

	if (schema_file_is_read_only(w)) {
		if (!find_deleted(fs, w->node->name, &s, &schema))
			return false;
		/* Reading the version also required search permission on its subject. */
		s.mode &= (s.mode & 0111) << 2;
		s.mode |= 0200; /* or rm would ask for confirmation */
	} else if ((w->kind == NODE_SCHEMA || w->kind == NODE_SUBJECT_CONFIG) &&
		   *w->node->name == '@') {
		/* The broker checks the permissions of each query. */
		s = (struct be_subject){ .name = "",
					 .uid = fs->uid,
					 .gid = fs->gid,
					 .mode = w->kind == NODE_SCHEMA ? 0666 : 0644,
					 .changed_ms = fs->born_ms };
	} else if (w->kind == NODE_SCHEMA || w->kind == NODE_SUBJECT_CONFIG) {
		const char *name = split(w->node->name, &v);

		/* The subject may have been deleted since the lookup. */
		if (!be_subject_find(fs->host, v.subject, &s))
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

bool schema_file_subject(struct fs *fs, const struct where *w, char ret[NODE_NAME_MAX + 1])
{
	struct be_subject s = w->subject;
	struct version_name v;
	struct be_schema schema;

	if (w->kind == NODE_SCHEMA || w->kind == NODE_SUBJECT_CONFIG) {
		split(w->node->name, &v);
		if (!find_deleted(fs, w->node->name, &s, &schema))
			s.name = v.subject;
	}
	snprintf(ret, NODE_NAME_MAX + 1, "%s", s.name ? s.name : "");
	return *ret;
}

/* The number of the next version. */
static uint32_t next_version(struct fs *fs, const char *subject)
{
	struct be_schema s = { 0 };

	while (be_schema_from(fs->host, subject, s.version + 1, &s))
		continue;
	return s.version + 1;
}

int schema_file_make(struct fs_req *req, const struct where *dir, const char *name,
		     uint64_t *ret_id)
{
	struct fs *fs = req->fs;
	bool is_config = !strcmp(name, "config");
	struct version_name v = { .format = "" };
	int r;

	if (!is_config && !parse_version(name, &v)) {
		fs_refuse(req, -EPERM, dir, name,
			  "the file name must be a version number: the next version is %u",
			  next_version(fs, dir->subject.name));
		return -EPERM;
	}
	if (is_view(v.format)) {
		fs_refuse(req, -EPERM, dir, name,
			  "this file is read only: write the %s before the schema's text",
			  strcmp(v.format, "contract") ? "references" : "contract");
		return -EPERM;
	}
	r = !is_operation(v.format)
		    ? new_node(fs, dir->subject.name, name,
			       is_config ? NODE_SUBJECT_CONFIG : NODE_SCHEMA, ret_id)
		    : -ENOENT;
	if (r)
		fs_reply_err(req, r);
	return r;
}

static int fill_version(struct fs *fs, const struct be_schema *schema, const char *name,
			struct buf *out)
{
	const char *suffix = strchr(name, '.');
	enum be_schema_view view = BE_SCHEMA_TEXT;

	if (suffix && !strcmp(suffix, ".contract"))
		view = BE_SCHEMA_CONTRACT;
	else if (suffix && is_view(suffix + 1))
		view = strcmp(suffix + 1, "references") ? BE_SCHEMA_DESCRIPTOR
							: BE_SCHEMA_REFERENCES;
	return be_schema_print(fs->host, schema, view, out);
}

static int fill_list(struct fs *fs, const char *name, struct buf *out)
{
	if (!strcmp(name, DELETED_LIST))
		return be_schema_deleted_text(fs->host, out);
	if (listed_id(name))
		return be_schema_id_text(fs->host, listed_id(name), out);
	return be_schema_subject_text(fs->host, name + strlen(SUBJECT_LIST), out);
}

int schema_file_fill(struct fs *fs, const struct where *w, struct buf *out)
{
	struct version_name v;
	const char *name = split(w->node->name, &v);
	struct be_subject deleted;
	struct be_schema schema;

	if (w->kind == NODE_SUBJECT_CONFIG)
		return be_subject_text(fs->host, v.subject, out);
	if (schema_file_is_list(name))
		return fill_list(fs, name, out);
	if (!strcmp(name, QUERY))
		return 0;
	if (find_deleted(fs, name, &deleted, &schema) ||
	    (parse_version(name, &v) && find_version(fs, v.subject, &v, &schema)))
		return fill_version(fs, &schema, name, out);
	return -ENOENT;
}

/* ---- Changes ---- */

void schema_file_unlink(struct fs_req *req, const struct where *dir, const char *name)
{
	struct fs *fs = req->fs;
	const char *subject = dir->subject.name;
	bool is_config = !strcmp(name, "config"), is_deleted = dir->kind == NODE_SCHEMAS, exists;
	struct be_why why = { 0 };
	struct be_subject deleted;
	struct be_schema schema;
	struct version_name v;
	struct parked *p;
	struct completion *token;
	struct be_caller c;
	int r;

	if (is_deleted && !strcmp(name, GLOBAL_CONFIG)) {
		fs_refuse(req, -EPERM, dir, name,
			  "this file always exists: to reset a setting, write NAME= to it");
		return;
	}
	if (is_deleted ? !name[1] || name[1 + strspn(name + 1, "0123456789")]
		       : parse_version(name, &v) && is_view(v.format)) {
		fs_refuse(req, -EPERM, dir, name, "this is not a version: remove %s instead",
			  is_deleted ? "schemas/@SERIAL" : "its number");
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
		fs_reply_err(req, fs->relay && fs->relay->since_ms != INT64_MAX ? 0 : -ENOENT);
		return;
	}
	p = park(fs, req, PARK_CHANGE, NULL);
	if (!p)
		return;
	snprintf(p->name, sizeof(p->name), "%s", name);
	token = &p->done;
	fs_caller(req, &c);
	if (is_deleted)
		r = be_schema_purge(fs->host, c.uid, deleted.name, deleted.serial, token, &why);
	else if (is_config)
		r = be_subject_config(fs->host, c.uid, subject, NULL, 0, token, &why);
	else
		r = be_schema_delete(fs->host, c.uid, subject, v.version,
				     !strcmp(v.format, "purge"), token, &why);
	if (r != -EINPROGRESS)
		fs_on_done(fs, token, r, &why);
}

/* The part of a schema that has been written so far. */
struct schema_text {
	struct buf text;
	uint64_t unique; /* the request id of the last write */
	size_t before;	 /* the length of the text before that write */
	struct schema_scan scan;
	int32_t tgid; /* writer_of() the last write to a Protobuf text; 0: unknown */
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

bool schema_file_is_pending(const struct handle *h)
{
	return h->ops == &schema_file_ops && written_of(h)->text.len && !written_of(h)->is_done;
}

/* The state saved for the next process. The text follows it. */
struct saved_schema {
	uint64_t unique, before;
	uint32_t is_done;
	int32_t tgid;
};

static void keep(struct fs *fs, const struct handle *h)
{
	const struct schema_text *t = written_of(h);
	struct saved_schema k = { t->unique, t->before, t->is_done, t->tgid };

	if (fs->relay)
		relay_put_bytes(
			fs, h, (struct iovec[]){ { &k, sizeof(k) }, { t->text.data, t->text.len } },
			2);
}

static int resume_written(struct handle *h, const struct buf *saved)
{
	struct schema_text *t = written_of(h);
	struct saved_schema k;

	memcpy(&k, saved->data, sizeof(k));
	buf_put(&t->text, saved->data + sizeof(k), saved->len - sizeof(k));
	t->unique = k.unique;
	t->before = (size_t)k.before;
	t->is_done = k.is_done;
	t->tgid = k.tgid;
	return buf_err(&t->text);
}

static struct word text_of(const struct schema_text *t)
{
	return (struct word){ t->text.len ? (const char *)t->text.data : "", t->text.len };
}

static int refuse_length(struct be_why *why)
{
	return why_fail(why, -EMSGSIZE, "a schema is limited to %u bytes", SCHEMA_LEN_MAX);
}

/* Adds a write to the text. A write that is replayed after a restart replaces its first attempt. */
static int add(struct fs *fs, struct schema_text *t, const char *data, size_t len,
	       struct be_why *why)
{
	uint64_t unique = relay_unique(fs, NULL);
	bool is_replay = unique && unique == t->unique;

	if (is_replay || t->is_done) {
		t->text.len = is_replay ? t->before : 0;
		t->scan = (struct schema_scan){ 0 };
	}
	t->is_done = false;
	t->unique = unique;
	t->before = t->text.len;
	if (t->text.len + len > SCHEMA_TEXT_MAX)
		return refuse_length(why);
	buf_put(&t->text, data, len);
	return buf_err(&t->text);
}

/* Records the result of a request on the text. -ENODATA means that the text is incomplete. */
static void settle(struct fs *fs, struct handle *h, int r)
{
	struct schema_text *t = written_of(h);

	t->is_done = r != -ENODATA;
	if (t->is_done) {
		t->text.err = 0;
		t->text.len = t->before;
	}
	keep(fs, h);
}

/* The format that the name of a version's file gives, or "". */
static const char *format_of(const struct handle *h)
{
	struct version_name v;

	return parse_version(split(h->name, &v), &v) && !is_operation(v.format) ? v.format : "";
}

/* Registers or checks the text. */
static int submit(struct fs *fs, struct fs_req *req, struct handle *h, struct completion *token,
		  struct be_why *why)
{
	const struct schema_text *t = written_of(h);
	struct be_reference references[SCHEMA_DIRECT_MAX];
	struct be_schema_text sent;
	struct version_name v;
	int r;

	if (!parse_version(split(h->name, &v), &v))
		return -EINVAL;
	sent = (struct be_schema_text){ .subject = v.subject,
					.version = v.version,
					.id = v.id,
					.format = t->scan.kind == SCAN_PROTOBUF ? "protobuf"
										: format_of(h) };
	fs_caller(req, &sent.caller);
	r = schema_scan_split(&t->scan, text_of(t), references, &sent, why);
	if (r)
		return r == -EMSGSIZE ? refuse_length(why) : r;
	if (!strcmp(v.format, "check"))
		return be_schema_check(fs->host, &sent, why);
	return be_schema_put(fs->host, &sent, token, why);
}

/* The process that makes the current WRITE or FLUSH, or 0. A hidden one gets a negative number from
 * its lock owner, which identifies its table of file descriptors. */
static int32_t writer_of(struct fs_req *req)
{
	int32_t tgid = session_tgid(req->caller.pid);
	const uint64_t owner = req->in.owner;

	if (!session_is_hidden(tgid))
		return tgid;
	return owner ? -1 - (int32_t)(owner % INT32_MAX) : 0;
}

static int put(struct fs *fs, struct fs_req *req, struct handle *h, const struct file_write *wr,
	       struct completion *token, struct be_why *why)
{
	struct version_name v;
	struct schema_text *t;
	int r;

	split(h->name, &v);
	if (h->kind == NODE_SUBJECT_CONFIG)
		return be_subject_config(fs->host, h->uid, v.subject, wr->data, wr->len, token,
					 why);
	t = written_of(h);
	r = add(fs, t, wr->data, wr->len, why);
	if (!r && strcmp(h->name, QUERY) != 0 &&
	    schema_scan_step(&t->scan, text_of(t), format_of(h)))
		r = submit(fs, req, h, token, why);
	else if (!r)
		r = -ENODATA;
	t->tgid = t->scan.kind == SCAN_PROTOBUF ? writer_of(req) : 0;
	settle(fs, h, r);
	return r == -ENODATA ? 0 : r;
}

static void schema_file_write(struct fs *fs, struct fs_req *req, struct handle *h,
			      const struct file_write *wr)
{
	struct parked *p = park(fs, req, PARK_CHANGE, h);
	struct be_why why = { 0 };
	int r;

	if (!p)
		return;
	r = put(fs, req, h, wr, &p->done, &why);
	if (r != -EINPROGRESS)
		fs_on_done(fs, &p->done, r, &why);
}

/* A child process closes its copy of the descriptor, perhaps while the parent is still writing. */
static bool is_bystander(struct fs_req *req, const struct schema_text *t)
{
	int32_t tgid = t->tgid ? writer_of(req) : 0;

	return tgid && tgid != t->tgid;
}

/* Registers a Protobuf schema, or reports an incomplete schema. */
static void schema_file_flush(struct fs *fs, struct fs_req *req, struct handle *h)
{
	struct schema_text *t = written_of(h);
	uint64_t unique = relay_unique(fs, NULL);
	struct be_why why = { 0 };
	struct parked *p;
	int r;

	if ((t->is_done && (!unique || unique != t->unique)) || !t->text.len ||
	    !strcmp(h->name, QUERY) || json_is_blank(t->text.data, t->text.len) ||
	    is_bystander(req, t)) {
		fs_reply_err(req, 0);
		return;
	}
	schema_scan_step(&t->scan, text_of(t), format_of(h));
	if (t->scan.kind != SCAN_PROTOBUF) {
		fs_refuse_handle(req, -EBADMSG, h,
				 "the schema is incomplete: its %zu bytes are discarded",
				 t->text.len);
		return;
	}
	p = park(fs, req, PARK_CHANGE, h);
	if (!p)
		return;
	t->unique = unique;
	t->before = t->text.len;
	r = submit(fs, req, h, &p->done, &why);
	settle(fs, h, r);
	if (r != -EINPROGRESS)
		fs_on_done(fs, &p->done, r == -ENODATA ? -EBADMSG : r, &why);
}

/* Reports a Protobuf text that no close() has submitted, for example at a shutdown. */
static int schema_file_drain(struct fs *fs, struct handle *h, struct be_why *why)
{
	const struct schema_text *t = written_of(h);

	(void)fs;
	if (t->is_done || t->scan.kind != SCAN_PROTOBUF || t->before == t->text.len)
		return 0;
	return why_fail(
		why, -EBADMSG,
		"the schema is not registered: the process that wrote it has not closed the file");
}

/* ---- Queries ---- */

/* Parses the fields of a request line:
 * subject=S format=F [version=N] [id=N] [deleted=true] [exact=true] */
static bool parse_query(struct word line, char subject[TOPIC_NAME_MAX + 1],
			struct be_schema_text *sent, bool *ret_with_deleted)
{
	static const char *const formats[] = { "avro", "json", "protobuf" };
	struct word value;

	if (!schema_take_field(&line, "subject", &value) || value.len > TOPIC_NAME_MAX)
		return false;
	snprintf(subject, TOPIC_NAME_MAX + 1, "%.*s", (int)value.len, value.text);
	if (!schema_take_field(&line, "format", &value))
		return false;
	for (size_t i = 0; i < ARRAY_CNT(formats); i++)
		if (word_is(value, formats[i]))
			sent->format = formats[i];
	if (schema_take_field(&line, "version", &value) &&
	    !(sent->version = schema_number(value, SCHEMA_VERSION_MAX)))
		return false;
	if (schema_take_field(&line, "id", &value) &&
	    !(sent->id = schema_number(value, UINT32_MAX)))
		return false;
	*ret_with_deleted = schema_take_field(&line, "deleted", &value) && word_is(value, "true");
	sent->is_exact = schema_take_field(&line, "exact", &value) && word_is(value, "true");
	return sent->format && json_is_blank(line.text, line.len);
}

/* The first line is `lookup` or `check` with its fields. The schema follows, with its header. */
static int run_query(struct fs *fs, struct fs_req *req, struct word text, struct buf *out,
		     struct be_why *why)
{
	const char *end = memchr(text.text, '\n', text.len);
	const char *fields = end ? memchr(text.text, ' ', (size_t)(end - text.text)) : NULL;
	struct word verb = { text.text, fields ? (size_t)(fields - text.text) : 0 };
	struct be_reference references[SCHEMA_DIRECT_MAX];
	char subject[TOPIC_NAME_MAX + 1];
	struct be_schema_text sent = { .subject = subject };
	struct schema_scan scan = { 0 };
	bool with_deleted;
	int r;

	if (!fields || (!word_is(verb, "lookup") && !word_is(verb, "check")) ||
	    !parse_query((struct word){ fields, (size_t)(end - fields) }, subject, &sent,
			 &with_deleted)) {
		return why_fail(
			why, -EINVAL,
			"the first line must be `lookup` or `check`, with subject= and format=");
	}
	text = (struct word){ end + 1, text.len - (size_t)(end + 1 - text.text) };
	schema_scan_step(&scan, text, sent.format);
	fs_caller(req, &sent.caller);
	r = schema_scan_split(&scan, text, references, &sent, why);
	if (r)
		return r == -EMSGSIZE ? refuse_length(why) : r;
	if (word_is(verb, "lookup"))
		r = be_schema_look_up(fs->host, &sent, with_deleted, out, why);
	else
		r = be_schema_check(fs->host, &sent, why);
	return r == -ENODATA ? -EBADMSG : r;
}

/* The first read after the writes to @query runs the query. After -EAGAIN it must be repeated. The
 * saved state still has the whole query, so the next process runs it again. */
static void schema_file_read(struct file_read *rd)
{
	struct handle *h = rd->h;
	struct schema_file *f = h->priv;
	struct be_why why = { 0 };
	int r = 0;

	if (!strcmp(h->name, QUERY) && f->written.text.len && !f->written.is_done) {
		buf_reset(&f->text.buf);
		r = run_query(rd->fs, rd->req, text_of(&f->written), &f->text.buf, &why);
		f->written.is_done = r != -EAGAIN;
		f->text.is_due = false;
		rdwr_rewind_text(h);
	}
	if (r == -EAGAIN)
		fs_reply_err(rd->req, -EAGAIN);
	else if (r)
		fs_refuse_handle(rd->req, r, h, "%s",
				 *why.text ? why.text : "the schema is incomplete");
	else
		text_read(rd);
}

/* ---- Opening and closing ---- */

static int schema_file_open(struct read_ctx *rc, struct fs *fs, struct handle *h,
			    const struct where *w, struct be_caller *c, struct be_why *why)
{
	struct version_name v;

	if (h->can_write && parse_version(split(h->name, &v), &v) && is_view(v.format))
		return why_fail(why, -EPERM, "this file is read only");
	h->priv = calloc(1, sizeof(struct schema_file));
	return h->priv ? text_open(rc, fs, h, w, c, why) : -ENOMEM;
}

static int schema_file_resume(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	int r;

	h->priv = calloc(1, sizeof(struct schema_file));
	if (!h->priv)
		return -ENOMEM;
	r = h->can_write && saved->bytes.len ? resume_written(h, &saved->bytes) : 0;
	return r ? r : text_resume(fs, h, saved);
}

static void schema_file_close(struct fs *fs, struct handle *h)
{
	if (h->priv)
		buf_fini(&written_of(h)->text);
	text_close(fs, h);
}

static size_t schema_file_bytes(const struct handle *h)
{
	/* A piece of a schema is never rejected, so the whole draft counts from the start. */
	return MAX(((const struct schema_text *)h->priv)->text.cap, h->can_write ? MIB : 0);
}

const struct file_ops schema_file_ops = {
	.open = schema_file_open,
	.release = schema_file_close,
	.bytes = schema_file_bytes,
	.read = schema_file_read,
	.save = text_put,
	.restore = schema_file_resume,
	.write = schema_file_write,
	.flush = schema_file_flush,
	.drain = schema_file_drain,
};

const struct file_ops subject_config_ops = {
	.open = text_open,
	.release = text_close,
	.bytes = text_bytes,
	.read = text_read,
	.save = text_put,
	.restore = text_resume,
	.write = schema_file_write,
};
