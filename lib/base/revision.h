/*
 * A write of settings, users, ACLs, quotas or reassignments can end with the line
 * "# if revision=N". It then fails with ESTALE unless N is still the index of the last command in
 * the metadata log, which cluster/controller shows. A client can so check any state before it
 * changes that state, without a race.
 */
#ifndef TOPICFS_BASE_REVISION_H
#define TOPICFS_BASE_REVISION_H

#include "lib/base/word_parse.h"

#include <string.h>

#define REVISION_PREFIX "# if revision="
#define REVISION_STALE_TEXT "the cluster has changed since that revision; read its state again"

/* Removes the line from the text, and returns N. Returns 0 if there is no such line, and a revision
 * that never exists if N is invalid. */
static inline uint64_t revision_take(struct word *text)
{
	const struct word all = word_trim(*text, WORD_SPACES);
	const char *before = all.len ? memrchr(all.text, '\n', all.len) : NULL;
	const char *begin = before ? before + 1 : all.text;
	struct word line = { begin, all.len - (size_t)(begin - all.text) };
	uint64_t revision = 0;

	if (!word_take_prefix(&line, REVISION_PREFIX))
		return 0;
	text->len = (size_t)(begin - text->text);
	return word_parse_uint(line, INT64_MAX, &revision) || !revision ? UINT64_MAX : revision;
}

#endif
