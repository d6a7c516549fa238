/* The file cluster/quotas, and the connection between the table and the limiter. */
#include "daemon/access/quota_file.h"

#include "daemon/coordinators/transactions/transactions.h"
#include "lib/base/word_parse.h"
#include "raft/metadata/access/user_change.h"

#include <errno.h>
#include <stdio.h>

int quota_check_user(const struct quota *q, char ret_message[SENTENCE_MAX])
{
	const struct word user = q->entity[QUOTA_USER].name;
	const char *fault;
	uint64_t uid;

	if (!q->set || q->entity[QUOTA_USER].scope != QUOTA_NAMED ||
	    !word_parse_uint(user, UINT32_MAX - 1, &uid))
		return 0;
	fault = access_user_name_fault(user);
	if (fault && word_starts_with(user, "User:"))
		fault = "omit the prefix User:, which only ACLs have";
	return fault ? sentence_refuse(ret_message, "no user can have this name: %s", fault) : 0;
}

void quota_add_change(struct access_draft *d, const struct quota *q)
{
	struct word user = q->entity[QUOTA_USER].name;
	char name[QUOTA_NAME_MAX + 1];

	quota_put_change(&d->changes[ACCESS_QUOTAS], q);
	if (!q->set || !user.len)
		return;
	snprintf(name, sizeof(name), "%.*s", (int)user.len, user.text);
	access_adopt_account(d, name);
}

static int parse(struct access_draft *d, struct word line, bool is_removal,
		 char ret_message[SENTENCE_MAX])
{
	char names[QUOTA_DIMENSION_CNT][QUOTA_NAME_MAX];
	const struct quota *old;
	struct quota q;

	if (quota_parse(line, is_removal, names, &q, ret_message))
		return -EINVAL;
	old = quotas_find(host_access(d->host), q.entity);
	/* An older release may have stored such a name, and the file can be written back. */
	if (!old && !d->is_trial && quota_check_user(&q, ret_message))
		return -EINVAL;
	/* A mistyped removal must not look like a lifted limit. */
	if (is_removal && (!old || (q.removed != QUOTA_ALL_KEYS && q.removed & ~old->set)))
		return sentence_fail(ret_message, -ENOENT, "there is no such quota");
	quota_add_change(d, &q);
	return 0;
}

static void print(const struct access *a, struct buf *out)
{
	const struct quota *q;

	for (uint32_t i = 0; (q = quotas_at(a, i)); i++)
		quota_print(q, out);
}

const struct access_file quota_file = {
	.parse = parse,
	.print = print,
	.words =
		"x|1|1e9|remove|user=x|client-id=x|producer_byte_rate=1|consumer_byte_rate=1|"
		"connections=1|partitions=1|transaction_bytes=1|groups=1|subjects=1|schema_bytes=1",
	.endings = "| user=x| producer_byte_rate=1",
};

/* ---- The limiter ---- */

static struct quota_limit find_limit(void *ctx, uint32_t uid, struct word client_id,
				     enum quota_key key)
{
	return quotas_limit(host_access(ctx), uid, client_id, key);
}

void quota_refresh(struct host *host)
{
	host->limiter.find = find_limit;
	host->limiter.ctx = host;
	limiter_reset(&host->limiter, quotas_at(host_access(host), 0));
}

uint64_t be_quota_used(struct host *host, uint32_t uid, enum quota_key key)
{
	switch (key) {
	case QUOTA_CONNECTIONS:
		return tally_get(&host->limiter.connections, uid);
	case QUOTA_PARTITIONS:
		return metadata_owned_partition_cnt(host_metadata(host), uid);
	case QUOTA_TRANSACTION_BYTES:
		return transactions_user_bytes(host->transactions, uid);
	case QUOTA_GROUPS:
		return metadata_owned(host_metadata(host), uid, OWNED_GROUPS);
	case QUOTA_SUBJECTS:
		return metadata_owned(host_metadata(host), uid, OWNED_SUBJECTS);
	case QUOTA_SCHEMA_BYTES:
		return metadata_owned(host_metadata(host), uid, OWNED_SCHEMA_BYTES);
	case QUOTA_PRODUCE:
	case QUOTA_CONSUME:
	case QUOTA_KEY_CNT:
		break;
	}
	return 0;
}
