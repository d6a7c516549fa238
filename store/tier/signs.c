/* Formats the keys of signs.h. */
#include "store/tier/signs.h"

#include "store/tier/snapshot.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* One snapshot per millisecond stays below this number for 30 years. */
#define FLOOR_MAX (1ULL << 40)
#define FLOOR_FOLDER "/floor/"
#define AT_FLOOR (TIER_ID_TEXT_LEN + sizeof(FLOOR_FOLDER) - 1)

static void own_key(const uint8_t incarnation[16], const char *rest, char *ret)
{
	tier_id_format(incarnation, ret);
	memcpy(ret + TIER_ID_TEXT_LEN, rest, strlen(rest) + 1);
}

void tier_marker_key(const uint8_t incarnation[16], char ret[BUCKET_KEY_MAX + 1])
{
	own_key(incarnation, "/marker", ret);
}

void tier_claim_key(const uint8_t incarnation[16], char ret[BUCKET_KEY_MAX + 1])
{
	struct tier_snapshot_name name = { .number = TIER_CLAIM_NUMBER };

	memcpy(name.incarnation, incarnation, sizeof(name.incarnation));
	tier_snapshot_key(&name, ret);
}

uint64_t tier_floor_probe(uint64_t number, uint64_t previous)
{
	uint64_t next = previous ? previous + (previous & -previous) : number + 1;

	return next < FLOOR_MAX ? next : 0;
}

void tier_floor_prefix(const uint8_t incarnation[16], char ret[BUCKET_KEY_MAX + 1])
{
	own_key(incarnation, FLOOR_FOLDER, ret);
}

void tier_floor_key(const uint8_t incarnation[16], uint64_t floor, char ret[BUCKET_KEY_MAX + 1])
{
	tier_floor_prefix(incarnation, ret);
	snprintf(ret + AT_FLOOR, BUCKET_KEY_MAX + 1 - AT_FLOOR, "%020" PRIu64, floor);
}

uint64_t tier_floor_parse(const uint8_t incarnation[16], const char *key)
{
	uint64_t floor = strlen(key) > AT_FLOOR ? strtoull(key + AT_FLOOR, NULL, 10) : 0;
	char again[BUCKET_KEY_MAX + 1];

	tier_floor_key(incarnation, floor, again);
	return strcmp(key, again) != 0 ? 0 : floor;
}
