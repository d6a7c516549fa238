/*
 * The contracts of schemas (lib/schema/contract.h), which need wire version 10. They are
 * opaque here. A contract is part of a schema's identity, so all versions with one id have the same
 * contract.
 *
 * Since snapshot version 14: u32 length and the contract of each live version, and then of each
 * soft-deleted one.
 */
#include "lib/base/hash.h"
#include "raft/metadata/metadata_state.h"

#include <errno.h>

void metadata_set_contract(struct metadata *md, struct metadata_schema *schema,
			   const uint8_t *contract, uint32_t len)
{
	if (!len)
		return;
	PRE(!schema->contract);
	schema->contract = metadata_alloc(len, 1);
	memcpy(schema->contract, contract, len);
	schema->contract_len = len;
	schema->hash += hash_xxh3(contract, len);
	md->schema_bytes += len;
}

/* ---- SCHEMA_AMEND ---- */

static bool is_amended(const struct metadata_schema *m, const struct metadata_cmd *cmd)
{
	return m->id == cmd->schema_id && !m->contract_len;
}

/* As in an import, a schema must not get a second id. */
static int check_unique(const struct metadata *md, const struct metadata_schema *m,
			const struct metadata_cmd *cmd, char ret_message[SENTENCE_MAX])
{
	const struct metadata_cmd amended = { .format = m->format,
					      .schema = m->text,
					      .schema_len = m->len,
					      .references = m->references,
					      .references_len = m->references_len,
					      .contract = cmd->contract,
					      .contract_len = cmd->contract_len };
	const struct metadata_schema *known = metadata_find_known(md, &amended, 0);

	if (!known || known->id == m->id)
		return 0;
	return sentence_refuse(ret_message, "this schema already has id %u, not %u", known->id,
			       m->id);
}

int metadata_check_amend(const struct metadata *md, const struct metadata_cmd *cmd,
			 char ret_message[SENTENCE_MAX])
{
	const struct metadata_schema *m, *compared = NULL;
	uint64_t bytes = 0;
	int err = 0;

	for (struct metadata_walk w = { 0 }; !err && (m = metadata_next_schema(md, &w));) {
		const struct metadata_subject *s;

		if (!is_amended(m, cmd))
			continue;
		s = metadata_find_subject(md, w.subject);
		compared = m->hash == cmd->equal_hash ? m : compared;
		/* The sum may include other owners' versions, which errs on the safe side. */
		bytes += cmd->contract_len;
		err = metadata_check_writable(md, s, ret_message)
			      ?: metadata_check_room(md, cmd, OWNED_SCHEMA_BYTES,
						     w.deleted ? w.deleted->uid : s->uid, bytes,
						     ret_message);
	}
	if (err || compared)
		return err ?: check_unique(md, compared, cmd, ret_message);
	return sentence_fail(ret_message, -ESTALE, "schema %u was changed concurrently: try again",
			     cmd->schema_id);
}

static void amend(struct metadata *md, struct metadata_schema *m, uint32_t uid,
		  const struct metadata_cmd *cmd)
{
	if (!is_amended(m, cmd) || !cmd->contract_len)
		return;
	metadata_set_contract(md, m, cmd->contract, cmd->contract_len);
	tally_add(&md->owned[OWNED_SCHEMA_BYTES], uid, cmd->contract_len);
}

void metadata_move_amend(struct metadata *md, const struct metadata_cmd *cmd)
{
	const struct metadata_subject *s;

	for (uint32_t i = 0; (s = metadata_subject_at(md, i)); i++)
		for (uint32_t k = 0; k < s->schema_cnt; k++)
			amend(md, s->schemas[k], s->uid, cmd);
	for (uint32_t i = 0; i < md->deleted_cnt; i++)
		amend(md, md->deleted[i].schema, md->deleted[i].uid, cmd);
}

/* ---- Snapshots ---- */

void metadata_put_contracts(struct buf *out, const struct metadata *md)
{
	const struct metadata_schema *m;

	for (struct metadata_walk w = { 0 }; (m = metadata_next_schema(md, &w));) {
		buf_put_le32(out, m->contract_len);
		buf_put(out, m->contract, m->contract_len);
	}
}

static void get_contract(struct cursor *c, struct metadata *md, struct metadata_schema *m)
{
	uint32_t len = cur_get_le32(c);
	const uint8_t *contract = cur_get(c, len);

	if (c->err || len > SCHEMA_CONTRACT_MAX ||
	    md->schema_bytes + len > ALL_SHARES(SCHEMA_BYTES_MAX))
		c->err = -EBADMSG;
	else
		metadata_set_contract(md, m, contract, len);
}

int metadata_get_contracts(struct cursor *c, struct metadata *md)
{
	const struct metadata_subject *s;

	for (uint32_t i = 0; (s = metadata_subject_at(md, i)); i++)
		for (uint32_t k = 0; k < s->schema_cnt; k++)
			get_contract(c, md, s->schemas[k]);
	for (uint32_t i = 0; i < md->deleted_cnt; i++)
		get_contract(c, md, md->deleted[i].schema);
	return c->err;
}
