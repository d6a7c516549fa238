#include "fusefs/restart/relay.h"

#include "fusefs/transactions/transaction_file.h"
#include "fusefs/write/conditional.h"
#include "fusefs/write/produce.h"
#include "fusefs/write/rdwr.h"
#include "shared/backend/backend_topics.h"

#include "lib/base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#define PAGE_LEN 4096U
/* After the mapped region, the file has an overflow area for each line and each message that is too
 * long for its record. The file is sparse, so unused areas take no memory. */
#define LINES_POS ((sizeof(struct relay_memory) + MIB - 1) / MIB * MIB)
#define MESSAGES_POS (LINES_POS + 2ULL * HANDLE_CNT_MAX * MESSAGE_MAX_LIMIT)
#define MESSAGE_ROOM (6 * MIB)
#define WATCHES_POS (MESSAGES_POS + (uint64_t)PARKED_CNT_MAX * MESSAGE_ROOM)
/* The position in a message's overflow area of a parked request's appends after the first. */
#define APPENDS_POS RELAY_REQUEST_LEN
/* Open files and the first PARKED_KEPT parked slots keep this much overflow memory for reuse.
 * Allocating and freeing the pages would take longer than copying the bytes. */
#define LONG_KEPT (256 * KIB)
#define PARKED_KEPT 8U

static_assert(MESSAGES_POS + PARKED_CNT_MAX * MESSAGE_ROOM <= RELAY_HELD_POS,
	      "held lines follow the messages");
static_assert(WATCHES_POS + GIB <= RELAY_KEYS_POS, "key directories follow the watches");
static_assert(APPENDS_POS + PARTITION_CNT_MAX * sizeof(struct relay_append) < MESSAGE_ROOM,
	      "a message fits, and what it appends");

static struct relay_file *file_of(const struct fs *fs, const struct handle *h)
{
	return &fs->relay->m->files[(uint32_t)h->fh];
}

static uint64_t line_pos(const struct relay *r, const struct relay_file *f, unsigned which)
{
	return LINES_POS + ((uint64_t)(f - r->m->files) * 2 + which) * MESSAGE_MAX_LIMIT;
}

static int put_long(struct relay *r, uint64_t pos, const void *data, size_t len)
{
	const char *from = data;

	while (len) {
		ssize_t n = pwrite(r->fd, from, len, (off_t)pos);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return n ? -errno : -EIO;
		from += n;
		pos += (size_t)n;
		len -= (size_t)n;
	}
	return 0;
}

static int get_long(struct relay *r, uint64_t pos, void *data, size_t len)
{
	char *to = data;

	while (len) {
		ssize_t n = pread(r->fd, to, len, (off_t)pos);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return n ? -errno : -EIO;
		to += n;
		pos += (size_t)n;
		len -= (size_t)n;
	}
	return 0;
}

/* Frees overflow memory. Failure is harmless. */
static void drop_long(struct relay *r, uint64_t pos, size_t len)
{
	if (fallocate(r->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)pos, (off_t)len))
		return;
}

/* Frees the current slot's overflow memory past LONG_KEPT, unless the slot still needs it. The
 * other slot is left intact, because a replayed request may start from it. */
static void drop_rest(struct relay *r, struct relay_file *f)
{
	unsigned which = f->written & 1;

	if (f->long_len <= LONG_KEPT || f->lines[which].tail_len > LONG_KEPT ||
	    f->mode == READ_NEW_VALUE)
		return;
	drop_long(r, line_pos(r, f, which) + LONG_KEPT, f->long_len - LONG_KEPT);
	if (f->lines[!which].tail_len <= LONG_KEPT)
		f->long_len = LONG_KEPT;
}

int relay_begin(struct relay *r)
{
	const size_t len = FUSE_WRITE_MAX + 2 * PAGE_LEN;

	r->free = malloc(PARKED_CNT_MAX * sizeof(*r->free));
	r->answered = malloc(PARKED_CNT_MAX * sizeof(*r->answered));
	if (!r->free || !r->answered)
		return -ENOMEM;
	/* Hand out low slots first, so that few pages are touched. */
	for (uint32_t i = PARKED_CNT_MAX; i-- > 0;)
		if (i >= r->m->parked_top || !r->m->parked[i].unique)
			r->free[r->free_cnt++] = i;
	r->since_ms = INT64_MAX;
	r->place = r->handed = UINT32_MAX;
	for (size_t at = 0; at < len; at += PAGE_LEN) {
		volatile uint8_t *page = r->m->request + at;

		*page = *page;
	}
	/* If locking is not permitted, the pages are still present and are rarely evicted. */
	if (mlock(r->m->request, len))
		LOG_AT(LOG_DEBUG, "mount", -errno, "cannot lock the request buffer in memory");
	return 0;
}

int relay_map(int fd, struct relay **ret)
{
	struct relay *r = calloc(1, sizeof(*r));
	int err = 0;

	if (!r)
		return -ENOMEM;
	r->fd = fd;
	r->device = -1;
	r->m = mmap(NULL, sizeof(*r->m), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_NORESERVE, fd, 0);
	if (r->m == MAP_FAILED) {
		err = -errno;
		free(r);
		return err;
	}
	/* Exclude the region from core dumps, which would take a long time over its holes. */
	if (madvise(r->m, sizeof(*r->m), MADV_DONTDUMP))
		err = -errno;
	else if (r->m->magic && (r->m->magic != RELAY_MAGIC ||
				 (r->m->version != RELAY_VERSION &&
				  r->m->version != RELAY_VERSION_KERNEL_CHECKS) ||
				 r->m->len != sizeof(*r->m)))
		err = -EPROTO;
	if (err) {
		munmap(r->m, sizeof(*r->m));
		free(r);
		return err;
	}
	*ret = r;
	return 0;
}

void *relay_map_watches(struct relay *r, size_t len)
{
	void *area = MAP_FAILED;
	struct rlimit limit;

	/* Extending the file beyond the limit would raise SIGXFSZ. */
	if (!getrlimit(RLIMIT_FSIZE, &limit) && limit.rlim_cur > WATCHES_POS + len &&
	    !put_long(r, WATCHES_POS + len, "", 1))
		area = mmap(NULL, len, PROT_READ | PROT_WRITE, MAP_SHARED, r->fd, WATCHES_POS);
	if (area != MAP_FAILED)
		return area;
	LOG_AT(LOG_WARN, "mount", 0, "inotify watches will not survive a reload; check ulimit -f");
	return NULL;
}

bool relay_settle_checks(struct relay *r, bool wanted)
{
	if (r->device < 0)
		r->m->version = wanted ? RELAY_VERSION_KERNEL_CHECKS : RELAY_VERSION;
	return r->m->version == RELAY_VERSION_KERNEL_CHECKS;
}

int relay_new(struct relay **ret)
{
	int fd = memfd_create("topicfs", MFD_CLOEXEC), err;

	if (fd < 0)
		return -errno;
	err = ftruncate(fd, (off_t)LINES_POS) ? -errno : relay_map(fd, ret);
	if (err) {
		close(fd);
		return err;
	}
	(*ret)->m->version = RELAY_VERSION;
	(*ret)->m->len = sizeof(struct relay_memory);
	(*ret)->m->magic = RELAY_MAGIC;
	return 0;
}

void relay_free(struct relay *r)
{
	if (!r)
		return;
	free(r->free);
	free(r->answered);
	buf_fini(&r->scratch);
	free(r);
}

void relay_take(struct fs *fs, struct relay *r)
{
	fs->relay = r;
	if (!r)
		return;
	errors_free(fs->errors);
	fs->errors = (struct errors *)r->m->errors;
}

static struct be_topic *find_topic(void *host, uint64_t serial)
{
	return host_topic_by_serial(host, serial);
}

void relay_keep_receipts(struct fs *fs)
{
	if (fs->remote)
		parts_keep_receipts(fs->parts, fs->relay->m->store, RELAY_STORE_LEN, find_topic,
				    fs->host);
}

static void drop_message(struct relay *r, uint32_t place)
{
	size_t len = r->m->parked[place].len, kept = place < PARKED_KEPT ? LONG_KEPT : 0;

	if (len > MAX(kept, (size_t)RELAY_MESSAGE_LEN))
		drop_long(r, MESSAGES_POS + place * MESSAGE_ROOM + kept, len - kept);
}

static void clear_request(struct relay *r)
{
	*r->unique = 0;
	relay_order();
	r->m->append_cnt = 0;
	r->m->chosen = 0;
	r->place = UINT32_MAX;
}

void relay_set_request(struct relay *r, const void *message, size_t len)
{
	struct fuse_in_header *to = CONTAINER_OF(r->unique, struct fuse_in_header, unique);
	const struct fuse_in_header *in = message;
	struct fuse_in_header head = *in;

	PRE(!*r->unique);
	head.unique = 0;
	*to = head;
	memcpy(to + 1, in + 1, len - sizeof(*in));
	relay_order();
	to->unique = in->unique;
	relay_order();
}

void relay_begin_retry(struct fs *fs, const void *message, size_t len)
{
	if (!fs->relay)
		return;
	/* The request's slot stays until relay_end_request(), so a kill in between finds it. */
	clear_request(fs->relay);
	relay_set_request(fs->relay, message, len);
}

void relay_end_request(struct relay *r)
{
	clear_request(r);
	while (r->answered_cnt) {
		uint32_t place = r->answered[--r->answered_cnt];
		struct relay_parked *p = &r->m->parked[place];

		p->unique = 0;
		drop_message(r, place);
		if (p->append_cnt > 1)
			drop_long(r, MESSAGES_POS + place * MESSAGE_ROOM + APPENDS_POS,
				  p->append_cnt * sizeof(p->append));
		r->free[r->free_cnt++] = place;
	}
}

/* ---- Appends ---- */

/* Saves an append with its parked request, which waits for other brokers, until it is answered. */
static void keep_append(struct relay *r, const struct relay_append *a)
{
	uint64_t pos = MESSAGES_POS + r->place * MESSAGE_ROOM + APPENDS_POS;
	struct relay_parked *p;

	if (r->place == UINT32_MAX || !a->sent.sender)
		return;
	p = &r->m->parked[r->place];
	p->chosen = r->m->chosen;
	if (!p->append_cnt)
		p->append = *a;
	else if (put_long(r, pos + (p->append_cnt - 1) * sizeof(*a), a, sizeof(*a)))
		return;
	relay_order();
	p->append_cnt++;
}

void relay_get_appends(struct relay *r, uint32_t place)
{
	const struct relay_parked *p = &r->m->parked[place];
	uint64_t pos = MESSAGES_POS + place * MESSAGE_ROOM + APPENDS_POS;

	r->m->append_cnt = 0;
	r->m->chosen = p->chosen;
	if (!p->append_cnt)
		return;
	r->m->appends[0] = p->append;
	if (get_long(r, pos, &r->m->appends[1], (p->append_cnt - 1) * sizeof(p->append)))
		return;
	r->m->append_cnt = p->append_cnt;
}

void relay_on_opened(struct relay *r, struct be_partition *p)
{
	for (uint32_t i = 0; r && !part_is_replicated(p) && i < r->m->append_cnt; i++) {
		struct relay_append *a = &r->m->appends[i];

		if (a->topic == p->topic->serial && a->partition == p->number &&
		    part_view(p)->end <= a->end)
			a->end = INT64_MAX;
	}
}

/* Notes the append in the relay. Returns true, with *ret, if a replay finds it in the log already.
 * *from receives the origin with which a replay must send it again. */
static bool note_append(struct fs *fs, struct be_partition *p, uint32_t cnt,
			const struct part_condition *condition, struct part_origin *from,
			struct part_appended *ret)
{
	const struct part_origin next = part_next_origin(p, condition);
	struct relay *r = fs->relay;
	struct relay_append *a;
	int64_t end;

	if (!r || fs_is_from(fs, FROM_SOCKET) || r->m->append_cnt >= ARRAY_CNT(r->m->appends))
		return false;
	end = part_next_offset(p);
	if (r->again_idx < r->again_cnt) {
		a = &r->m->appends[r->again_idx++];
		if (a->topic != p->topic->serial || a->partition != p->number)
			return false;
		if (a->sent.sender) {
			/* Resend with the same sequence number. The leader drops a duplicate. */
			*from = (struct part_origin){ .kind = ORIGIN_RESENT,
						      .sender = a->sent.sender,
						      .sequence = a->sent.sequence };
			keep_append(r, a);
		} else if (end > a->end) {
			*ret = (struct part_appended){ .offset = a->end,
						       .timestamp_ms = be_now_ms(fs->host) };
			return true;
		} else {
			a->end = end;
		}
		return false;
	}
	a = &r->m->appends[r->m->append_cnt];
	*a = (struct relay_append){ .topic = p->topic->serial,
				    .partition = p->number,
				    .cnt = cnt,
				    .end = end,
				    .sent = { next.sender, next.sequence } };
	relay_order();
	r->m->append_cnt++;
	keep_append(r, a);
	return false;
}

int relay_append(struct fs *fs, struct be_partition *p, const struct part_payload *what,
		 const struct part_condition *condition, struct part_appended *ret,
		 struct be_why *why)
{
	struct part_origin from = { .kind = ORIGIN_NEW };

	/* The relay notes the offset that the append will get. */
	part_hurry(p);
	if (note_append(fs, p, what->cnt, condition, &from, ret))
		return 0;
	return part_append(p, what, &from, condition, ret, why);
}

uint32_t relay_partition_next(struct fs *fs, struct be_topic *t, size_t len)
{
	struct relay *r = fs_is_from(fs, FROM_SOCKET) ? NULL : fs->relay;
	uint32_t chosen;

	if (r && r->again_cnt && r->m->chosen)
		return r->m->chosen - 1;
	chosen = partition_next(t, len);
	if (r)
		r->m->chosen = chosen + 1;
	return chosen;
}

/* ---- Open files ---- */

/* Returns 0 unless the current request is the kernel's. Only those are saved. A guest's own relay
 * saves its requests, and the clients of the socket lose their files with the connection. */
static uint64_t unique_of(const struct fs *fs)
{
	return fs_is_from(fs, FROM_KERNEL) ? fs->request->in.id : 0;
}

void relay_put_node(struct fs *fs, uint64_t nodeid, const struct node *n)
{
	struct relay_node *at;

	if (!fs->relay)
		return;
	at = &fs->relay->m->nodes[fs->relay->m->node_next++ % RELAY_NODE_CNT];
	at->nodeid = 0;
	relay_order();
	at->topic = n->topic ? n->topic->serial : 0;
	at->group = n->group ? n->group->serial : 0;
	if (n->transaction)
		*(n->topic ? &at->group : &at->topic) =
			RELAY_OF_TRANSACTION | n->transaction->serial;
	at->view = n->view;
	at->kind = n->kind;
	memcpy(at->name, n->name, strlen(n->name) + 1);
	relay_order();
	at->nodeid = nodeid;
}

static void put_open(struct fs *fs, const struct handle *h, const struct fuse_in_header *in,
		     int flags)
{
	struct relay_file *f = file_of(fs, h);

	PRE(!f->fh);
	fs->relay->m->file_top = MAX(fs->relay->m->file_top, (uint32_t)h->fh + 1);
	f->unique = in->unique;
	f->nodeid = in->opcode == FUSE_CREATE ? node_id(h->node) : in->nodeid;
	f->topic = h->topic ? h->topic->serial : 0;
	f->group = h->group ? h->group->serial : 0;
	f->frontier = f->line_cnt = 0;
	f->flags = flags;
	f->view = h->view;
	f->kind = h->node ? h->node->kind : h->kind;
	f->mode = h->mode;
	f->uid = h->uid;
	f->gid = in->gid;
	f->tid = h->tid;
	f->tgid = h->tgid;
	f->is_polled = f->has_answers = 0;
	f->is_allowed_by_rule = h->is_allowed_by_rule;
	f->written = 0;
	f->lines[0].tail_len = f->lines[0].left_cnt = 0;
	f->lines[0].tail_err = f->lines[0].answer = 0;
	f->lines[0].minds = 0;
	f->lines[0].marks = h->marks;
	memcpy(f->name, h->name, strlen(h->name) + 1);
	relay_order();
	f->fh = h->fh;
	/* The next process cannot resume this transaction file, and needs only its path. */
	if (!transaction_file_goes_on(h)) {
		char path[600];

		handle_path(h, path, sizeof(path));
		relay_put_bytes(fs, h, &(struct iovec){ path, strlen(path) + 1 }, 1);
		f->mode = READ_LOST;
	}
}

void relay_open(struct fs *fs, const struct handle *h, int flags)
{
	if (fs->relay && fs_is_from(fs, FROM_KERNEL))
		put_open(fs, h, (const void *)fs->request->message.text, flags);
}

void relay_open_parked(struct fs *fs, const struct handle *h, uint32_t place, int flags)
{
	if (fs->relay && place != UINT32_MAX)
		put_open(fs, h, (const void *)fs->relay->m->parked[place].message, flags);
}

void relay_close(struct fs *fs, const struct handle *h)
{
	struct relay_file *f;

	if (!fs->relay)
		return;
	f = file_of(fs, h);
	if (f->fh != h->fh)
		return;
	f->fh = 0;
	for (unsigned i = 0; i < 2 && f->long_len; i++)
		drop_long(fs->relay, line_pos(fs->relay, f, i), f->long_len);
	f->long_len = 0;
}

/* Only the new bytes are copied, or a long tail would take quadratic time. */
static int put_long_tail(struct relay *r, const struct relay_file *f, unsigned which,
			 const struct handle *h)
{
	struct producer *pr = producer_of(h);
	size_t has = pr->relayed_len[which];
	int err = -EFBIG;

	PRE(has <= pr->tail.len);
	if (pr->tail.len <= MESSAGE_MAX_LIMIT)
		err = put_long(r, line_pos(r, f, which) + has, pr->tail.data + has,
			       pr->tail.len - has);
	pr->relayed_len[which] = err ? 0 : pr->tail.len;
	return err;
}

void relay_put_line(struct fs *fs, const struct handle *h, int answer, bool is_due)
{
	struct producer *pr = producer_of(h);
	const struct refused *m = &pr->refused;
	struct relay *r = fs->relay;
	struct relay_line *was, *l;
	struct relay_file *f;
	unsigned which;

	if (!r)
		return;
	f = file_of(fs, h);
	if (f->fh != h->fh || f->mode == READ_LOST)
		return;
	was = &f->lines[f->written & 1];
	if (!is_due && !pr->tail.len && !m->minds && !was->tail_len && !was->minds)
		return;
	which = !(f->written & 1);
	l = &f->lines[which];
	l->answer = answer;
	l->tail_err = pr->tail_err;
	l->tail_len = pr->tail.len;
	l->left_cnt = is_conditional(h) ? pr->appended_cnt : pr->left_cnt;
	l->minds = m->minds;
	l->again_cnt = m->again_cnt;
	l->err = m->err;
	l->marks = h->marks;
	l->len = m->len;
	l->begin_len = m->begin_len;
	l->hash = m->hash;
	l->begin_hash = m->begin_hash;
	l->refused_cnt = m->line_cnt;
	l->all_len = m->all_len;
	if (pr->tail.len > RELAY_LINE_LEN)
		f->long_len = MAX(f->long_len, pr->tail.len);
	if (pr->tail.len && pr->tail.len <= RELAY_LINE_LEN)
		memcpy(l->tail, pr->tail.data, pr->tail.len);
	else if (pr->tail.len && put_long_tail(r, f, which, h))
		l->tail_len = UINT64_MAX;
	relay_order();
	f->written = unique_of(fs) | which;
	drop_rest(r, f);
}

void relay_put_marks(struct fs *fs, const struct handle *h)
{
	struct relay_file *f = fs->relay ? file_of(fs, h) : NULL;

	if (f && f->fh == h->fh)
		f->lines[f->written & 1].marks = h->marks;
}

bool relay_has_written(const struct fs *fs, const struct handle *h, int *ret_answer)
{
	const struct relay_file *f;

	if (!fs->relay || !fs->relay->is_again)
		return false;
	f = file_of(fs, h);
	if (!unique_of(fs) || (f->written & ~1ULL) != unique_of(fs))
		return false;
	*ret_answer = f->lines[f->written & 1].answer;
	return true;
}

int relay_get_line(struct relay *r, struct handle *h, bool before)
{
	struct relay_file *f = &r->m->files[(uint32_t)h->fh];
	unsigned which = (f->written & 1) ^ before;
	const struct relay_line *l = &f->lines[which];
	struct producer *pr = producer_of(h);

	/* Make that line current again. Otherwise the replay would save its result over it, and
	 * the next replay of the same write would start from the wrong line. */
	if (before) {
		f->written = which;
		relay_order();
	}
	free(pr->refused.why);
	produce_clear_tail(pr);
	pr->tail_err = l->tail_err;
	if (!before)
		h->marks = l->marks;
	pr->line_cnt = f->line_cnt;
	if (is_conditional(h))
		pr->appended_cnt = l->left_cnt;
	else
		pr->left_cnt = l->left_cnt;
	pr->refused = (struct refused){ .minds = l->minds,
					.err = l->err,
					.len = l->len,
					.begin_len = l->begin_len,
					.hash = l->hash,
					.begin_hash = l->begin_hash,
					.line_cnt = l->refused_cnt,
					.all_len = l->all_len,
					.again_cnt = l->again_cnt };
	if (l->tail_len > MESSAGE_MAX_LIMIT)
		return -EIO;
	if (buf_reserve(&pr->tail, l->tail_len))
		return -ENOMEM;
	pr->tail.len = l->tail_len;
	if (l->tail_len > RELAY_LINE_LEN)
		return get_long(r, line_pos(r, f, which), pr->tail.data, l->tail_len);
	if (l->tail_len)
		memcpy(pr->tail.data, l->tail, l->tail_len);
	return 0;
}

void relay_put_place(struct fs *fs, const struct handle *h, const struct relay_place *place)
{
	struct relay_file *f;

	if (!fs->relay)
		return;
	f = file_of(fs, h);
	if (!memcmp(&f->places[f->place], place, sizeof(*place)))
		return;
	f->places[!f->place] = *place;
	relay_order();
	f->place = !f->place;
}

void relay_put_bytes(struct fs *fs, const struct handle *h, const struct iovec *iov, int cnt)
{
	struct relay *r = fs->relay;
	struct relay_file *f = file_of(fs, h);
	unsigned which = !(f->written & 1);
	struct relay_line *l = &f->lines[which];
	uint64_t pos = line_pos(r, f, which);
	size_t len = 0, at = 0;
	int err = 0;

	if (f->fh != h->fh || f->mode == READ_LOST)
		return;
	for (int i = 0; i < cnt; i++)
		len += iov[i].iov_len;
	if (len > RELAY_LINE_LEN)
		f->long_len = MAX(f->long_len, len);
	for (int i = 0; !err && i < cnt; i++) {
		if (!iov[i].iov_len)
			continue;
		if (len <= RELAY_LINE_LEN)
			memcpy(l->tail + at, iov[i].iov_base, iov[i].iov_len);
		else
			err = put_long(r, pos + at, iov[i].iov_base, iov[i].iov_len);
		at += iov[i].iov_len;
	}
	l->tail_len = err ? 0 : len;
	relay_order();
	f->written = 2 | which;
	drop_rest(r, f);
}

int relay_get_bytes(struct relay *r, const struct handle *h, struct buf *out)
{
	const struct relay_file *f = &r->m->files[(uint32_t)h->fh];
	const struct relay_line *l = &f->lines[f->written & 1];

	if (!f->written || !l->tail_len || l->tail_len > MESSAGE_MAX_LIMIT)
		return 0;
	if (buf_reserve(out, l->tail_len))
		return -ENOMEM;
	if (l->tail_len <= RELAY_LINE_LEN)
		memcpy(out->data, l->tail, l->tail_len);
	else if (get_long(r, line_pos(r, f, f->written & 1), out->data, l->tail_len))
		return -EIO;
	out->len = l->tail_len;
	return 0;
}

int relay_put_contents(struct fs *fs, const struct handle *h, uint64_t pos, const void *data,
		       size_t len)
{
	struct relay_file *f = fs->relay ? file_of(fs, h) : NULL;

	PRE(h->mode == READ_NEW_VALUE && pos + len <= MESSAGE_MAX_LIMIT);
	if (!f || f->fh != h->fh)
		return 0;
	f->long_len = MAX(f->long_len, pos + len);
	return put_long(fs->relay, line_pos(fs->relay, f, 0) + pos, data, len);
}

int relay_get_contents(struct relay *r, const struct handle *h, size_t len, struct buf *out)
{
	const struct relay_file *f = &r->m->files[(uint32_t)h->fh];
	const int err = buf_reserve(out, len) ?: get_long(r, line_pos(r, f, 0), out->data, len);

	out->len = err ? 0 : len;
	return err;
}

void relay_put_poll(struct fs *fs, const struct handle *h)
{
	struct relay_file *f;

	if (!fs->relay)
		return;
	f = file_of(fs, h);
	f->poll_kh = h->poll_key;
	relay_order();
	f->is_polled = 1;
}

void relay_put_mode(struct fs *fs, const struct handle *h)
{
	if (fs->relay && file_of(fs, h)->fh == h->fh)
		file_of(fs, h)->mode = h->mode;
}

void relay_put_answers(struct fs *fs, const struct handle *h)
{
	if (fs->relay && h->rdwr && h->ops->produces && file_of(fs, h)->fh == h->fh)
		file_of(fs, h)->has_answers = rdwr_has_answers(h);
}

/* ---- Parked requests ---- */

uint64_t relay_unique(const struct fs *fs, const struct parked *p)
{
	if (!fs->relay)
		return 0;
	return p && p->relay_place != UINT32_MAX ? fs->relay->m->parked[p->relay_place].unique
						 : unique_of(fs);
}

uint32_t relay_park(struct fs *fs)
{
	struct relay *r = fs->relay;
	struct relay_parked *p;
	struct word message;
	uint32_t place;

	if (r && r->handed != UINT32_MAX) {
		place = r->handed;
		r->handed = UINT32_MAX;
		return place;
	}
	if (!r || !r->free_cnt || !fs_is_from(fs, FROM_KERNEL))
		return UINT32_MAX;
	message = fs->request->message;
	place = r->free[r->free_cnt - 1];
	p = &r->m->parked[place];
	if (message.len <= RELAY_MESSAGE_LEN)
		memcpy(p->message, message.text, message.len);
	else if (put_long(r, MESSAGES_POS + place * MESSAGE_ROOM, message.text, message.len))
		return UINT32_MAX;
	r->free_cnt--;
	r->m->parked_top = MAX(r->m->parked_top, place + 1);
	p->len = message.len;
	p->append_cnt = 0;
	p->since_ms = MIN(r->since_ms, be_now_ms(fs->host));
	relay_order();
	p->unique = unique_of(fs);
	r->place = place;
	return place;
}

void relay_hand_over(struct fs *fs, struct parked *p)
{
	if (!fs->relay || !p)
		return;
	fs->relay->handed = p->relay_place;
	p->relay_place = UINT32_MAX;
}

void relay_take_back(struct fs *fs)
{
	if (!fs->relay)
		return;
	relay_unpark(fs, fs->relay->handed);
	fs->relay->handed = UINT32_MAX;
}

void relay_unpark(struct fs *fs, uint32_t place)
{
	struct relay *r = fs->relay;

	if (place != UINT32_MAX)
		r->answered[r->answered_cnt++] = place;
}

void *relay_message(struct relay *r, uint32_t place, size_t *ret_len)
{
	const struct relay_parked *p = &r->m->parked[place];
	void *all = malloc(MAX(p->len, sizeof(struct fuse_in_header)));

	if (!all)
		return NULL;
	if (p->len <= RELAY_MESSAGE_LEN)
		memcpy(all, p->message, p->len);
	else if (get_long(r, MESSAGES_POS + place * MESSAGE_ROOM, all, p->len)) {
		free(all);
		return NULL;
	}
	*ret_len = p->len;
	return all;
}
