/*
 * `erase TOPIC KEY` in cluster/control. It appends a tombstone, waits until that is durable, and
 * then commits the erasure of the key's earlier records. The tombstone comes first because its
 * offset says which records those are. A mirror uses the tombstone of its source. The key's dead
 * letters come last (letter_erasure.h). No message or log line has the key.
 */
#include "daemon/broker/control.h"

#include "daemon/broker/letter_erasure.h"
#include "lib/base/hash.h"
#include "lib/base/log.h"
#include "lib/record/key_path.h"
#include "replication/keys/part_keys.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define USAGE                                                                                      \
	"usage: erase TOPIC KEY, as the only line in its write; "                                  \
	"spell a key with a space as in %%a%%20b"

/* A request that waits for its tombstone or its command. It has a reference to the topic. */
struct pending_erase {
	struct list link; /* broker.trims */
	struct broker *b;
	struct be_partition *part;
	struct part_appended tombstone;
	struct erased_key key;
	uint32_t uid;
	struct completion stored, committed, *token;
	size_t key_len;
	char key_text[];
};

static bool is_space(char c)
{
	return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static struct word take_word(struct word *rest)
{
	struct word w;

	for (; rest->len && is_space(*rest->text); rest->len--)
		rest->text++;
	for (w = (struct word){ rest->text, 0 }; rest->len && !is_space(*rest->text); rest->len--) {
		rest->text++;
		w.len++;
	}
	return w;
}

bool control_is_erase(struct word text)
{
	return word_is(take_word(&text), "erase");
}

static struct metadata_cmd command_of(const struct pending_erase *e)
{
	struct metadata_cmd cmd = { .kind = METADATA_ERASE,
				    .actor = metadata_actor_of(e->uid),
				    .partition = e->part->number,
				    .erasure = { .action = ERASURE_BEGIN, .key = e->key } };

	memcpy(cmd.topic_id, e->part->topic->id, sizeof(cmd.topic_id));
	return cmd;
}

static int commit(struct pending_erase *e, struct be_why *why)
{
	struct be_partition *p = e->part;
	struct metadata_cmd cmd;
	int r;

	if (p->topic->deleted)
		return why_fail(why, -ENOENT, "the topic no longer exists");
	if ((e->tombstone.is_provisional &&
	     (!part_is_replicated(p) || !part_answer(p, e->tombstone.ticket, &e->tombstone))) ||
	    e->tombstone.offset < 0)
		return why_fail(
			why, -EHOSTUNREACH,
			"the tombstone is stored, but its offset is unknown: repeat the erase");
	e->key.end = e->tombstone.offset;
	/* A leader accepts an append only from a broker that knows its epoch. */
	e->key.epoch = part_is_replicated(p) ? part_leader_epoch(p) : part_epoch(p);
	cmd = command_of(e);
	r = broker_propose(e->b, &cmd, &e->committed, why);
	if (r == -EINPROGRESS)
		LOG_AT(LOG_INFO, p->topic->name, 0,
		       "user %u is erasing the key of the tombstone at offset %lld of partition %u",
		       e->uid, (long long)e->key.end, p->number);
	return r;
}

static int erase_letters(const struct pending_erase *e)
{
	return letter_erasure_begin(e->b, e->part->topic, (struct word){ e->key_text, e->key_len },
				    e->key.end, e->uid, e->token);
}

static void on_committed(struct completion *committed, int err, const struct be_why *why)
{
	struct pending_erase *e = CONTAINER_OF(committed, struct pending_erase, committed);

	err = err ?: erase_letters(e);
	if (err != -EINPROGRESS)
		complete(e->token, err, why);
	host_topic_unref(&e->b->host, e->part->topic);
	list_remove(&e->link);
	free(e);
}

static void on_stored(struct completion *stored, int err, const struct be_why *reason)
{
	struct pending_erase *e = CONTAINER_OF(stored, struct pending_erase, stored);
	struct be_why why = reason && err ? *reason : (struct be_why){};

	err = err ?: commit(e, &why);
	if (err != -EINPROGRESS)
		on_committed(&e->committed, err, &why);
}

/* An earlier tombstone would leave the later values, so it must be the key's newest record. */
static int find_tombstone(struct read_ctx *rc, struct pending_erase *e, struct record_key key,
			  struct be_why *why)
{
	const struct batch *last;
	int r = part_open(rc, e->part, why);

	if (r)
		return r;
	r = part_key_last(rc, e->part, key, &last);
	if (r == PART_AT_END || (!r && last->recs->value_len != RECORD_NULL))
		return why_fail(why, -EBUSY,
				"the key's newest record in this mirror is not a tombstone: erase "
				"or delete the key in the source, and repeat this after the copy");
	if (r)
		return r == -EAGAIN ? r : why_fail(why, r, "%s", part_error(e->part, r));
	e->tombstone.offset = last->recs->offset;
	return 0;
}

static int get_tombstone(struct read_ctx *rc, struct pending_erase *e, const uint8_t *key,
			 size_t len, struct be_why *why)
{
	const struct record rec = { .key = key,
				    .key_len = (uint32_t)len,
				    .value_len = RECORD_NULL,
				    .timestamp_ms = RECORD_NO_TIMESTAMP };
	struct metadata_cmd cmd = command_of(e);
	struct be_partition *p = e->part;
	int r = broker_check(&e->b->host, &cmd, why->text);

	if (!r && !p->topic->has_key_index)
		return why_fail(why, -EOPNOTSUPP,
				"only a topic with key.index=true can erase a key");
	if (!r && p->topic->has_stray_key)
		return why_fail(why, -EOPNOTSUPP, "%s", part_error(p, -EOPNOTSUPP));
	r = r ?: disk_random(e->b->host.disk, &e->key.seed, sizeof(e->key.seed));
	if (r)
		return r;
	erased_key_identify(&e->key, key, len);
	if (p->is_mirror)
		return find_tombstone(rc, e, (struct record_key){ key, rec.key_len }, why);
	r = part_is_remote(p) ? 0 : part_open(rc, p, why);
	if (!r && part_delays_appends(rc, p->topic, p))
		return -EAGAIN;
	return r ?: part_append(p, PART_RECORDS(&rec, 1), NULL, NULL, &e->tombstone, why)
			    ?: part_wait(p, PART_STABLE, &e->stored);
}

static int erase(struct read_ctx *rc, struct broker *b, uint32_t uid, struct be_partition *p,
		 const uint8_t *key, size_t len, struct completion *token, struct be_why *why)
{
	struct pending_erase *e = malloc(sizeof(*e) + len);
	int r;

	if (!e)
		return -ENOMEM;
	*e = (struct pending_erase){ .b = b,
				     .part = p,
				     .uid = uid,
				     .stored.done = on_stored,
				     .committed.done = on_committed,
				     .token = token,
				     .key_len = len };
	memcpy(e->key_text, key, len);
	r = get_tombstone(rc, e, key, len, why) ?: commit(e, why);
	if (r == -EINPROGRESS) {
		p->topic->refs++;
		list_put(&b->trims, &e->link);
		return r;
	}
	r = r ?: erase_letters(e);
	free(e);
	return r;
}

int control_erase(struct read_ctx *rc, struct broker *b, const struct be_caller *caller,
		  struct word text, struct completion *token, struct be_why *why)
{
	const struct word verb = take_word(&text), topic = take_word(&text);
	const struct word path = take_word(&text);
	char name[TOPIC_NAME_MAX + 1], spelling[KEY_PATH_MAX + 1];
	uint8_t key[KEY_PATH_KEY_MAX];
	const size_t len = (size_t)(path.text + path.len - verb.text);
	struct be_topic *t;
	size_t key_len;
	int r;

	if (!path.len || take_word(&text).len || memchr(verb.text, '\n', len) ||
	    memchr(verb.text, 0, len))
		return why_fail(why, -EINVAL, USAGE);
	snprintf(name, sizeof(name), "%.*s", (int)MIN(topic.len, sizeof(name)), topic.text);
	t = topic.len < sizeof(name) ? host_topic_find(&b->host, name) : NULL;
	/* The words may have been swapped, so the message does not repeat this one either. */
	if (!t)
		return why_fail(why, -ENOENT, "no such topic");
	if (host_check_caller(&b->host, caller, ACL_OBJECT(ACL_TOPIC, t), ACL_DELETE, MAY_OWN, why))
		return -EACCES;
	snprintf(spelling, sizeof(spelling), "%.*s", (int)MIN(path.len, sizeof(spelling)),
		 path.text);
	r = path.len < sizeof(spelling) ? key_path_get(spelling, key, &key_len) : -ENAMETOOLONG;
	if (r == -ENAMETOOLONG)
		return why_fail(why, r, "the key exceeds %u bytes", KEY_PATH_KEY_MAX);
	if (r)
		return why_fail(why, -EINVAL, USAGE);
	return erase(rc, b, caller->uid, t->parts[hash_partition(key, key_len, t->part_cnt)], key,
		     key_len, token, why);
}
