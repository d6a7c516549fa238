/*
 * The mapping is a header and a ring of entries. A *place* counts the ring's bytes from its
 * creation, and never wraps. An entry never crosses the end of the ring, and starts the next lap
 * instead.
 *
 * A file's spooled bytes are a *run*: one entry with its name, and one entry for each append. A run
 * is always written as a whole, so the name of the oldest run is the first entry that is needed.
 */
#include "lib/disk/spool.h"

#include "lib/base/array.h"
#include "lib/base/buf.h"
#include "lib/base/hash.h"
#include "lib/base/limits.h"

#include <stdatomic.h>

#define SPOOL_MAGIC 0x0000000147534654ULL /* "TFSG", and version 1 */
#define HEAD_LEN 64U
#define HEAD_SALT 8U
#define HEAD_TAIL 16U
#define ENTRY_LEN 32U
#define NAME_ENTRY_MAX (ENTRY_LEN + TOPIC_DIR_MAX + 8U)
/* A longer write would cost the same per byte, and would block the event loop for longer. */
#define RUN_LEN_MAX ((uint32_t)MIB)
#define IOV_CNT_MAX 1024U

enum entry_kind { ENTRY_BYTES = 1, ENTRY_META_NAME, ENTRY_DATA_NAME };

struct entry {
	enum entry_kind kind;
	uint32_t len; /* of the payload, which is the appended bytes or the directory's name */
	uint64_t pos; /* the position in the file, or the segment's base offset */
	uint64_t ref; /* the place of the run's name, or the segment's seed */
};

struct ring {
	uint8_t *mem;
	uint64_t len, salt;
};

struct piece {
	uint32_t ring_pos;
	uint32_t end; /* relative to the run's pos */
};

struct run {
	struct list link;
	int fd;
	uint64_t place, pos;
	int64_t since_ms;
	struct piece *pieces;
	uint32_t cnt, cap;
};

struct spool {
	struct disk *disk;
	struct ring ring;
	uint64_t tail, head; /* the places of the first needed entry, and after the last one */
	struct list runs;    /* ordered by place */
	struct run **by_fd;
	size_t fd_cnt;
};

static uint64_t entry_len(size_t payload_len)
{
	return ENTRY_LEN + (payload_len + 7) / 8 * 8;
}

static uint64_t next_lap(const struct ring *r, uint64_t place)
{
	return (place + r->len - 1) / r->len * r->len;
}

static uint8_t *entry_at(const struct ring *r, uint64_t place)
{
	return r->mem + HEAD_LEN + place % r->len;
}

/* The salt keeps a client's records from passing as an entry. Appended bytes need no checksum here,
 * because recovery verifies them. */
static uint64_t entry_hash(const struct ring *r, uint64_t place, const struct entry *e)
{
	return hash_xxh3_seed(entry_at(r, place) + 8,
			      ENTRY_LEN - 8 + (e->kind == ENTRY_BYTES ? 0 : e->len),
			      r->salt + place);
}

/* The process can be killed at any instruction. Only the next process reads the mapping, so it is
 * enough that the compiler keeps the order of the stores. */
static void publish(uint8_t *field, uint64_t value)
{
	uint64_t word;

	le64_store((uint8_t *)&word, value);
	atomic_signal_fence(memory_order_seq_cst);
	*(volatile uint64_t *)field = word;
	atomic_signal_fence(memory_order_seq_cst);
}

/* ---- Spooling ---- */

struct spool *spool_new(struct disk *d, void *mem, size_t len, uint64_t salt)
{
	struct spool *s = malloc(sizeof(*s));

	PRE(len >= SPOOL_LEN_MIN && len <= UINT32_MAX && len % 8 == 0);
	if (!s)
		return NULL;
	*s = (struct spool){ .disk = d, .ring = { mem, len - HEAD_LEN, salt } };
	list_init(&s->runs);
	le64_store(s->ring.mem + HEAD_SALT, salt);
	publish(s->ring.mem, SPOOL_MAGIC);
	return s;
}

static void run_free(struct run *run)
{
	free(run->pieces);
	free(run);
}

void spool_free(struct spool *s)
{
	if (!s)
		return;
	LIST_FOREACH_SAFE(node, tmp, &s->runs)
		run_free(LIST_ENTRY(node, struct run, link));
	free((void *)s->by_fd);
	free(s);
}

static struct run *run_of(const struct spool *s, int fd)
{
	return s && (size_t)fd < s->fd_cnt ? s->by_fd[fd] : NULL;
}

static struct run *oldest_run(const struct spool *s)
{
	return list_is_empty(&s->runs) ? NULL : LIST_ENTRY(s->runs.next, struct run, link);
}

static uint32_t run_len(const struct run *run)
{
	return run->cnt ? run->pieces[run->cnt - 1].end : 0;
}

/* Returns the entry's place. */
static uint64_t put_entry(struct spool *s, const struct entry *e, const struct iovec *iov, int cnt)
{
	uint64_t len = entry_len(e->len), place = s->head;
	uint8_t *entry, *end;

	if (place % s->ring.len + len > s->ring.len)
		place = next_lap(&s->ring, place);
	s->head = place + len;
	ASSERT(s->head - s->tail <= s->ring.len);
	entry = entry_at(&s->ring, place);
	le64_store(entry + 8, e->pos);
	le64_store(entry + 16, e->ref);
	le32_store(entry + 24, e->len);
	le32_store(entry + 28, e->kind);
	end = entry + ENTRY_LEN;
	for (int i = 0; i < cnt; i++)
		end = mempcpy(end, iov[i].iov_base, iov[i].iov_len);
	POST(end == entry + ENTRY_LEN + e->len);
	publish(entry, entry_hash(&s->ring, place, e));
	return place;
}

static bool reserve_fd(struct spool *s, size_t fd)
{
	size_t cnt = 2 * fd + 1;
	struct run **by_fd;

	if (fd < s->fd_cnt)
		return true;
	by_fd = (struct run **)reallocarray((void *)s->by_fd, cnt, sizeof(struct run *));
	if (!by_fd)
		return false;
	while (s->fd_cnt < cnt)
		by_fd[s->fd_cnt++] = NULL;
	s->by_fd = by_fd;
	return true;
}

static struct run *start_run(struct spool *s, const struct spool_append *a, int64_t now_ms)
{
	const struct iovec dir = { (void *)a->name.dir, strlen(a->name.dir) };
	const struct entry e = { .kind = a->name.is_data ? ENTRY_DATA_NAME : ENTRY_META_NAME,
				 .len = (uint32_t)dir.iov_len,
				 .pos = (uint64_t)a->name.base_offset,
				 .ref = a->name.seed };
	struct run *run = reserve_fd(s, (size_t)a->fd) ? malloc(sizeof(*run)) : NULL;

	PRE(dir.iov_len < TOPIC_DIR_MAX);
	if (!run)
		return NULL;
	*run = (struct run){
		.fd = a->fd, .place = put_entry(s, &e, &dir, 1), .pos = a->pos, .since_ms = now_ms
	};
	list_put(&s->runs, &run->link);
	s->by_fd[a->fd] = run;
	return run;
}

/* Writes the runs that are long enough, and then the oldest ones until these appends fit. */
static bool make_room(struct spool *s, const struct spool_append *appends, unsigned cnt)
{
	uint64_t len = 0;

	for (unsigned i = 0; i < cnt; i++) {
		const struct run *run = run_of(s, appends[i].fd);

		if (run && run_len(run) >= RUN_LEN_MAX && spool_flush(s, run->fd))
			return false;
		len += NAME_ENTRY_MAX + entry_len(appends[i].len);
	}
	/* An entry that starts the next lap skips fewer bytes than it has. */
	len *= 2;
	if (len > s->ring.len)
		return false;
	while (s->head + len - s->tail > s->ring.len)
		if (spool_flush(s, oldest_run(s)->fd))
			return false;
	return true;
}

bool spool_put(struct spool *s, const struct spool_append *appends, unsigned cnt, int64_t now_ms)
{
	/* A replay could not fill the gap that a pending append would leave before these. */
	disk_settle(s->disk);
	if (!make_room(s, appends, cnt))
		return false;
	for (unsigned i = 0; i < cnt; i++) {
		struct run *run = run_of(s, appends[i].fd) ?: start_run(s, &appends[i], now_ms);

		if (!run || ARRAY_RESERVE(run->pieces, run->cnt, run->cap, 16))
			return false;
	}
	for (const struct spool_append *a = appends; a < appends + cnt; a++) {
		struct run *run = s->by_fd[a->fd];
		const struct entry e = { ENTRY_BYTES, (uint32_t)a->len, a->pos, run->place };
		const uint32_t end = run_len(run) + e.len;
		uint64_t place;

		PRE(a->len && a->pos == run->pos + run_len(run));
		place = put_entry(s, &e, a->iov, a->iov_cnt);
		run->pieces[run->cnt++] = (struct piece){ (uint32_t)(place % s->ring.len), end };
	}
	return true;
}

/* ---- Reading and writing ---- */

uint64_t spool_start(const struct spool *s, int fd)
{
	const struct run *run = run_of(s, fd);

	return run ? run->pos : UINT64_MAX;
}

static uint32_t find_piece(const struct run *run, uint64_t at)
{
	return ARRAY_SEARCH(i, 0, run->cnt, run->pieces[i].end <= at);
}

/* The rest of a piece, from the run's byte `at`. */
static struct iovec piece_from(const struct spool *s, const struct run *run, uint32_t idx,
			       uint64_t at)
{
	const struct piece *p = &run->pieces[idx];
	const uint32_t start = idx ? p[-1].end : 0;

	PRE(start <= at && at < p->end);
	return (struct iovec){ s->ring.mem + HEAD_LEN + p->ring_pos + ENTRY_LEN + (at - start),
			       p->end - at };
}

size_t spool_read(const struct spool *s, int fd, void *buf, size_t len, uint64_t pos)
{
	const struct run *run = run_of(s, fd);
	size_t done = 0;

	PRE(run && pos >= run->pos);
	for (uint32_t i = find_piece(run, pos - run->pos); i < run->cnt && done < len; i++) {
		const struct iovec piece = piece_from(s, run, i, pos - run->pos + done);
		const size_t n = MIN(piece.iov_len, len - done);

		memcpy((uint8_t *)buf + done, piece.iov_base, n);
		done += n;
	}
	return done;
}

void spool_discard(struct spool *s, int fd)
{
	struct run *run = run_of(s, fd);

	if (!run)
		return;
	s->by_fd[fd] = NULL;
	list_remove(&run->link);
	run_free(run);
	run = oldest_run(s);
	/* An empty ring starts over, so that a light load keeps to a few pages. */
	if (!run)
		s->head = next_lap(&s->ring, s->head);
	s->tail = run ? run->place : s->head;
	publish(s->ring.mem + HEAD_TAIL, s->tail);
}

int spool_flush(struct spool *s, int fd)
{
	const struct run *run = run_of(s, fd);

	if (!run)
		return 0;
	disk_settle(s->disk);
	for (uint64_t done = 0; done < run_len(run);) {
		struct iovec iov[IOV_CNT_MAX];
		const uint32_t first = find_piece(run, done),
			       cnt = MIN(run->cnt - first, IOV_CNT_MAX);
		ssize_t n;

		for (uint32_t i = 0; i < cnt; i++)
			iov[i] = piece_from(s, run, first + i,
					    i ? run->pieces[first + i - 1].end : done);
		n = s->disk->ops->writev(s->disk, fd, iov, (int)cnt, run->pos + done);
		if (n <= 0 && n != -EINTR)
			return n ? (int)n : -EIO;
		done += (uint64_t)MAX(n, 0);
	}
	spool_discard(s, fd);
	return 0;
}

int spool_oldest(const struct spool *s, int64_t *ret_ms)
{
	const struct run *run = oldest_run(s);

	*ret_ms = run ? run->since_ms : INT64_MAX;
	return run ? run->fd : -1;
}

/* ---- The next process ---- */

struct found {
	uint64_t run, place;
};

static bool get_entry(const struct ring *r, uint64_t place, struct entry *ret)
{
	const uint64_t left = r->len - place % r->len;
	const uint8_t *entry = entry_at(r, place);

	if (left < ENTRY_LEN)
		return false;
	*ret = (struct entry){ .pos = le64_load(entry + 8),
			       .ref = le64_load(entry + 16),
			       .len = le32_load(entry + 24),
			       .kind = le32_load(entry + 28) };
	if (entry_len(ret->len) > left || (ret->kind != ENTRY_BYTES && ret->len >= TOPIC_DIR_MAX))
		return false;
	return le64_load(entry) == entry_hash(r, place, ret);
}

/* Lists the entries from the tail to the first invalid one. */
static int find_entries(const struct ring *r, struct buf *all)
{
	const uint64_t tail = le64_load(r->mem + HEAD_TAIL);
	struct entry e;

	for (uint64_t place = tail; place - tail < r->len; place += entry_len(e.len)) {
		if (!get_entry(r, place, &e)) {
			place = next_lap(r, place);
			if (!get_entry(r, place, &e))
				break;
		}
		buf_put(all, &(struct found){ e.kind == ENTRY_BYTES ? e.ref : place, place },
			sizeof(struct found));
	}
	return buf_err(all);
}

static int by_run(const void *left, const void *right)
{
	const struct found *a = left, *b = right;

	if (a->run != b->run)
		return a->run < b->run ? -1 : 1;
	return (a->place > b->place) - (a->place < b->place);
}

static int extend_file(struct disk *d, int fd, const struct ring *r, const struct found *appends,
		       size_t cnt)
{
	struct disk_stat st = { 0 };
	int err = disk_fstat(d, fd, &st);

	for (size_t i = 0; !err && i < cnt; i++) {
		const uint8_t *bytes = entry_at(r, appends[i].place) + ENTRY_LEN;
		struct entry e;

		if (!get_entry(r, appends[i].place, &e) || e.pos > st.size)
			break;
		if (e.pos + e.len <= st.size)
			continue;
		err = disk_write(d, fd, bytes + (st.size - e.pos), e.pos + e.len - st.size,
				 st.size);
		st.size = e.pos + e.len;
	}
	return err;
}

static int replay_run(struct disk *d, const struct ring *r, const struct found *entries, size_t cnt,
		      spool_open_fn *open_file)
{
	char dir[TOPIC_DIR_MAX] = "";
	struct entry e;
	int fd, err, close_err;

	/* A run whose name precedes the tail has been written. */
	if (!get_entry(r, entries->place, &e) || e.kind == ENTRY_BYTES)
		return 0;
	memcpy(dir, entry_at(r, entries->place) + ENTRY_LEN, e.len);
	err = open_file(
		d, &(struct spool_name){ dir, (int64_t)e.pos, e.ref, e.kind == ENTRY_DATA_NAME },
		&fd);
	if (err)
		return err == -ENOENT ? 0 : err;
	err = extend_file(d, fd, r, entries + 1, cnt - 1);
	close_err = disk_close(d, fd);
	return err ?: close_err;
}

int spool_replay(struct disk *d, const void *mem, size_t len, spool_open_fn *open_file)
{
	struct ring r = { .mem = (uint8_t *)mem, .len = len - HEAD_LEN };
	struct buf all = { 0 };
	struct found *entries;
	size_t cnt;
	int err;

	if (len < SPOOL_LEN_MIN || le64_load(r.mem) != SPOOL_MAGIC)
		return 0;
	r.salt = le64_load(r.mem + HEAD_SALT);
	err = find_entries(&r, &all);
	entries = (struct found *)all.data;
	cnt = err ? 0 : all.len / sizeof(*entries);
	if (cnt)
		qsort(entries, cnt, sizeof(*entries), by_run);
	for (size_t first = 0, end = 0; !err && first < cnt; first = end) {
		while (end < cnt && entries[end].run == entries[first].run)
			end++;
		err = replay_run(d, &r, entries + first, end - first, open_file);
	}
	buf_fini(&all);
	return err;
}
