/* Loads the manifest and the producers' state that a job starts from. */
#include "daemon/tiering/tiering_impl.h"

#include <stdio.h>

static struct job_reader *reader_of(struct tier_job *j)
{
	return CONTAINER_OF(j, struct job_reader, job);
}

void reader_get(struct job_reader *in, const struct tier_name *name, uint64_t pos, uint64_t len,
		void (*decode)(struct tier_job *j))
{
	struct tier_job *j = &in->job;

	tier_key_format(&j->owner, name, j->req.key);
	j->req.pos = pos;
	j->req.len = len;
	job_request(j, BUCKET_GET, decode);
}

void reader_on_decoded(struct tier_job *j, int err)
{
	if (err == -EBADMSG || err == -EPROTONOSUPPORT)
		snprintf(j->why.text, sizeof(j->why.text), "the object %.340s %s", j->req.key,
			 err == -EBADMSG ? "is corrupt" : "has a newer format");
	if (err == -EBADMSG)
		job_on_damage(j, -EIO);
	else if (err)
		job_end(j, err == -EPROTONOSUPPORT ? -EIO : err);
	else
		reader_of(j)->next(j);
}

static void decode_root(struct tier_job *j)
{
	reader_on_decoded(j, tier_manifest_decode(tier_seed(&j->owner), &j->remote.extent.manifest,
						  j->req.data.data, j->req.data.len,
						  &reader_of(j)->root));
}

void reader_get_root(struct job_reader *in, void (*next)(struct tier_job *j))
{
	const struct tier_extent *e = &in->job.remote.extent;

	in->next = next;
	if (tier_extent_has_manifest(e))
		reader_get(in, &e->manifest.name, 0, e->manifest.len, decode_root);
	else
		next(&in->job);
}

static void decode_page(struct tier_job *j)
{
	reader_on_decoded(j, tier_pages_put(&reader_of(j)->pages, tier_seed(&j->owner),
					    j->req.data.data, j->req.data.len));
}

void reader_get_page(struct job_reader *in, void (*next)(struct tier_job *j))
{
	in->next = next;
	reader_get(in, &in->pages.missing.ref.name, 0, in->pages.missing.ref.len, decode_page);
}

static int take_range(void *ret, const struct tier_entry *e)
{
	if (!e->level)
		*(struct tier_ref *)ret = e->ref;
	return !e->level;
}

int reader_find_range(struct job_reader *in, int64_t offset, struct tier_ref *ret)
{
	return tier_manifest_walk(&in->root, &in->pages, &offset, take_range, ret);
}

static void decode_senders(struct tier_job *j)
{
	struct job_reader *in = reader_of(j);

	reader_on_decoded(j,
			  tier_sequences_decode(tier_seed(&j->owner), tier_manifest_last(&in->root),
						j->req.data.data, j->req.data.len, &in->senders));
}

void reader_get_senders(struct job_reader *in, void (*next)(struct tier_job *j))
{
	const struct tier_entry *last = tier_manifest_last(&in->root);

	in->next = next;
	if (last && last->sequences.len && !tier_is_lost(in->job.tp, last->span.start))
		reader_get(in, &last->ref.name, last->sequences.pos, last->sequences.len,
			   decode_senders);
	else
		next(&in->job);
}

void reader_fini(struct job_reader *in)
{
	tier_manifest_fini(&in->root);
	tier_pages_fini(&in->pages);
	buf_fini(&in->senders);
}
