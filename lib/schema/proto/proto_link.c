/* Declares the names of a Protobuf file, resolves the types that it uses, and builds its tables. */
#include "lib/schema/proto/proto_impl.h"

#include <ctype.h>
#include <errno.h>
#include <search.h>
#include <stdlib.h>

/* Cost of one search in the symbol table. */
#define FIND_STEPS 24U

static int compare_symbols(const void *a, const void *b)
{
	const struct proto_node *x = a, *y = b;

	if (x->scope != y->scope)
		return (uintptr_t)x->scope < (uintptr_t)y->scope ? -1 : 1;
	if (x->name.len != y->name.len)
		return x->name.len < y->name.len ? -1 : 1;
	return memcmp(x->name.data, y->name.data, x->name.len);
}

struct proto_node *proto_find(const struct proto *p, const struct proto_node *scope,
			      const char *name, size_t len)
{
	struct proto_node key, **found;

	key.scope = scope;
	key.name = (struct proto_text){ name, len };
	found = tfind(&key, &p->symbols, compare_symbols);
	return found ? *found : NULL;
}

static bool is_type(const struct proto_node *n)
{
	return n->kind == PROTO_MESSAGE || n->kind == PROTO_ENUM;
}

/* As in C++, the innermost scope that has the first component decides. */
struct proto_node *proto_resolve(const struct proto *p, const struct proto_node *scope,
				 const char *path, bool wants_type, uint64_t *steps)
{
	struct proto_node *n = NULL;
	size_t len;

	if (*path == '.') {
		scope = NULL;
		path++;
	}
	len = strcspn(path, ".");
	for (; steps_take(steps, FIND_STEPS + len / 8); scope = scope->scope) {
		n = proto_find(p, scope, path, len);
		if (!scope ||
		    (n && (is_type(n) || (path[len] ? n->kind == PROTO_PACKAGE : !wants_type))))
			break;
	}
	while (n && path[len] && steps_take(steps, FIND_STEPS)) {
		path += len + 1;
		len = strcspn(path, ".");
		n = proto_find(p, n, path, len);
	}
	return *steps ? n : NULL;
}

/* ---- Declarations ---- */

static bool is_name(const struct proto_text *name)
{
	for (size_t i = 0; i < name->len; i++)
		if (!isalnum((uint8_t)name->data[i]) && name->data[i] != '_')
			return false;
	return name->len && !isdigit((uint8_t)*name->data);
}

/* Returns the node that has the name from now on: n, or a package that another file declared. */
static struct proto_node *declare(struct proto_build *b, struct proto_node *n,
				  const struct proto_node *scope)
{
	const char *outer = scope ? scope->full_name : "";
	struct proto_node **known;
	struct buf name = { 0 };

	n->scope = scope;
	if (!is_name(&n->name))
		proto_fail(b, n, "\"%.80s\" is not a valid name", n->name.data);
	if (!b->err && strlen(outer) + n->name.len > PROTO_NAME_MAX)
		proto_fail(b, n, "the full name of \"%.80s\" is longer than %u bytes", n->name.data,
			   PROTO_NAME_MAX);
	if (b->err)
		return n;
	if (n->kind != PROTO_FIELD && n->kind != PROTO_SYMBOL && n->kind != PROTO_ONEOF) {
		buf_printf(&name, "%s.%s", outer, n->name.data);
		n->full_name = proto_take(b, &name).data;
	}
	known = tsearch(n, &b->p->symbols, compare_symbols);
	if (!known)
		b->err = -ENOMEM;
	else if (*known != n && (n->kind != PROTO_PACKAGE || (*known)->kind != PROTO_PACKAGE))
		proto_fail(b, n, "\"%.80s\" is already defined%s", n->name.data,
			   (*known)->file != n->file ? " in another file"
			   : n->kind == PROTO_SYMBOL ? "; enum values share the scope of their enum"
						     : "");
	return known ? *known : n;
}

/* Names the oneof of an optional field like protoc: "_NAME", with an X in front for each clash. */
static void name_oneof(struct proto_build *b, struct proto_node *oneof)
{
	const char *prefix = *oneof->target->name.data == '_' ? "" : "_";

	oneof->name = oneof->target->name;
	do {
		struct buf name = { 0 };

		buf_printf(&name, "%s%s", prefix, oneof->name.data);
		oneof->name = proto_take(b, &name);
		prefix = "X";
		if (!steps_take(&b->steps, FIND_STEPS + oneof->name.len))
			proto_fail(b, oneof, "is too complex");
	} while (!b->err && proto_find(b->p, oneof->parent, oneof->name.data, oneof->name.len));
}

/* Returns the children of one kind. */
static struct proto_node **collect(struct proto_build *b, struct proto_node *n,
				   enum proto_kind kind, uint32_t *ret_cnt)
{
	struct proto_node **v;
	uint32_t cnt = 0;

	PROTO_EACH(child, n)
		cnt += child->kind == kind;
	v = proto_alloc(b, cnt * sizeof(struct proto_node *));
	*ret_cnt = 0;
	for (struct proto_node *child = n->first; v && child; child = child->next) {
		if (child->kind == kind) {
			child->idx = (*ret_cnt)++;
			v[child->idx] = child;
		}
	}
	return v;
}

static void declare_children(struct proto_build *b, struct proto_node *n,
			     const struct proto_node *scope)
{
	n->messages = collect(b, n, PROTO_MESSAGE, &n->message_cnt);
	n->oneofs = collect(b, n, PROTO_ONEOF, &n->oneof_cnt);
	if (n->kind != PROTO_FILE)
		n->members = collect(b, n, n->kind == PROTO_ENUM ? PROTO_SYMBOL : PROTO_FIELD,
				     &n->member_cnt);
	for (struct proto_node *child = n->first; child && !b->err; child = child->next) {
		child->scope = child->kind == PROTO_PACKAGE ? child->scope : scope;
		if (child->kind < PROTO_MESSAGE || child->kind > PROTO_METHOD)
			continue;
		if (child->kind == PROTO_ONEOF && child->target)
			name_oneof(b, child);
		declare(b, child, scope);
		if (!b->err && child->first)
			declare_children(b, child, child->kind == PROTO_ENUM ? scope : child);
	}
}

static const struct proto_node *declare_package(struct proto_build *b, struct proto_node *root)
{
	const char *p = root->type_name.data;
	const struct proto_node *scope = NULL;

	if (!root->type_name.len) {
		root->type_name.data = NULL;
		return NULL;
	}
	if (strlen(p) != root->type_name.len)
		proto_fail(b, root, "the package name is not valid");
	do {
		struct proto_node *n = proto_add(b, root, PROTO_PACKAGE, root->pos);

		n->name = proto_copy(b, p, strcspn(p, "."));
		p += n->name.len;
		scope = declare(b, n, scope);
	} while (!b->err && *p++);
	return scope;
}

/* ---- Imports and types ---- */

static void load_imports(struct proto_build *b, struct proto_node *root)
{
	root->members = collect(b, root, PROTO_IMPORT, &root->member_cnt);
	for (struct proto_node *n = root->first; n && !b->err; n = n->next) {
		struct proto_file *file;

		if (!b->steps)
			proto_fail(b, n, "has too many imports");
		else if (n->kind == PROTO_IMPORT && (file = proto_import(b, n, n->name.data)))
			n->target = file->root;
		else if (n->kind != PROTO_PUBLIC && n->kind != PROTO_WEAK)
			continue;
		else if ((uint32_t)n->number >= root->member_cnt)
			proto_fail(b, n, "a public or weak import does not exist");
		else
			root->members[n->number]->label = (int32_t)n->kind;
	}
}

/* Marks the files whose names `user` may use: its imports, and their public imports. */
static void mark_visible(struct proto_build *b, struct proto_file *file,
			 const struct proto_file *user)
{
	const struct proto_node *root = file->root;

	file->visible_to = user;
	for (uint32_t i = 0; i < root->member_cnt && steps_take(&b->steps, 1); i++) {
		const struct proto_node *import = root->members[i];

		if ((file == user || import->label == PROTO_PUBLIC) &&
		    import->target->file->visible_to != user)
			mark_visible(b, import->target->file, user);
	}
}

/* Resolves a type name and replaces it with the full name. */
static struct proto_node *resolve(struct proto_build *b, const struct proto_node *n,
				  struct proto_text *name, bool may_be_enum)
{
	const char *text = name->data ? name->data : "";
	struct proto_node *type = proto_resolve(b->p, n->scope, text, true, &b->steps);

	if (!b->steps)
		proto_fail(b, n, "is too complex");
	else if (!type || !is_type(type))
		proto_fail(b, n, "the type \"%.100s\" is not defined", text);
	else if (type->file->visible_to != n->file)
		proto_fail(b, n, "the type \"%.100s\" is in \"%.100s\", which is not imported",
			   text, type->file->name);
	else if (type->kind == PROTO_ENUM && !may_be_enum)
		proto_fail(b, n, "\"%.100s\" is not a message", text);
	else
		*name = (struct proto_text){ type->full_name, strlen(type->full_name) };
	return b->err ? NULL : type;
}

static void resolve_field(struct proto_build *b, struct proto_node *n)
{
	n->label = n->label ? n->label : LABEL_OPTIONAL;
	if ((uint32_t)n->type > PB_SINT64 || (uint32_t)n->label > LABEL_REPEATED) {
		proto_fail(b, n, "\"%.80s\" has an unknown type or label", n->name.data);
	} else if (proto_types[n->type].name) {
		n->type_name = (struct proto_text){ 0 };
	} else {
		n->target = resolve(b, n, &n->type_name, n->type != PB_GROUP);
		if (n->target && n->type != PB_GROUP)
			n->type = n->target->kind == PROTO_ENUM ? PB_ENUM : PB_MESSAGE;
	}
	if (n->kind == PROTO_EXTENSION)
		n->extended = resolve(b, n, &n->extendee, false);
	if (n->extended) {
		n->next_extension = n->extended->next_extension;
		n->extended->next_extension = n;
	}
}

static void resolve_children(struct proto_build *b, struct proto_node *parent)
{
	for (struct proto_node *n = parent->first; n && !b->err; n = n->next) {
		if (n->kind == PROTO_FIELD || n->kind == PROTO_EXTENSION) {
			resolve_field(b, n);
		} else if (n->kind == PROTO_METHOD) {
			n->extended = resolve(b, n, &n->extendee, false);
			n->target = resolve(b, n, &n->type_name, false);
		} else {
			resolve_children(b, n);
		}
	}
}

void proto_link(struct proto_build *b, struct proto_file *file)
{
	struct proto_node *root = file->root;

	if (root->def.len && !file->is_proto3 && strcmp(root->def.data, "proto2") != 0)
		proto_fail(b, root, "the syntax \"%.20s\" is not supported; use proto2 or proto3",
			   root->def.data);
	if (!file->is_proto3)
		root->def = (struct proto_text){ 0 };
	load_imports(b, root);
	if (!b->err)
		root->scope = declare_package(b, root);
	if (!b->err)
		declare_children(b, root, root->scope);
	if (b->err)
		return;
	mark_visible(b, file, file);
	resolve_children(b, root);
	proto_encode_options(b, root);
	if (!b->err)
		proto_check_rules(b, root);
}

/* ---- Tables ---- */

static int compare_numbers(const void *a, const void *b)
{
	const struct proto_node *x = *(const struct proto_node *const *)a;
	const struct proto_node *y = *(const struct proto_node *const *)b;

	if (x->number != y->number)
		return x->number < y->number ? -1 : 1;
	return (x->idx > y->idx) - (x->idx < y->idx);
}

/* Appends a message's extensions to its members, sorted by number. */
static void add_extensions(struct proto_build *b, struct proto_node *n)
{
	uint32_t own = n->member_cnt, cnt = own;
	struct proto_node **v;

	for (const struct proto_node *e = n->next_extension; e; e = e->next_extension)
		cnt++;
	v = proto_alloc(b, cnt * sizeof(struct proto_node *));
	if (!v)
		return;
	for (uint32_t i = 0; i < own; i++)
		v[i] = n->members[i];
	for (struct proto_node *e = n->next_extension; e; e = e->next_extension)
		v[n->member_cnt++] = e;
	qsort(v + own, cnt - own, sizeof(struct proto_node *), compare_numbers);
	for (uint32_t i = own; i < cnt; i++)
		v[i]->idx = i;
	n->members = v;
}

/* Whether the message has exactly these field types, numbered from 1, and none is repeated. */
static bool has_fields(const struct proto_node *n, const int32_t *types, uint32_t cnt)
{
	for (uint32_t i = 0; i < cnt && n->member_cnt == cnt; i++)
		if (n->members[i]->number != (int32_t)i + 1 || n->members[i]->type != types[i] ||
		    n->members[i]->label != LABEL_OPTIONAL)
			return false;
	return n->member_cnt == cnt;
}

/* A reference can define these names in any way, so the fields are checked too. */
static enum proto_form form_of(const struct proto_node *n)
{
	static const int32_t value[] = { PB_ENUM, PB_DOUBLE,  PB_STRING,
					 PB_BOOL, PB_MESSAGE, PB_MESSAGE };
	const char *name = n->name.data;

	if (!strcmp(n->full_name, ".confluent.type.Decimal") &&
	    has_fields(n, (const int32_t[]){ PB_BYTES, PB_UINT32, PB_INT32 }, 3))
		return FORM_DECIMAL;
	if (!n->scope || strcmp(n->scope->full_name, ".google.protobuf") != 0 ||
	    !n->file->is_proto3)
		return FORM_OBJECT;
	if (!strcmp(name, "Timestamp") && has_fields(n, (const int32_t[]){ PB_INT64, PB_INT32 }, 2))
		return FORM_TIMESTAMP;
	if (!strcmp(name, "Value") && has_fields(n, value, ARRAY_CNT(value)))
		return FORM_VALUE;
	if (n->member_cnt == 1 && (!strcmp(name, "Struct") || strstr(name, "Value")))
		return FORM_WRAPPER;
	return FORM_OBJECT;
}

void proto_index(struct proto_build *b, struct proto_node *n)
{
	bool has_aliases = n->kind == PROTO_ENUM && proto_option_is(n, 2, false);

	for (struct proto_node *child = n->first; child && !b->err; child = child->next)
		if (is_type(child))
			proto_index(b, child);
	if (n->kind == PROTO_FILE)
		return;
	if (n->next_extension)
		add_extensions(b, n);
	n->by_number = proto_alloc(b, n->member_cnt * sizeof(struct proto_node *));
	if (b->err)
		return;
	for (uint32_t i = 0; i < n->member_cnt; i++)
		n->by_number[i] = n->members[i];
	qsort(n->by_number, n->member_cnt, sizeof(struct proto_node *), compare_numbers);
	for (uint32_t i = 1; i < n->member_cnt && !has_aliases; i++)
		if (n->by_number[i]->number == n->by_number[i - 1]->number)
			proto_fail(b, n->by_number[i], "\"%.80s\" has the same number as \"%.80s\"",
				   n->by_number[i]->name.data, n->by_number[i - 1]->name.data);
	if (n->kind == PROTO_MESSAGE)
		n->form = form_of(n);
}
