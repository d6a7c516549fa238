/*
 * Opens the object store, and checks it once in the background. The result is only reported. A
 * broker must start and accept appends while the store is down.
 */
#include "bucket/client/client.h"
#include "daemon/broker/broker.h"

#include <stdio.h>

static void on_checked(struct bucket_req *req)
{
	struct broker *b = CONTAINER_OF(req, struct broker, bucket_check);
	char text[BUCKET_TEXT_MAX + sizeof(req->why) + 32];

	req->done = NULL;
	if (!req->err) {
		LOG_AT(LOG_INFO, "bucket", 0, "connected to %s", b->host.bucket->url);
		return;
	}
	snprintf(text, sizeof(text), "cannot use %s: %s", b->host.bucket->url, req->why);
	LOG_AT(LOG_WARN, "bucket", req->err, "%s", text);
	broker_note(b, req->err, 0, BUCKET_URL_SETTING, text);
}

int broker_bucket_open(struct broker *b, char *sentence)
{
	struct bucket_settings settings;
	int r;

	config_bucket(&b->host.options->config, &settings);
	if (!*settings.url)
		return 0;
	r = bucket_open(&settings, &b->host.bucket);
	if (r) {
		sentence_refuse(sentence, "cannot open %s", settings.url);
		return r;
	}
	/* A listing works with read-only credentials, and this one matches no object. */
	b->bucket_check = (struct bucket_req){
		.op = BUCKET_LIST, .key = "startup-check", .is_probe = true, .done = on_checked
	};
	bucket_submit(b->host.bucket, &b->bucket_check);
	return 0;
}

void broker_bucket_close(struct broker *b)
{
	if (b->bucket_check.done)
		bucket_cancel(b->host.bucket, &b->bucket_check);
	buf_fini(&b->bucket_check.data);
	bucket_close(b->host.bucket);
	b->host.bucket = NULL;
}
