/*
 * The part of the metadata that controls access: users, ACLs and quotas.
 * docs/internals/security.md#permissions has the reasons.
 *
 * Each of them is a *table* with its own file and its own encoding of *changes*. The command
 * METADATA_ACCESS carries a list of *sections*, at most one per table and in the order of tables:
 *
 *   u8 table, u32 length (not 0), changes
 *
 * The command is applied completely or not at all. Each section is checked against the state before
 * the command. A snapshot stores the sections that rebuild the tables from nothing.
 */
#ifndef TOPICFS_METADATA_ACCESS_ACCESS_H
#define TOPICFS_METADATA_ACCESS_ACCESS_H

#include "lib/base/buf.h"
#include "lib/base/sentence.h"
#include "lib/base/word.h"

/* Commands and snapshots store these numbers. The table of removed users has no file. */
enum access_table { ACCESS_USERS, ACCESS_ACLS, ACCESS_QUOTAS, ACCESS_REMOVED, ACCESS_TABLE_CNT };

/* A zeroed struct is empty. */
struct access {
	void *tables[ACCESS_TABLE_CNT]; /* owned; NULL until the table's first change */
	bool is_used;
	/* The tables that the last command has changed, with one bit each. Not in a snapshot. */
	unsigned changed;
	/* The names of the internal topics that have a role (enum topic_role), or NULL. Borrowed
	 * from the metadata. */
	const char *role_topics[2];
};

struct access_table_ops {
	const char *name; /* also that of the table's file in cluster/ */
	/* Fails with -EBADMSG if the bytes are not a list of changes. Any other error rejects the
	 * command, with a message. */
	int (*check)(const struct access *a, struct cursor changes, char ret_message[SENTENCE_MAX]);
	/* Applies checked changes. It stops the process if there is no memory. */
	void (*apply)(struct access *a, struct cursor changes);
	/* Appends the changes that rebuild the table. One state has one encoding. */
	void (*encode)(const struct access *a, struct buf *out);
	/* Appends one line for each change, without secrets. It stops at malformed bytes. */
	void (*describe)(struct cursor changes, struct buf *out);
	/* Accepts NULL. */
	void (*free)(void *table);
};

void access_fini(struct access *a);
/* Returns NULL for an unknown table. */
const struct access_table_ops *access_ops(unsigned table);

/* Appends a section, unless there are no changes. An error in `changes` becomes one of `out`. */
void access_put_section(struct buf *out, enum access_table table, const struct buf *changes);
/* Takes the next section. Returns false at the end, or with an error in the cursor. */
bool access_next_section(struct cursor *c, unsigned *ret_table, struct cursor *ret_changes);
/* Checks only the framing. Fails with -EBADMSG, or with -EPROTONOSUPPORT for an unknown table. */
MUST_CHECK int access_check_framing(const void *sections, size_t len);
/* The framing must be valid. Malformed changes fail with -EINVAL. */
MUST_CHECK int access_check(const struct access *a, const void *sections, size_t len,
			    char ret_message[SENTENCE_MAX]);
void access_apply(struct access *a, const void *sections, size_t len);

/* Appends the sections of a snapshot. Empty tables have none. */
void access_encode(const struct access *a, struct buf *out);
/* Fills an empty state. Fails with -EBADMSG, -EPROTONOSUPPORT or -ENOMEM. */
MUST_CHECK int access_decode(const void *sections, size_t len, struct access *a);
/* Whether any table has ever been changed. */
bool access_is_used(const struct access *a);

#endif
