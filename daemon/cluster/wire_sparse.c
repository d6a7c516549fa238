#include "daemon/cluster/wire_sparse.h"

#include "base/assert.h"
#include "base/buf.h"

#define HEAD_LEN 3U

size_t wire_sparse_encode(const struct iovec *iov, int cnt, uint8_t out[WIRE_SPARSE_BOUND])
{
	uint8_t plain[WIRE_SPARSE_MAX] = { 0 };
	size_t plain_len = 0, len = HEAD_LEN;

	for (int i = 0; i < cnt; i++) {
		PRE(plain_len + iov[i].iov_len <= WIRE_SPARSE_MAX);
		memcpy(plain + plain_len, iov[i].iov_base, iov[i].iov_len);
		plain_len += iov[i].iov_len;
	}
	out[0] = WIRE_SPARSE;
	le16_store(out + 1, (uint16_t)plain_len);
	for (size_t pos = 0; pos < plain_len; pos += 8) {
		size_t mask_pos = len++;
		unsigned mask = 0;

		for (unsigned i = 0; i < 8; i++) {
			unsigned is_set = plain[pos + i] != 0;

			out[len] = plain[pos + i];
			len += is_set;
			mask |= is_set << i;
		}
		out[mask_pos] = (uint8_t)mask;
	}
	return len;
}

size_t wire_sparse_decode(const void *data, size_t len, uint8_t out[WIRE_SPARSE_MAX])
{
	const uint8_t *in = data;
	size_t plain_len = len > HEAD_LEN && *in == WIRE_SPARSE ? le16_load(in + 1) : 0;
	size_t used = HEAD_LEN;

	if (plain_len > WIRE_SPARSE_MAX)
		return 0;
	memset(out, 0, plain_len);
	for (size_t pos = 0; pos < plain_len; pos += 8) {
		if (used == len)
			return 0;
		for (unsigned mask = in [used++]; mask; mask &= mask - 1) {
			size_t at = pos + (size_t)__builtin_ctz(mask);

			if (used == len || at >= plain_len)
				return 0;
			out[at] = in[used++];
		}
	}
	return used == len ? plain_len : 0;
}
