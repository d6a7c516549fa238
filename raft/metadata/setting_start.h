/* Checks the start of a line of settings; see lib/base/line_start.h. */
#ifndef TOPICFS_METADATA_SETTING_START_H
#define TOPICFS_METADATA_SETTING_START_H

#include "lib/base/line_start.h"
#include "raft/metadata/setting.h"

/* Adds the words that complete the names and values of these settings. */
void setting_start_add(struct line_grammar *g, const struct setting *table, size_t cnt);
/* line_start_check() for setting_changes_parse(). */
MUST_CHECK int setting_start_check(const struct setting_rules *rules, struct word start,
				   char ret_message[SENTENCE_MAX]);

#endif
