/* Transactions are not served on the socket yet. Their requests close the connection. */
#include "daemon/kafka/transact.h"

#include <errno.h>

void transact_produce(struct request *r)
{
	r->q.in.err = -EOPNOTSUPP;
}

void transact_init_producer_id(struct request *r)
{
	transact_produce(r);
}

void transact_add_partitions(struct request *r)
{
	transact_produce(r);
}

void transact_add_offsets(struct request *r)
{
	transact_produce(r);
}

void transact_end(struct request *r)
{
	transact_produce(r);
}

void transact_commit_offsets(struct request *r)
{
	transact_produce(r);
}
