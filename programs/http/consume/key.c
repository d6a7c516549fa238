/*
 * The endpoints below /api/v1/topics/T/keys/KEY/. Reading and publishing use the topic's handlers,
 * which q->key restricts to one key.
 */
#include "programs/http/consume/key.h"

#include "lib/base/name.h"
#include "lib/record/json_text.h"
#include "lib/record/key_path.h"
#include "programs/http/calls.h"
#include "programs/http/message.h"

#include <errno.h>
#include <microhttpd.h>
#include <unistd.h>

#define BYTES_TYPE "application/octet-stream"

/* `out` is empty, and has room for the text and a NUL. Returns false if an escape is invalid. */
static bool unescape(struct word text, struct buf *out)
{
	size_t escape_cnt = 0;

	for (size_t i = 0; i < text.len; i++)
		escape_cnt += text.text[i] == '%';
	buf_put(out, text.text, text.len);
	buf_put_u8(out, 0);
	out->len = MHD_http_unescape((char *)out->data);
	return out->len + 2 * escape_cnt == text.len;
}

static bool parse_key(struct request *q, struct request_key *k)
{
	if (buf_reserve(&k->bytes, q->key_text.len + 1))
		return refuse(&q->refusal, ENOMEM, "not enough memory for the key");
	if (!unescape(q->key_text, &k->bytes))
		return refuse_http(&q->refusal, 400,
				   "the key has an invalid escape; write a percent sign as %%25");
	if (k->bytes.len > KEY_PATH_KEY_MAX)
		return refuse(&q->refusal, ENAMETOOLONG, "a key in a URL is limited to %u bytes",
			      KEY_PATH_KEY_MAX);
	buf_printf(&k->dir, "%s/keys/", q->name);
	key_path_put(&k->dir, k->bytes.data, k->bytes.len);
	buf_put_u8(&k->dir, 0);
	if (k->dir.len > KEY_DIR_LEN_MAX)
		return refuse(&q->refusal, ENAMETOOLONG, "the key is too long after escaping");
	k->is_base64 = !json_text_put(&k->json, k->bytes.data, k->bytes.len);
	if (k->is_base64)
		json_text_put_base64(&k->json, k->bytes.data, k->bytes.len);
	return (!buf_err(&k->dir) && !buf_err(&k->json)) ||
	       refuse(&q->refusal, ENOMEM, "not enough memory for the key");
}

void key_explain_refusal(struct request *q)
{
	if (q->refusal.err == EOPNOTSUPP)
		refuse(&q->refusal, EOPNOTSUPP, "topic \"%s\" does not have key.index=true",
		       q->name);
}

static bool call_with_key(struct request *q, struct answer *a,
			  bool (*call)(struct request *q, struct answer *a))
{
	struct request_key k = { 0 };
	bool good;

	q->key = &k;
	good = parse_key(q, &k) && call(q, a);
	q->key = NULL;
	if (!good)
		key_explain_refusal(q);
	buf_fini(&k.bytes);
	buf_fini(&k.dir);
	buf_fini(&k.json);
	return good;
}

static bool has_index(struct request *q)
{
	return mount_permits(&q->http->mount, F_OK, &q->refusal, "topics/%s/keys", q->name);
}

/* Returns false. */
static bool explain_absence(struct request *q)
{
	if (q->refusal.err == ENOENT && has_index(q))
		refuse(&q->refusal, ENOENT, "the key has no value");
	return false;
}

static bool get_message(struct request *q, struct answer *a)
{
	struct buf line = { 0 };
	struct place place;
	bool good = mount_read(&q->http->mount, &line, &q->refusal, "topics/%s/value.json%s",
			       request_dir(q), q->is_decoded ? "l" : "");

	if (good && (!line.len || !message_put_given((const char *)line.data, line.len - 1,
						     q->is_decoded, &a->body, &place)))
		good = refuse_http(&q->refusal, 500, "the mount returned a malformed record");
	buf_put_u8(&a->body, '\n');
	buf_fini(&line);
	return good;
}

static bool get_value(struct request *q, struct answer *a)
{
	const char *accept = request_header(q, "Accept");

	if (!request_flag(q, "decode", &q->is_decoded))
		return false;
	if (!accept || strcmp(accept, BYTES_TYPE) != 0)
		return get_message(q, a) || explain_absence(q);
	if (q->is_decoded)
		return refuse_http(&q->refusal, 400, "decode cannot be combined with " BYTES_TYPE);
	a->type = BYTES_TYPE;
	return mount_read(&q->http->mount, &a->body, &q->refusal, "topics/%s/value.msg",
			  request_dir(q)) ||
	       explain_absence(q);
}

/* A broker of 0.5.0 stores no empty file, so an empty value needs the newline that `value` drops.
 */
/* A client that sends a condition relies on it. */
static bool check_unconditional(struct request *q)
{
	if (!request_header(q, "If-Match") && !request_header(q, "If-None-Match"))
		return true;
	return refuse_http(&q->refusal, 400,
			   "If-Match and If-None-Match are not supported; "
			   "POST to the key's messages with expected_offset");
}

static bool put_value(struct request *q, struct answer *a)
{
	const struct buf newline = { .data = (uint8_t *)"\n", .len = 1 };

	a->status = 204;
	if (mount_make(&q->http->mount, q->body.len ? &q->body : &newline, &q->refusal,
		       "topics/%s/value%s", request_dir(q), q->body.len ? ".msg" : ""))
		return true;
	topic_classify_error(q);
	return false;
}

static bool delete_value(struct request *q, struct answer *a)
{
	a->status = 204;
	if (mount_unlink(&q->http->mount, &q->refusal, "topics/%s/value", request_dir(q)))
		return true;
	topic_classify_error(q);
	return explain_absence(q);
}

static bool erase(struct request *q, struct answer *a)
{
	struct buf line = {};
	bool good;

	/* The name becomes a word of a command. */
	if (topic_name_check(q->name))
		return refuse_http(&q->refusal, 400, "invalid topic name");
	buf_printf(&line, "erase %s %%", q->name);
	for (size_t i = 0; i < q->key->bytes.len; i++)
		buf_printf(&line, "%%%02X", q->key->bytes.data[i]);
	buf_put_u8(&line, '\n');
	good = buf_err(&line) ? refuse(&q->refusal, ENOMEM, "not enough memory for the key")
			      : mount_write(&q->http->mount, &line, &q->refusal, "cluster/control");
	buf_fini(&line);
	a->status = 204;
	return good;
}

/* Unconditional writes of different keys are combined, in a file that needs no index. */
static bool publish(struct request *q, struct answer *a)
{
	return has_index(q) && call_publish(q, a);
}

bool call_key_value(struct request *q, struct answer *a)
{
	return call_with_key(q, a, get_value);
}

bool call_key_put(struct request *q, struct answer *a)
{
	return check_unconditional(q) && call_with_key(q, a, put_value);
}

bool call_key_delete(struct request *q, struct answer *a)
{
	return check_unconditional(q) && call_with_key(q, a, delete_value);
}

bool call_key_erase(struct request *q, struct answer *a)
{
	return call_with_key(q, a, erase);
}

bool call_key_consume(struct request *q, struct answer *a)
{
	return call_with_key(q, a, call_consume);
}

bool call_key_publish(struct request *q, struct answer *a)
{
	return call_with_key(q, a, publish);
}
