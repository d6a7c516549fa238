# Appends its first argument as a job. See docs/guides/languages.md.
import asyncio
import json
import sys


def append(line: str) -> None:
    with open("mnt/topics/jobs/all.json", "a") as f:
        f.write(line)


async def produce(value: str) -> None:
    await asyncio.to_thread(append, json.dumps({"value": value}) + "\n")


asyncio.run(produce(sys.argv[1]))
