/* A restore's side of the protocol in store/tier/signs.h: write the claim, and then read the floor.
 */
#include "daemon/tiering/backup/backup.h"

#include <errno.h>

int backup_is_swept(struct backup *b, const uint8_t id[16], uint64_t number)
{
	char key[BUCKET_KEY_MAX + 1];
	int r = -ENOENT;

	for (uint64_t floor = 0; r == -ENOENT && (floor = tier_floor_probe(number, floor));) {
		tier_floor_key(id, floor, key);
		r = backup_request(b, BUCKET_GET, key, NULL);
	}
	return r == -ENOENT ? 0 : r ?: 1;
}

static int check_floor(struct backup *b, const uint8_t id[16], uint64_t number)
{
	char text[TIER_ID_TEXT_LEN + 1];
	int r = backup_is_swept(b, id, number);

	if (r <= 0)
		return r;
	tier_id_format(id, text);
	return backup_fail(-ESTALE,
			   "the cluster %s may have deleted objects of this snapshot; use a newer "
			   "snapshot of that cluster",
			   text);
}

int backup_check_floor(struct backup *b)
{
	char key[BUCKET_KEY_MAX + 1];
	int r = check_floor(b, b->name.incarnation, b->name.number);

	/* Release a5058bed announces no floor, but deletes a snapshot before its objects. */
	tier_snapshot_key(&b->name, key);
	if (!r)
		r = backup_request(b, BUCKET_GET, key, NULL);
	return r == -ENOENT ? backup_fail(-ESTALE, "%s has expired; use a newer one", key) : r;
}

int backup_put_claim(struct backup *b, const uint8_t id[16], const uint8_t successor[16])
{
	char key[BUCKET_KEY_MAX + 1], text[TIER_ID_TEXT_LEN + 1];

	tier_claim_key(id, key);
	tier_id_format(successor, text);
	return backup_request(b, BUCKET_PUT, key, text);
}

int backup_delete_claim(struct backup *b, const uint8_t id[16])
{
	char key[BUCKET_KEY_MAX + 1];

	tier_claim_key(id, key);
	return backup_request(b, BUCKET_DELETE, key, NULL);
}

struct claims {
	uint8_t ids[METADATA_ANCESTOR_MAX][16];
	unsigned cnt;
};

/* If an earlier restore has claimed the ancestor, its cluster is the one that must be stopped. That
 * cluster must never have swept. */
static int claim_ancestor(struct backup *b, const struct metadata_ancestor *a, struct claims *made)
{
	const uint8_t *own = metadata_cluster_id(b->md);
	uint8_t id[16], next[16];
	int r = 0;

	memcpy(id, a->id, 16);
	for (unsigned n = 0; !r && n < BACKUP_CHAIN_MAX; n++) {
		r = backup_get_claim(b, id, next);
		if (r == -ENOENT) {
			memcpy(made->ids[made->cnt++], id, 16);
			r = backup_put_claim(b, id, own);
			return r ?: check_floor(b, id, n ? 0 : a->snapshot_cnt);
		}
		if (r || !memcmp(next, own, 16) || backup_ancestor(b->md, next))
			return r;
		if (n)
			r = check_floor(b, id, 0);
		memcpy(id, next, 16);
	}
	return r ?: backup_fail(-ELOOP, "the cluster was taken over too often");
}

int backup_take_over(struct backup *b)
{
	const struct metadata_tiering *t = metadata_tiering(b->md);
	struct claims made = { 0 };
	int r = 0;

	for (uint32_t i = t->ancestor_cnt; !r && i--;)
		if (t->ancestors[i].objects == ANCESTOR_OWNED)
			r = claim_ancestor(b, &t->ancestors[i], &made);
	if (!r)
		r = backup_check_floor(b);
	while (r && made.cnt)
		if (backup_delete_claim(b, made.ids[--made.cnt]))
			backup_fail(r, "the old cluster stays suspended while that object exists");
	return r;
}
