/*
 * Opens the object store, and checks it once in the background. The result is only reported. A
 * broker must start and accept appends while the store is down.
 */
#include "daemon/broker/broker.h"
#include "daemon/bucket/client.h"
#include "store/tier/key.h"
#include "store/tier/signs.h"
#include "store/tier/snapshot.h"

#include <errno.h>
#include <stdio.h>

static void warn_of_history(struct broker *b, const struct tier_snapshot_name *name)
{
	char text[512], id[TIER_ID_TEXT_LEN + 1];

	tier_id_format(name->incarnation, id);
	snprintf(text, sizeof(text),
		 "%.200s has the backup of another cluster (%s), and this cluster starts a second "
		 "history there; if the data directory was lost, stop the broker and run topicfs "
		 "restore",
		 b->host.bucket->url, id);
	LOG_AT(LOG_WARN, "bucket", 0, "%s", text);
	broker_note(b, -EEXIST, 0, BUCKET_URL_SETTING, text);
}

void broker_bucket_check_history(struct broker *b)
{
	struct buf *keys = &b->bucket_check.data;
	const struct metadata_tiering *tiering;
	const struct metadata *md;
	bool is_new;

	if (b->bucket_check.done || !keys->len || !b->host.ready)
		return;
	md = host_metadata(&b->host);
	tiering = metadata_tiering(md);
	is_new = !tiering->snapshot_cnt && !tiering->ancestor_cnt && !b->follower &&
		 !b->host.options->bootstrap;
	for (size_t pos = 0; is_new && pos < keys->len;) {
		const char *key = (const char *)keys->data + pos;
		struct tier_snapshot_name name;

		pos += strlen(key) + 1;
		/* A history that was removed leaves only a claim. */
		if (tier_snapshot_parse(key, &name) || name.number == TIER_CLAIM_NUMBER ||
		    !memcmp(name.incarnation, metadata_cluster_id(md), 16))
			continue;
		warn_of_history(b, &name);
		break;
	}
	buf_fini(keys);
}

static void on_checked(struct bucket_req *req)
{
	struct broker *b = CONTAINER_OF(req, struct broker, bucket_check);
	char text[BUCKET_TEXT_MAX + sizeof(req->why) + 32];

	req->done = NULL;
	if (!req->err) {
		LOG_AT(LOG_INFO, "bucket", 0, "connected to %s", b->host.bucket->url);
		broker_bucket_check_history(b);
		return;
	}
	buf_fini(&req->data);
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
	if (r)
		return sentence_fail(sentence, r, "cannot open %s", settings.url);
	/* A listing works with read-only credentials. Its first page is enough. */
	b->bucket_check = (struct bucket_req){
		.op = BUCKET_LIST, .key = TIER_SNAPSHOT_PREFIX, .is_probe = true, .done = on_checked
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
