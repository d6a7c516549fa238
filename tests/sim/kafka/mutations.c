/*
 * Sends randomly damaged Kafka requests to the brokers of a simulated cluster. A broker may respond
 * or hang up, but it must not crash, leak or stop serving. tests/fuzz/stream.c covers the framing.
 */
#include "lib/protocol/share_ticket.h"
#include "lib/record/record_wire.h"
#include "tests/lib/fixtures/add_original.h"
#include "tests/sim/kafka/simsocket.h"

#include <errno.h>
#include <stdlib.h>

#define TOPIC "target-of-mutations"
/* Field C. A topic that keeps compressed batches would trust a damaged summary. */
#define EXPANDING_TOPIC "expands-batches"
#define ROUNDS 20000
#define TIMEOUT_US 30000

/* The transactional producer that the last InitProducerId has named. */
static int64_t producer_id;
static int16_t producer_epoch;
static uint8_t topic_id[16];

static void out_batch(struct call *q, char field)
{
	static const uint8_t headers[] = { 1, 0, 0, 0, 1, 0, 0, 0, 'h', 'v' };
	struct buf records = { 0 }, batch = { 0 };
	struct wire_writer w = { .out = &records };
	bool is_transactional = field == 'R' || field == 'O';

	for (int64_t i = 0; i < 2; i++)
		wire_put_record(&w, &(struct record){ (const uint8_t *)"value", 5,
						      (const uint8_t *)"key", 3, headers,
						      sizeof(headers), 1769900000000, i });
	wire_put_head(&batch,
		      &(struct wire_batch){ .attributes = is_transactional ? WIRE_TRANSACTIONAL : 0,
					    .last_delta = 1,
					    .base_ts_ms = 1769900000000,
					    .max_ts_ms = 1769900000000,
					    .producer_id = is_transactional ? producer_id : -1,
					    .producer_epoch = producer_epoch,
					    .cnt = 2 });
	buf_put(&batch, records.data + RECORD_WIRE_HEAD_LEN, records.len - RECORD_WIRE_HEAD_LEN);
	wire_seal(&batch, 0);
	if (strchr("oOs", field))
		add_original(&batch, WIRE_LZ4);
	if (field == 's')
		summarize_batch(&batch);
	out_bytes(q, batch.data, batch.len);
	buf_fini(&records);
	buf_fini(&batch);
}

/*
 * Valid requests. Each character of the form is one field: b, h, i and q are integers of 1, 2, 4
 * and 8 bytes with the value 0, and 1 and 3 are 32-bit values. m is a large 32-bit value, a is
 * acks=all, [ starts an array of one element, ] ends it, and e is an empty array. T is the topic, x
 * a transactional id or a group, n a null string, P the producer's id and epoch, u a zero topic id,
 * r and R a plain and a transactional batch, and Q the metadata log. V and 2 are the bytes 1 and
 * 2, N is the 32-bit value -1, and E is the name of a setting. U, K and D are the entity type,
 * the key and the value of a quota. S is the iterations, salt and salted password of SCRAM. z is an
 * empty string. U, K and E also serve as the names of groups. o and O are r and R with an original,
 * and s is a summary. G is a share group, g its resource type, L and M one of its settings with a
 * value, I the topic's id, and A the type of an acknowledgment.
 */
static const struct {
	enum api_key key;
	int16_t version;
	const char *form;
} requests[] = {
	{ API_PRODUCE, 2, "am[T[ir]]" },
	{ API_PRODUCE, 7, "nam[T[ir]]" },
	{ API_PRODUCE, 12, "nam[T[ir]]" },
	{ API_PRODUCE, 13, "nam[u[ir]]" },
	{ API_PRODUCE, 9, "xam[T[iR]]" },
	{ API_PRODUCE, 9, "xam[C[iO]]" },
	{ API_PRODUCE, 7, "nam[C[io]]" },
	{ API_PRODUCE, 7, "nam[C[is]]" },
	{ API_FETCH, 4, "i11mb[T[iqm]]" },
	{ API_FETCH, 11, "i11mbii[T[iiqqm]]ex" },
	{ API_FETCH, 12, "i11mb11[T[iiqiqm]]ex" },
	{ API_FETCH, 17, "11mbii[u[iiqiqm]]ex" },
	{ API_LIST_OFFSETS, 1, "i[T[iq]]" },
	{ API_LIST_OFFSETS, 10, "ib[T[iiq]]m" },
	{ API_OFFSET_FOR_LEADER_EPOCH, 4, "i[T[iii]]" },
	{ API_METADATA, 4, "[T]b" },
	{ API_METADATA, 13, "[uT]bb" },
	{ API_DESCRIBE_CLUSTER, 2, "bbb" },
	{ API_INIT_PRODUCER_ID, 0, "nm" },
	{ API_INIT_PRODUCER_ID, 1, "xm" },
	{ API_ADD_PARTITIONS_TO_TXN, 0, "xP[T[i]]" },
	{ API_ADD_OFFSETS_TO_TXN, 3, "xPx" },
	{ API_TXN_OFFSET_COMMIT, 2, "xxP[T[iqix]]" },
	{ API_END_TXN, 3, "xPb" },
	{ API_END_TXN, 5, "xPb" },
	{ API_FIND_COORDINATOR, 2, "xb" },
	{ API_FIND_COORDINATOR, 6, "b[x" },
	{ API_JOIN_GROUP, 5, "Ummznx[xr" },
	{ API_JOIN_GROUP, 9, "Ummznx[xr]n" },
	{ API_SYNC_GROUP, 5, "K1xnxx[xr]" },
	{ API_HEARTBEAT, 4, "K1xn" },
	{ API_LEAVE_GROUP, 1, "Kx" },
	{ API_LEAVE_GROUP, 5, "K[xnn]" },
	{ API_CONSUMER_GROUP_HEARTBEAT, 1, "Kxinnm[Txne" },
	{ API_CONSUMER_GROUP_HEARTBEAT, 0, "Kx3nnNnn[u[i]" },
	{ API_SHARE_GROUP_HEARTBEAT, 1, "Exin[T" },
	{ API_SHARE_FETCH, 1, "Gxii1m33[I[ie]]e" },
	{ API_SHARE_FETCH, 2, "Gx1i1m33bb[I[i[qqA]]][I[1]" },
	{ API_SHARE_ACKNOWLEDGE, 1, "Gx1[I[i[qqA]]]" },
	{ API_SHARE_ACKNOWLEDGE, 2, "GxNV[I[i[qqA]]]" },
	{ API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, "[G[T[i]]" },
	{ API_DESCRIBE_SHARE_GROUP_OFFSETS, 1, "[Gn]" },
	{ API_ALTER_SHARE_GROUP_OFFSETS, 0, "G[T[iq]]" },
	{ API_DELETE_SHARE_GROUP_OFFSETS, 0, "G[T]" },
	{ API_DESCRIBE_CONFIGS, 4, "[gG[L]VV" },
	{ API_ALTER_CONFIGS, 0, "[gG[LMV" },
	{ API_INCREMENTAL_ALTER_CONFIGS, 1, "[gG[LbM]]b" },
	{ API_OFFSET_COMMIT, 2, "xNzq[T[iqx" },
	{ API_OFFSET_COMMIT, 10, "K3xn[u[iqix]]" },
	{ API_TXN_OFFSET_COMMIT, 3, "xKP3xn[T[iqix]]" },
	{ API_OFFSET_FETCH, 1, "x[T[i" },
	{ API_OFFSET_FETCH, 9, "[xnNn]V" },
	{ API_OFFSET_DELETE, 0, "x[T[i" },
	{ API_DESCRIBE_GROUPS, 6, "[KV" },
	{ API_CONSUMER_GROUP_DESCRIBE, 1, "[KV" },
	{ API_SHARE_GROUP_DESCRIBE, 1, "[EV" },
	{ API_LIST_GROUPS, 5, "e[x" },
	{ API_DELETE_GROUPS, 2, "[U" },
	{ API_DESCRIBE_TOPIC_PARTITIONS, 0, "[T]1bTi]" },
	{ API_DESCRIBE_TOPIC_PARTITIONS, 0, "embxi]" },
	{ API_CREATE_TOPICS, 7, "[x1he[Ex]]mV" },
	{ API_CREATE_TOPICS, 4, "[xNa[i[1]emV" },
	{ API_CREATE_PARTITIONS, 3, "[T3[[1]]mV" },
	{ API_DELETE_TOPICS, 6, "[xu]m" },
	{ API_DELETE_RECORDS, 0, "[T[iqm" },
	{ API_DELETE_RECORDS, 2, "[T[iNN]]m" },
	{ API_UNREGISTER_BROKER, 0, "3" },
	{ API_DESCRIBE_CONFIGS, 4, "[2T[E]VV" },
	{ API_ALTER_CONFIGS, 0, "[2T[ExV" },
	{ API_INCREMENTAL_ALTER_CONFIGS, 1, "[2T[E2x]]V" },
	{ API_DESCRIBE_ACLS, 3, "VnVnnVV" },
	{ API_CREATE_ACLS, 1, "[2TVxx2V" },
	{ API_DELETE_ACLS, 3, "[2T2nnVV]" },
	{ API_UPDATE_FEATURES, 1, "m[xhV]V" },
	{ API_LIST_CONFIG_RESOURCES, 1, "[2" },
	{ API_ELECT_LEADERS, 2, "b[T[i]m" },
	{ API_ALTER_PARTITION_REASSIGNMENTS, 1, "mb[T[i[1]]" },
	{ API_LIST_PARTITION_REASSIGNMENTS, 0, "m[T[i]" },
	{ API_ALTER_REPLICA_LOG_DIRS, 1, "[T[T[i]]]" },
	{ API_DESCRIBE_LOG_DIRS, 1, "[T[i]]" },
	{ API_DESCRIBE_LOG_DIRS, 5, "n" },
	{ API_DESCRIBE_QUORUM, 2, "[Q[i]]" },
	{ API_DESCRIBE_PRODUCERS, 0, "[T[i]" },
	{ API_DESCRIBE_TRANSACTIONS, 0, "[x" },
	{ API_LIST_TRANSACTIONS, 0, "[x[q" },
	{ API_LIST_TRANSACTIONS, 2, "eeqx" },
	{ API_DESCRIBE_CLIENT_QUOTAS, 1, "[Ubx]V" },
	{ API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, "[x]" },
	{ API_ALTER_USER_SCRAM_CREDENTIALS, 0, "e[xVS]" },
	{ API_ALTER_USER_SCRAM_CREDENTIALS, 0, "[xV]e" },
	{ API_ALTER_CLIENT_QUOTAS, 0, "[[Ux[KDbb" },
	{ API_ALTER_CLIENT_QUOTAS, 1, "[[Ux][KDV]]b" },
};

static void out_scram(struct call *q)
{
	static const uint8_t salted_password[32] = { 1 };

	out_i32(q, 4096);
	out_bytes(q, "salt", 4);
	out_bytes(q, salted_password, sizeof(salted_password));
}

static void out_share_field(struct call *q, char field)
{
	if (field == 'g')
		out_i8(q, 32);
	else if (field == 'I')
		buf_put(q->out, topic_id, sizeof(topic_id));
	else if (field == 'A')
		out_bytes(q, "\1", 1);
	else
		out_str(q, field == 'G'	  ? "queue"
			   : field == 'L' ? "share.auto.offset.reset"
					  : "earliest");
}

/* The session expects epoch 1, and has no partition yet. */
static void out_ticket(struct call *q)
{
	static const char state[1 + 4 + 8] = { 1, 1 };

	share_ticket_put(&(struct share_ticket){ { state, sizeof(state) }, 4096, 1, 0 }, q->out);
}

static void out_field(struct call *q, char field)
{
	static const char zeros[] = "bh i   q       u";

	if (strchr(zeros, field))
		buf_put_zero(q->out, (size_t)(strchr(zeros, field) - zeros) + 1);
	else if (field == '1' || field == '3' || field == 'm')
		out_i32(q, field == 'm' ? 60000 : field - '0');
	else if (field == '[' || field == 'e')
		out_cnt(q, field == '[');
	else if (strchr("rRoOs", field))
		out_batch(q, field);
	else if (field == 'P')
		out_i64(q, producer_id);
	else if (field == ']')
		out_tags(q);
	else if (field == 'V' || field == '2')
		out_i8(q, field == 'V' ? 1 : 2);
	else if (field == 'N')
		out_i32(q, -1);
	else if (field == 'E')
		out_str(q, "cleanup.policy");
	else if (field == 'U' || field == 'K')
		out_str(q, field == 'U' ? "user" : "producer_byte_rate");
	else if (field == 'D')
		out_i64(q, 0x4130000000000000); /* 1048576.0 */
	else if (field == 'S')
		out_scram(q);
	else if (field == 'C')
		out_str(q, EXPANDING_TOPIC);
	else if (field == 'z')
		out_str(q, "");
	else if (field == 'Q')
		out_str(q, "__cluster_metadata");
	else if (field != 'a')
		out_str(q, field == 'T' ? TOPIC : field == 'x' ? "x" : NULL);
	if (field == 'a' || field == 'P')
		out_i16(q, (int16_t)(field == 'a' ? -1 : producer_epoch));
}

static void mutate(struct program *p, struct buf *b, size_t from)
{
	static const uint8_t edges[] = { 0, 1, 2, 0x7f, 0x80, 0xfd, 0xfe, 0xff };
	size_t pos = from + program_rnd(p, b->len - from);
	size_t len = 1U << program_rnd(p, 4);

	switch (program_rnd(p, 8)) {
	case 0:
		b->len = pos + 1;
		break;
	case 1:
		b->data[pos] ^= (uint8_t)(1U << program_rnd(p, 8));
		break;
	case 2:
		memset(b->data + pos, 0xff, MIN(len, b->len - pos));
		b->data[pos] = 0x7f;
		break;
	default:
		memset(b->data + pos, edges[program_rnd(p, sizeof(edges))], MIN(len, b->len - pos));
	}
}

/* A mutation can make a valid request for thousands of partitions, which would take the simulated
 * disk hours. This reduces such a count to its lowest byte. Larger counts must be rejected. */
static void limit_partitions(struct buf *b, size_t pos)
{
	if (pos + 4 <= b->len && !b->data[pos] && b->data[pos + 1] <= PARTITION_CNT_MAX >> 16)
		b->data[pos + 1] = b->data[pos + 2] = 0;
}

/* Returns the result of simsocket_receive(). */
static int send_one(struct program *p, struct simsocket *s, unsigned kind, unsigned mutation_cnt)
{
	struct call *q = simsocket_begin(s, requests[kind].key, requests[kind].version), response;
	size_t body = q->out->len, cnt_pos = 0;
	bool creates = requests[kind].key == API_CREATE_PARTITIONS ||
		       requests[kind].key == API_CREATE_TOPICS;
	int r;

	for (const char *field = requests[kind].form; *field; field++) {
		if (creates && !cnt_pos && strchr("13N", *field))
			cnt_pos = q->out->len;
		(strchr("gIAGLM", *field) ? out_share_field : out_field)(q, *field);
	}
	out_tags(q);
	if (api_has_share_session(requests[kind].key))
		out_ticket(q);
	for (unsigned i = 0; i < mutation_cnt; i++)
		mutate(p, q->out, body);
	if (creates)
		limit_partitions(q->out, cnt_pos);
	simsocket_send(s);
	r = simsocket_receive(s, mutation_cnt ? TIMEOUT_US : CLUSTER_HEAL_US, &response);
	if (!r && !mutation_cnt && !strcmp(requests[kind].form, "xm")) {
		cur_get(&response.in, 4 + 2);
		producer_id = in_i64(&response);
		producer_epoch = in_i16(&response);
	}
	return r;
}

static void damaged_requests(struct program *p)
{
	unsigned answered = 0, rejected = 0;
	struct simsocket *s = NULL;

	script_make_topic(p, TOPIC, 2);
	memcpy(topic_id, metadata_find_topic(script_metadata(p->c), TOPIC)->id, sizeof(topic_id));
	script_make_topic(p, EXPANDING_TOPIC, 1);
	script_put(p, EXPANDING_TOPIC "/config", "compression.type=uncompressed\n");
	for (unsigned i = 0; i < ROUNDS; i++) {
		unsigned kind = (unsigned)program_rnd(p, ARRAY_CNT(requests));
		unsigned mutation_cnt = (unsigned)program_rnd(p, 4);
		int r;

		s = s ? s : simsocket_open(p, program_mount(p));
		r = send_one(p, s, kind, mutation_cnt);
		if (r && !mutation_cnt)
			simcluster_fail(p->c, "the valid request %s fails with %d",
					requests[kind].form, r);
		answered += !r && mutation_cnt;
		rejected += r == -ENOTCONN;
		if (r) {
			simsocket_close(s);
			s = NULL;
		}
	}
	simsocket_close(s);
	MUST(p, answered > ROUNDS / 10 && rejected > ROUNDS / 10);
}

int main(int argc, char **argv)
{
	static const struct script scripts[] = { { "damaged_requests", damaged_requests, 3 } };

	return script_main(argc, argv, scripts, ARRAY_CNT(scripts), NULL);
}
