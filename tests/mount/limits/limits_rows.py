#!/usr/bin/env python3
# flags: quick
# Every row of docs/reference/limits.md has a probe, or an entry below that says why it has none.
import ast
import pathlib

from t import *

SOURCE = pathlib.Path(os.environ["SOURCE"])
SECTIONS = {"Limits that users share": "shared", "Records and files": "records",
            "Topics and clusters": "cluster", "Consumer groups": "groups",
            "Transactions": "transactions", "Schemas": "schemas", "HTTP gateway": "http",
            "Kafka gateway": "kafka"}
# The row, why it has no probe, and the test below tests/ that covers it on a smaller scale, if any.
UNPROBED = {
    "shared": (
        ("Uncommitted data and batches", "refers to another section",
         "mount/limits/limits_transactions.py"),
        ("Dead letters in flight, by the group's owner", "not visible to a client", None),
        ("Redrives in progress", "needs a quota to hold them", "mount/groups/redrive.py"),
        ("Kafka logins in progress", "needs 12,288 threads", None),
        *((row, "needs a small memory budget", "mount/limits/memory_growth.py") for row in (
            "Idempotent producers that a partition remembers",
            "Appends with acks=0 or 1 that are not replicated yet",
            "The buffers of open files and directories",
            "A queue's delayed, blocked and leased records",
            "A resumable producer and its incomplete line")),
        ("Waiting calls per mount", "needs 61,440 threads", None)),
    "cluster": (
        ("Brokers per cluster", "needs 256 brokers", "unit/raft/metadata/test_metadata_jobs.c"),
        ("Other brokers and client-only mounts connected to one broker", "needs 768 mounts", None),
        ("Partitions per cluster", "would open 65,536 replicas", "mount/limits/limits_alone.py"),
        ("Pending erasures", "needs a broker that is down", "sim/rules/key_erasure_rules.c"),
        ("Data directories per broker", "no option adds a second one", None)),
    "groups": (
        ("Subscribed partitions per group", "needs a million partition directories", None),),
    "transactions": (
        ("Free disk space needed to commit", "needs a small disk",
         "mount/exactly_once/transaction_full.py"),
        ("Kafka: batches of one user's open transactions, and of those of all other users",
         "needs 4 million replicated requests", None),
        ("Kafka: partitions that a producer writes to in one epoch", "needs 65,537 partitions",
         None)),
    "kafka": (
        ("The broker's cache of compressed batches, for uncompressed topics",
         "evicts without an error", "unit/daemon/test_originals.c"),
        ("The leader's cache of other batches, for consumers at the end of a log",
         "evicts without an error", "mount/kafka/kafka_tail_cache.py"),
        ("Fetch session", "is local to one connection", "mount/kafka/kafka_memory.py"),
        ("Memory per connection outside the budget", "not visible to a client",
         "mount/kafka/kafka_memory.py")),
}


def rows_of(section: str) -> set[str]:
    """The first cells of the section's tables, without markup."""
    cells = re.findall(r"^\| (.*?) \|", section, re.M)
    return {re.sub(r"\]\(.*?\)|[`\[]", "", cell) for cell in cells} - {"Item"}


def probed(name: str) -> set[str]:
    tree = ast.parse((SOURCE / f"tests/mount/limits/limits_{name}.py").read_text())
    return {arg.value for node in ast.walk(tree) if isinstance(node, ast.Call)
            and getattr(node.func, "id", "") == "probe" for arg in node.args}


faults = []
for section in (SOURCE / "docs/reference/limits.md").read_text().split("\n## ")[1:]:
    title = section.split("\n")[0]
    name = SECTIONS[title]
    unprobed = UNPROBED.get(name, ())
    known = probed(name) | {row for row, _, _ in unprobed}
    faults += [f"{title}: no probe for {row!r}" for row in rows_of(section) - known]
    faults += [f"{title}: no row {row!r}" for row in known - rows_of(section)]
    faults += [f"no test {test}" for _, _, test in unprobed
               if test and not (SOURCE / "tests" / test).exists()]
assert not faults, "\n".join(faults)
