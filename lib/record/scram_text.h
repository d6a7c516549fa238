/* The fields of SCRAM's messages (RFC 5802), for its client and its server. */
#ifndef TOPICFS_RECORD_SCRAM_TEXT_H
#define TOPICFS_RECORD_SCRAM_TEXT_H

#include "lib/base/buf.h"
#include "lib/base/word.h"

/* The value of KEY=VALUE. It is empty if the field has another key. */
struct word scram_value_of(struct word field, char key);

#endif
