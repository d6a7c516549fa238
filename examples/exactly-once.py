#!/usr/bin/env python3
"""Consumes a topic, transforms each record and produces the result to another topic, exactly once
even if the worker or a broker crashes. Several workers share the partitions.

    mkdir mnt/topics/orders mnt/topics/bills
    mkdir mnt/groups/billing && echo commit=manual > mnt/groups/billing/config
    examples/exactly-once.py mnt billing orders bills worker1            until Ctrl-C

Each read becomes one transaction, which commits the output and the offsets together. The last
argument is the transactional ID, and each running worker needs its own. Restarting a worker with
the same ID aborts the transaction that its previous run left open. The worker fails if no broker
is running, so run it under a service manager.
"""

import errno
import json
import os
import sys


def handle(record: dict) -> list[str]:
    """Returns the output lines for one record. Replace this with your own processing."""
    return [f"done: {record['value']}"]


def write(path: str, text: str) -> None:
    """Appends the text with a single write()."""
    with open(path, "ab", buffering=0) as f:
        f.write(text.encode())


def still_mine(group: str, topic: str, records: list[dict]) -> tuple[str, list[dict]]:
    """Returns this worker's member ID and generation, and the records that are still assigned to it
    and not yet committed. Both results are valid until the generation changes."""
    with open(f"{group}/members/self", encoding="utf-8") as f:
        me = json.load(f)
    left: list[dict] = []
    for partition in me["assignment"].get(topic, []):
        with open(f"{group}/offsets/{topic}/{partition}", encoding="utf-8") as f:
            committed = int((f.read().split() or ["0"])[0])
        left += [r for r in records if r["partition"] == partition and r["offset"] >= committed]
    return f"member={me['member_id']} generation={me['generation']}", left


def main(mount: str, group_name: str, source: str, target: str, name: str) -> None:
    group, work = f"{mount}/groups/{group_name}", f"{mount}/transactions/{name}"
    if not os.path.isdir(work):
        os.mkdir(work)
    with open(f"{work}/control", "r+b", buffering=0) as control, open(
        f"{group}/topics/{source}.json", "rb", buffering=0
    ) as stream:
        while True:
            # A read ends at a record boundary, unless one record exceeds the buffer.
            data = stream.read(1 << 20)
            while not data.endswith(b"\n"):
                data += stream.read(1 << 20)
            records = [json.loads(line) for line in data.splitlines()]
            while records:
                who, records = still_mine(group, source, records)
                if not records:
                    break
                ends = {r["partition"]: r["offset"] + 1 for r in records}
                try:
                    control.write(b"begin")
                    write(
                        f"{work}/topics/{target}/all",
                        "".join(f"{line}\n" for r in records for line in handle(r)),
                    )
                    write(
                        f"{work}/offsets/{group_name}",
                        "".join(f"{who} {source} {p} {end}\n" for p, end in ends.items()),
                    )
                    control.write(b"commit")
                    break
                except OSError as e:
                    # A rebalance moved the partitions, or a broker crash aborted the transaction.
                    # Retry with the records that are still ours.
                    if e.errno not in (errno.ESTALE, errno.ECONNABORTED):
                        raise
                    control.write(b"abort")


if __name__ == "__main__":
    if len(sys.argv) != 6:
        sys.exit("usage: exactly-once.py MOUNT GROUP FROM_TOPIC TO_TOPIC ID")
    try:
        main(*sys.argv[1:])
    except OSError as error:
        sys.exit(f"exactly-once.py: {error}; see the errors file in the mount")
