#include "lib/io/route.h"

/* The writes between two decisions. */
#define SERIES_CNT 16U
/* A write that waits for a tick takes at least this long. */
#define SLOW_US 1000
/* The writes on a thread after which io_uring gets another series. */
#define STAY_CNT (128U * SERIES_CNT)
/* The series between two trials on a disk that is slow itself. */
#define REST_CNT 64U

void route_on_write(struct route *r, int64_t took_us)
{
	int64_t mean_us;

	r->total_us += took_us;
	if (++r->write_cnt % SERIES_CNT)
		return;
	mean_us = r->total_us / r->write_cnt;
	if (!r->uses_thread) {
		r->ring_us = mean_us;
		r->uses_thread = mean_us >= SLOW_US && (!r->rest_cnt || mean_us > 2 * r->thread_us);
		r->rest_cnt -= r->rest_cnt > 0;
	} else if (mean_us > r->ring_us / 4 * 3) {
		r->uses_thread = false;
		r->thread_us = mean_us;
		r->rest_cnt = REST_CNT;
	} else if (r->write_cnt == STAY_CNT) {
		r->uses_thread = false;
	} else {
		return;
	}
	r->write_cnt = 0;
	r->total_us = 0;
}
