/*
 * Maps each kind of file to its table of operations.
 */
#include "fusefs/file_ops.h"
#include "fusefs/keys/key_files.h"
#include "fusefs/keys/key_list.h"
#include "fusefs/keys/key_prefix.h"
#include "fusefs/keys/key_writer.h"

static const struct file_ops *choose_reader(const struct view *v)
{
	if (v->is_plain)
		return &plain_file_ops;
	if (v->what == VIEW_VALUE)
		return &key_value_ops;
	return v->format == VIEW_LINES && v->what == VIEW_PARTITION ? &lines_file_ops
								    : &window_file_ops;
}

const struct file_ops *file_ops_choose(const struct handle *h, bool in_transaction)
{
	switch (h->kind) {
	case NODE_DATA:
	case NODE_KEY:
	case NODE_DELAY:
		if (!h->can_write)
			return h->key && h->key->is_prefix ? &key_prefix_ops
							   : choose_reader(&h->view);
		if (h->view.what == VIEW_VALUE)
			return &key_writer_ops;
		return in_transaction ? &transaction_data_ops : &produce_file_ops;
	case NODE_KEYS:
	case NODE_KEY_DIR:
		return &key_list_ops;
	case NODE_PRODUCER:
		return &producer_file_ops;
	case NODE_CONFIG:
	case NODE_CONTROL:
		return &control_file_ops;
	case NODE_USERS:
	case NODE_ACLS:
	case NODE_QUOTAS:
		return &access_file_ops;
	case NODE_VERIFIERS:
		return &verifiers_file_ops;
	case NODE_USAGE:
		return &usage_file_ops;
	case NODE_SOCKET:
		return h->can_write ? &tunnel_file_ops : &text_file_ops;
	case NODE_STREAM:
		if (h->options.peeks)
			return &peek_file_ops;
		/* A resumed file already has its mode. */
		if (h->mode == READ_QUEUE || h->options.take || h->options.records ||
		    (h->mode == READ_NONE && h->group->is_queue))
			return &worker_file_ops;
		return &stream_file_ops;
	case NODE_RECEIVE:
		return h->can_write ? &worker_file_ops : &text_file_ops;
	case NODE_JOIN:
		return h->can_write ? &join_file_ops : &text_file_ops;
	case NODE_COMMIT:
	case NODE_SEEK:
	case NODE_REJECT:
	case NODE_ACK:
	case NODE_OFFSET:
		return &group_control_ops;
	case NODE_REDRIVE:
		return &redrive_file_ops;
	case NODE_GROUP_CONFIG:
		return &group_config_ops;
	case NODE_TRANSACTION_CONTROL:
		return &transaction_control_ops;
	case NODE_TRANSACTION_STATE:
		return &transaction_state_ops;
	case NODE_TRANSACTION_GROUP:
		return &transaction_offsets_ops;
	case NODE_SCHEMA:
		return &schema_file_ops;
	case NODE_SUBJECT_CONFIG:
		return &subject_config_ops;
	default:
		return node_is_link_file(h->kind) ? &link_file_ops : &text_file_ops;
	}
}
