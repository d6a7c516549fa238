/*
 * Fuzzes the messages between brokers. An accepted message must round-trip, and must be rejected if
 * a required field is missing.
 */
#include "daemon/cluster/wire.h"
#include "replication/keys/part_key_log.h"
#include "tests/lib/fixtures/fuzz.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static void put_partition(const struct wire_message *m, struct buf *b)
{
	switch (m->kind) {
	case WIRE_FETCH:
		wire_put_fetch(b, &m->part, &m->fetch);
		break;
	case WIRE_RECORDS:
		wire_put_records(b, &m->part, m->stamp, &m->answer);
		break;
	case WIRE_APPEND:
		wire_put_append(b, &m->part, &m->append);
		break;
	case WIRE_APPENDED:
		wire_put_appended(b, &m->part, &m->appended);
		break;
	case WIRE_CLAIM:
		wire_put_claim(b, &m->part, &m->claim);
		break;
	case WIRE_TRIM:
	case WIRE_TRIMMED:
		wire_put_offset(b, m->kind, &m->part, m->trim);
		break;
	case WIRE_QUERY:
		wire_put_query(b, &m->part, &m->query);
		break;
	case WIRE_RESULT:
		wire_put_result(b, &m->part, &m->result);
		break;
	case WIRE_DAMAGE:
		wire_put_damage(b, &m->part, m->damaged_off, m->purged_end);
		break;
	case WIRE_REPAIR:
		wire_put_repair(b, &m->part, m->stamp);
		break;
	default:
		CHECK(m->kind == WIRE_REMOTE);
		wire_put_remote(b, &m->remote);
	}
}

/* Encodes the message without its trailing data. */
static void put(const struct wire_message *m, struct buf *b)
{
	switch (m->kind) {
	case WIRE_STATE:
		wire_put_state(b, &m->state);
		break;
	case WIRE_RAFT:
		wire_put_raft(b, &m->raft);
		break;
	case WIRE_PROPOSE:
		wire_put_kind(b, WIRE_PROPOSE);
		break;
	case WIRE_SESSION:
		wire_put_session(b, &m->session);
		break;
	case WIRE_EVERYWHERE:
		wire_put_everywhere(b, &m->everywhere);
		break;
	case WIRE_MOVE:
		wire_put_move(b, &m->part, &m->move);
		break;
	case WIRE_REMOVED:
		wire_put_removed(b, m->removed);
		break;
	case WIRE_PEER:
		wire_put_peer(b, m->peer);
		break;
	case WIRE_KAFKA:
		wire_put_kind(b, WIRE_KAFKA);
		break;
	case WIRE_LINKS:
		wire_put_kind(b, WIRE_LINKS);
		CHECK(wire_find_link(m->data, m->len, 1) <= WIRE_LINK_WORKS);
		break;
	case WIRE_FORWARDED:
		wire_put_forwarded(b, &m->forwarded);
		break;
	case WIRE_ASK_SIZES:
	case WIRE_SIZES:
		wire_put_kind(b, m->kind);
		break;
	case WIRE_PROBE:
		wire_put_probe(b, &m->probe);
		break;
	case WIRE_STOP:
		wire_put_stop(b, &m->stop);
		break;
	case WIRE_UNFIT:
		wire_put_unfit(b, m->unfit);
		break;
	case WIRE_COMPRESSED:
		buf_put_u8(b, WIRE_COMPRESSED);
		break;
	case WIRE_RELAY:
		wire_put_relay(b, &m->relay);
		break;
	default:
		put_partition(m, b);
	}
}

/* The length without the optional fields at the end. */
static size_t required_len(const struct wire_message *m)
{
	static struct wire_message bare;
	struct buf b = { 0 };
	size_t len;

	bare = *m;
	if (m->kind == WIRE_FETCH)
		bare.fetch.is_unread = false;
	if (m->kind == WIRE_DAMAGE)
		bare.purged_end = 0;
	put(&bare, &b);
	len = b.len;
	buf_fini(&b);
	return len;
}

static void check_cut(const uint8_t *data, size_t len)
{
	static struct wire_message m;
	uint8_t *part = fuzz_copy(data, len);

	CHECK(wire_get(part, len, &m) == -EBADMSG);
	free(part);
}

/* Decodes the data of a response as the records of a key. */
static void check_key_records(const struct wire_message *m)
{
	const struct buf response = { .data = (uint8_t *)(uintptr_t)m->data, .len = m->len };
	struct key_record found;
	int64_t offset = 0;
	int r;

	while (!(r = key_record_find(&response, offset, &found))) {
		CHECK(found.rec.offset >= offset);
		CHECK(found.rec.headers + found.rec.headers_len <= response.data + response.len);
		offset = found.rec.offset + 1;
	}
	CHECK(r == -ENODATA || r == -EBADMSG);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	static struct wire_message m, again;
	uint8_t *copy = fuzz_copy(data, len);
	struct buf a, b;
	int r = wire_get(copy, len, &m);

	CHECK(!r || r == -EBADMSG);
	buf_init(&a);
	buf_init(&b);
	if (!r) {
		if (m.kind == WIRE_RESULT)
			check_key_records(&m);
		put(&m, &a);
		CHECK(!buf_err(&a) && a.len + m.len <= len);
		check_cut(data, required_len(&m) - 1);
		check_cut(data, data[len - 1] % required_len(&m));
		buf_put(&a, m.data, m.len);
		CHECK(!wire_get(a.data, a.len, &again));
		put(&again, &b);
		buf_put(&b, again.data, again.len);
		CHECK(fuzz_equal(a.data, a.len, b.data, b.len));
	}
	buf_fini(&a);
	buf_fini(&b);
	free(copy);
	return 0;
}
