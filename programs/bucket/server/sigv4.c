#include "programs/bucket/server/sigv4.h"

#include <errno.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>

#include "lib/base/hex.h"

#define ALGORITHM "AWS4-HMAC-SHA256"
#define SHA256_LEN 32
#define MD5_LEN 16

static bool sha256_hex(const struct buf *b, char ret[2 * SHA256_LEN + 1])
{
	uint8_t hash[SHA256_LEN];

	if (!EVP_Digest(b->data, b->len, hash, NULL, EVP_sha256(), NULL))
		return false;
	hex_put(hash, SHA256_LEN, ret);
	return true;
}

int sigv4_hash_body(struct sigv4_request *r, const struct buf *body)
{
	static const struct buf empty;
	uint8_t md5[MD5_LEN];

	*r->md5 = 0;
	/* OpenSSL has no MD5 in FIPS mode. The SHA-256 still protects the body there. */
	if (body && EVP_Digest(body->data, body->len, md5, NULL, EVP_md5(), NULL))
		EVP_EncodeBlock((uint8_t *)r->md5, md5, MD5_LEN);
	return sha256_hex(body ? body : &empty, r->sha256) ? 0 : -EIO;
}

/* Each step's result is the key of the next step. The last step signs the request. */
static bool sign(const char *secret, const char *const steps[5], char ret[2 * SHA256_LEN + 1])
{
	uint8_t key[PROFILE_VALUE_LEN + 4], mac[SHA256_LEN];
	int len = snprintf((char *)key, sizeof(key), "AWS4%s", secret);

	for (unsigned i = 0; i < 5; i++, len = SHA256_LEN) {
		if (!HMAC(EVP_sha256(), key, len, (const uint8_t *)steps[i], strlen(steps[i]), mac,
			  NULL))
			return false;
		memcpy(key, mac, SHA256_LEN);
	}
	hex_put(mac, SHA256_LEN, ret);
	return true;
}

/* Appends the canonical request and the headers, and returns the names of those headers. */
static void describe(const struct sigv4_request *r, const char *token, const char *stamp,
		     struct buf *canonical, struct buf *headers, char *names, size_t names_len)
{
	const char *const fields[][2] = { { "content-md5", r->md5 },
					  { "content-type", r->content_type },
					  { "host", r->host },
					  { "x-amz-content-sha256", r->sha256 },
					  { "x-amz-date", stamp },
					  { "x-amz-security-token", token },
					  { "x-amz-server-side-encryption", r->sse },
					  { "x-amz-server-side-encryption-aws-kms-key-id",
					    r->sse_key } };
	size_t len = 0;

	buf_printf(canonical, "%s\n%s\n%s\n", r->method, r->path, r->query);
	for (size_t i = 0; i < ARRAY_CNT(fields); i++) {
		if (!fields[i][1] || !*fields[i][1])
			continue;
		buf_printf(canonical, "%s:%s\n", fields[i][0], fields[i][1]);
		buf_printf(headers, "%s: %s%c", fields[i][0], fields[i][1], 0);
		len += (size_t)snprintf(names + len, names_len - len, "%s%s", len ? ";" : "",
					fields[i][0]);
	}
	buf_printf(canonical, "\n%s\n%s", names, r->sha256);
}

int sigv4_sign(const struct sigv4_request *r, const struct access_keys *keys, time_t now,
	       struct buf *headers)
{
	char stamp[20], day[9], names[200], scope[100], text[256], hex[2 * SHA256_LEN + 1];
	const char *const steps[] = { day, r->region, "s3", "aws4_request", text };
	struct buf canonical = { 0 };
	struct tm tm;
	bool is_hashed;

	if (!gmtime_r(&now, &tm) || !strftime(stamp, sizeof(stamp), "%Y%m%dT%H%M%SZ", &tm))
		return -EIO;
	snprintf(day, sizeof(day), "%.8s", stamp);
	snprintf(scope, sizeof(scope), "%s/%s/s3/aws4_request", day, r->region);
	describe(r, keys->token, stamp, &canonical, headers, names, sizeof(names));
	is_hashed = !buf_err(&canonical) && sha256_hex(&canonical, hex);
	buf_fini(&canonical);
	if (!is_hashed)
		return -EIO;
	snprintf(text, sizeof(text), ALGORITHM "\n%s\n%s\n%s", stamp, scope, hex);
	if (!sign(keys->secret, steps, hex))
		return -EIO;
	buf_printf(headers,
		   "Authorization: " ALGORITHM
		   " Credential=%s/%s, SignedHeaders=%s, Signature=%s%c",
		   keys->id, scope, names, hex, 0);
	return buf_err(headers);
}
