#include "programs/mirror/source/sasl.h"

#include "lib/base/word_parse.h"
#include "lib/net/digest.h"
#include "lib/protocol/text_file.h"
#include "lib/record/base64.h"
#include "lib/record/scram_text.h"
#include "raft/metadata/access/user_change.h"

#include <errno.h>

#define QUOTE_MAX 110U

static size_t key_len(const struct sasl *x)
{
	return scram_key_len(x->mechanism == LINK_SCRAM_SHA_256 ? SCRAM_SHA_256 : SCRAM_SHA_512);
}

void sasl_fini(struct sasl *x)
{
	buf_erase(&x->secret);
	buf_fini(&x->transcript);
	*x = (struct sasl){ 0 };
}

struct word sasl_quote(const struct sasl *x, struct word text)
{
	if (!text.len ||
	    (x->secret.len && memmem(text.text, text.len, x->secret.data, x->secret.len)))
		return word_of("no details");
	return (struct word){ text.text, MIN(text.len, (size_t)QUOTE_MAX) };
}

static void put_client_first(struct sasl *x, struct word user, struct word random, struct buf *out)
{
	struct buf *t = &x->transcript;

	buf_put_str(t, "n=");
	for (size_t i = 0; i < user.len; i++)
		if (user.text[i] == ',' || user.text[i] == '=')
			buf_printf(t, "=%02X", user.text[i]);
		else
			buf_put(t, &user.text[i], 1);
	buf_put_str(t, ",r=");
	x->nonce_pos = t->len;
	base64_put(t, random.text, random.len);
	buf_put_str(out, "n,,");
	buf_put(out, t->data, t->len);
}

int sasl_begin(struct sasl *x, const struct link_settings *settings, struct word secret,
	       struct word random, struct buf *out)
{
	const struct word user = settings->text[LINK_SASL_USERNAME];

	sasl_fini(x);
	x->mechanism = (enum link_mechanism)settings->num[LINK_SASL_MECHANISM];
	buf_put(&x->secret, secret.text, secret.len);
	switch (x->mechanism) {
	case LINK_PLAIN:
		buf_put_u8(out, 0);
		buf_put(out, user.text, user.len);
		buf_put_u8(out, 0);
		buf_put(out, secret.text, secret.len);
		break;
	case LINK_SCRAM_SHA_256:
	case LINK_SCRAM_SHA_512:
		put_client_first(x, user, random, out);
		break;
	case LINK_OAUTHBEARER:
		buf_put_str(out, "n,,\001auth=Bearer ");
		buf_put(out, secret.text, secret.len);
		buf_put_str(out, "\001\001");
		break;
	}
	return buf_err(&x->secret) ?: buf_err(&x->transcript) ?: buf_err(out);
}

/* Computes the client's proof and the server's signature from the complete transcript. */
static bool sign(struct sasl *x, struct word salt, uint32_t iterations, uint8_t *ret_proof)
{
	uint8_t salted[SCRAM_KEY_MAX], key[SCRAM_KEY_MAX], stored[SCRAM_KEY_MAX];
	const size_t len = key_len(x);
	const struct word salted_text = { (char *)salted, len }, key_text = { (char *)key, len };

	if (!digest_pbkdf2(len, word_of_buf(&x->secret), salt, iterations, salted) ||
	    !digest_hmac(len, salted_text, word_of("Server Key"), key) ||
	    !digest_hmac(len, key_text, word_of_buf(&x->transcript), x->signature) ||
	    !digest_hmac(len, salted_text, word_of("Client Key"), key) ||
	    !digest_hash(len, key_text, stored) ||
	    !digest_hmac(len, (struct word){ (char *)stored, len }, word_of_buf(&x->transcript),
			 ret_proof))
		return false;
	for (size_t i = 0; i < len; i++)
		ret_proof[i] ^= key[i];
	return true;
}

static int put_client_final(struct sasl *x, struct word message, struct buf *salt, struct buf *out,
			    char ret_why[SENTENCE_MAX])
{
	struct word rest = message, nonce = scram_value_of(word_take_item(&rest, ','), 'r');
	struct word salt_text = scram_value_of(word_take_item(&rest, ','), 's');
	uint64_t iterations = word_uint(scram_value_of(word_take_item(&rest, ','), 'i'));
	size_t own_len = x->transcript.len - x->nonce_pos, final_pos;
	uint8_t proof[SCRAM_KEY_MAX];

	if (nonce.len <= own_len ||
	    memcmp(nonce.text, x->transcript.data + x->nonce_pos, own_len) != 0 || !salt_text.len ||
	    !base64_get(salt, salt_text.text, salt_text.len))
		return sentence_refuse(ret_why, "its SCRAM challenge is malformed");
	/* Fewer make the password easy to guess from the proof, and more would stall the loop. */
	if (iterations < SCRAM_ITERATIONS_MIN || iterations > SCRAM_ITERATIONS_MAX)
		return sentence_refuse(ret_why,
				       "the user's SCRAM credential must have %u to %u iterations",
				       SCRAM_ITERATIONS_MIN, SCRAM_ITERATIONS_MAX);
	buf_put_u8(&x->transcript, ',');
	buf_put(&x->transcript, message.text, message.len);
	buf_put_u8(&x->transcript, ',');
	final_pos = x->transcript.len;
	buf_put_str(&x->transcript, "c=biws,r=");
	buf_put(&x->transcript, nonce.text, nonce.len);
	if (buf_err(&x->transcript) || buf_err(salt) ||
	    !sign(x, word_of_buf(salt), (uint32_t)iterations, proof))
		return -ENOMEM;
	buf_put(out, x->transcript.data + final_pos, x->transcript.len - final_pos);
	buf_put_str(out, ",p=");
	base64_put(out, proof, key_len(x));
	x->has_sent_proof = true;
	return buf_err(out) ?: 1;
}

static int check_server_final(struct sasl *x, struct word message, struct buf *expected,
			      char ret_why[SENTENCE_MAX])
{
	struct word signature = scram_value_of(word_take_item(&message, ','), 'v');

	base64_put(expected, x->signature, key_len(x));
	if (buf_err(expected) || !word_compare(signature, word_of_buf(expected)))
		return buf_err(expected);
	return sentence_refuse(ret_why, "it did not prove that it knows the password; check "
					"bootstrap.servers and sasl.password.file");
}

int sasl_step(struct sasl *x, struct word message, struct buf *out, char ret_why[SENTENCE_MAX])
{
	struct buf scratch = { 0 };
	int r;

	if (x->mechanism == LINK_OAUTHBEARER && message.len) {
		message = sasl_quote(x, message);
		return sentence_refuse(ret_why,
				       "it rejected the token (%.*s); check the settings "
				       "sasl.oauthbearer.*",
				       (int)message.len, message.text);
	}
	if (x->mechanism == LINK_OAUTHBEARER || x->mechanism == LINK_PLAIN)
		return 0;
	message = message.text ? message : word_of("");
	r = x->has_sent_proof ? check_server_final(x, message, &scratch, ret_why)
			      : put_client_final(x, message, &scratch, out, ret_why);
	buf_fini(&scratch);
	return r;
}
