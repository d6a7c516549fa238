#include "programs/http/server/once.h"

#include "lib/base/hash.h"

#include <pthread.h>

/* A browser repeats its request at once, so this only has to outlast the changes of other tabs. */
#define RECENT_CNT 4096U

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static uint64_t recent[RECENT_CNT];
static unsigned next;

bool once_check(struct request *q)
{
	const char *text = request_header(q, "Topicfs-Once");
	bool is_new = true;
	uint64_t hash;

	if (!text)
		return true;
	hash = hash_xxh3_seed(text, strlen(text), q->user ? q->user->uid : 0);
	pthread_mutex_lock(&lock);
	for (unsigned i = 0; is_new && i < RECENT_CNT; i++)
		is_new = recent[i] != hash;
	if (is_new)
		recent[next++ % RECENT_CNT] = hash;
	pthread_mutex_unlock(&lock);
	if (is_new)
		return true;
	refuse_http(&q->refusal, 504, "the response to this request was lost");
	q->refusal.outcome = OUTCOME_UNKNOWN;
	return false;
}
