"""The Quix Streams application of kafka_rolling_apps. Its argument has librdkafka's settings."""

import json
import sys

from quixstreams import Application
from quixstreams.kafka import ConnectionConfig


class Reporting(Application):
    """Quix Streams has no public rebalance callback."""

    def _on_assign(self, *args):
        print("quix: assigned")
        super()._on_assign(*args)

    def _on_revoke(self, *args):
        print("quix: revoked")
        super()._on_revoke(*args)

    def _on_lost(self, *args):
        print("quix: lost")
        super()._on_lost(*args)


def count(value, state):
    seen = state.get("count", 0)
    state.set("count", seen + 1)
    return f"{value} {seen}"


app = Reporting(ConnectionConfig.from_librdkafka_dict(json.loads(sys.argv[1]), ignore_extras=True),
                consumer_group="quix", auto_offset_reset="earliest", commit_interval=0.5,
                state_dir="quix-state", producer_extra_config={"enable.idempotence": True})
app.dataframe(app.topic("in", value_deserializer="str")).apply(count, stateful=True).to_topic(
    app.topic("quix", value_serializer="str"))
app.run()
