/* The command import-acls, which shows the source's ACLs and adds them on request. */
#include "daemon/mirrors/run.h"

#include "daemon/access/access_file.h"
#include "raft/metadata/access/acls.h"

#include <errno.h>

/* Rules per command. */
#define CHUNK_CNT 1000U

static int8_t code_of(int64_t number)
{
	return (int8_t)(number >= 0 && number <= INT8_MAX ? number : 0);
}

/* Leaving out a deny rule would grant more than the source does, so one for a single host applies
 * to all hosts. */
static int rule_of(const struct mirror_row *row, struct acl_rule *ret, bool *ret_is_widened,
		   char ret_message[SENTENCE_MAX])
{
	struct acl_binding b = { .type = code_of(row->num[0]),
				 .pattern = code_of(row->num[1]),
				 .op = code_of(row->num[2]),
				 .permission = code_of(row->num[3]),
				 .name = row->name,
				 .principal = row->key,
				 .host = row->text };

	*ret_is_widened = b.permission == PERMISSION_DENY && !word_is(b.host, "*");
	if (*ret_is_widened)
		b.host = word_of("*");
	return acl_from_binding(&b, ret, ret_message) ?: acl_check_effect(ret, ret_message);
}

static int stage_list(struct run *r)
{
	unsigned new_cnt = 0, known_cnt = 0, skipped_cnt = 0;
	struct cursor rows = run_rows(r);
	char why[SENTENCE_MAX];
	struct mirror_row row;
	struct acl_rule rule;
	bool is_widened;

	if (!r->phase)
		return run_ask(r, QUERY_ACLS, NULL);
	while (mirror_row_next(&rows, &row)) {
		if (rule_of(&row, &rule, &is_widened, why)) {
			run_report(r, "# skipped: %.*s on %.*s from host %.*s: %s",
				   run_shown(row.key), row.key.text, run_shown(row.name),
				   row.name.text, run_shown(row.text), row.text.text, why);
			skipped_cnt++;
			continue;
		}
		if (is_widened)
			run_report(
				r,
				"# The next rule applies to all hosts here, and not only to %.*s.",
				run_shown(row.text), row.text.text);
		buf_reset(&r->scratch);
		acl_print(&rule, &r->scratch);
		if (buf_err(&r->scratch))
			return -ENOMEM;
		run_report(r, "%.*s", (int)r->scratch.len - 1, (const char *)r->scratch.data);
		++*(acls_has(host_access(run_host(r)), &rule) ? &known_cnt : &new_cnt);
	}
	return run_fail(r, 0, "new rules: %u; existing rules: %u; skipped rules: %u%s", new_cnt,
			known_cnt, skipped_cnt,
			link_metadata(r->link)->job.kind == JOB_LIST_ACLS
				? "; write import-acls apply to add them"
				: "");
}

/* The deny rules come first, so that no state in between grants too much. */
static int stage_apply(struct run *r)
{
	struct access_draft d = { .host = run_host(r), .uid = link_metadata(r->link)->job.uid };
	struct cursor rows = run_rows(r);
	char unused[SENTENCE_MAX];
	struct be_why why = { 0 };
	struct mirror_row row;
	struct acl_rule rule;
	int err = run_token(r) ? run_result(r) : -ENOMEM;
	bool is_widened;

	if (err || r->phase == 2)
		return err;
	rows.pos = r->work_pos;
	for (unsigned i = 0; i < CHUNK_CNT && mirror_row_next(&rows, &row); i++)
		if (!rule_of(&row, &rule, &is_widened, unused) && rule.is_deny == !r->phase &&
		    !acls_has(host_access(d.host), &rule))
			acl_draft(&d, &rule, false);
	r->work_pos = cur_left(&rows) ? rows.pos : 0;
	r->phase += !r->work_pos;
	err = run_await(r, access_propose(&d, run_token(r), &why), &why);
	access_draft_fini(&d);
	return err ?: -EINPROGRESS;
}

stage_fn *const list_acls_stages[] = { stage_read_topics, stage_list, NULL };
stage_fn *const import_acls_stages[] = { stage_read_topics, stage_list, stage_apply, NULL };
