/* Starts the writeback of a file that is being appended to. Nothing is durable afterwards. */
#ifndef TOPICFS_IO_WRITEBACK_H
#define TOPICFS_IO_WRITEBACK_H

#include "lib/base/assert.h"

#include <stdint.h>

/* Covers the whole file; the bytes before pos are probably clean. It may wait for the device. An
 * error is a lost write, which a later sync need not report again. A paced writeback is slower,
 * and leaves the device to other writes. */
MUST_CHECK int writeback_start(int fd, uint64_t pos, bool is_paced);

#endif
