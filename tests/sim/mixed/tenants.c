/*
 * Changes ACLs and quotas, and uses the ledger as the affected user. A change is in effect on every
 * broker with a session when its write returns. A change that has failed can still take effect
 * later, so each round has a new user, and ends at the first such failure.
 */
#include "tests/sim/mixed/mix.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#define FIRST_UID 6000U
#define RATE 500	/* bytes per second */
#define SAVED_US 400000 /* the part of its rate that an idle user saves up */

struct tenant {
	struct program *p;
	unsigned uid, partition;
	struct fleet_broker *mount;
	uint64_t incarnation; /* of the mount's session at the start of the round */
};

/* Writes "BEFORE<uid> AFTER" as root on any mount, and keeps the tenant's file open. */
static bool change(const struct tenant *t, const char *file, const char *before, const char *after)
{
	struct program *p = t->p;
	struct open_file own = program_put_aside(p);
	char text[160];
	int r;

	snprintf(text, sizeof(text), "%s%u %s\n", before, t->uid, after);
	p->uid = 0;
	r = program_administer(p, file, text);
	p->uid = t->uid;
	p->b = t->mount;
	program_take_up(p, &own);
	return !r;
}

/* A broker that has lost its session can have outdated rules. */
static void expect(const struct tenant *t, bool is_met, const char *what)
{
	struct simcluster *c = t->p->c;

	if (!is_met && c->known.incarnations[t->mount->idx] == t->incarnation &&
	    simcluster_is_live(c, t->mount))
		simcluster_fail(c, "user %u on mount %u: %s", t->uid, t->mount->idx + 1, what);
}

static int try_open(const struct tenant *t, int flags)
{
	int r = mix_open_partition(t->p, t->mount, t->partition, flags);

	if (!r)
		program_close(t->p);
	return r;
}

/* Returns false if the change has failed. Its late arrival would reset all budgets. */
static bool check_quota(const struct tenant *t, bool is_measured)
{
	struct program *p = t->p;
	int64_t start_us, bytes = 0;
	char text[100];
	int len;

	snprintf(text, sizeof(text), "producer_byte_rate=%d\nuser=%u consumer_byte_rate=%u", RATE,
		 MIX_READER_UID, 10000U << program_rnd(p, 6));
	if (!change(t, "quotas", "user=", text))
		return false;
	start_us = p->c->fleet.now_us;
	for (; bytes < RATE && (len = mix_append(p, t->partition)) > 0; bytes += len) {
		/* The broker's clock counts whole milliseconds. */
		int64_t due_us = bytes * 1000000 / RATE - SAVED_US - 2000;

		/* A shutdown releases the calls that are waiting. */
		if (!is_measured || due_us <= 0 || !p->c->is_wanted[t->mount->idx])
			continue;
		expect(t, p->c->fleet.now_us - start_us >= due_us, "the quota is exceeded");
		mix_count(MIX_QUOTAS);
	}
	return true;
}

static void check_revocation(const struct tenant *t)
{
	bool denies = program_rnd(t->p, 2);
	int r;

	if (denies ? !change(t, "acls", "deny User:", "read,write topic " LEDGER)
		   : !change(t, "acls", "remove allow User:", "write topic " LEDGER))
		return;
	r = mix_append(t->p, t->partition);
	expect(t, r < 0, "an open file stays writable after the revocation");
	if (r == -EACCES) {
		struct open_file own = program_put_aside(t->p);

		r = try_open(t, O_RDONLY);
		expect(t, denies ? r < 0 : r != -EACCES, "the read permission is wrong");
		program_take_up(t->p, &own);
		mix_count(MIX_ACLS);
	}
}

/* Without ACLs, the ledger's mode lets everyone write. */
static bool admit(const struct tenant *t)
{
	int r;

	if (mix_has(MIX_ACLS)) {
		MUST(t->p, try_open(t, O_WRONLY) < 0);
		if (!change(t, "acls", "allow User:", "write topic " LEDGER))
			return false;
	}
	r = mix_open_partition(t->p, t->mount, t->partition, O_WRONLY);
	expect(t, r != -EACCES, "a permitted open is denied");
	return !r;
}

void mix_tenants(struct program *p)
{
	bool is_measured = true;

	for (unsigned uid = FIRST_UID; !mix_now()->is_calm; uid++) {
		struct tenant t = { .p = p, .uid = uid, .partition = uid % LEDGER_PARTS };

		program_sleep(p, (int64_t)program_rnd(p, 400000));
		t.mount = program_mount(p);
		if (!t.mount || !simcluster_is_live(p->c, t.mount))
			continue;
		t.incarnation = p->c->known.incarnations[t.mount->idx];
		p->uid = uid;
		if (!admit(&t))
			continue;
		expect(&t, mix_append(p, t.partition) != -EACCES, "a permitted write is denied");
		if (mix_has(MIX_QUOTAS))
			is_measured &= check_quota(&t, is_measured);
		if (mix_has(MIX_ACLS))
			check_revocation(&t);
		mix_close(p);
	}
	mix_now()->writer_cnt--;
}
