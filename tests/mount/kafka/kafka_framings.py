#!/usr/bin/env python3
# A batch that some client could not decompress is accepted, but neither stored nor served as sent.
# A malformed zstd frame is either rejected, or readable through the mount, also after a restart.
from t import *
from clients import Kafka
from framings import ZSTD, batch, malformed_zstd, unportable, with_matches
from kafka_wire import Connection, fetch_body
from twins import TWINS, consumed, on_disk

with Broker(), Kafka() as kafka:
    for twin, setting in TWINS.items():
        make_topic(twin, 1, setting)
    _, usual, usual_value = with_matches(2)
    values = []
    for what, (codec, data, value) in unportable().items():
        # The usual batch makes the connection send summaries.
        via = Connection(kafka.port)
        assert_eq(0, via.produce(b"plain", batch(codec, data), 7), what)
        for each in (codec, data), (ZSTD, usual), (codec, data):
            assert_eq(0, via.produce(b"kept", batch(*each), 7), what)
        assert data not in on_disk(DATA, "kept"), what
        assert data not in via.ask(1, 10, fetch_body(b"plain", len(values) // 3, 10)), what
        values += [value, usual_value, value]
    assert usual in on_disk(DATA, "kept")
    assert values == [r[3] for r in consumed(via, "kept", 0)]
    assert values[::3] == [r[3] for r in consumed(via, "plain", 0)]

    make_topic("zstd", 1, TWINS["kept"])
    accepted, rejected = [], []
    for what, (codec, data, value) in malformed_zstd().items():
        assert_eq(0, via.produce(b"zstd", batch(ZSTD, usual), 7), what)
        accepted.append(usual_value)
        if via.produce(b"zstd", batch(codec, data), 7):
            rejected.append(what)
        else:
            accepted.append(value)
    assert 0 < len(rejected) < len(malformed_zstd()), rejected
    assert read("zstd/0").splitlines() == accepted

with Broker():
    assert read("zstd/0").splitlines() == accepted
