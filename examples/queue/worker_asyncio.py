# Processes the jobs of a queue. See docs/guides/languages.md.
import asyncio
import base64
import json
import pathlib
import signal
import sys

QUEUE = pathlib.Path("mnt/groups/workers")
JOBS = QUEUE / "topics/jobs@take=1,wait=1s"


async def work(job: dict) -> None:
    if "value_base64" in job:
        value = base64.b64decode(job["value_base64"])
    else:
        value = job["value"]
    print("done", value, flush=True)  # Await your job here.


async def accept(job: dict) -> None:
    line = "accept {topic} {partition} {offset} lease={lease}\n".format(**job)
    await asyncio.to_thread((QUEUE / "ack").write_text, line)


async def worker(stop: asyncio.Event) -> None:
    while not stop.is_set():
        try:
            lines = await asyncio.to_thread(JOBS.read_bytes)
            for line in lines.splitlines():
                job = json.loads(line)
                await work(job)
                await accept(job)
        except OSError as error:  # No broker is running, or the lease has expired.
            print(error, file=sys.stderr)
            await asyncio.sleep(0.5)


async def main() -> None:
    stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    await asyncio.gather(*(worker(stop) for _ in range(4)))


asyncio.run(main())
