#!/usr/bin/env python3
# The log has the old values of settings and offsets. A change that will delete most of a topic, or
# its keyless records, says how many in errors.
from backups import STORE, TIERED, URL_OPTION
from clients import Kafka
from kafka_administration import BROKER, SET, Administrator
from t import *


def assert_logged(text):
    with open(LOG, encoding="utf-8") as f:
        assert text in f.read(), text


def assert_forecast(name, text):
    wait_until(lambda: errors_lines(f" ENODATA .* topics/{name}/config: .*{text}"))
    assert_logged(text)


def fill(name, old_cnt, new_cnt, *settings):
    make_topic(name, 2, *settings)
    old = {"value": "x", "key": "k", "timestamp": int(time.time() - 3 * 86400) * 1000}
    append(name + "/1.json", (json.dumps(old) + "\n").encode() * old_cnt)
    append(name + "/1.json", b'{"value":"x","key":"k"}\n' * new_cnt)


with Broker(), Kafka() as kafka:
    fill("few", 10, 90)
    configure("few", "retention.ms=1d")
    configure("few", "cleanup.policy=compact,delete")
    assert_logged("topics/few: retention.ms changed from 604800000 to 86400000")
    fill("most", 90, 10)
    configure("most", "retention.ms=1d")
    assert_forecast("most", "about 90 of 100 records, starting within 300 s")
    configure("most", "retention.ms=2d")
    fill("large", 10, 90)
    configure("large", "retention.bytes=20")
    assert_forecast("large", "about 90 of 100 records")
    make_topic("keyless")
    append("keyless/0", b"x\n" * 50)
    configure("keyless", "cleanup.policy=compact")
    assert_forecast("keyless", "without a key, about 50 of 50")

    fill("default", 70, 10)
    client = Administrator(kafka.port)
    assert_eq(0, client.alter("", ("log.retention.ms", SET, "1h"), kind=BROKER))
    assert_logged("all brokers: log.retention.ms changed from (unset) to 3600000")
    assert_forecast("default", "about 70 of 80 records")
    assert_eq(4, len(errors_lines()), errors_lines())

    make_group("g", "max.deliveries=3")
    assert_logged("groups/g: max.deliveries changed from 0 to 3")
    put("g/seek", "most 1 40\nfew 1 7\n")
    put("g/seek", "most earliest\nfew latest\n")
    assert_logged("g: seek: most 1 40 -> 0, few 1 7 -> 100")
    os.mkdir(MNT + "/links/l")
    run("echo topics=a > ../links/l/config; echo topics= > ../links/l/config")
    assert_logged("links/l: topics changed from a to (unset)")

os.mkdir(STORE)
with Broker(*URL_OPTION, "--set", "log.retention.check.interval.ms=20"):
    fill("tiered", 900, 100, "retention.ms=-1")
    configure("tiered", *TIERED, "retention.ms=-1", "local.retention.ms=1")
    wait_until(lambda: any(int(name[:20]) >= 1000 for name in os.listdir(DATA + "/tiered-1")
                           if name.endswith(".data")))
    configure("tiered", "retention.ms=1d")
    assert_forecast("tiered", "about 900 of 1000 records")
