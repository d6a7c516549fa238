#include "lib/io/sender.h"

#include "lib/base/limits.h"
#include "lib/io/thread.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/eventfd.h>

/* A shorter send takes less time than handing it over. */
#define JOB_LEN_MIN (16U * KIB)

struct sender_pool {
	struct writer *writer;
	int event_fd;
	pthread_t threads[SENDER_THREADS_MAX];
	/* For the loop. */
	unsigned thread_cnt, busy_cnt, new_cnt;
	bool is_off;

	pthread_mutex_t lock; /* guards the rest, and each job's link and has_run */
	pthread_cond_t has_work, has_progress;
	struct list todo, done;
	bool is_stopping;
};

static struct send_job *take_first(struct list *jobs)
{
	struct list *first = jobs->next;

	if (first == jobs)
		return NULL;
	list_remove(first);
	return LIST_ENTRY(first, struct send_job, link);
}

static void *run(void *arg)
{
	struct sender_pool *s = arg;
	bool owes_event = false;

	pthread_setname_np(pthread_self(), "topicfs-send");
	pthread_mutex_lock(&s->lock);
	while (!s->is_stopping) {
		struct send_job *job = take_first(&s->todo);

		if (!job && !owes_event) {
			pthread_cond_wait(&s->has_work, &s->lock);
			continue;
		}
		pthread_mutex_unlock(&s->lock);
		/* While the loop submits jobs, it also reaps them, and needs no event. */
		owes_event = job;
		if (job) {
			writer_await(s->writer, job->mark);
			job->run(job);
		} else {
			eventfd_write(s->event_fd, 1);
		}
		pthread_mutex_lock(&s->lock);
		if (job) {
			job->has_run = true;
			list_put(&s->done, &job->link);
			pthread_cond_signal(&s->has_progress);
		}
	}
	pthread_mutex_unlock(&s->lock);
	return NULL;
}

void sender_settle(struct sender_pool *s)
{
	writer_await(s->writer, writer_mark(s->writer));
}

void sender_lend(struct sender_pool *s, const void *data, size_t len)
{
	if (s)
		writer_lend(s->writer, data, len);
}

bool sender_wants(struct sender_pool *s, size_t len)
{
	if (s && s->is_off)
		sender_settle(s);
	return s && !s->is_off && (len >= JOB_LEN_MIN || writer_mark(s->writer));
}

void sender_submit(struct sender_pool *s, struct send_job *job)
{
	PRE(!job->is_busy && !s->is_off);
	job->is_busy = true;
	job->has_run = false;
	job->mark = writer_mark(s->writer);
	s->busy_cnt++;
	s->new_cnt++;
	list_init(&job->link);
	pthread_mutex_lock(&s->lock);
	list_put(&s->todo, &job->link);
	pthread_mutex_unlock(&s->lock);
}

void sender_kick(struct sender_pool *s)
{
	writer_kick(s->writer);
	for (s->new_cnt = MIN(s->new_cnt, s->thread_cnt); s->new_cnt; s->new_cnt--)
		pthread_cond_signal(&s->has_work);
}

void sender_take_back(struct sender_pool *s, struct send_job *job)
{
	if (!job->is_busy)
		return;
	sender_kick(s);
	pthread_mutex_lock(&s->lock);
	while (!job->has_run)
		pthread_cond_wait(&s->has_progress, &s->lock);
	list_remove(&job->link);
	pthread_mutex_unlock(&s->lock);
	job->is_busy = false;
	s->busy_cnt--;
}

static bool reap_one(struct sender_pool *s, bool waits)
{
	struct send_job *job;

	pthread_mutex_lock(&s->lock);
	while (!(job = take_first(&s->done)) && waits)
		pthread_cond_wait(&s->has_progress, &s->lock);
	pthread_mutex_unlock(&s->lock);
	if (!job)
		return false;
	job->is_busy = false;
	s->busy_cnt--;
	job->done(job);
	return true;
}

/* A callback may submit its job again, so the number of calls is fixed first. */
bool sender_reap(struct sender_pool *s)
{
	unsigned cnt = 0, max = s->busy_cnt;

	while (cnt < max && reap_one(s, false))
		cnt++;
	return cnt;
}

void sender_stop(struct sender_pool *s)
{
	s->is_off = true;
	sender_kick(s);
	while (s->busy_cnt)
		reap_one(s, true);
}

int sender_new(unsigned thread_cnt, struct writer *w, int event_fd, struct sender_pool **ret)
{
	struct sender_pool *s = malloc(sizeof(*s));
	int r = 0;

	PRE(thread_cnt && thread_cnt <= SENDER_THREADS_MAX);
	if (!s)
		return -ENOMEM;
	*s = (struct sender_pool){ .writer = w,
				   .event_fd = event_fd,
				   .lock = PTHREAD_MUTEX_INITIALIZER,
				   .has_work = PTHREAD_COND_INITIALIZER,
				   .has_progress = PTHREAD_COND_INITIALIZER };
	list_init(&s->todo);
	list_init(&s->done);
	while (!r && s->thread_cnt < thread_cnt) {
		r = thread_start(&s->threads[s->thread_cnt], run, s);
		s->thread_cnt += !r;
	}
	if (r)
		sender_free(s);
	else
		*ret = s;
	return r;
}

void sender_free(struct sender_pool *s)
{
	if (!s)
		return;
	PRE(!s->busy_cnt);
	pthread_mutex_lock(&s->lock);
	s->is_stopping = true;
	pthread_cond_broadcast(&s->has_work);
	pthread_mutex_unlock(&s->lock);
	for (unsigned i = 0; i < s->thread_cnt; i++)
		pthread_join(s->threads[i], NULL);
	free(s);
}
