#include "programs/cli/batch.h"

#include "lib/record/json.h"
#include "lib/record/json_scan.h"
#include "programs/cli/child.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

/* Appends a value that is not UTF-8. */
static bool put_binary(struct word line, struct buf *text, struct buf *arena)
{
	char message[JSON_ERR_LEN];
	struct json_record decoded;

	buf_reset(arena);
	if (json_get_record(line.text, line.len, arena, &decoded, message, sizeof(message)))
		return false;
	buf_put(text, arena->data + decoded.value.pos, decoded.value.len);
	return true;
}

/* Appends the record's text. The fields of a line are always in the same order. */
static bool parse(struct word line, bool is_json, struct buf *text, struct buf *arena,
		  struct batch_record *ret)
{
	uint64_t partition = 0, offset = 0;
	struct scan_value name, value;
	struct scan s;

	scan_init(&s, line.text, line.len);
	scan_open(&s, '{');
	while (scan_member(&s, &name) && scan_value(&s, &value) && !scan_is(&name, "offset"))
		if (scan_is(&name, "partition"))
			scan_uint(&value, PARTITION_CNT_MAX, &partition);
	if (s.why || !scan_uint(&value, INT64_MAX - 1, &offset))
		return false;
	*ret = (struct batch_record){ .off = (int64_t)offset, .partition = (uint32_t)partition };
	if (is_json) {
		buf_put(text, line.text, line.len);
		return true;
	}
	while (scan_member(&s, &name) && scan_value(&s, &value)) {
		if (!scan_is(&name, "value"))
			continue;
		if (value.type == SCAN_STRING)
			scan_decode(&value, text);
		ret->needs_json = value.type == SCAN_NULL;
		return true;
	}
	return put_binary(line, text, arena);
}

bool batch_parse(struct word line, bool is_json, struct buf *text, struct buf *arena,
		 struct batch_record *ret)
{
	const size_t start = text->len;

	if (!parse(line, is_json, text, arena, ret))
		return false;
	if (!is_json && text->len > start)
		ret->needs_json = memchr(text->data + start, '\n', text->len - start);
	buf_put_u8(text, '\n');
	ret->len = (uint32_t)(text->len - start);
	return true;
}

uint32_t batch_choose(const struct batch_size *size, const struct batch_record *records,
		      uint32_t cnt, size_t *ret_len)
{
	uint32_t chosen = 0;

	*ret_len = 0;
	while (chosen < MIN(cnt, size->cnt) && !records[chosen].needs_json &&
	       (!chosen || *ret_len + records[chosen].len <= BATCH_INPUT_MAX))
		*ret_len += records[chosen++].len;
	return chosen;
}

void batch_on_success(struct batch_size *size, uint32_t cnt)
{
	/* After one success, the other half of a failed batch is still to come. */
	if (cnt == size->cnt && ++size->success_cnt >= 2)
		size->cnt = MIN(2 * cnt, size->max);
}

void batch_on_failure(struct batch_size *size, uint32_t cnt)
{
	size->cnt = (cnt + 1) / 2;
	size->success_cnt = 0;
}

int batch_open_input(struct word input)
{
	const struct timespec never_read[] = { {}, { .tv_nsec = UTIME_OMIT } };
	const int fd = child_open_input(input);
	int err;

	if (fd < 0 || !futimens(fd, never_read))
		return fd;
	err = errno;
	close(fd);
	return -err;
}

static size_t taken_len(int fd, size_t len)
{
	off_t pos = lseek(fd, 0, SEEK_CUR);
	struct stat st;
	char last = '\n';

	/* Reading a reopened /dev/stdin or a mapping changes only the access time. */
	if (pos <= 0)
		return !fstat(fd, &st) && st.st_atime ? len : 0;
	/* The last record is complete without its newline. */
	if ((size_t)pos + 1 == len && pread(fd, &last, 1, pos - 1) == 1 && last != '\n')
		return len;
	return (size_t)pos;
}

bool batch_was_read(int fd, size_t input_len, const char *program, struct refusal *r)
{
	const size_t len = taken_len(fd, input_len);

	return len >= input_len ||
	       refuse(r, EINVAL,
		      "%.100s exited after reading %zu of %zu bytes, so its batch was not "
		      "committed; make it read all input, %sor skip the rest with --allow-unread",
		      program, len, input_len, len ? "pass single records with --batch 1, " : "");
}
