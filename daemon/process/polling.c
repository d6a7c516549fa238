#include "daemon/process/polling.h"

#include <errno.h>

int poll_within_limit(struct pollfd *pfd, size_t cnt, int timeout_ms)
{
	int r = poll(pfd, cnt, timeout_ms);

	if (r >= 0 || errno != EINVAL)
		return r;
	r = poll(pfd, 1, MIN(timeout_ms, 1));
	for (size_t i = 1; i < cnt && r >= 0; i++)
		r = poll(&pfd[i], 1, 0);
	return r;
}

void poll_disk_briefly(struct disk *d)
{
	struct pollfd pfd = { .fd = io_disk_event_fd(d), .events = POLLIN };

	io_disk_ack(d);
	if (!io_disk_has_finished(d))
		poll(&pfd, 1, 1);
}
