/* A connection's handshake: versions, SASL and the cluster ID; see source_impl.h. */
#include "programs/mirror/source/source_impl.h"

#include <errno.h>

/* Kafka rejects a login that follows the previous one within a second. */
#define RENEW_MIN_MS 1100LL

static bool has_sasl(const struct source *s)
{
	return s->settings.num[LINK_SECURITY_PROTOCOL] >= LINK_SASL_PLAINTEXT;
}

static const char *mechanism_name(const struct source *s)
{
	return link_setting_table[LINK_SASL_MECHANISM]
		.choices[s->settings.num[LINK_SASL_MECHANISM]];
}

static void ask(struct source *s, struct source_conn *c, enum request_kind kind,
		enum conn_state state)
{
	c->state = state;
	source_conn_send(s, c, (struct pending){ .owner = OWNER_LOGIN, .kind = kind });
}

static void ask_versions(struct source *s, struct source_conn *c, int16_t version)
{
	struct call q;

	c->versions[REQUEST_VERSIONS] = version;
	q = source_conn_begin(s, c, REQUEST_VERSIONS);
	if (q.is_flexible) {
		out_str(&q, API_MIRROR_SOFTWARE);
		out_str(&q, MIRROR_PROTOCOL);
		out_tags(&q);
	}
	ask(s, c, REQUEST_VERSIONS, CONN_VERSIONS);
}

void source_login_begin(struct source *s, struct source_conn *c)
{
	ask_versions(s, c, source_requests[REQUEST_VERSIONS].max);
}

void source_login_identify(struct source *s, struct source_conn *c)
{
	struct call q = source_conn_begin(s, c, REQUEST_METADATA);

	layout_put_request(&q, &(struct buf){ 0 });
	ask(s, c, REQUEST_METADATA, CONN_IDENTITY);
}

void source_login_renew(struct source *s, struct source_conn *c)
{
	struct call q;

	if (!has_sasl(s)) {
		source_login_identify(s, c);
		return;
	}
	q = source_conn_begin(s, c, REQUEST_MECHANISM);
	out_str(&q, mechanism_name(s));
	ask(s, c, REQUEST_MECHANISM, CONN_MECHANISM);
}

static void read_versions(struct call *q, int16_t ret[REQUEST_CNT])
{
	for (unsigned i = 0; i < REQUEST_CNT; i++)
		ret[i] = -1;
	for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
		int16_t key = in_i16(q), min = in_i16(q), max = in_i16(q);

		in_tags(q);
		for (unsigned i = 0; i < REQUEST_CNT; i++) {
			const struct request_type *t = &source_requests[i];

			if (t->key == key && max >= t->min && min <= t->max)
				ret[i] = (int16_t)MIN(max, t->max);
		}
	}
}

static void on_versions(struct source *s, struct source_conn *c, struct call *q)
{
	int error = in_i16(q);

	if (error == ERROR_UNSUPPORTED_VERSION && q->version) {
		ask_versions(s, c, 0);
		return;
	}
	if (error) {
		source_conn_fail(s, c, "it rejected ApiVersions with Kafka's error %d", error);
		return;
	}
	read_versions(q, c->versions);
	for (unsigned i = has_sasl(s) ? REQUEST_MECHANISM : REQUEST_METADATA;
	     !q->in.err && i <= REQUEST_OFFSETS; i++) {
		const struct request_type *t = &source_requests[i];

		if (c->versions[i] >= 0)
			continue;
		source_conn_fail(s, c,
				 "it lacks %s version %d to %d; a source must be a broker of Kafka "
				 "2.1 or later, and not a controller",
				 t->name, t->min, t->max);
		return;
	}
	if (!q->in.err)
		source_login_renew(s, c);
}

static void on_mechanism(struct source *s, struct source_conn *c, struct call *q)
{
	char offered[SENTENCE_MAX] = "", before[SENTENCE_MAX];
	int error = in_i16(q);

	for (int32_t i = 0, cnt = in_cnt(q); i < MIN(cnt, 6); i++) {
		struct word name = in_text(q);

		memcpy(before, offered, sizeof(before));
		sentence_refuse(offered, "%s%s%.*s", before, i ? ", " : "",
				(int)MIN(name.len, (size_t)20), name.len ? name.text : "");
	}
	if (q->in.err)
		return;
	if (!error) {
		c->state = CONN_SECRET;
		source_act(s, &(struct source_action){ .type = SOURCE_GET_SECRET, .id = c->id });
	} else if (c->was_ready) {
		source_conn_fail(s, c, "it did not let the link log in again");
	} else if (error == ERROR_UNSUPPORTED_MECHANISM && *offered) {
		source_conn_fail(s, c, "it does not offer %s, only %s; check sasl.mechanism",
				 mechanism_name(s), offered);
	} else {
		source_conn_fail(s, c, "it does not expect a login; check security.protocol");
	}
}

static void send_login(struct source *s, struct source_conn *c, struct buf *message)
{
	struct call q = source_conn_begin(s, c, REQUEST_LOGIN);

	out_bytes(&q, message->data, message->len);
	ask(s, c, REQUEST_LOGIN, CONN_LOGIN);
}

void source_login_on_secret(struct source *s, struct source_conn *c, struct word secret,
			    const uint8_t random[SOURCE_RANDOM_LEN])
{
	struct buf message = { 0 };

	if (sasl_begin(&c->sasl, &s->settings, secret,
		       (struct word){ (const char *)random, SOURCE_RANDOM_LEN }, &message))
		s->err = -ENOMEM;
	else
		send_login(s, c, &message);
	buf_fini(&message);
}

static void on_login(struct source *s, struct source_conn *c, struct call *q)
{
	int r, error = in_i16(q);
	struct word text = sasl_quote(&c->sasl, in_text(q)), challenge = in_bytes(q);
	int64_t lifetime_ms = q->version >= 1 ? in_i64(q) : 0;
	struct buf message = { 0 };
	char why[SENTENCE_MAX];

	if (q->in.err)
		return;
	if (error) {
		source_conn_fail(s, c, "the login failed (%.*s); check %s", (int)text.len,
				 text.text,
				 c->sasl.mechanism == LINK_OAUTHBEARER
					 ? "the settings sasl.oauthbearer.*"
					 : "sasl.username, sasl.password.file and sasl.mechanism");
		return;
	}
	r = sasl_step(&c->sasl, challenge, &message, why);
	if (r == -ENOMEM) {
		s->err = r;
	} else if (r < 0) {
		source_conn_fail(s, c, "%s", why);
	} else if (r) {
		send_login(s, c, &message);
	} else {
		lifetime_ms = MIN(lifetime_ms, (int64_t)INT32_MAX);
		c->renew_ms = lifetime_ms > 0 ? s->now_ms + MAX(lifetime_ms * 3 / 4, RENEW_MIN_MS)
					      : INT64_MAX;
		sasl_fini(&c->sasl);
		source_login_identify(s, c);
	}
	buf_fini(&message);
}

static bool is_cluster_id(struct word id)
{
	for (size_t i = 0; i < id.len; i++)
		if (id.text[i] <= ' ' || id.text[i] > '~')
			return false;
	return id.len && id.len <= MIRROR_CLUSTER_ID_MAX;
}

/* Without a pinned ID, the connections that are open at one time must still agree. */
static bool accept_cluster(struct source *s, struct source_conn *c, struct word id)
{
	if (!is_cluster_id(id)) {
		source_conn_fail(s, c, "it reports no valid cluster ID");
		return false;
	}
	if ((s->is_pinned || s->ready_cnt) && !word_is(id, s->cluster_id)) {
		source_conn_fail(s, c,
				 "it belongs to the cluster %.*s, but the link's source is %s; "
				 "check bootstrap.servers",
				 (int)id.len, id.text, s->cluster_id);
		return false;
	}
	memcpy(s->cluster_id, id.text, id.len);
	s->cluster_id[id.len] = 0;
	s->is_topicfs = c->versions[REQUEST_PEER] >= 0;
	return true;
}

static void on_identity(struct source *s, struct source_conn *c, struct call *q)
{
	struct layout l;
	int r = layout_get(q, &l);

	if (r == -ENOMEM)
		s->err = r;
	if (!r && accept_cluster(s, c, l.cluster_id))
		source_conn_on_ready(s, c);
	layout_fini(&l);
}

void source_login_on_response(struct source *s, struct source_conn *c, struct call *q)
{
	if (q->key == API_VERSIONS)
		on_versions(s, c, q);
	else if (q->key == API_SASL_HANDSHAKE)
		on_mechanism(s, c, q);
	else if (q->key == API_SASL_AUTHENTICATE)
		on_login(s, c, q);
	else
		on_identity(s, c, q);
}

const char *source_login_hint(const struct source *s, const struct source_conn *c)
{
	bool has_tls = s->settings.num[LINK_SECURITY_PROTOCOL] == LINK_SSL ||
		       s->settings.num[LINK_SECURITY_PROTOCOL] == LINK_SASL_SSL;

	if (c->was_ready)
		return "it closed the connection";
	if (c->state == CONN_VERSIONS && has_tls)
		return "it closed the connection after the TLS handshake; check "
		       "ssl.certificate.location and the port";
	if (c->state == CONN_VERSIONS)
		return "it closed the connection, so it may expect TLS; check security.protocol "
		       "and "
		       "the port";
	if (c->state == CONN_IDENTITY && !has_sasl(s))
		return "it closed the connection, so it may expect a login; set security.protocol "
		       "to SASL_SSL or SASL_PLAINTEXT";
	if (c->state == CONN_MECHANISM || c->state == CONN_LOGIN)
		return "it closed the connection during the login; check the settings sasl.*";
	return "it closed the connection";
}
