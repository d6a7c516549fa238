#include "gateway/kafka/groups/stored.h"

#include "gateway/client/text.h"
#include "gateway/kafka/groups/subscriber.h"

#include <errno.h>
#include <stdio.h>
#include <sys/random.h>
#include <unistd.h>

/* Kafka's ACL operations, as bits. */
#define OPERATION_READ (1 << 3)
#define OPERATIONS_OF_READER (1 << 8 | 1 << 10) /* DESCRIBE, DESCRIBE_CONFIGS */
#define OPERATIONS_OF_OWNER (1 << 6 | 1 << 11)	/* DELETE, ALTER_CONFIGS */

void in_group(struct call *q, struct group_ref *ret)
{
	ret->id = in_text(q);
	if (!group_name_of(ret->id, ret->name))
		*ret->name = '\0';
}

void member_id_make(struct call *q, char ret[MEMBER_ID_LEN])
{
	uint64_t random_bits[2] = { 0 };

	if (getrandom(random_bits, sizeof(random_bits), 0) != sizeof(random_bits))
		q->in.err = -EIO;
	snprintf(ret, MEMBER_ID_LEN, "%.*s-%016llx%016llx", (int)MIN(q->client_id.len, 200U),
		 q->client_id.text ? q->client_id.text : "", (unsigned long long)random_bits[0],
		 (unsigned long long)random_bits[1]);
}

/* The file is also missing if nothing is mounted, or if the coordinator is an older broker. Taking
 * that for a group without offsets would make its consumers reset their positions. */
static bool is_missing(const struct mount *m, const char *group)
{
	struct refusal r = { 0 };

	return !mount_permits(m, F_OK, &r, "groups/%s", group) && r.err == ENOENT &&
	       mount_answers(m, &r);
}

int stored_read(const struct call *q, const char *group, const char *file, struct stored *ret)
{
	const struct mount *m = &client_of(q)->kafka->mount;
	struct refusal r = { 0 };

	*ret = (struct stored){ 0 };
	if (mount_read(m, &ret->text, &r, "groups/%s/%s", group, file) &&
	    !report_decode(ret->text.data, ret->text.len, &ret->report))
		return ERROR_NONE;
	report_fini(&ret->report);
	return r.err == ENOENT && is_missing(m, group) ? ERROR_GROUP_ID_NOT_FOUND
						       : error_of_group(r.err);
}

void stored_fini(struct stored *s)
{
	report_fini(&s->report);
	buf_fini(&s->text);
}

static int write_change(const struct mount *m, const char *group, const struct buf *change)
{
	struct refusal r = { 0 };

	if (buf_err(change))
		return ENOMEM;
	if (mount_write(m, change, &r, "groups/%s/" GROUP_FILE_OFFSETS, group))
		return 0;
	return r.err ? r.err : ENOTCONN;
}

int stored_authorize_deletion(const struct call *q, const char *group)
{
	struct buf nothing = { 0 };
	int err;

	if (!client_of(q)->user)
		return ERROR_NONE;
	buf_put_u8(&nothing, GROUP_CHANGE_DELETE);
	err = write_change(&client_of(q)->kafka->mount, group, &nothing);
	buf_fini(&nothing);
	return err == EACCES || err == EPERM ? ERROR_GROUP_AUTHORIZATION_FAILED : ERROR_NONE;
}

int stored_deletion_error(const struct call *q, struct word topic, int error)
{
	struct refusal r = { 0 };
	char name[TOPIC_TEXT_LEN];

	if (!client_of(q)->user || !topic_name_of(topic, name) ||
	    mount_permits(&client_of(q)->kafka->mount, R_OK, &r, "topics/%s/0", name))
		return error;
	return r.err == EACCES ? ERROR_TOPIC_AUTHORIZATION_FAILED : error;
}

static bool is_bucket_mount(const struct mount *m)
{
	struct refusal r = { 0 };
	struct buf text = { 0 };
	struct word line;
	size_t pos = 0;
	bool ret = mount_read(m, &text, &r, "cluster/controller") &&
		   text_line(&text, &pos, &line) && text_value(line, "snapshot").len;

	buf_fini(&text);
	return ret;
}

bool stored_create(const struct mount *m, const char *group, struct refusal *r)
{
	if (mount_mkdir(m, r, "groups/%s", group))
		return true;
	if (r->err == EROFS && is_bucket_mount(m))
		r->err = EPERM;
	return false;
}

int stored_change(const struct call *q, const struct group_ref *g, const struct buf *change)
{
	const struct mount *m = &client_of(q)->kafka->mount;
	int err = write_change(m, g->name, change);
	struct refusal r = { 0 };

	if (err != ENOENT || *change->data != GROUP_CHANGE_COMMIT)
		return err;
	if (stored_create(m, g->name, &r))
		stored_label(q, g, false, word_of(""));
	else if (r.err != EEXIST)
		return r.err ? r.err : ENOTCONN;
	return write_change(m, g->name, change);
}

void stored_label(const struct call *q, const struct group_ref *g, bool is_consumer,
		  struct word protocol_type)
{
	struct group_label label = { .is_consumer = is_consumer, .protocol_type = protocol_type };
	struct buf change = { 0 };

	if (!word_is(g->id, g->name))
		label.id = g->id;
	buf_put_u8(&change, GROUP_CHANGE_LABEL);
	group_label_put(&label, &change);
	write_change(&client_of(q)->kafka->mount, g->name, &change);
	buf_fini(&change);
}

bool stored_is_consumer(const struct call *q, const char *group, const struct report *r)
{
	/* There are no labels until a cluster is upgraded. */
	return !r->head.exclusive.len &&
	       (r->label.is_consumer ||
		(r->member_cnt && subscribers_has_group(client_of(q)->kafka->subscribers, group)));
}

bool stored_wants_operations(const struct call *q, int32_t cnt)
{
	struct call ahead = *q;

	for (; cnt > 0 && !ahead.in.err; cnt--)
		in_text(&ahead);
	return in_i8(&ahead);
}

int32_t stored_operations(const struct call *q, const char *group, bool is_wanted)
{
	const struct mount *m = &client_of(q)->kafka->mount;
	int32_t operations = OPERATIONS_OF_READER;
	struct refusal r = { 0 };

	if (!is_wanted)
		return INT32_MIN;
	/* Anyone may create a missing group. */
	if (mount_permits(m, W_OK, &r, "groups/%s/commit", group) || r.err == ENOENT)
		operations |= OPERATION_READ;
	if (mount_permits(m, W_OK, &r, "groups/%s/config", group) || r.err == ENOENT)
		operations |= OPERATIONS_OF_OWNER;
	return operations;
}
