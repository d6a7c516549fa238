/* The limits on the state of groups and transactions: its memory, and the rate of its writes. */
#include "daemon/core/host.h"

#include <errno.h>
#include <stdio.h>

void host_set_state(struct host *host, struct state_charge *c, uint32_t uid, uint64_t bytes)
{
	if (c->uid == uid && c->bytes == bytes)
		return;
	memory_release(&host->memory, MEMORY_STATE, c->uid, c->bytes);
	memory_charge(&host->memory, MEMORY_STATE, uid, bytes);
	*c = (struct state_charge){ uid, bytes };
}

int host_refuse_state(struct host *host, uint32_t uid, const char *path, struct be_why *why)
{
	snprintf(why->text, sizeof(why->text),
		 "the coordinator has no memory left for the groups, transactions and resumable "
		 "producers of uid %u: delete some, purge them from the trash, or raise "
		 "memory.budget.bytes",
		 uid);
	host->memory.refusals++;
	LOG_AT(LOG_WARN, path, -ENOMEM, "%s", why->text);
	host->ops->note(host, -ENOMEM, uid, path, why->text);
	return -ENOMEM;
}

int host_check_state(struct host *host, uint32_t uid, uint64_t more, const char *path,
		     struct be_why *why)
{
	if (!more || memory_may_grow(&host->memory, uid, more))
		return 0;
	return host_refuse_state(host, uid, path, why);
}

struct allowance host_state_allowance(const struct host *host, uint32_t uid)
{
	return (struct allowance){
		.rate = host->limiter.is_stopped ? 0
						 : (uint64_t)host->options->config.state_byte_rate,
		.uid = uid,
		.generation = host->limiter.generation,
		.key = QUOTA_STATE
	};
}
