#!/usr/bin/env python3
# flags: timeout=900 long=java-tools
# topicfs responds as Apache Kafka does, in every version of every request that it advertises. The
# exceptions are listed in tests/compare/intended.txt, and each of them still occurs.
from t import *
from clients import *

HERE = os.environ["SOURCE"] + "/tests/compare"
sys.path.insert(0, HERE)

import apache
import compare
import compare_admin  # noqa: F401
import compare_data  # noqa: F401
import compare_groups  # noqa: F401
import compare_share  # noqa: F401
from kafka_schema import definitions, within


def intended():
    with open(HERE + "/intended.txt", encoding="utf-8") as f:
        return [re.compile(line) for line in f.read().splitlines() if line and line[0] != "#"]


def is_serving(process, address):
    assert process.poll() is None, "Kafka has exited"
    with contextlib.suppress(OSError):
        return compare.advertised(address)


@contextlib.contextmanager
def reference(name, settings=""):
    process, address = apache.start(
        f"{CASE_DIR}/{name}", os.environ["SOURCE"] + "/build/kafka-java", "-Xmx512m",
        "-XX:TieredStopAtLevel=1", settings=settings)
    try:
        wait_until(lambda: is_serving(process, address), limit_s=120)
        yield address
    finally:
        process.kill()
        process.wait()


with (reference("plain") as plain, reference("authorizing", apache.AUTHORIZER) as authorizing,
      Broker(), Kafka() as kafka):
    # Kafka 4 has removed Produce 0 to 2, ListOffsets 0, and CreateTopics 0 and 1.
    common = {api: [v for v in versions
                    if within(definitions()[api + "Request"]["validVersions"], v)]
              for api, versions in compare.advertised(kafka.address).items()}
    compared, differences = compare.compare(kafka.address, plain, authorizing, common)

patterns, used, unintended = intended(), set(), 0
for (place, ours, kafkas), versions in differences.items():
    line = f"{place} is {ours}, not {kafkas}"
    matches = {pattern for pattern in patterns if pattern.fullmatch(line)}
    used |= matches
    if not matches:
        unintended += 1
        print(f"{line} (versions {sorted(versions)})")
assert_eq(0, unintended, "unintended differences")
assert_eq([], [pattern.pattern for pattern in patterns if pattern not in used], "obsolete lines")
assert_eq(set(), {(api, v) for api in common for v in common[api]} - compared, "not compared")
