#include "tests/sim/lib/simerasure.h"

#include <stdio.h>

struct walk {
	struct simdisk *sim;
	const char *dir;
	void (*fn)(void *ctx, const char *path, struct word contents);
	void *ctx;
};

static int visit(void *ctx, const char *name)
{
	struct walk w = *(struct walk *)ctx;
	char path[512];
	const uint8_t *data;
	size_t len;

	snprintf(path, sizeof(path), "%s%s%s", w.dir, *w.dir ? "/" : "", name);
	data = simdisk_bytes(w.sim, path, &len);
	w.dir = path;
	if (data)
		w.fn(w.ctx, path, (struct word){ (const char *)data, len });
	else
		(void)!disk_list(simdisk_disk(w.sim), path, visit, &w);
	return 0;
}

void simerasure_each_file(struct simcluster *c, unsigned i,
			  void (*fn)(void *ctx, const char *path, struct word contents), void *ctx)
{
	struct walk w = { c->fleet.v[i].sim, "", fn, ctx };

	if (disk_list(simdisk_disk(w.sim), ".", visit, &w))
		simcluster_fail(c, "cannot list the files of broker %u", i + 1);
}

struct search {
	const char *text;
	bool is_found;
};

static void search(void *ctx, const char *path, struct word contents)
{
	struct search *s = ctx;

	s->is_found |= memmem(contents.text, contents.len, s->text, strlen(s->text)) != NULL;
}

bool simerasure_disk_has(struct simcluster *c, unsigned i, const char *text)
{
	struct search s = { .text = text };

	simerasure_each_file(c, i, search, &s);
	return s.is_found;
}

bool simerasure_is_complete(struct simcluster *c)
{
	for (unsigned i = 0; i < c->cnt; i++) {
		const struct metadata *md = simcluster_metadata_of(&c->fleet.v[i]);

		if (md && metadata_erasure_cnt(md))
			return false;
	}
	return true;
}
