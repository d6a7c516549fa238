/*
 * Decides whether compressed records are *portable*, which means that every Kafka client
 * decompresses them to the same bytes. The libraries accept more than that, and each accepts
 * something else. For zstd, the verdict of libzstd is enough, as it is in Kafka.
 * See docs/internals/kafka.md.
 */
#ifndef TOPICFS_RECORD_FRAMING_H
#define TOPICFS_RECORD_FRAMING_H

#include "lib/base/word.h"
#include "lib/record/record_wire.h"

/* Any input is safe, but the result is valid only if codec_unpack() accepts all of the data. */
bool framing_is_portable(enum wire_compression kind, struct word data);

#endif
