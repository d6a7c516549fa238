"""Runs the page "Manage topics and groups", which shows each task in three ways."""
import contextlib
import re
from pathlib import Path

from transcript import BLOCK, REWRITE, SOURCE, STEP, Shell, make_run, run_step

PAGE = "docs/guides/managing.md"
WAYS = ("files", "Kafka's tools", "HTTP")


def check_way(way: str, setup: str = ":\n") -> None:
    """Runs the blocks labeled "With WAY:" and the unlabeled ones, on a new broker."""
    path = Path(SOURCE, PAGE)
    text = path.read_text(encoding="utf-8")
    assert f"With {way}:" in text, way
    others = tuple(f"With {other}:\n\n" for other in WAYS if other != way)

    def run_block(block: re.Match) -> str:
        if text[:block.start()].endswith(others):
            return block[0]
        steps = [f"$ {typed}{run_step(shell, PAGE, typed, shown)}"
                 for typed, shown in STEP.findall(block[1])]
        return f"```console\n{''.join(steps)}```"

    with make_run() as directory, contextlib.closing(Shell(directory)) as shell:
        shell.run(setup)
        result = BLOCK.sub(run_block, text)
    if REWRITE:
        path.write_text(result, encoding="utf-8")
