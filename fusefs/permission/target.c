/* Maps each file in the mount to a resource, and its read, write and search to operations. */
#include "fusefs/permission/permission.h"
#include "shared/backend/backend_topics.h"

#include "fusefs/forward/remote.h"
#include "fusefs/write/schema_file.h"
#include "shared/backend/backend_groups.h"
#include "shared/backend/backend_schemas.h"
#include "shared/backend/backend_topics.h"
#include "shared/backend/backend_transactions.h"

#include <stdio.h>

static void set_ops(struct target *t, enum acl_op read, enum acl_op write)
{
	t->read = read;
	t->write = write;
}

static void choose_ops(const struct where *w, struct target *t)
{
	/* As in Kafka, joining a group and committing its offsets are the operation `read`. */
	set_ops(t, ACL_DESCRIBE, w->group ? ACL_READ : ACL_WRITE);
	t->search = ACL_DESCRIBE;
	if (node_is_link(w->kind))
		t->write = ACL_ALTER;
	switch (w->kind) {
	case NODE_CONFIG:
	case NODE_GROUP_CONFIG:
	case NODE_SUBJECT_CONFIG:
	case NODE_OVERRIDES:
	case NODE_SETTINGS:
	case NODE_QUOTAS:
		set_ops(t, ACL_DESCRIBE_CONFIGS, ACL_ALTER_CONFIGS);
		break;
	case NODE_USERS:
	case NODE_ACLS:
		t->write = ACL_ALTER;
		break;
	case NODE_DATA:
	case NODE_KEY:
	case NODE_KEYS:
	case NODE_KEY_DIR:
	case NODE_DELAY:
	case NODE_PRODUCER:
	case NODE_PRODUCERS:
	case NODE_STREAM:
	case NODE_SCHEMA:
		t->read = ACL_READ;
		break;
	case NODE_REDRIVE:
		set_ops(t, ACL_READ, ACL_READ);
		break;
	case NODE_TRANSACTION_CONTROL:
		t->read = ACL_WRITE;
		break;
	case NODE_TRANSACTION_TOPICS:
	case NODE_TRANSACTION_OFFSETS:
		t->search = ACL_WRITE;
		break;
	default:
		break;
	}
}

static void choose_resource(struct fs *fs, const struct where *w, struct target *t)
{
	t->on.name = t->name;
	if (w->group) {
		t->on.type = ACL_GROUP;
		t->on.name = w->group->name;
		if (w->group->key)
			t->on.frozen = be_trash_frozen(fs->host, ACL_GROUP, w->group->id);
	} else if (w->topic) {
		t->on.type = ACL_TOPIC;
		t->on.name = w->topic->name;
		if (w->topic->entry)
			t->on.frozen = be_trash_frozen(fs->host, ACL_TOPIC, w->topic->id);
	} else if (w->transaction) {
		/* A session is called ID@N. */
		t->on.type = ACL_TRANSACTIONAL_ID;
		snprintf(t->name, sizeof(t->name), "%.*s", (int)strcspn(w->transaction->name, "@"),
			 w->transaction->name);
	} else if (schema_file_subject(fs, w, t->name)) {
		t->on.type = ACL_SUBJECT;
	} else if (node_is_access(w->kind) || w->kind == NODE_OVERRIDES ||
		   w->kind == NODE_SETTINGS || w->kind == NODE_SUBJECT_CONFIG ||
		   node_is_link(w->kind)) {
		t->on.type = ACL_CLUSTER;
		t->on.name = ACL_CLUSTER_NAME;
	}
}

void target_of(struct fs *fs, const struct where *w, struct target *ret)
{
	struct stat st;

	fs_attr_owner(fs, w, &st);
	ret->on = (struct acl_object){ .uid = st.st_uid, .gid = st.st_gid, .mode = st.st_mode };
	ret->is_dir = S_ISDIR(st.st_mode);
	*ret->name = '\0';
	choose_resource(fs, w, ret);
	choose_ops(w, ret);
}

enum acl_resource target_type_in(enum node_kind dir)
{
	return dir == NODE_TOPICS	  ? ACL_TOPIC
	       : dir == NODE_GROUPS	  ? ACL_GROUP
	       : dir == NODE_SCHEMAS	  ? ACL_SUBJECT
	       : dir == NODE_TRANSACTIONS ? ACL_TRANSACTIONAL_ID
					  : ACL_NONE;
}

static bool find_transaction(struct fs *fs, const char *name, struct where *w)
{
	w->kind = NODE_TRANSACTION;
	if (!remote_has_transactions(fs))
		return !be_txn_find(fs->host, name, &w->transaction);
	w->transaction = remote_transaction_find(fs, name);
	return w->transaction;
}

bool target_find(struct fs *fs, enum node_kind dir, const char *name, struct target *ret)
{
	char file[NODE_NAME_MAX + 1];
	struct node deleted = { .name = file };
	struct where w = { 0 };
	bool exists;

	if (dir == NODE_TOPICS) {
		w.kind = NODE_TOPIC;
		w.topic = host_topic_find(fs->host, name);
		exists = w.topic;
	} else if (dir == NODE_GROUPS) {
		w.kind = NODE_GROUP;
		w.group = be_group_find(fs->host, name);
		exists = w.group;
	} else if (dir == NODE_SCHEMAS && *name == '@') {
		snprintf(file, sizeof(file), "%s", name);
		w = (struct where){ .kind = NODE_SCHEMA, .node = &deleted };
		exists = true;
	} else if (dir == NODE_SCHEMAS) {
		w.kind = NODE_SUBJECT;
		exists = be_subject_find(fs->host, name, &w.subject);
	} else {
		exists = dir == NODE_TRANSACTIONS && find_transaction(fs, name, &w);
	}
	if (exists)
		target_of(fs, &w, ret);
	return exists;
}
