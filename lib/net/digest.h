/* The SHA-2 functions with which the broker turns secrets into verifiers. `len` selects the hash:
 * 32 for SHA-256, or 64 for SHA-512. Each function writes `len` bytes, and returns false if the
 * library fails. */
#ifndef TOPICFS_NET_DIGEST_H
#define TOPICFS_NET_DIGEST_H

#include "lib/base/assert.h"
#include "lib/base/word.h"

#include <stdint.h>

MUST_CHECK bool digest_hash(size_t len, struct word data, uint8_t *ret);
MUST_CHECK bool digest_hmac(size_t len, struct word key, struct word data, uint8_t *ret);
MUST_CHECK bool digest_pbkdf2(size_t len, struct word password, struct word salt,
			      uint32_t iterations, uint8_t *ret);
/* Any length. */
MUST_CHECK bool digest_random(size_t len, uint8_t *ret);

#endif
