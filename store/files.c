/*
 * Small files of the data directory: written whole, renamed into place.
 *
 * Their bytes are those of texts.h. While the broker runs, clean-shutdown stands by as
 * clean-shutdown.new, so that a stop needs no room on the disk. partition.metadata is not synced by
 * itself; the heads of segments are what counts.
 */
#include "lib/base/log.h"
#include "store/store_impl.h"
#include "store/texts.h"

#include <stdio.h>

#define MARKER "clean-shutdown"
#define MARKER_NEW "clean-shutdown.new"

void store_hex(const uint8_t id[16], char ret[33])
{
	for (unsigned i = 0; i < 16; i++)
		snprintf(ret + 2 * i, 3, "%02x", id[i]);
}

static int read_whole(struct disk *d, const char *path, uint64_t max, struct buf *b)
{
	struct disk_stat st = { 0 };
	int err = disk_read_file(d, path, max, b);

	if (err == -EFBIG && !disk_stat(d, path, &st) && !st.is_dir)
		LOG_AT(LOG_ERROR, path, 0, "is too large for a file of this type: %llu bytes",
		       (unsigned long long)st.size);
	return err == -EFBIG ? -EIO : err;
}

int files_read(struct disk *d, const char *path, struct buf *b)
{
	return read_whole(d, path, STORE_FILE_MAX, b);
}

int store_read_snapshot(struct store *s, const char *path, struct buf *b)
{
	return read_whole(s->disk, path, SIZE_MAX / 2, b);
}

static int write_and_sync(struct disk *d, const char *path, const void *data, size_t len, bool sync)
{
	int fd, err = disk_open(d, path, DISK_CREATE, &fd);
	int close_err;

	if (disk_is_no_file(err) && !disk_set_aside(d, path))
		err = disk_open(d, path, DISK_CREATE, &fd);
	if (err)
		return err;
	/* Over what stood by: that needs no room. */
	err = len ? disk_write(d, fd, data, len, 0) : 0;
	if (!err)
		err = disk_truncate(d, fd, len);
	if (!err && sync)
		err = disk_fsync(d, fd);
	close_err = disk_close(d, fd);
	return err ? err : close_err;
}

int files_write_unsynced(struct disk *d, const char *path, const void *data, size_t len)
{
	return write_and_sync(d, path, data, len, false);
}

int files_write(struct disk *d, const char *path, const void *data, size_t len)
{
	char tmp[SEGMENT_PATH_MAX], dir[SEGMENT_PATH_MAX];
	int n = snprintf(tmp, sizeof(tmp), "%s.new", path);
	char *slash;
	int err;

	if (n < 0 || (size_t)n >= sizeof(tmp))
		return -ENAMETOOLONG;
	memcpy(dir, path, strlen(path) + 1);
	slash = strrchr(dir, '/');
	if (slash)
		*slash = '\0';
	else
		memcpy(dir, ".", 2);
	err = write_and_sync(d, tmp, data, len, true);
	if (!err)
		err = disk_rename(d, tmp, path);
	if (!err)
		return disk_sync_dir(d, dir);
	if (disk_unlink(d, tmp))
		return err;
	return err;
}

int store_read_file(struct store *s, const char *path, struct buf *b)
{
	return files_read(s->disk, path, b);
}

int files_stand_by(struct disk *d, const char *path, const void *data, size_t len)
{
	char tmp[SEGMENT_PATH_MAX];
	int n = snprintf(tmp, sizeof(tmp), "%s.new", path), err;

	if (n < 0 || (size_t)n >= sizeof(tmp))
		return -ENAMETOOLONG;
	err = write_and_sync(d, tmp, data, len, false);
	return disk_is_full(err) ? 0 : err;
}

int store_stand_by(struct store *s, const char *path, const void *data, size_t len)
{
	return files_stand_by(s->disk, path, data, len);
}

static int parse_meta(struct store *s, const struct buf *b, struct store_open_report *rep)
{
	struct meta_text m;
	size_t pos;
	int err = texts_get_meta((const char *)b->data, b->len, &m, &pos);

	if (err == -EPROTONOSUPPORT)
		snprintf(rep->sentence, sizeof(rep->sentence),
			 "the data directory has format version %u, but this topicfs supports %d; "
			 "nothing was changed; use the topicfs that wrote it, or a newer one",
			 m.version, STORE_FORMAT_VERSION);
	else if (err)
		snprintf(rep->sentence, sizeof(rep->sentence),
			 "meta.properties is corrupt at position %zu: invalid version, cluster.id, "
			 "directory.id or checksum",
			 pos);
	if (err)
		return err;
	memcpy(s->cluster_id, m.cluster_id, 16);
	memcpy(s->directory_id, m.directory_id, 16);
	s->version = m.version;
	return 0;
}

int store_read_meta(struct store *s, bool *ret_found, struct store_open_report *rep)
{
	struct buf b;
	int err;

	buf_init(&b);
	err = store_read_file(s, "meta.properties", &b);
	*ret_found = !err;
	if (!err)
		err = parse_meta(s, &b, rep);
	else if (err == -ENOENT)
		err = 0;
	else
		snprintf(rep->sentence, sizeof(rep->sentence), "meta.properties cannot be read");
	buf_fini(&b);
	return err;
}

unsigned store_format_version(const struct store *s)
{
	return MAX(s->version, 1U);
}

int store_write_meta(struct store *s)
{
	char text[TEXTS_MAX];
	struct meta_text m = { .version = store_format_version(s) };

	memcpy(m.cluster_id, s->cluster_id, 16);
	memcpy(m.directory_id, s->directory_id, 16);
	return files_write(s->disk, "meta.properties", text, texts_put_meta(&m, text));
}

int store_require_version(struct store *s, unsigned version)
{
	const unsigned old = store_format_version(s);
	int err;

	if (version <= old)
		return 0;
	s->version = version;
	err = store_write_meta(s);
	if (err)
		s->version = old;
	/* The modification time is the last trusted time (retention.c). */
	if (s->steady.told_ms > 0)
		disk_set_mtime(s->disk, "meta.properties", s->steady.told_ms);
	return err;
}

static size_t marker_text(const struct store *s, uint64_t incarnation, char ret[TEXTS_MAX])
{
	struct marker_text m = { .incarnation = incarnation };

	memcpy(m.boot_id, s->boot_id, 16);
	return texts_put_marker(&m, ret);
}

/* What the stop is going to write into has to be a file. -ENOENT: there is none. */
static int check_marker_new(struct store *s)
{
	int fd, err = disk_open(s->disk, MARKER_NEW, 0, &fd);

	if (disk_is_no_file(err))
		err = disk_set_aside(s->disk, MARKER_NEW) ? err : -ENOENT;
	return err ? err : disk_close(s->disk, fd);
}

int store_put_marker_by(struct store *s)
{
	struct disk_stat st = { 0 };
	char text[TEXTS_MAX];
	int err = disk_stat(s->disk, MARKER, &st);

	if (!err) {
		/* Were both names of one file, the rename would leave both. */
		err = disk_unlink(s->disk, MARKER_NEW);
		if (err == -EISDIR)
			err = disk_set_aside(s->disk, MARKER_NEW);
		if (err && err != -ENOENT)
			return err;
		err = disk_rename(s->disk, MARKER, MARKER_NEW);
		/* No room for the name: the place is given up, and the stop tries again. */
		return disk_is_full(err) ? disk_unlink(s->disk, MARKER) : err;
	}
	if (err == -ENOENT)
		err = check_marker_new(s);
	if (err != -ENOENT)
		return err;
	/* Of no life. Where there is no room, the stop tries again. */
	err = write_and_sync(s->disk, MARKER_NEW, text, marker_text(s, 0, text), false);
	return disk_is_full(err) ? 0 : err;
}

int store_write_marker(struct store *s)
{
	char text[TEXTS_MAX];
	size_t n = marker_text(s, s->incarnation, text);
	int close_err, fd, err = disk_open(s->disk, MARKER_NEW, DISK_CREATE, &fd);

	if (err)
		return err;
	/* Not emptied before: its block is what a full disk has no other of. */
	err = disk_write(s->disk, fd, text, n, 0);
	if (!err)
		err = disk_truncate(s->disk, fd, n);
	if (!err)
		err = disk_fsync(s->disk, fd);
	close_err = disk_close(s->disk, fd);
	if (!err)
		err = close_err;
	if (!err)
		err = disk_rename(s->disk, MARKER_NEW, MARKER);
	return err ? err : disk_sync_dir(s->disk, ".");
}

int store_read_marker(struct store *s, bool *ret_found, struct buf *ret)
{
	int err = store_read_file(s, MARKER, ret);

	/* It vouches for nothing, and a stop needs its place. */
	if (disk_is_no_file(err))
		err = disk_set_aside(s->disk, MARKER) ? err : -ENOENT;
	*ret_found = !err;
	return err == -ENOENT ? 0 : err;
}

bool store_marker_fits(const struct buf *marker, uint64_t incarnation, const uint8_t boot_id[16])
{
	struct marker_text m;

	return !texts_get_marker((const char *)marker->data, marker->len, &m) &&
	       m.incarnation == incarnation && !memcmp(m.boot_id, boot_id, 16);
}

bool store_is_partition_dir(const char *name, uint32_t *ret_partition)
{
	char topic[TOPIC_NAME_MAX + 1];

	return texts_get_dir(name, topic, ret_partition);
}

static int partition_name(void *ctx, const char *name)
{
	uint32_t partition;

	return store_is_partition_dir(name, &partition);
}

int store_has_partitions(struct store *s)
{
	return disk_list(s->disk, ".", partition_name, NULL);
}

static void partition_id_path(const char *dir, char ret[SEGMENT_PATH_MAX])
{
	snprintf(ret, SEGMENT_PATH_MAX, "%s/partition.metadata", dir);
}

int store_put_partition_id(struct disk *d, const char *dir, const uint8_t id[16])
{
	char path[SEGMENT_PATH_MAX], text[TEXTS_MAX];

	partition_id_path(dir, path);
	return write_and_sync(d, path, text, texts_put_partition(id, text), false);
}

int store_mend_partition_id(struct store *s, const char *dir, const uint8_t id[16])
{
	char path[SEGMENT_PATH_MAX];
	uint8_t got[16];
	struct buf b;
	bool same, is_unread, is_blank;
	int err;

	partition_id_path(dir, path);
	buf_init(&b);
	err = store_read_file(s, path, &b);
	same = !err && !texts_get_partition((const char *)b.data, b.len, got) &&
	       !memcmp(got, id, 16);
	/* The file is never synced, so a power loss can leave it empty or filled with zeros. */
	is_blank = !err && (!b.len || (!*b.data && !memcmp(b.data, b.data + 1, b.len - 1)));
	buf_fini(&b);
	if (same || (err && err != -EIO && !store_is_missing(err)))
		return err;
	is_unread = err == -EIO;
	LOG_AT(LOG_WARN, path, 0, "%s: recreated from the topic ID",
	       is_unread  ? "read error from the device"
	       : err	  ? "missing"
	       : is_blank ? "no data at position 0, as after a power loss"
			  : "corrupt at position 0");
	if (!store_put_partition_id(s->disk, dir, id))
		return 0;
	/* Without it the heads of segments tell; a full disk must not keep the log from readers. */
	err = disk_unlink(s->disk, path);
	return is_unread || err == -ENOENT || err == -EISDIR ? 0 : err;
}

static int first_meta(void *ctx, const char *name)
{
	char *first = ctx;
	size_t len = strlen(name);

	if (len == 25 && !strcmp(name + 20, ".meta") && (!*first || strcmp(name, first) < 0))
		memcpy(first, name, len + 1);
	return 0;
}

static int id_of_segments(struct disk *d, const char *dir, uint8_t ret[16], uint32_t *partition)
{
	char first[32] = "", path[SEGMENT_PATH_MAX];
	uint8_t head[FORMAT_HEAD_LEN];
	struct segment_head h;
	int fd, close_err, err = disk_list(d, dir, first_meta, first);

	/* What is no directory, or a link to none, is nobody's. */
	if (err)
		return err == -ENOTDIR || err == -ELOOP ? -ENOENT : err;
	if (!*first)
		return -ENOENT;
	snprintf(path, sizeof(path), "%s/%s", dir, first);
	err = disk_open(d, path, DISK_RDONLY, &fd);
	if (err)
		return store_is_missing(err) ? -ENOENT : err;
	err = disk_read_full(d, fd, head, sizeof(head), 0);
	if (!err)
		err = format_get_head(head, sizeof(head), &h);
	if (!err) {
		memcpy(ret, h.topic_id, 16);
		*partition = h.partition;
	}
	close_err = disk_close(d, fd);
	if (err == -EBADMSG || err == -EPROTONOSUPPORT)
		return -ENOENT;
	return err ? err : close_err;
}

int store_get_partition_id(struct store *s, const char *dir, uint8_t ret[16])
{
	uint32_t partition = 0;

	return files_get_owner(s->disk, dir, ret, &partition);
}

int files_get_owner(struct disk *d, const char *dir, uint8_t ret[16], uint32_t *partition)
{
	char path[SEGMENT_PATH_MAX];
	struct buf b;
	int err = id_of_segments(d, dir, ret, partition);

	if (err != -ENOENT)
		return err;
	buf_init(&b);
	partition_id_path(dir, path);
	err = files_read(d, path, &b);
	/* What the device does not give is damage as any other. */
	if (store_is_missing(err) || err == -ENOTDIR || err == -EIO ||
	    (!err && texts_get_partition((const char *)b.data, b.len, ret)))
		err = -ENOENT;
	buf_fini(&b);
	return err;
}
