#include "lib/base/time/timer.h"

#include <stddef.h>

static void attach(struct timer **link, struct timer *t)
{
	*link = t;
	if (t)
		t->link = link;
}

/* Joins two heaps and returns the new root, whose `next` and `link` the caller must set. */
static struct timer *merge(struct timer *a, struct timer *b)
{
	struct timer *root, *child;

	if (!a || !b)
		return a ?: b;
	root = (a->due_ms == b->due_ms ? a->serial < b->serial : a->due_ms < b->due_ms) ? a : b;
	child = root == a ? b : a;
	attach(&child->next, root->child);
	attach(&root->child, child);
	return root;
}

/* Merging in pairs first keeps the amortized cost of a removal logarithmic. */
static struct timer *merge_siblings(struct timer *t)
{
	struct timer *pairs = NULL, *root = NULL, *rest;

	for (; t; t = rest) {
		rest = t->next ? t->next->next : NULL;
		t = merge(t, t->next);
		t->next = pairs;
		pairs = t;
	}
	for (; pairs; pairs = rest) {
		rest = pairs->next;
		root = merge(root, pairs);
	}
	return root;
}

void timer_cancel(struct timer *t)
{
	struct timer *heir;

	if (!t->link)
		return;
	heir = merge_siblings(t->child);
	if (heir)
		attach(&heir->next, t->next);
	attach(t->link, heir ?: t->next);
	*t = (struct timer){ .fire = t->fire };
}

void timer_arm(struct timers *all, struct timer *t, int64_t due_ms)
{
	timer_cancel(t);
	if (due_ms == INT64_MAX)
		return;
	/* A timer that keeps arming itself in the past must not starve the others. */
	t->due_ms = due_ms > all->now_ms ? due_ms : all->now_ms;
	t->serial = ++all->serial;
	attach(&all->first, merge(all->first, t));
}

void timer_arm_by(struct timers *all, struct timer *t, int64_t due_ms)
{
	if (due_ms < timer_due_ms(t) && all->now_ms < timer_due_ms(t))
		timer_arm(all, t, due_ms);
}

struct timer *timers_take(struct timers *all, int64_t now_ms)
{
	struct timer *t = all->first;

	if (!t || t->due_ms > now_ms)
		return NULL;
	timer_cancel(t);
	return t;
}

void timers_run(struct timers *all)
{
	uint64_t last = all->serial;
	struct timer *t;

	while (all->first && all->first->serial <= last && (t = timers_take(all, all->now_ms))) {
		timers_wake_at(all, 0);
		t->fire(t);
	}
}
