#include "daemon/offline/dump_access.h"

#include "lib/record/json_text.h"

void dump_access(struct buf *out, const struct metadata_cmd *cmd)
{
	struct cursor sections, changes;
	struct buf lines = { 0 };
	unsigned table;

	cur_init(&sections, cmd->access, cmd->access_len);
	while (access_next_section(&sections, &table, &changes)) {
		buf_reset(&lines);
		access_ops(table)->describe(changes, &lines);
		buf_printf(out, ",\"%s\":", access_ops(table)->name);
		json_put_string(out, lines.len ? (char *)lines.data : "", lines.len);
		out->err = out->err ?: lines.err;
	}
	buf_fini(&lines);
}

void dump_audit(struct buf *out, const struct metadata_cmd *cmd)
{
	static const char *const actions[] = { [AUDIT_START] = "start",
					       [AUDIT_TRIM] = "trim",
					       [AUDIT_DELETE_RECORDS] = "delete-records",
					       [AUDIT_DENY] = "deny" };

	buf_printf(out, ",\"action\":\"%s\"", actions[cmd->audit.action]);
	if (cmd->audit.action == AUDIT_TRIM)
		buf_printf(out, ",\"end_seq\":%llu", (unsigned long long)cmd->audit.end_seq);
}

void dump_link(struct buf *out, const struct metadata_cmd *cmd)
{
	const struct link_change *c = &cmd->link;

	buf_printf(out, ",\"action\":\"%s\",\"link\":", link_action_name(c->action));
	json_put_string(out, cmd->name, strlen(cmd->name));
	buf_put_str(out, ",\"text\":");
	json_put_string(out, c->text.text, c->text.len);
}
