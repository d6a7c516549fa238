#include "fusefs/read/render.h"

#include "fusefs/session.h"
#include "shared/backend/backend_values.h"

#include <stdlib.h>

static int decode(struct jsonl_writer *w, const void *data, size_t len, struct buf *out)
{
	struct renderer *r = CONTAINER_OF(w, struct renderer, writer);

	r->packed_cnt++;
	return be_value_decode(r->host, &r->who, data, len, out, &r->cost);
}

int render_open(struct fs *fs, struct handle *h, const struct be_caller *c)
{
	struct renderer *r;

	if (h->view.format != VIEW_JSONL || !h->can_read)
		return 0;
	r = malloc(sizeof(*r));
	if (!r)
		return -ENOMEM;
	*r = (struct renderer){ .writer.decode = decode,
				.host = fs->host,
				.who = { .uid = c->uid, .gid = c->gid } };
	h->renderer = r;
	if (!c->uid)
		return 0;
	/* The relay then saves the thread, so that the next broker process finds its groups. */
	(void)handle_tgid(h, c->pid);
	return session_groups(c->pid, &r->who.groups, &r->who.group_cnt);
}

void render_close(struct handle *h)
{
	if (!h->renderer)
		return;
	jsonl_writer_fini(&h->renderer->writer);
	identity_fini(&h->renderer->who);
	free(h->renderer);
	h->renderer = NULL;
}

void render_record(const struct handle *h, struct buf *out, const struct be_partition *part,
		   const struct record *r)
{
	size_t value_len = r->value_len == RECORD_NULL ? 0 : r->value_len;

	switch (h->view.format) {
	case VIEW_JSON:
		json_put_record(out, part->topic->name, part->number, r);
		break;
	case VIEW_JSONL:
		jsonl_put_record(&h->renderer->writer, out, part->topic->name, part->number, r);
		break;
	case VIEW_LINES:
		buf_put(out, r->value, value_len);
		buf_put_u8(out, '\n');
		break;
	case VIEW_MSG:
		buf_put(out, r->value, value_len);
		break;
	case VIEW_BATCH:
		ASSERT(!"a batch has more than one record");
	}
}
