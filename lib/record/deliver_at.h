/* The header with which a record tells queues when to deliver it. */
#ifndef TOPICFS_RECORD_DELIVER_AT_H
#define TOPICFS_RECORD_DELIVER_AT_H

#include "lib/record/json_time.h"
#include "lib/record/record.h"

#define DELIVER_AT "deliver-at"

/* Returns the record's time, or 0. ret_why is "" unless the time is invalid. Such a record is due
 * at once. Holding it back would hide it forever, and rejecting it would let a faulty producer
 * flood the dead letters. */
int64_t deliver_at_ms(const struct record *rec, char ret_why[JSON_TIME_WHY_LEN]);

#endif
