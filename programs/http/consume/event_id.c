#include "programs/http/consume/event_id.h"

#include "lib/base/limits.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define INSTANCE_DIGITS 16
#define DIGIT_BITS 6U
#define ORDER_BITS 6U
/* Marks an entry of the text as a check. The checksum is in the lowest bits, below the check. */
#define CHECK_MARK (1ULL << 62)
/* Carries the check, followed by offset 0, if the text has a base but no partition. */
#define SPARE_PARTITION (PARTITION_CNT_MAX - 1)

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

static bool has_check(const struct event_id *id)
{
	return id->check == CHECK_REPEAT ||
	       (id->is_all && (id->check == CHECK_EXACT || id->checksum));
}

bool event_id_is_known(const struct event_id *id)
{
	return id->is_all ? *id->base : id->next.cnt || has_check(id);
}

/* The base becomes part of a file name. */
static bool take_base(struct event_id *id, const char *text, size_t len)
{
	id->is_all = true;
	snprintf(id->base, sizeof(id->base), "%.*s", (int)MIN(len, sizeof(id->base)), text);
	return len && strspn(id->base, "earlistTZ0123456789:.+-") == len && !strstr(id->base, "..");
}

/* ---- The text of releases up to 0.4.0, which clients may have stored ---- */

/* Parses a number that is followed by `end` or ends the string. Returns the rest of the string, or
 * NULL on error. */
static const char *take_number(const char *p, char end, int64_t *ret)
{
	char *after;

	errno = 0;
	*ret = *p >= '0' && *p <= '9' ? strtoll(p, &after, 10) : -1;
	if (*ret < 0 || errno || (*after != end && *after))
		return NULL;
	return *after ? after + 1 : after;
}

static bool decode_text(const char *text, struct event_id *id)
{
	const char *list = strchr(text, ';');
	int64_t partition, offset;

	if (list && !take_base(id, text, (size_t)(list - text)))
		return false;
	for (text = list ? list + 1 : text; *text;) {
		text = take_number(text, ':', &partition);
		text = text && *text ? take_number(text, ',', &offset) : NULL;
		if (!text || partition >= PARTITION_CNT_MAX)
			return false;
		if (*text && (uint64_t)offset & CHECK_MARK) {
			id->check = ((uint64_t)offset ^ CHECK_MARK) >> EVENT_CHECKSUM_BITS;
			id->checksum = (uint64_t)offset % (1ULL << EVENT_CHECKSUM_BITS);
		} else if (id->check == CHECK_REPEAT) {
			id->partition = id->is_all ? 0 : (uint32_t)partition;
		} else if (!has_check(id) || partition != SPARE_PARTITION || offset) {
			offsets_set(&id->next, (uint32_t)partition, offset);
		}
	}
	return true;
}

/* ---- Writing bits ---- */

struct writer {
	struct buf *out;
	uint64_t bits; /* the lowest `cnt` are not written yet */
	unsigned cnt;
};

static unsigned width_of(uint64_t value)
{
	return value ? 64 - (unsigned)__builtin_clzll(value) : 0;
}

/* Writes the lowest cnt bits of the value, with the most significant one first. */
static void put_bits(struct writer *w, uint64_t value, unsigned cnt)
{
	while (cnt) {
		unsigned step = MIN(cnt, 32U);

		cnt -= step;
		w->bits = w->bits << step | (value >> cnt) % (1ULL << step);
		for (w->cnt += step; w->cnt >= DIGIT_BITS; w->cnt -= DIGIT_BITS)
			buf_put_u8(w->out, (uint8_t)digits[w->bits >> (w->cnt - DIGIT_BITS) & 63]);
	}
}

/* The value must be below UINT64_MAX. */
static void put_code(struct writer *w, uint64_t value, unsigned order)
{
	uint64_t high = (value >> order) + 1;

	put_bits(w, 0, width_of(high) - 1);
	put_bits(w, high, width_of(high));
	put_bits(w, value, order);
}

/* The difference to the previous offset in zigzag form. Updates *previous. */
static uint64_t step_to(int64_t *previous, int64_t offset)
{
	int64_t difference = offset - *previous;

	*previous = offset;
	return difference < 0 ? 2 * (uint64_t)-difference - 1 : 2 * (uint64_t)difference;
}

/* The code is shortest for values with about as many bits as its order. */
static unsigned choose_order(const struct offsets *o)
{
	unsigned sum = 0, cnt = 0;
	int64_t previous = 0;

	for (uint32_t i = 0; i < o->cnt; i++) {
		if (o->next[i] < 0)
			continue;
		sum += width_of(step_to(&previous, o->next[i]));
		cnt++;
	}
	return cnt ? MIN(sum / cnt, 63U) : 0;
}

static void put_offsets(struct writer *w, const struct offsets *o)
{
	const unsigned order = choose_order(o);
	int64_t previous = 0;

	put_bits(w, order, ORDER_BITS);
	for (uint32_t i = 0, end = 0; i < o->cnt; i++) {
		const uint32_t gap = i - end;

		if (o->next[i] < 0)
			continue;
		if (i >= end) {
			for (end = i; offsets_get(o, end) >= 0;)
				end++;
			put_code(w, end - i, 0);
			put_code(w, gap, 0);
		}
		put_code(w, step_to(&previous, o->next[i]), order);
	}
	put_code(w, 0, 0);
}

void event_id_encode(const struct event_id *id, struct buf *out)
{
	struct writer w = { .out = out };

	buf_printf(out, "%0*llx~%s~", INSTANCE_DIGITS, (unsigned long long)id->instance,
		   id->is_all ? id->base : "");
	put_bits(&w, has_check(id), 1);
	if (has_check(id)) {
		put_bits(&w, id->check, 2);
		put_bits(&w, id->checksum, EVENT_CHECKSUM_BITS);
	}
	if (id->check == CHECK_REPEAT)
		put_code(&w, id->partition, 0);
	put_offsets(&w, &id->next);
	put_bits(&w, 0, (DIGIT_BITS - w.cnt) % DIGIT_BITS);
}

/* ---- Reading bits ---- */

struct reader {
	const char *text;
	unsigned bits, cnt; /* the lowest `cnt` bits of the current digit are unread */
	bool has_failed;
};

static uint64_t get_bits(struct reader *r, unsigned cnt)
{
	uint64_t value = 0;

	while (cnt--) {
		if (!r->cnt) {
			const char *digit = *r->text ? strchr(digits, *r->text++) : NULL;

			r->has_failed |= !digit;
			r->bits = digit ? (unsigned)(digit - digits) : 0;
			r->cnt = DIGIT_BITS;
		}
		value = value << 1 | (r->bits >> --r->cnt & 1);
	}
	return value;
}

/* Fails if the value exceeds max. */
static uint64_t get_code(struct reader *r, unsigned order, uint64_t max)
{
	unsigned zeros = 0;
	uint64_t value;

	while (!r->has_failed && !get_bits(r, 1))
		r->has_failed = ++zeros + order > 64 || zeros == 64;
	if (r->has_failed)
		return 0;
	value = (1ULL << zeros | get_bits(r, zeros)) - 1;
	value = value << order | get_bits(r, order);
	r->has_failed |= value > max;
	return r->has_failed ? 0 : value;
}

static void get_offsets(struct reader *r, struct offsets *ret)
{
	const unsigned order = (unsigned)get_bits(r, ORDER_BITS);
	uint64_t partition = 0, offset = 0, cnt;

	while ((cnt = get_code(r, 0, PARTITION_CNT_MAX - partition))) {
		partition += get_code(r, 0, PARTITION_CNT_MAX - partition - cnt);
		for (; cnt && !r->has_failed; cnt--, partition++) {
			uint64_t step = get_code(r, order, UINT64_MAX);

			offset += step & 1 ? ~(step >> 1) : step >> 1;
			offsets_set(ret, (uint32_t)partition, (int64_t)offset);
			r->has_failed |=
				offset > INT64_MAX || offsets_get(ret, (uint32_t)partition) < 0;
		}
	}
}

static bool decode_bits(const char *text, struct event_id *id)
{
	const char *base = text + INSTANCE_DIGITS + 1, *end = strchr(base, '~');
	struct reader r = { 0 };

	id->instance = strtoull(text, NULL, 16);
	if (!id->instance || !end || (end > base && !take_base(id, base, (size_t)(end - base))))
		return false;
	r.text = end + 1;
	if (get_bits(&r, 1)) {
		id->check = (enum event_check)get_bits(&r, 2);
		id->checksum = get_bits(&r, EVENT_CHECKSUM_BITS);
	}
	if (id->check == CHECK_REPEAT)
		id->partition = (uint32_t)get_code(&r, 0, PARTITION_CNT_MAX - 1);
	get_offsets(&r, &id->next);
	return !r.has_failed && !get_bits(&r, r.cnt) && !*r.text;
}

bool event_id_decode(const char *text, struct event_id *ret)
{
	bool has_instance =
		strspn(text, "0123456789abcdef") == INSTANCE_DIGITS && text[INSTANCE_DIGITS] == '~';

	*ret = (struct event_id){ 0 };
	if (!(has_instance ? decode_bits(text, ret) : decode_text(text, ret)))
		return false;
	if (ret->check == CHECK_REPEAT)
		return !ret->next.cnt;
	return ret->is_all ? ret->check < CHECK_REPEAT
			   : ret->next.cnt && ret->check == CHECK_DELETIONS;
}
