"""Corrupts stored records for mount cases."""
import glob


def flip(directory: str, text: bytes, suffix: str = "data") -> int:
    """Changes the first byte of `text` in every segment file below a directory that contains it.
    Returns the number of changed files."""
    return replace(directory, text, bytes([text[0] ^ 0x20]) + text[1:], suffix)


def unflip(directory: str, text: bytes, suffix: str = "data") -> int:
    return replace(directory, bytes([text[0] ^ 0x20]) + text[1:], text, suffix)


def replace(directory: str, old: bytes, new: bytes, suffix: str) -> int:
    cnt = 0
    for name in glob.glob(f"{glob.escape(directory)}/**/*.{suffix}", recursive=True):
        with open(name, "r+b") as f:
            at = f.read().rfind(old)
            if at >= 0:
                f.seek(at)
                f.write(new)
                cnt += 1
    return cnt
