/*
 * Intrusive doubly linked list with a sentinel head. A node that is in no list points at itself.
 */
#ifndef TOPICFS_BASE_LIST_H
#define TOPICFS_BASE_LIST_H

#include <stddef.h>

struct list {
	struct list *prev, *next;
};

static inline void list_init(struct list *l)
{
	l->prev = l->next = l;
}

static inline bool list_is_empty(const struct list *l)
{
	return l->next == l;
}

/* Puts node at the end of head's list. */
static inline void list_put(struct list *head, struct list *node)
{
	node->prev = head->prev;
	node->next = head;
	head->prev->next = node;
	head->prev = node;
}

/* Takes node out of whatever list it is in; harmless where it is in none. */
static inline void list_remove(struct list *node)
{
	node->prev->next = node->next;
	node->next->prev = node->prev;
	list_init(node);
}

/* Moves node from the list that it is in, if any, to the end of head's list. */
static inline void list_move(struct list *head, struct list *node)
{
	list_remove(node);
	list_put(head, node);
}

/* Adds the node to the list or removes it. A node that is in the list keeps its place. */
static inline void list_set(struct list *head, struct list *node, bool is_in)
{
	if (!is_in)
		list_remove(node);
	else if (list_is_empty(node))
		list_put(head, node);
}

/* Moves all nodes of `from` to the end of `head`. */
static inline void list_put_all(struct list *head, struct list *from)
{
	if (list_is_empty(from))
		return;
	from->next->prev = head->prev;
	from->prev->next = head;
	head->prev->next = from->next;
	head->prev = from->prev;
	list_init(from);
}

#define LIST_ENTRY(ptr, type, member) ((type *)((char *)(ptr) - offsetof(type, member)))
#define LIST_FOREACH(pos, head)                                                                    \
	for (struct list *pos = (head)->next; pos != (head); pos = pos->next)
/* The body may remove pos. */
#define LIST_FOREACH_SAFE(pos, tmp, head)                                                          \
	for (struct list *pos = (head)->next, *tmp = pos->next; pos != (head);                     \
	     pos = tmp, tmp = pos->next)

/* The entry after `node`, or NULL at the end. Each entry has its node at byte `node_pos`. */
static inline void *list_entry_after(const struct list *head, const struct list *node,
				     size_t node_pos)
{
	return node->next == head ? NULL : (char *)node->next - node_pos;
}

/* Declares `type *entry` and visits each entry. The body must not remove the current one. */
// NOLINTBEGIN(bugprone-macro-parentheses): `entry` is declared here.
#define LIST_FOREACH_ENTRY(type, entry, head, member)                                              \
	for (type *entry = list_entry_after(head, head, offsetof(type, member)); entry;            \
	     entry = list_entry_after(head, &entry->member, offsetof(type, member)))
// NOLINTEND(bugprone-macro-parentheses)

#endif
