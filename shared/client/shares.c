#include "shared/client/shares.h"

#include "shared/client/reporter.h"

#include <sys/resource.h>
#include <sys/socket.h>

/* The places of a table that has a reserve. */
struct places {
	uint64_t left, max;
};

/* The kernel assigns the lowest free descriptor, so a high one shows that few are left. */
static struct places descriptors_after(int fd)
{
	struct rlimit limit = { .rlim_cur = RLIM_INFINITY };

	getrlimit(RLIMIT_NOFILE, &limit);
	return (struct places){ limit.rlim_cur - MIN((rlim_t)fd + 1, limit.rlim_cur),
				limit.rlim_cur };
}

static bool spares(const struct tally *t, uint32_t uid, struct places p)
{
	return tally_spares_reserve(t, uid, p.left, p.max);
}

void shares_init(struct shares *s)
{
	*s = (struct shares){ 0 };
	pthread_mutex_init(&s->lock, NULL);
}

bool shares_take(struct shares *s, uint32_t uid, uint64_t amount, uint64_t share)
{
	bool has_room;

	pthread_mutex_lock(&s->lock);
	has_room = tally_has_room(&s->tally, uid, amount, share);
	if (has_room)
		tally_add(&s->tally, uid, amount);
	pthread_mutex_unlock(&s->lock);
	return has_room;
}

bool shares_take_descriptor(struct shares *s, uint32_t uid, int fd)
{
	struct places descriptors = descriptors_after(fd);
	bool has_room;

	pthread_mutex_lock(&s->lock);
	has_room = uid == SHARES_NOBODY || spares(&s->tally, uid, descriptors);
	if (has_room)
		tally_add(&s->tally, uid, 1);
	pthread_mutex_unlock(&s->lock);
	return has_room;
}

/* The caller holds the lock. */
static void subtract(struct shares *s, uint32_t uid, uint64_t amount)
{
	tally_subtract(&s->tally, uid, amount);
	if (!s->tally.total)
		tally_fini(&s->tally);
}

void shares_give_back(struct shares *s, uint32_t uid, uint64_t amount)
{
	if (!amount)
		return;
	pthread_mutex_lock(&s->lock);
	subtract(s, uid, amount);
	pthread_mutex_unlock(&s->lock);
}

/* ---- Connections ---- */

void seats_init(struct seats *all, unsigned share, unsigned max)
{
	*all = (struct seats){ .share = share, .max = max };
	shares_init(&all->users);
	list_init(&all->strangers);
}

/* The caller of these functions holds the lock. */
static struct places free_seats(const struct seats *all)
{
	uint64_t used = all->users.tally.total + all->stranger_cnt;

	return (struct places){ all->max - MIN(used, (uint64_t)all->max), all->max };
}

static void release(struct seats *all, struct conn_seat *s)
{
	if (s->uid != SHARES_NOBODY)
		subtract(&all->users, s->uid, 1);
	all->stranger_cnt -= !list_is_empty(&s->link);
	list_remove(&s->link);
	s->uid = SHARES_NOBODY;
}

static bool strangers_fill(const struct seats *all, struct places p)
{
	return p.left <= tally_reserve(p.max) && p.left <= all->stranger_cnt;
}

/* A new connection reuses the descriptor of a closed one, below those of the other strangers. */
static struct places descriptors_after_strangers(const struct seats *all, int fd)
{
	struct places p = descriptors_after(fd);

	if (p.left > tally_reserve(p.max) + all->stranger_cnt)
		return p;
	LIST_FOREACH(pos, &all->strangers)
		p.left -= p.left && LIST_ENTRY(pos, const struct conn_seat, link)->fd > fd;
	return p;
}

static bool has_too_many_strangers(const struct seats *all, int fd)
{
	return all->stranger_cnt >= MAX(all->share, SEATS_STRANGERS_MIN) ||
	       strangers_fill(all, free_seats(all)) ||
	       strangers_fill(all, descriptors_after_strangers(all, fd));
}

void seats_enter(struct seats *all, struct conn_seat *s, int fd)
{
	*s = (struct conn_seat){ .fd = fd, .uid = SHARES_NOBODY };
	pthread_mutex_lock(&all->users.lock);
	if (all->stranger_cnt && has_too_many_strangers(all, fd)) {
		struct conn_seat *oldest = LIST_ENTRY(all->strangers.next, struct conn_seat, link);

		/* Its owner reads the end of the file, and closes it. */
		shutdown(oldest->fd, SHUT_RDWR);
		list_remove(&oldest->link);
		all->stranger_cnt--;
		reporter_count(GATEWAY_REJECTED, "because too many clients have not logged in");
	}
	list_put(&all->strangers, &s->link);
	all->stranger_cnt++;
	pthread_mutex_unlock(&all->users.lock);
}

bool seats_claim(struct seats *all, struct conn_seat *s, uint32_t uid)
{
	struct tally *t = &all->users.tally;
	bool has_room;

	if (s->uid == uid)
		return true;
	pthread_mutex_lock(&all->users.lock);
	has_room = tally_has_room(t, uid, 1, all->share) && spares(t, uid, free_seats(all)) &&
		   spares(t, uid, descriptors_after(s->fd));
	if (has_room) {
		release(all, s);
		s->uid = uid;
		tally_add(t, uid, 1);
	}
	pthread_mutex_unlock(&all->users.lock);
	return has_room;
}

bool seats_may_grow(struct seats *all, const struct conn_seat *s)
{
	bool has_room;

	pthread_mutex_lock(&all->users.lock);
	has_room = spares(&all->users.tally, s->uid, free_seats(all));
	pthread_mutex_unlock(&all->users.lock);
	return has_room;
}

void seats_set_max(struct seats *all, unsigned max)
{
	pthread_mutex_lock(&all->users.lock);
	all->max = max;
	pthread_mutex_unlock(&all->users.lock);
}

void seats_leave(struct seats *all, struct conn_seat *s)
{
	pthread_mutex_lock(&all->users.lock);
	release(all, s);
	pthread_mutex_unlock(&all->users.lock);
}
