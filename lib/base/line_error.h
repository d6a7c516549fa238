/*
 * The prefix of the error message for a rejected line:
 *
 *	LINE_ERROR_AT [LINE_ERROR_MORE] [LINE_ERROR_STORED] ": " reason
 *
 * The mount prints it and the gateways parse it, so both use these formats.
 */
#ifndef TOPICFS_BASE_LINE_ERROR_H
#define TOPICFS_BASE_LINE_ERROR_H

#define LINE_ERROR_AT "line %llu written here"
#define LINE_ERROR_MORE " and %llu more of this write"
#define LINE_ERROR_STORED " (records stored before: %llu, up to line %llu)"
/* This comes first if the writer has continued after the rejection, as it does with a long line. */
#define LINE_ERROR_REOPEN                                                                          \
	"only a file with O_APPEND continues after a rejected line, so correct the line and "      \
	"reopen the file"

#endif
