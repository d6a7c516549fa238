#include "daemon/coordinators/core/queue_request.h"
#include "daemon/coordinators/core/request_words.h"

#include <errno.h>
#include <stdlib.h>

#define ACK_FORM                                                                                   \
	"accept|release|return|renew|reject TOPIC PARTITION OFFSET[..END] "                        \
	"[lease=TOKEN|holder=NAME] "                                                               \
	"[delay.ms=N] [reason=TEXT]"
#define RECEIVE_FORM                                                                               \
	"topic=TOPIC [partitions=N,...] [records=N] [bytes=N] [lease.ms=N] [holder=NAME] "         \
	"[format=FORMAT]"
#define TOKEN_LEN 16U
/* About 100 years. */
#define DELAY_MAX_MS INT64_C(3155760000000)

/* The index of the word in a list of cnt names, or cnt. */
static unsigned find_name(const struct word *word, const char *const *names, unsigned cnt)
{
	unsigned i = 0;

	while (i < cnt && !word_is(*word, names[i]))
		i++;
	return i;
}

/* Collects the NAME=VALUE words of a line. The value of "reason" is the rest of the line. */
static int take_options(struct word *line, unsigned number, const char *const *names, unsigned cnt,
			const char *form, struct word *ret_values, char *ret_sentence)
{
	for (struct word word, value; (word = take_word(line)).len;) {
		unsigned i = 0;

		while (i < cnt && !is_word(&word, names[i], &value))
			i++;
		if (i == cnt)
			return refuse(ret_sentence, number, "unexpected \"%.*s\"; expected %s",
				      shown(&word), word.text, form);
		if (ret_values[i].text)
			return refuse(ret_sentence, number, "%s= is given twice", names[i]);
		if (!strcmp(names[i], "reason")) {
			value.len += line->len;
			line->len = 0;
		}
		ret_values[i] = value;
	}
	return 0;
}

/* Leaves *ret unchanged if the option is not given. */
static int parse_option(const struct word *value, unsigned number, const char *name, int64_t min,
			int64_t max, int64_t *ret, char *ret_sentence)
{
	bool is_ms = strstr(name, ".ms");
	uint64_t v = 0;

	if (!value->text)
		return 0;
	if ((is_ms ? parse_ms(value, (uint64_t)max, &v)
		   : word_parse_canonical(*value, (uint64_t)max, &v)) ||
	    (int64_t)v < min)
		return refuse(ret_sentence, number, "%s takes %lld to %lld, not \"%.*s\"%s", name,
			      (long long)min, (long long)max, shown(value), value->text,
			      is_ms ? "; units work too, as in 10m" : "");
	*ret = (int64_t)v;
	return 0;
}

/* ---- ack ---- */

static int take_range(struct word *line, unsigned number, struct ack_line *a, char *ret_sentence)
{
	struct word word = take_word(line), first = word, last = { 0 };
	const char *dots = memmem(word.text, word.len, "..", 2);
	uint64_t from = 0, to = 0;

	if (dots) {
		first.len = (size_t)(dots - word.text);
		last = (struct word){ dots + 2, word.len - first.len - 2 };
	}
	if (word_parse_canonical(first, INT64_MAX - 1, &from) ||
	    (dots && word_parse_canonical(last, INT64_MAX, &to)))
		return refuse_word(ret_sentence, number, &word, "OFFSET", ACK_FORM);
	if (dots && to <= from)
		return refuse(ret_sentence, number,
			      "the range %.*s is empty, because it excludes its end", shown(&word),
			      word.text);
	a->from = (int64_t)from;
	a->to = (int64_t)(dots ? to : from + 1);
	return 0;
}

static int take_records(struct word *line, unsigned number, struct ack_line *a, char *ret_sentence)
{
	int r = take_topic(line, number, ACK_FORM, a->topic, ret_sentence);
	struct word word = take_word(line);

	if (!r)
		r = parse_partition(&word, number, ACK_FORM, &a->partition, ret_sentence);
	return r ? r : take_range(line, number, a, ret_sentence);
}

static int parse_token(const struct word *value, unsigned number, uint64_t *ret, char *ret_sentence)
{
	static const char digits[] = "0123456789abcdef";
	uint64_t token = 0;
	size_t i = 0;

	for (const char *d; i < value->len && (d = strchr(digits, value->text[i])); i++)
		token = token << 4 | (uint64_t)(d - digits);
	if (i != TOKEN_LEN || value->len != TOKEN_LEN || !token)
		return refuse(ret_sentence, number,
			      "lease takes a token of 16 hexadecimal digits, not \"%.*s\"",
			      shown(value), value->text);
	*ret = token;
	return 0;
}

static int take_ack_options(struct word *line, unsigned number, struct ack_line *a,
			    char *ret_sentence)
{
	enum { LEASE, HOLDER, DELAY, REASON, CNT };
	static const char *const names[CNT] = { "lease", "holder", "delay.ms", "reason" };
	struct word v[CNT] = { 0 };
	bool renews = a->verb == ACK_RENEW;
	int r = take_options(line, number, names, CNT, ACK_FORM, v, ret_sentence);

	if (r)
		return r;
	if (v[LEASE].text && v[HOLDER].text)
		return refuse(ret_sentence, number, "lease= cannot be combined with holder=");
	if (a->verb == ACK_RETURN && !v[LEASE].text && !v[HOLDER].text)
		return refuse(ret_sentence, number, "return needs lease= or holder=");
	if (v[DELAY].text && !renews && a->verb != ACK_RELEASE)
		return refuse(ret_sentence, number, "delay.ms= applies only to release and renew");
	if (v[REASON].text && a->verb != ACK_REJECT && a->verb != ACK_RELEASE)
		return refuse(ret_sentence, number, "reason= applies only to release and reject");
	a->reason = v[REASON];
	if (v[LEASE].text)
		r = parse_token(&v[LEASE], number, &a->token, ret_sentence);
	if (v[HOLDER].text)
		r = parse_name(&v[HOLDER], number, "holder", a->holder, ret_sentence);
	return r ? r
		 : parse_option(&v[DELAY], number, "delay.ms", renews,
				renews ? INT32_MAX : DELAY_MAX_MS, &a->delay_ms, ret_sentence);
}

int ack_line_next(struct request_lines *l, struct ack_line *ret, char *ret_sentence)
{
	static const char *const verbs[] = { "accept", "release", "renew", "reject", "return" };
	struct ack_line a = { .delay_ms = -1 };
	struct word line, word, rest, value;
	unsigned verb;
	int r = take_line(l, &line, ret_sentence);

	if (r <= 0)
		return r;
	word = take_word(&line);
	verb = find_name(&word, verbs, ARRAY_CNT(verbs));
	if (verb == ARRAY_CNT(verbs))
		return refuse_word(ret_sentence, l->line, &word, "verb", ACK_FORM);
	a.verb = (enum ack_verb)verb;
	rest = line;
	word = take_word(&rest);
	r = (a.verb == ACK_RELEASE || a.verb == ACK_RETURN) && is_word(&word, "holder", &value)
		    ? 0
		    : take_records(&line, l->line, &a, ret_sentence);
	if (!r)
		r = take_ack_options(&line, l->line, &a, ret_sentence);
	if (r)
		return r;
	*ret = a;
	return 1;
}

/* ---- receive ---- */

static int parse_partitions(struct word list, unsigned number, struct receive_request *r,
			    char *ret_sentence)
{
	uint8_t bits[PARTITION_CNT_MAX / 8] = { 0 };

	for (bool has_more = true; has_more;) {
		size_t left = list.len;
		struct word item = word_take_item(&list, ',');
		uint32_t n = 0;
		int err;

		has_more = item.len < left;
		err = parse_partition(&item, number, RECEIVE_FORM, &n, ret_sentence);
		if (err)
			return err;
		bits[n / 8] |= (uint8_t)(1 << n % 8);
		r->partition_end = MAX(r->partition_end, n + 1);
	}
	r->partitions = malloc(r->partition_end / 8 + 1);
	if (!r->partitions)
		return -ENOMEM;
	memcpy(r->partitions, bits, (r->partition_end + 7) / 8);
	return 0;
}

static int parse_receive(struct word line, unsigned number, struct receive_request *r,
			 char *ret_sentence)
{
	enum { TOPIC, PARTITIONS, RECORDS, BYTES, LEASE, HOLDER, FORMAT, CNT };
	static const char *const names[CNT] = { "topic",    "partitions", "records", "bytes",
						"lease.ms", "holder",	  "format" };
	static const char *const formats[] = { "json", "jsonl", "batch" };
	struct word v[CNT] = { 0 };
	unsigned format = RECEIVE_JSON;
	int err = take_options(&line, number, names, CNT, RECEIVE_FORM, v, ret_sentence);

	if (!err && !v[TOPIC].text)
		return refuse(ret_sentence, number, "topic= is missing; expected " RECEIVE_FORM);
	if (!err)
		err = take_topic(&v[TOPIC], number, RECEIVE_FORM, r->topic, ret_sentence);
	if (!err)
		err = parse_option(&v[RECORDS], number, "records", 1, RECEIVE_RECORDS_MAX,
				   &r->records, ret_sentence);
	if (!err)
		err = parse_option(&v[BYTES], number, "bytes", 1, INT32_MAX, &r->bytes,
				   ret_sentence);
	if (!err)
		err = parse_option(&v[LEASE], number, "lease.ms", 1, INT32_MAX, &r->lease_ms,
				   ret_sentence);
	if (!err && v[HOLDER].text)
		err = parse_name(&v[HOLDER], number, "holder", r->holder, ret_sentence);
	if (v[FORMAT].text)
		format = find_name(&v[FORMAT], formats, ARRAY_CNT(formats));
	if (!err && format == ARRAY_CNT(formats))
		err = refuse(ret_sentence, number,
			     "format takes json, jsonl or batch, not \"%.*s\"", shown(&v[FORMAT]),
			     v[FORMAT].text);
	if (err)
		return err;
	r->format = (enum receive_format)format;
	return v[PARTITIONS].text ? parse_partitions(v[PARTITIONS], number, r, ret_sentence) : 0;
}

int receive_request_parse(const char *text, size_t len, struct receive_request *ret,
			  char *ret_sentence)
{
	struct receive_request request = { .records = 1 };
	struct request_lines lines;
	struct word line, more;
	unsigned number;
	int r;

	request_lines_init(&lines, text, len);
	r = take_line(&lines, &line, ret_sentence);
	if (r <= 0)
		return r ? r
			 : refuse(ret_sentence, 1, "the write is empty; expected " RECEIVE_FORM);
	number = lines.line;
	r = take_line(&lines, &more, ret_sentence);
	if (r > 0)
		r = refuse(ret_sentence, lines.line, "a request must be a single line");
	if (!r)
		r = parse_receive(line, number, &request, ret_sentence);
	if (!r)
		*ret = request;
	return r;
}

void receive_request_fini(struct receive_request *r)
{
	free(r->partitions);
	*r = (struct receive_request){ 0 };
}
