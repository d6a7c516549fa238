/*
 * Decides whether each kind of file can be opened for reading and for writing.
 */
#include "fusefs/groups/group.h"
#include "fusefs/keys/key_files.h"
#include "fusefs/keys/key_writer.h"
#include "fusefs/trash.h"
#include "fusefs/write/conditional.h"
#include "fusefs/write/schema_file.h"
#include "shared/backend/backend_groups.h"

#include <fcntl.h>

static bool is_text(enum node_kind kind)
{
	return !node_appends(kind) && kind != NODE_STREAM && kind != NODE_PRODUCER;
}

bool node_is_control(enum node_kind kind)
{
	return kind == NODE_CONFIG || kind == NODE_CONTROL || kind == NODE_JOIN ||
	       kind == NODE_RECEIVE || kind == NODE_TRANSACTION_CONTROL ||
	       kind == NODE_TRANSACTION_GROUP || kind == NODE_SCHEMA ||
	       kind == NODE_SUBJECT_CONFIG || group_is_control(kind) || node_is_access(kind) ||
	       kind == NODE_LINK_CONFIG || kind == NODE_LINK_CONTROL || kind == NODE_REDRIVE;
}

static bool is_all_mirrored(const struct be_topic *t)
{
	for (uint32_t i = 0; i < t->part_cnt; i++)
		if (!t->parts[i]->is_mirror)
			return false;
	return true;
}

int open_check(const struct fs *fs, const struct where *w, int flags, const char **ret_why)
{
	bool writes = (flags & O_ACCMODE) != O_RDONLY, reads = (flags & O_ACCMODE) != O_WRONLY;

	if (writes && w->kind != NODE_CONTROL && w->kind != NODE_SOCKET && w->kind != NODE_USAGE &&
	    parts_are_read_only(fs->parts)) {
		*ret_why = READ_ONLY_TEXT;
		return -EROFS;
	}
	if (where_is_trashed(w) &&
	    (writes || w->kind == NODE_STREAM || w->kind == NODE_RECEIVE || w->kind == NODE_JOIN)) {
		*ret_why = TRASH_TEXT;
		return -EROFS;
	}
	if (w->transaction && reads && !is_text(w->kind)) {
		*ret_why =
			"a transaction's files are write-only: read committed records in topics/";
		return -EPERM;
	}
	if (w->key && !w->topic->has_key_index) {
		*ret_why = KEY_NO_INDEX_TEXT;
		return -EOPNOTSUPP;
	}
	if ((writes || flags & O_TRUNC) && w->key && w->key->is_prefix) {
		*ret_why = KEY_FILES_TEXT;
		return -EPERM;
	}
	if (writes && w->kind == NODE_DATA && w->node->view.has_at &&
	    (!conditional_accepts(&w->node->view) || view_wait_ms(w->node->name) >= 0)) {
		*ret_why = w->key ? KEY_FILES_TEXT
				  : "a name with this position is read-only: append to the name "
				    "without @, "
				    "or to PARTITION@OFFSET to expect an offset";
		return -EPERM;
	}
	if (writes && node_appends(w->kind) && w->topic->internal) {
		*ret_why = "this is an internal topic: only the broker can write to it";
		return -EPERM;
	}
	if (writes && node_appends(w->kind) && w->topic->mirror && is_all_mirrored(w->topic)) {
		*ret_why = MIRROR_TEXT;
		return -EROFS;
	}
	if (writes && w->kind == NODE_STREAM) {
		*ret_why = "a group's stream is read-only: append records to the topic";
		return -EPERM;
	}
	if (writes && is_text(w->kind) && w->kind != NODE_SOCKET && w->kind != NODE_USAGE &&
	    (!node_is_control(w->kind) || schema_file_is_read_only(w))) {
		*ret_why = "this file is read only";
		return -EPERM;
	}
	if (reads && !writes && (w->kind == NODE_KEY || w->kind == NODE_DELAY)) {
		*ret_why = w->kind == NODE_KEY
				   ? "this file is write-only: read keys/KEY/all, which needs "
				     "key.index=true"
				   : "this file is write-only: read records from the partitions";
		return -EPERM;
	}
	if (w->kind == NODE_KEY && !*w->node->name) {
		*ret_why = "this key is not a valid file name: write the record to all.json";
		return -ENOENT;
	}
	if (w->kind == NODE_REDRIVE)
		return be_redrive_check(w->topic, ret_why);
	return writes && where_is_value(w) ? key_writer_check_open(w, flags, ret_why) : 0;
}
