#!/usr/bin/env python3
# flags: slow timeout=300
# Each of three brokers is restarted, reloaded and killed under load. No group of librdkafka
# consumers rebalances, and none skips a record or receives one twice.
from rolling import rolling_cluster

with rolling_cluster() as rolling:
    rolling.roll()
