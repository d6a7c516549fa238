#include "programs/security/scram.h"

#include "lib/base/word_parse.h"
#include "lib/record/base64.h"

#include <gnutls/crypto.h>

/* ---- Keys ---- */

static gnutls_mac_algorithm_t mac_of(enum scram_mechanism m)
{
	return m == SCRAM_SHA_256 ? GNUTLS_MAC_SHA256 : GNUTLS_MAC_SHA512;
}

bool scram_hash(enum scram_mechanism m, const void *data, size_t len, uint8_t *ret)
{
	return !gnutls_hash_fast(m == SCRAM_SHA_256 ? GNUTLS_DIG_SHA256 : GNUTLS_DIG_SHA512, data,
				 len, ret);
}

bool scram_hmac(enum scram_mechanism m, const void *key, size_t key_len, struct word data,
		uint8_t *ret)
{
	return !gnutls_hmac_fast(mac_of(m), key, key_len, data.text, data.len, ret);
}

bool scram_is_equal(const void *a, const void *b, size_t len)
{
	return !gnutls_memcmp(a, b, len);
}

bool scram_derive(enum scram_mechanism m, struct word password, struct access_scram *s)
{
	const gnutls_datum_t key = { (uint8_t *)password.text, (unsigned)password.len };
	const gnutls_datum_t salt = { s->salt, s->salt_len };
	uint8_t salted[SCRAM_KEY_MAX], client_key[SCRAM_KEY_MAX];
	size_t len = scram_key_len(m);

	return !gnutls_pbkdf2(mac_of(m), &key, &salt, s->iterations, salted, len) &&
	       scram_hmac(m, salted, len, word_of("Client Key"), client_key) &&
	       scram_hash(m, client_key, len, s->stored_key) &&
	       scram_hmac(m, salted, len, word_of("Server Key"), s->server_key);
}

/* ---- Messages ---- */

static bool decode_name(struct word name, char ret[ACCESS_USER_NAME_MAX + 1])
{
	size_t len = 0;

	for (size_t i = 0; i < name.len; i++) {
		struct word code = { name.text + i, MIN(name.len - i, (size_t)3) };
		char c = (char)(word_is(code, "=2C") ? ',' : name.text[i]);

		if (!c || len == ACCESS_USER_NAME_MAX || (c == '=' && !word_is(code, "=3D")))
			return false;
		i += name.text[i] == '=' ? 2 : 0;
		ret[len++] = c;
	}
	ret[len] = '\0';
	return len;
}

void scram_fini(struct scram *s)
{
	buf_fini(&s->transcript);
}

bool scram_take_first(struct scram *s, struct word message)
{
	struct word rest = message, binding = word_take_item(&rest, ','),
		    acts_as = word_take_item(&rest, ',');
	size_t header_len = message.len - rest.len;
	struct word name = scram_value_of(word_take_item(&rest, ','), 'n');
	struct word nonce = scram_value_of(word_take_item(&rest, ','), 'r');

	if ((!word_is(binding, "n") && !word_is(binding, "y")) || !nonce.len ||
	    (acts_as.len && word_compare(scram_value_of(acts_as, 'a'), name)) ||
	    !decode_name(name, s->name))
		return false;
	s->header_len = header_len;
	s->nonce_pos = (size_t)(nonce.text - message.text);
	s->nonce_len = nonce.len;
	buf_put(&s->transcript, message.text, message.len);
	return !buf_err(&s->transcript);
}

void scram_put_challenge(struct scram *s, struct word server_nonce, struct buf *out)
{
	size_t start = out->len;

	buf_put_str(out, "r=");
	buf_put(out, s->transcript.data + s->nonce_pos, s->nonce_len);
	buf_put(out, server_nonce.text, server_nonce.len);
	buf_put_str(out, ",s=");
	base64_put(out, s->offer.salt, s->offer.salt_len);
	buf_printf(out, ",i=%u", s->offer.iterations);
	s->nonce_pos = s->transcript.len + strlen(",r=");
	s->nonce_len += server_nonce.len;
	buf_put_u8(&s->transcript, ',');
	if (buf_err(out))
		s->transcript.err = out->err;
	else
		buf_put(&s->transcript, out->data + start, out->len - start);
}

static bool decodes_to(struct word base64, size_t len, struct buf *out)
{
	return base64_get(out, base64.text, base64.len) && !buf_err(out) && out->len == len;
}

bool scram_take_final(struct scram *s, struct word message)
{
	struct word rest = message, binding = scram_value_of(word_take_item(&rest, ','), 'c');
	struct word nonce = scram_value_of(word_take_item(&rest, ','), 'r'),
		    last = word_take_item(&rest, ',');
	struct buf header = { 0 }, proof = { 0 };
	bool is_valid;

	while (rest.len)
		last = word_take_item(&rest, ',');
	/* Before version 2.6.1, librdkafka puts its own nonce in front once more. Kafka accepts
	 * that too. */
	is_valid = !buf_err(&s->transcript) && nonce.len >= s->nonce_len &&
		   !memcmp(nonce.text + nonce.len - s->nonce_len, s->transcript.data + s->nonce_pos,
			   s->nonce_len) &&
		   decodes_to(binding, s->header_len, &header) &&
		   !memcmp(header.data, s->transcript.data, s->header_len) &&
		   decodes_to(scram_value_of(last, 'p'), scram_key_len(s->mechanism), &proof);
	if (is_valid) {
		memcpy(s->proof, proof.data, proof.len);
		buf_put_u8(&s->transcript, ',');
		buf_put(&s->transcript, message.text, (size_t)(last.text - message.text) - 1);
	}
	buf_fini(&header);
	buf_fini(&proof);
	return is_valid && !buf_err(&s->transcript);
}

bool scram_verify(const struct scram *s, const struct access_scram *keys, struct buf *out)
{
	const struct word signed_text = { (char *)s->transcript.data + s->header_len,
					  s->transcript.len - s->header_len };
	uint8_t key[SCRAM_KEY_MAX], hash[SCRAM_KEY_MAX];
	enum scram_mechanism m = s->mechanism;
	size_t len = scram_key_len(m);

	if (!scram_hmac(m, keys->stored_key, len, signed_text, key))
		return false;
	for (size_t i = 0; i < len; i++)
		key[i] ^= s->proof[i];
	if (!scram_hash(m, key, len, hash) || !scram_is_equal(hash, keys->stored_key, len) ||
	    !scram_hmac(m, keys->server_key, len, signed_text, hash))
		return false;
	buf_put_str(out, "v=");
	base64_put(out, hash, len);
	return true;
}
