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

#endif
