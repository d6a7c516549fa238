#include "programs/kafka/conns.h"

#include "programs/kafka/limits.h"

#include <limits.h>
#include <stdio.h>
#include <sys/resource.h>

static unsigned descriptor_limit(void)
{
	struct rlimit files = { 0 };

	getrlimit(RLIMIT_NOFILE, &files);
	files.rlim_cur = MIN(files.rlim_cur, (rlim_t)INT_MAX / 16);
	return (unsigned)(files.rlim_cur - MIN(files.rlim_cur / 2, (rlim_t)KAFKA_SPARE_FILES));
}

void conns_limit(struct conns *all, unsigned wanted, bool has_logins)
{
	unsigned max = descriptor_limit(), share = wanted ? MIN(wanted, max) : max;

	if (wanted > max / 2)
		fprintf(stderr,
			"topicfs kafka: the limit on open files allows only %u busy connections\n",
			max / 2);
	all->has_logins = has_logins;
	all->descriptor_max = max;
	all->max = has_logins ? seats_total(share) : share;
	seats_init(&all->seats, share, MIN(all->max, max / 2));
}

/* The caller of the next two holds the lock. */
static unsigned descriptor_cnt(const struct conns *all)
{
	return 2 * all->cnt - all->resting_cnt;
}

/* Two resting connections make room for one more. */
static void set_resting(struct conns *all, unsigned cnt)
{
	all->resting_cnt = cnt;
	seats_set_max(&all->seats, MIN(all->max, (all->descriptor_max + cnt) / 2));
}

bool conns_enter(struct conns *all)
{
	unsigned kept;
	bool has_room;

	pthread_mutex_lock(&all->lock);
	/* Resting connections need room to wake. With logins, that reserve is for other users. */
	kept = all->has_logins
		       ? 0
		       : MIN(all->resting_cnt, (unsigned)tally_reserve(all->descriptor_max));
	/* With logins, the seats set the limit. `cnt` includes connections that have lost theirs.
	 */
	has_room = (all->has_logins || all->cnt < all->max) &&
		   descriptor_cnt(all) + 2 + kept <= all->descriptor_max;
	all->cnt += has_room;
	pthread_mutex_unlock(&all->lock);
	return has_room;
}

void conns_leave(struct conns *all, bool is_resting)
{
	pthread_mutex_lock(&all->lock);
	PRE(all->cnt && all->resting_cnt >= is_resting);
	set_resting(all, all->resting_cnt - is_resting);
	if (!--all->cnt)
		pthread_cond_signal(&all->is_empty);
	pthread_mutex_unlock(&all->lock);
}

bool conns_are_crowded(struct conns *all)
{
	bool is_crowded;

	pthread_mutex_lock(&all->lock);
	is_crowded = descriptor_cnt(all) > all->descriptor_max / KAFKA_CROWDED_SHARE;
	pthread_mutex_unlock(&all->lock);
	return is_crowded;
}

void conns_rest(struct conns *all)
{
	pthread_mutex_lock(&all->lock);
	PRE(all->resting_cnt < all->cnt);
	set_resting(all, all->resting_cnt + 1);
	pthread_mutex_unlock(&all->lock);
}

bool conns_wake(struct conns *all, const struct conn_seat *seat)
{
	bool has_room;

	pthread_mutex_lock(&all->lock);
	PRE(all->resting_cnt);
	has_room = descriptor_cnt(all) < all->descriptor_max &&
		   (!all->has_logins || seats_may_grow(&all->seats, seat));
	set_resting(all, all->resting_cnt - has_room);
	pthread_mutex_unlock(&all->lock);
	return has_room;
}
