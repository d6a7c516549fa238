#include "store/log/pack.h"

#include "lib/base/array.h"

#include <errno.h>
#include <stdlib.h>
#include <zstd.h>

#define SKIPPABLE_MAGIC 0x184d2a5eU
#define SEEKABLE_MAGIC 0x8f92eab1U
#define TABLE_HEAD_LEN 8U
#define TABLE_FOOTER_LEN 9U
#define ENTRY_LEN 8U
/* Bits of the descriptor byte in the footer. */
#define HAS_CHECKSUMS 0x80U
#define RESERVED_BITS 0x7cU
/* Bytes to prefetch if a frame is not in the page cache. */
#define READ_AHEAD MIB
/* Compression is abandoned if it has saved nothing after this many bytes. */
#define TRIAL_LEN (8U * MIB)

/* Converts the lengths in the seek table at `entry` to frame positions. */
static int decode_entries(const uint8_t *entry, uint32_t entry_len, uint64_t frames_len,
			  struct pack *pk)
{
	uint64_t pos = 0, data_pos = 0;

	for (uint32_t i = 0; i < pk->cnt; i++, entry += entry_len) {
		pk->frames[i] = (struct pack_frame){ (uint32_t)pos, (uint32_t)data_pos };
		pos += le32_load(entry);
		data_pos += le32_load(entry + 4);
		if (le32_load(entry + 4) > PACK_FRAME_LEN || data_pos > SEGMENT_BYTES_MAX ||
		    pos > frames_len)
			return -EBADMSG;
	}
	pk->frames[pk->cnt] = (struct pack_frame){ (uint32_t)pos, (uint32_t)data_pos };
	return pos == frames_len ? 0 : -EBADMSG;
}

int pack_get(struct disk *d, int fd, uint64_t file_len, struct pack **ret)
{
	uint8_t footer[TABLE_FOOTER_LEN], *table;
	uint64_t len;
	uint32_t cnt, entry_len;
	struct pack *pk;
	int r;

	if (file_len < TABLE_HEAD_LEN + TABLE_FOOTER_LEN || file_len > UINT32_MAX)
		return -EBADMSG;
	r = disk_read_full(d, fd, footer, sizeof(footer), file_len - sizeof(footer));
	if (r)
		return r;
	cnt = le32_load(footer);
	entry_len = footer[4] & HAS_CHECKSUMS ? ENTRY_LEN + 4 : ENTRY_LEN;
	len = TABLE_HEAD_LEN + (uint64_t)cnt * entry_len + TABLE_FOOTER_LEN;
	if (le32_load(footer + 5) != SEEKABLE_MAGIC || footer[4] & RESERVED_BITS || len > file_len)
		return -EBADMSG;
	table = malloc(len);
	pk = malloc(sizeof(*pk) + ((size_t)cnt + 1) * sizeof(pk->frames[0]));
	r = table && pk ? disk_read_full(d, fd, table, len, file_len - len) : -ENOMEM;
	if (!r &&
	    (le32_load(table) != SKIPPABLE_MAGIC || le32_load(table + 4) != len - TABLE_HEAD_LEN))
		r = -EBADMSG;
	if (!r) {
		pk->cnt = cnt;
		r = decode_entries(table + TABLE_HEAD_LEN, entry_len, file_len - len, pk);
	}
	free(table);
	if (r)
		free(pk);
	else
		*ret = pk;
	return r;
}

/* Returns the index of the frame that contains pos, which must be before the end of the data. */
static uint32_t find_frame(const struct pack *pk, uint64_t pos)
{
	return ARRAY_SEARCH(i, 1, pk->cnt, pk->frames[i].data_pos <= pos) - 1;
}

uint64_t pack_frame_end(const struct pack *pk, uint64_t pos)
{
	PRE(pos < pack_data_len(pk));
	return pk->frames[find_frame(pk, pos) + 1].data_pos;
}

/* After a page cache miss, extends the requested range to cover the following frames. */
static void extend_prefetch(const struct pack_file *f)
{
	struct disk *d = f->disk;
	uint64_t end = MIN(f->pack->frames[f->pack->cnt].pos, d->cold.pos + READ_AHEAD);

	if (end > d->cold.pos + d->cold.len)
		d->cold.len = end - d->cold.pos;
}

/* One decompressed frame. Its positions are those of .data. */
struct pack_slot {
	struct cache_entry entry;
	uint32_t cap;
	uint8_t *data; /* owned */
};

static int fill(const struct pack_file *f, uint32_t idx, struct pack_slot *slot)
{
	const struct pack_frame *at = &f->pack->frames[idx];
	uint32_t len = at[1].pos - at->pos, data_len = at[1].data_pos - at->data_pos;
	uint8_t *packed = malloc((size_t)len + 1);
	int r;

	if (slot->cap < data_len) {
		free(slot->data);
		slot->data = malloc(data_len);
		slot->cap = slot->data ? data_len : 0;
	}
	r = packed && slot->data ? disk_read_full(f->disk, f->fd, packed, len, at->pos) : -ENOMEM;
	if (r == -EAGAIN)
		extend_prefetch(f);
	if (!r && ZSTD_decompress(slot->data, data_len, packed, len) != data_len)
		r = -EBADMSG;
	free(packed);
	return r;
}

static int get_frame(const struct pack_file *f, struct read_cache *frames, uint32_t idx,
		     const struct pack_slot **ret)
{
	const struct pack_frame *at = &f->pack->frames[idx];
	struct cache_entry *e = NULL;
	struct pack_slot *slot;
	int r;

	while ((e = read_cache_next(frames, f->id, e)) && e->pos != at->data_pos)
		continue;
	if (e) {
		read_cache_use(frames, e);
		*ret = CONTAINER_OF(e, struct pack_slot, entry);
		return 0;
	}
	e = read_cache_take(frames, f->id, at->data_pos);
	if (!e)
		return -ENOMEM;
	*ret = slot = CONTAINER_OF(e, struct pack_slot, entry);
	r = fill(f, idx, slot);
	read_cache_charge(frames, e, slot->cap);
	if (!r)
		read_cache_put(frames, e, at[1].data_pos);
	return r;
}

ssize_t pack_read(const struct pack_file *f, struct read_cache *frames, void *buf, size_t len,
		  uint64_t pos)
{
	uint64_t end = pack_data_len(f->pack);
	size_t done = 0;

	while (done < len && pos < end) {
		const struct pack_slot *slot;
		int r = get_frame(f, frames, find_frame(f->pack, pos), &slot);
		size_t n;

		if (r)
			return done && r != -EAGAIN && r != -ENOMEM ? (ssize_t)done : r;
		n = MIN(slot->entry.end - pos, len - done);
		memcpy((uint8_t *)buf + done, slot->data + (pos - slot->entry.pos), n);
		done += n;
		pos += n;
	}
	return (ssize_t)done;
}

static void slot_fini(struct cache_entry *e)
{
	free(CONTAINER_OF(e, struct pack_slot, entry)->data);
}

void pack_cache_init(struct read_cache *frames)
{
	read_cache_init(frames, sizeof(struct pack_slot), slot_fini);
}

int pack_writer_init(struct pack_writer *w, int in_fd, uint64_t data_len, int out_fd, int level)
{
	size_t frame_len = MIN(data_len, PACK_FRAME_LEN);
	ZSTD_CCtx *zstd = ZSTD_createCCtx();

	*w = (struct pack_writer){ .in_fd = in_fd,
				   .out_fd = out_fd,
				   .level = level,
				   .data_len = data_len,
				   .zstd = zstd,
				   .in = malloc(frame_len + 1),
				   .out_cap = ZSTD_compressBound(frame_len) };
	w->out = malloc(w->out_cap);
	buf_init(&w->table);
	if (!zstd || !w->in || !w->out ||
	    ZSTD_isError(ZSTD_CCtx_setParameter(zstd, ZSTD_c_compressionLevel, level)) ||
	    ZSTD_isError(ZSTD_CCtx_setParameter(zstd, ZSTD_c_checksumFlag, 1))) {
		pack_writer_fini(w);
		return -ENOMEM;
	}
	buf_put_le32(&w->table, SKIPPABLE_MAGIC);
	buf_put_le32(&w->table, 0);
	return 0;
}

void pack_writer_fini(struct pack_writer *w)
{
	ZSTD_freeCCtx(w->zstd);
	free(w->in);
	free(w->out);
	buf_fini(&w->table);
	*w = (struct pack_writer){ 0 };
}

static int write_frame(struct disk *d, struct pack_writer *w)
{
	size_t len = MIN(w->data_len - w->done, PACK_FRAME_LEN), packed;
	int r = disk_read_full(d, w->in_fd, w->in, len, w->done);

	if (r)
		return r;
	packed = ZSTD_compress2(w->zstd, w->out, w->out_cap, w->in, len);
	if (ZSTD_isError(packed))
		return -ENOMEM;
	r = disk_write(d, w->out_fd, w->out, packed, w->out_len);
	buf_put_le32(&w->table, (uint32_t)packed);
	buf_put_le32(&w->table, (uint32_t)len);
	w->done += len;
	w->out_len += packed;
	return r;
}

static int write_table(struct disk *d, struct pack_writer *w)
{
	uint32_t cnt = (uint32_t)((w->table.len - TABLE_HEAD_LEN) / ENTRY_LEN);
	int r;

	buf_put_le32(&w->table, cnt);
	buf_put_u8(&w->table, 0);
	buf_put_le32(&w->table, SEEKABLE_MAGIC);
	if (buf_err(&w->table))
		return -ENOMEM;
	le32_store(w->table.data + 4, (uint32_t)(w->table.len - TABLE_HEAD_LEN));
	r = disk_write(d, w->out_fd, w->table.data, w->table.len, w->out_len);
	w->out_len += w->table.len;
	if (!r)
		r = disk_fsync(d, w->out_fd);
	w->is_whole = !r;
	return r;
}

int pack_writer_step(struct disk *d, struct pack_writer *w, uint64_t bytes)
{
	uint64_t stop = w->done + bytes;

	PRE(!w->is_whole && !w->is_large);
	while (w->done < MIN(stop, w->data_len)) {
		int r = write_frame(d, w);

		if (r)
			return r;
		if (w->done >= TRIAL_LEN && w->out_len >= w->done) {
			w->is_large = true;
			return 0;
		}
	}
	if (w->done < w->data_len)
		return 0;
	/* The file must be smaller than the original even with its seek table. */
	w->is_large = w->out_len + w->table.len + TABLE_FOOTER_LEN >= w->data_len;
	return w->is_large ? 0 : write_table(d, w);
}
