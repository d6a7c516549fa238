/* LIST the floors -> PUT the missing ones -> GET the claim -> DELETE the superseded ones */
#include "daemon/tiering/tiering_floor.h"

#include <errno.h>

void announcement_begin(struct announcement *a, const uint8_t incarnation[16], uint64_t floor,
			struct bucket_req *req)
{
	buf_fini(&a->keys);
	*a = (struct announcement){ .floor = floor, .unwritten = floor };
	memcpy(a->incarnation, incarnation, sizeof(a->incarnation));
	req->op = BUCKET_LIST;
	tier_floor_prefix(incarnation, req->key);
}

static uint64_t next_listed(const struct announcement *a, size_t *pos)
{
	const char *key = (const char *)a->keys.data + *pos;

	*pos += strlen(key) + 1;
	return tier_floor_parse(a->incarnation, key);
}

/* If the listing is outdated and the key is gone, a higher floor has replaced it. */
static bool is_listed(const struct announcement *a, uint64_t floor)
{
	for (size_t pos = 0; pos < a->keys.len;)
		if (next_listed(a, &pos) == floor)
			return true;
	return false;
}

static bool is_superseded(const struct announcement *a, uint64_t key)
{
	uint64_t needed = a->floor;

	while (needed > key)
		needed = tier_floor_parent(needed);
	return key < a->floor && key != needed;
}

static int delete_next(struct announcement *a, struct bucket_req *req)
{
	while (a->key_pos < a->keys.len) {
		uint64_t key = next_listed(a, &a->key_pos);

		if (!is_superseded(a, key))
			continue;
		req->op = BUCKET_DELETE;
		tier_floor_key(a->incarnation, key, req->key);
		return -EINPROGRESS;
	}
	return 0;
}

/* A retention lock forbids overwriting a key, so an unlisted one is read before it is written. */
static int announce_next(struct announcement *a, struct bucket_req *req)
{
	while (a->unwritten && is_listed(a, a->unwritten))
		a->unwritten = tier_floor_parent(a->unwritten);
	req->op = BUCKET_GET;
	req->pos = 0;
	req->len = 1;
	if (a->unwritten)
		tier_floor_key(a->incarnation, a->unwritten, req->key);
	else
		tier_claim_key(a->incarnation, req->key);
	return -EINPROGRESS;
}

int announcement_step(struct announcement *a, struct bucket_req *req)
{
	if (req->op == BUCKET_DELETE)
		return req->err ? 0 : delete_next(a, req);
	if (req->op == BUCKET_GET && !a->unwritten)
		return req->err == -ENOENT ? delete_next(a, req) : req->err ?: -EBUSY;
	if (req->op == BUCKET_GET && req->err == -ENOENT) {
		req->op = BUCKET_PUT;
		return -EINPROGRESS;
	}
	if (req->err)
		return req->err;
	if (req->op == BUCKET_LIST) {
		a->keys = req->data;
		buf_init(&req->data);
	} else {
		a->unwritten = tier_floor_parent(a->unwritten);
	}
	return announce_next(a, req);
}
