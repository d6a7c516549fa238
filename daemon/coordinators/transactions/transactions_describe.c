#include "daemon/coordinators/transactions/transactions_describe.h"

#include "daemon/coordinators/transactions/transactions_stage.h"

#include <errno.h>
#include <stdlib.h>

/* An abort takes one step, so there is no PrepareAbort. */
static const char *state_of(const struct txn_id *id)
{
	switch (txn_newest_phase(&id->producer->s)) {
	case PHASE_READY:
		return "Empty";
	case PHASE_OPEN:
		return "Ongoing";
	case PHASE_COMMITTED:
		return id->commit_cnt ? "PrepareCommit" : "CompleteCommit";
	case PHASE_ABORTED:
	case PHASE_FAILED:
		break;
	}
	return "CompleteAbort";
}

int transactions_describe(const struct transactions *all, const char *name,
			  const struct identity *who, bool is_named, struct txn_description *ret)
{
	const struct txn_id *id = txn_find(all, name);
	const struct txn_producer *p = id ? id->producer : NULL;
	const unsigned want = MAY_READ | MAY_SEARCH;
	struct acl_object on;
	struct be_why why;

	if (!id)
		return -ENOENT;
	on = *ACL_OBJECT(ACL_TRANSACTIONAL_ID, &id->be);
	if (is_named ? host_check_client(all->host, who, &on, ACL_DESCRIBE, want, &why)
		     : !host_allows(all->host, who, &on, ACL_DESCRIBE, want))
		return -EACCES;
	if (!p)
		return -ENOENT;
	*ret = (struct txn_description){ .id = p->text ? p->text : id->be.name,
					 .id_len = p->text ? p->text_len : strlen(id->be.name),
					 .state = state_of(id),
					 .producer = p->s.producer,
					 .epoch = p->s.epoch,
					 .has_offsets = p->has_offsets,
					 .timeout_ms = p->s.timeout_ms,
					 .started_ms = p->s.started_ms ? p->s.started_ms : -1 };
	return 0;
}

const char *transactions_name_at(const struct transactions *all, uint32_t idx)
{
	return idx < all->id_cnt ? all->ids[idx]->be.name : NULL;
}

/* The open transaction, or the newest one that is being copied. */
static const struct txn_stage *unfinished(const struct transactions *all, const struct txn_id *id)
{
	const struct txn_stage *found = id->producer->stage;

	if (found || !id->commit_cnt)
		return found;
	LIST_FOREACH(pos, &all->stages.commits)
		if (LIST_ENTRY(pos, struct txn_stage, link)->id == id)
			found = LIST_ENTRY(pos, struct txn_stage, link);
	return found;
}

static bool has_records(const struct txn_lane *l)
{
	return l->cnt && l->part && !topic_is_gone(l->part->topic);
}

void transactions_targets(const struct transactions *all, const char *name, struct buf *out)
{
	const struct txn_id *id = txn_find(all, name);
	const struct txn_stage *st = id && id->producer ? unfinished(all, id) : NULL;

	for (uint32_t i = 0; st && i < st->lane_cnt; i++) {
		const struct txn_lane *l = st->lanes[i];

		if (has_records(l))
			buf_put(out, &(struct txn_target){ l->part->topic, l->partition },
				sizeof(struct txn_target));
	}
}

/* The order of struct txn_sequences. */
static int by_partition(const void *a, const void *b)
{
	const struct txn_writer *x = a, *y = b;
	int r = strcmp(x->topic, y->topic);

	return r ? r : (x->partition > y->partition) - (x->partition < y->partition);
}

static void set_start_offsets(const struct txn_stage *st, struct txn_writer *v, size_t cnt)
{
	for (uint32_t i = 0; i < st->lane_cnt; i++) {
		const struct txn_lane *l = st->lanes[i];
		struct txn_writer key = { .partition = l->partition }, *w;

		if (!has_records(l))
			continue;
		key.topic = l->part->topic->name;
		w = bsearch(&key, v, cnt, sizeof(*v), by_partition);
		if (w)
			w->start_offset = l->batches[0].offset;
	}
}

static void put_writers(const struct txn_id *id, struct buf *out)
{
	const struct txn_producer *p = id->producer;
	const struct host *host = id->all->host;
	size_t from = out->len;

	if (!p->stage &&
	    host->now_ms - id->be.changed_ms > host->options->config.producer_expiration_ms)
		return;
	for (uint32_t i = 0; i < p->sequences.cnt + p->earlier.cnt; i++) {
		bool is_current = i < p->sequences.cnt;
		const struct txn_sequence *s =
			is_current ? &p->sequences.v[i] : &p->earlier.v[i - p->sequences.cnt];
		const struct txn_writer w = { .topic = s->topic,
					      .topic_serial = s->topic_serial,
					      .partition = s->partition,
					      .producer = p->s.producer,
					      .epoch = p->s.epoch,
					      .last_sequence = (int32_t)s->next - 1,
					      .changed_ms = id->be.changed_ms,
					      .start_offset = -1 };

		if (is_current || !txn_sequences_have(&p->sequences, s))
			buf_put(out, &w, sizeof(w));
	}
	if (p->stage && p->sequences.cnt && !buf_err(out))
		set_start_offsets(p->stage, (struct txn_writer *)(void *)(out->data + from),
				  p->sequences.cnt);
}

void transactions_writers(const struct transactions *all, struct buf *out)
{
	for (uint32_t i = 0; i < all->id_cnt; i++)
		if (all->ids[i]->producer)
			put_writers(all->ids[i], out);
}
