/*
 * Objects by number: each gets the next one, which is never given again, and is found by it until
 * it is removed. Takes memory for the objects that are there, not for the numbers that were given.
 *
 * Where the kernel knows them by these numbers, the next process has to give them the same: then
 * they are kept in memory that outlives this one, each with the object's id (serials_keep()).
 */
#ifndef TOPICFS_BASE_SERIALS_H
#define TOPICFS_BASE_SERIALS_H

#include <stddef.h>
#include <stdint.h>

struct serial {
	uint64_t number;
	void *what; /* the caller's */
};

/* The most objects whose numbers are kept; of further ones they are not. */
#define SERIALS_KEPT_CNT (1U << 17)

/* Holds no pointers. A place is taken where its number is not 0, which is written last. */
struct serials_kept {
	uint64_t last;
	struct serial_id {
		uint64_t number;
		uint8_t id[16];
	} v[SERIALS_KEPT_CNT];
};

/* Zeros are one without objects. */
struct serials {
	struct serial *v; /* owned; in the order of numbers */
	size_t cnt, cap;
	uint64_t last;		   /* number that was given */
	struct serials_kept *kept; /* borrowed; NULL: they are not kept */
	struct serial_id *old;	   /* owned; of the process before, by id */
	size_t old_cnt;
};

/* Keeps the numbers there from now on, before the first is given. What stands in it already are the
 * numbers of the process before: its objects get them back, until serials_settle(). */
void serials_keep(struct serials *s, struct serials_kept *kept);
/* Who has not come back by now is gone. */
void serials_settle(struct serials *s);
/* As serials_add(), of an object with an id. */
uint64_t serials_add_id(struct serials *s, const uint8_t id[16], void *what);

/* Its number, from 1 on. Takes memory as what is decided does (fund.h). */
uint64_t serials_add(struct serials *s, void *what);
/* NULL: there is none of this number. */
void *serials_find(const struct serials *s, uint64_t number);
/* The first one with this number or a higher one; NULL: there is none. */
void *serials_from(const struct serials *s, uint64_t number);
/* One that is there. */
void serials_remove(struct serials *s, uint64_t number);
/* Frees the memory; the objects are the caller's. */
void serials_fini(struct serials *s);

#endif
