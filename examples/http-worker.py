#!/usr/bin/env python3
"""A consumer group worker for a host without a mount. Runs a command for each record of a topic,
at least once. Start as many workers as you need. If one dies, the others take over its partitions.

    examples/http-worker.py http://127.0.0.1:8080 GROUP TOPIC COMMAND...

The command gets the record's value on standard input. The record is committed if the command
succeeds. If retention deleted records before they were read, the worker reports that once and
continues. TOPICFS_TOKEN, if set, is sent as the bearer token.
Needs: Python's standard library and a running `topicfs http`.
"""

import base64
import json
import os
import subprocess
import sys
import urllib.error
import urllib.request


def request(url: str, body: object = None) -> dict:
    """Sends one request. Returns {} on ESTALE, which means that records were deleted or a partition
    was reassigned. Any other error exits the program with the server's message."""
    headers = {"Content-Type": "application/json"}
    if "TOPICFS_TOKEN" in os.environ:
        headers["Authorization"] = "Bearer " + os.environ["TOPICFS_TOKEN"]
    data = None if body is None else json.dumps(body).encode()
    try:
        with urllib.request.urlopen(urllib.request.Request(url, data, headers)) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        problem = json.load(error)
        message = f"{url}: {problem['detail']}"
        if problem.get("errno") != "ESTALE":
            sys.exit(message)
        print(message, file=sys.stderr)
        return {}


def value_of(record: dict) -> bytes:
    if "value_base64" in record:
        return base64.b64decode(record["value_base64"])
    value = record["value"]
    if isinstance(value, (dict, list)):
        return json.dumps(value).encode()
    return (value or "").encode()  # empty for a tombstone


def main() -> None:
    if len(sys.argv) < 5:
        sys.exit(__doc__)
    server, group, topic, *command = sys.argv[1:]
    api = server.rstrip("/") + "/api/v1"
    client = f"{os.uname().nodename.split('.')[0]}-{os.getpid()}"
    poll = f"{api}/topics/{topic}/messages?group_id={group}&client_id={client}"
    sequence = 1  # lets the gateway notice if a proxy repeats a request
    while True:
        response = request(f"{poll}&sequence={sequence}")
        if response:
            sequence += 1
        for record in response.get("messages", ()):
            if subprocess.run(command, input=value_of(record), check=False).returncode:
                sys.exit(1)  # not committed, so the record is delivered again
            position = {"partition": record["partition"], "offset": record["offset"] + 1}
            commit = {"topic": topic, "partitions": [position]}
            if not request(f"{api}/consumer-groups/{group}/offsets", commit):
                # After a skipped number, the gateway delivers the uncommitted records again.
                sequence += 1
                break


if __name__ == "__main__":
    main()
