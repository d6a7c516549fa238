#!/usr/bin/env python3
# The examples of README.md run as written, in order, and print what the page shows.
from transcript import *

with make_run() as directory:
    check_page("README.md", directory)
    with open(SOURCE + "/README.md", encoding="utf-8") as page:
        (code,) = re.findall(r"(?s)```python\n(.*?)```", page.read())
    with subprocess.Popen([sys.executable, "-c", code], cwd=directory, text=True,
                          stdout=subprocess.PIPE) as worker:
        try:
            for item in ("lamp", "sofa"):
                assert item in worker.stdout.readline()
            offsets = directory + "/mnt/groups/shipping/lag"
            wait_until(lambda: b"orders 0 2 2 0" in run("cat", offsets, cwd=directory),
                       what="both jobs are accepted")
        finally:
            worker.kill()
