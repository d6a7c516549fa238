/*
 * The replay of the spool. The input is a script for the writer, and then damage to its mapping:
 *
 *   u8 steps, for each: u8 file and action, le16 length
 *   then patches: u8 what, le16 position, le64 value
 *
 * Without patches, a replay completes every file. With them, it may append anything to a file, but
 * never changes an earlier byte, and never appends more than the mapping holds.
 */
#include "lib/disk/spool.h"
#include "lib/base/hash.h"
#include "tests/lib/fixtures/fuzz.h"
#include "tests/sim/lib/simdisk.h"

#include <errno.h>
#include <stdlib.h>

#define FILE_CNT 3U
#define APPEND_LEN_MAX 3000U
#define PATCHES_MAX 8U
#define SALT 0x1234567890abcdefULL
/* The layout in docs/internals/disk-format.md. */
#define HEAD_LEN 64U
#define HEAD_TAIL 16U
#define ENTRY_LEN 32U
#define RING_LEN (SPOOL_LEN_MIN - HEAD_LEN)

static const char *const NAMES[FILE_CNT] = { "a-0", "orders-17", "z-1" };

struct run {
	struct simdisk *sim;
	uint8_t *mem;
	struct buf wanted[FILE_CNT];
};

static int open_file(struct disk *d, const struct spool_name *name, int *ret_fd)
{
	for (unsigned i = 0; i < FILE_CNT; i++)
		if (!strcmp(name->dir, NAMES[i]))
			return disk_open(d, NAMES[i], DISK_CREATE, ret_fd);
	return -ENOENT;
}

static void append(struct spool *s, unsigned idx, int fd, struct buf *wanted, size_t len)
{
	static uint8_t bytes[APPEND_LEN_MAX];
	const struct iovec iov = { bytes, len };
	const struct spool_append a = { { .dir = NAMES[idx] }, fd, wanted->len, &iov, 1, len };

	memset(bytes, (int)(wanted->len % 251), len);
	CHECK(spool_put(s, &a, 1, 0));
	buf_put(wanted, bytes, len);
}

/* The descriptors stay open, as in a process that is killed. */
static void write_script(struct run *r, struct fuzz_input *in)
{
	struct disk *d = simdisk_disk(r->sim);
	struct spool *s = spool_new(d, r->mem, SPOOL_LEN_MIN, SALT);
	int fds[FILE_CNT];

	CHECK(s);
	for (unsigned i = 0; i < FILE_CNT; i++)
		CHECK(!disk_open(d, NAMES[i], DISK_CREATE, &fds[i]));
	for (unsigned steps = fuzz_u8(in) % 64; steps; steps--) {
		const unsigned what = fuzz_u8(in), idx = what % FILE_CNT;
		const size_t len = 1 + fuzz_le16(in) % APPEND_LEN_MAX;

		if (what < 224)
			append(s, idx, fds[idx], &r->wanted[idx], len);
		else
			CHECK(!spool_flush(s, fds[idx]));
	}
	spool_free(s);
}

/* Makes the hash fit for the entry at this position of the ring. */
static void forge(uint8_t *mem, size_t pos)
{
	const uint64_t tail = le64_load(mem + HEAD_TAIL);
	const uint64_t place = tail + (pos + RING_LEN - tail % RING_LEN) % RING_LEN;
	uint8_t *entry = mem + HEAD_LEN + pos;
	const size_t name_len = le32_load(entry + 28) == 1 ? 0 : le32_load(entry + 24);

	if (name_len <= RING_LEN - pos - ENTRY_LEN)
		le64_store(entry,
			   hash_xxh3_seed(entry + 8, ENTRY_LEN - 8 + name_len, SALT + place));
}

static void patch(uint8_t *mem, struct fuzz_input *in)
{
	const unsigned what = fuzz_u8(in);
	const size_t pos = fuzz_le16(in) % (RING_LEN - ENTRY_LEN + 1) & ~(size_t)7;
	const uint64_t value = fuzz_le64(in);

	if (what & 0x40) {
		le64_store(mem + HEAD_TAIL, value);
		return;
	}
	le64_store(mem + HEAD_LEN + pos + (size_t)(what & 3) * 8, value);
	if (what & 0x80)
		forge(mem, pos);
}

static void check_replay(struct run *r, bool is_patched)
{
	size_t before[FILE_CNT], len;

	for (unsigned i = 0; i < FILE_CNT; i++)
		simdisk_bytes(r->sim, NAMES[i], &before[i]);
	CHECK(!spool_replay(simdisk_disk(r->sim), r->mem, SPOOL_LEN_MIN, open_file));
	for (unsigned i = 0; i < FILE_CNT; i++) {
		const uint8_t *bytes = simdisk_bytes(r->sim, NAMES[i], &len);
		const struct buf *wanted = &r->wanted[i];

		CHECK(before[i] <= len && len <= before[i] + RING_LEN);
		CHECK(is_patched ? fuzz_equal(bytes, before[i], wanted->data, before[i])
				 : fuzz_equal(bytes, len, wanted->data, wanted->len));
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct run r = { .sim = simdisk_new(1), .mem = calloc(1, SPOOL_LEN_MIN) };
	struct fuzz_input in = { data, len };
	unsigned patch_cnt = 0;

	CHECK(r.sim && r.mem);
	write_script(&r, &in);
	for (; patch_cnt < PATCHES_MAX && in.len; patch_cnt++)
		patch(r.mem, &in);
	check_replay(&r, patch_cnt);
	for (unsigned i = 0; i < FILE_CNT; i++)
		buf_fini(&r.wanted[i]);
	free(r.mem);
	simdisk_free(r.sim);
	return 0;
}
