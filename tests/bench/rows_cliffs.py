"""Costs that must not depend on the setup: merging many partitions, a distant thin mount, and the
default of syncing."""
import asyncio
import contextlib
import functools
import os
import pathlib
import threading
import time

import rows_growth
from rows_growth import cpu_ns, shell
from sides import Mount, touch

RECORDS, JOBS = 100000, 10000
DELAY_S, ECHOES = 0.01, 20  # each way


def merge_costs(bench, partitions):
    """Kafka's client writes zstd batches whose timestamps alternate between the partitions."""
    with rows_growth.servers(bench, pathlib.Path(bench.sub("merge"))) as (broker, _, variables):
        def cost(script, count):
            before = cpu_ns(broker.pids())
            shell(variables, script, "merging")
            return (cpu_ns(broker.pids()) - before) / count

        shell(variables | {"PARTITIONS": partitions}, f"""
            echo "create merged num.partitions=$PARTITIONS" >cluster/control
            "$PYTHON" "$ADMIN" interleave {RECORDS}
            mkdir groups/q
            printf 'mode=queue\\ncommit=next-read\\n' >groups/q/config""", "producing")
        return {"cat": cost(f'test "$(cat topics/merged/all | wc -l)" = {RECORDS}', RECORDS),
                "queue": cost(f"dd bs=4k count={JOBS} <groups/q/topics/merged >/dev/null", JOBS)}


@contextlib.contextmanager
def delaying(port, delay_s):
    """Yields the port of a relay to that one."""
    loop = asyncio.new_event_loop()

    async def carry(reader, writer):
        with contextlib.suppress(OSError):
            while data := await reader.read(1 << 16):
                loop.call_later(delay_s, writer.write, data)
        loop.call_later(delay_s, writer.close)

    async def relay(reader, writer):
        server_reader, server_writer = await asyncio.open_connection("127.0.0.1", port)
        await asyncio.gather(carry(reader, server_writer), carry(server_reader, writer))

    async def finish():
        server.close()
        await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()})

    server = loop.run_until_complete(asyncio.start_server(relay, "127.0.0.1", 0))
    thread = threading.Thread(target=loop.run_forever)
    thread.start()
    try:
        yield server.sockets[0].getsockname()[1]
    finally:
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        loop.run_until_complete(finish())
        loop.close()


def echo_round_trips(bench):
    """Counts them by the time that a known delay adds."""
    top = pathlib.Path(bench.sub("distant"))
    with rows_growth.servers(bench, top) as (broker, _, variables):
        def seconds_per_echo(delay_s):
            with delaying(int(variables["URL"].rsplit(":", 1)[1]), delay_s) as port, \
                    rows_growth.running(Mount(
                        [bench.broker_path, "mount", "--mount", top / "far", "--url",
                         f"http://127.0.0.1:{port}", "--token-file", top / "token"],
                        str(top / "far"), top / "far.log")) as mount:
                loop = ["bash", "-ec", f'for i in {{1..{ECHOES}}}; do echo x >>"$0"; done',
                        mount.dir + "/topics/t/0"]
                touch(loop)
                begin = time.monotonic()
                touch(loop)
                return (time.monotonic() - begin) / ECHOES

        touch(["mkdir", broker.dir + "/topics/t"])
        return {"trips": round((seconds_per_echo(DELAY_S) - seconds_per_echo(0)) / (2 * DELAY_S))}


def write_rate(bench, setting, *args):
    side = bench.sides["topicfs"]
    side.check()
    pattern = side.fresh()
    try:
        touch(["sh", "-c", 'echo "$1" >"$0"', os.path.dirname(pattern) + "/config", setting])
        return bench.client("append", "--path", pattern, *args)
    finally:
        side.drop(pattern)


def rows(bench, Row, Metric):
    def synced(key, title, metric, unit, least, *args):
        arms = {name: functools.partial(write_rate, bench, setting, *args)
                for name, setting in (("topicfs", ""), ("sync=false", "sync=false"))}
        return Row(key, "cliffs", arms, [Metric(title, metric, unit, under="sync=false",
                                                least=least)])

    merges = {"12 partitions": functools.partial(merge_costs, bench, 12),
              "topicfs": functools.partial(merge_costs, bench, 500)}
    return [
        Row("merge500", "cliffs", merges, [
            Metric(f"{title} with 500 partitions, CPU per record", key, "ns", under="12 partitions",
                   most=2) for key, title in (("cat", "cat all"), ("queue", "a queue"))], rounds=3),
        Row("thin-echo", "cliffs", {"topicfs": functools.partial(echo_round_trips, bench)}, [
            Metric("round trips of echo >> on a thin mount", "trips", "", under=None, limit=3)],
            rounds=1),
        synced("synced-append", "write() of 100 B", "rate", "/s", 0.8, "--seconds", bench.seconds),
        synced("synced-bulk", "write() of 1 MiB", "bytes", "MB/s", 0.5, "--size", 1 << 20,
               "--bytes", bench.bulk_len)]
