#include "lib/net/digest.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

static const EVP_MD *hash_of(size_t len)
{
	PRE(len == 32 || len == 64);
	return len == 32 ? EVP_sha256() : EVP_sha512();
}

bool digest_hash(size_t len, struct word data, uint8_t *ret)
{
	return EVP_Digest(data.text, data.len, ret, NULL, hash_of(len), NULL) == 1;
}

bool digest_hmac(size_t len, struct word key, struct word data, uint8_t *ret)
{
	return HMAC(hash_of(len), key.text, (int)key.len, (const uint8_t *)data.text, data.len, ret,
		    NULL) != NULL;
}

bool digest_pbkdf2(size_t len, struct word password, struct word salt, uint32_t iterations,
		   uint8_t *ret)
{
	return PKCS5_PBKDF2_HMAC(password.text, (int)password.len, (const uint8_t *)salt.text,
				 (int)salt.len, (int)iterations, hash_of(len), (int)len, ret) == 1;
}

bool digest_random(size_t len, uint8_t *ret)
{
	return RAND_bytes(ret, (int)len) == 1;
}
