#include "fusefs/write/schema_text.h"

#include "lib/base/word_parse.h"

#include <errno.h>
#include <stdio.h>

#define REFERENCE "reference "
#define CONTRACT "contract "

/* No JSON starts with one of these. A descriptor in base64 starts with "C". */
static const char *const protobuf_starts[] = { "//",	  "/*",	     "syntax", "edition",
					       "package", "import",  "option", "message",
					       "enum",	  "service", "extend", "C" };

enum match { MATCH_NO, MATCH_YES, MATCH_TOO_SHORT };

static enum match starts_with(struct word text, size_t pos, const char *start)
{
	size_t len = MIN(text.len - pos, strlen(start));

	if (len && memcmp(text.text + pos, start, len) != 0)
		return MATCH_NO;
	return start[len] ? MATCH_TOO_SHORT : MATCH_YES;
}

static bool is_space(char c)
{
	return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

/* Skips whitespace and complete header lines. Returns false if the schema has not started yet. */
static bool skip_header(struct schema_scan *s, struct word text)
{
	for (;;) {
		enum match mark, reference, contract, dashes;
		const char *end;

		while (s->pos < text.len && is_space(text.text[s->pos]))
			s->pos++;
		/* Each of several concatenated files may start with a byte-order mark. */
		mark = starts_with(text, s->pos, WORD_BOM);
		if (mark == MATCH_YES) {
			s->header_len = s->pos += strlen(WORD_BOM);
			continue;
		}
		reference = s->is_header_done ? MATCH_NO : starts_with(text, s->pos, REFERENCE);
		contract = s->is_header_done ? MATCH_NO : starts_with(text, s->pos, CONTRACT);
		dashes = s->is_header_done ? MATCH_NO : starts_with(text, s->pos, "---");
		if (!mark && !reference && !contract && !dashes)
			return true;
		end = s->pos < text.len ? memchr(text.text + s->pos, '\n', text.len - s->pos)
					: NULL;
		if (!end)
			return false;
		s->is_header_done = dashes;
		s->header_len = s->pos = (size_t)(end - text.text) + 1;
	}
}

static void decide(struct schema_scan *s, struct word text, const char *format)
{
	s->kind = strcmp(format, "protobuf") ? SCAN_JSON : SCAN_PROTOBUF;
	for (size_t i = 0; !*format && i < ARRAY_CNT(protobuf_starts); i++) {
		enum match match = starts_with(text, s->pos, protobuf_starts[i]);

		if (match)
			s->kind = match == MATCH_YES ? SCAN_PROTOBUF : SCAN_UNDECIDED;
	}
}

bool schema_scan_step(struct schema_scan *s, struct word text, const char *format)
{
	size_t pos;

	if (!s->kind && skip_header(s, text))
		decide(s, text, format);
	if (s->kind != SCAN_JSON)
		return false;
	pos = s->pos;
	s->pos = text.len;
	return json_pieces_add(&s->pieces, text.text + pos, text.len - pos);
}

bool schema_take_field(struct word *line, const char *name, struct word *ret)
{
	size_t pos = 0, start;

	while (pos < line->len && is_space(line->text[pos]))
		pos++;
	if (starts_with(*line, pos, name) != MATCH_YES ||
	    starts_with(*line, pos + strlen(name), "=") != MATCH_YES)
		return false;
	start = pos += strlen(name) + 1;
	while (pos < line->len && !is_space(line->text[pos]))
		pos++;
	*ret = (struct word){ line->text + start, pos - start };
	*line = (struct word){ line->text + pos, line->len - pos };
	return true;
}

uint32_t schema_number(struct word digits, uint32_t max)
{
	uint64_t n = 0;

	for (size_t i = 0; i < digits.len; i++) {
		if (digits.text[i] < '0' || digits.text[i] > '9' || n > max)
			return 0;
		n = n * 10 + (uint64_t)(digits.text[i] - '0');
	}
	return n <= max ? (uint32_t)n : 0;
}

static bool parse_reference(struct word line, struct be_reference *ret)
{
	struct word version;

	while (line.len && is_space(line.text[line.len - 1]))
		line.len--;
	for (size_t i = 0; i < line.len; i++)
		if ((unsigned char)line.text[i] < ' ' && line.text[i] != '\t')
			return false;
	if (!schema_take_field(&line, "subject", &ret->subject) ||
	    !schema_take_field(&line, "version", &version) ||
	    !schema_take_field(&line, "name", &ret->name))
		return false;
	ret->name.len += line.len;
	ret->version = schema_number(version, SCHEMA_VERSION_MAX);
	return ret->name.len && (ret->version || word_is(version, "latest"));
}

/* `line` starts after any whitespace and byte-order marks. */
static int take_header_line(struct word line, struct be_reference room[SCHEMA_DIRECT_MAX],
			    struct be_schema_text *sent, struct be_why *why)
{
	if (starts_with(line, 0, CONTRACT) == MATCH_YES) {
		bool is_second = sent->contract.text;

		sent->contract =
			(struct word){ line.text + strlen(CONTRACT), line.len - strlen(CONTRACT) };
		if (sent->contract.len && !is_second)
			return 0;
		return why_fail(why, -EBADMSG, "expected one line `contract JSON`");
	}
	if (starts_with(line, 0, REFERENCE) != MATCH_YES)
		return 0;
	if (sent->reference_cnt == SCHEMA_DIRECT_MAX)
		return why_fail(why, -EBADMSG, "a schema is limited to %u references",
				SCHEMA_DIRECT_MAX);
	line = (struct word){ line.text + strlen(REFERENCE), line.len - strlen(REFERENCE) };
	if (parse_reference(line, &room[sent->reference_cnt++]))
		return 0;
	return why_fail(why, -EBADMSG,
			"reference %u: expected `reference subject=SUBJECT version=N name=NAME`",
			sent->reference_cnt);
}

int schema_scan_split(const struct schema_scan *s, struct word text,
		      struct be_reference room[SCHEMA_DIRECT_MAX], struct be_schema_text *sent,
		      struct be_why *why)
{
	const char *at = text.text, *end = text.text + s->header_len, *newline;
	int r = 0;

	sent->text = (struct word){ end, text.len - s->header_len };
	sent->references = room;
	sent->reference_cnt = 0;
	sent->contract = (struct word){ 0 };
	for (; !r && at < end && (newline = memchr(at, '\n', (size_t)(end - at)));
	     at = newline + 1) {
		while (at < newline && (is_space(*at) || (uint8_t)*at >= 0x80))
			at++;
		r = take_header_line((struct word){ at, (size_t)(newline - at) }, room, sent, why);
	}
	return r ? r : sent->text.len > SCHEMA_LEN_MAX ? -EMSGSIZE : 0;
}
