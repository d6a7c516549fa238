#include "daemon/process/polling.h"

#include <poll.h>

void poll_disk_briefly(struct disk *d)
{
	struct pollfd pfd = { .fd = io_disk_event_fd(d), .events = POLLIN };

	io_disk_ack(d);
	if (!io_disk_has_finished(d))
		poll(&pfd, 1, 1);
}
