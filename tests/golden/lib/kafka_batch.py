"""Decodes a compressed batch for reader.py, without the libraries that topicfs uses for snappy and
lz4."""
import gzip
import io
import struct
import subprocess

HEAD = struct.Struct(">qiibIhiqqqhii")
APPEND_TIME = 8


def little(f: io.BytesIO, size: int) -> int:
    return int.from_bytes(f.read(size), "little")


def unsigned(f: io.BytesIO) -> int:
    byte = f.read(1)[0]
    return byte & 127 | unsigned(f) << 7 if byte & 128 else byte


def signed(f: io.BytesIO) -> int:
    n = unsigned(f)
    return n >> 1 ^ -(n & 1)


def repeat(out: bytearray, distance: int, length: int) -> None:
    for _ in range(length):
        out.append(out[-distance])


def snappy_block(data: bytes) -> bytes:
    f, out = io.BytesIO(data), bytearray()
    size = unsigned(f)
    while len(out) < size:
        high, kind = divmod(f.read(1)[0], 4)
        if kind == 0:
            out += f.read(1 + (high if high < 60 else little(f, high - 59)))
        elif kind == 1:
            repeat(out, high >> 3 << 8 | little(f, 1), 4 + high % 8)
        else:
            repeat(out, little(f, 2 if kind == 2 else 4), high + 1)
    return bytes(out)


def snappy(data: bytes) -> bytes:
    if not data.startswith(b"\x82SNAPPY\0"):
        return snappy_block(data)
    f, out = io.BytesIO(data[16:]), b""
    while size := f.read(4):
        out += snappy_block(f.read(int.from_bytes(size, "big")))
    return out


def lz4_block(data: bytes) -> bytes:
    def extended(n: int) -> int:
        more = 255 if n == 15 else 0
        while more == 255:
            more = little(f, 1)
            n += more
        return n

    f, out = io.BytesIO(data), bytearray()
    while token := f.read(1):
        out += f.read(extended(token[0] >> 4))
        if distance := little(f, 2):
            repeat(out, distance, 4 + extended(token[0] & 15))
    return bytes(out)


def lz4(data: bytes) -> bytes:
    has_size, has_checksums = data[4] & 8, data[4] & 16
    f, out = io.BytesIO(data[15 if has_size else 7:]), b""
    while size := little(f, 4):
        block = f.read(size & 0x7FFFFFFF)
        out += block if size >> 31 else lz4_block(block)
        f.read(4 if has_checksums else 0)
    return out


def zstd(data: bytes) -> bytes:
    return subprocess.run(["zstdcat"], input=data, stdout=subprocess.PIPE, check=True).stdout


def records(batch: bytes, codec: int) -> list[tuple]:
    """(value, key, headers in stored form, timestamp) of each record."""
    def field() -> bytes | None:
        size = signed(f)
        return None if size < 0 else f.read(size)

    unpacked, rest, _, magic, _, flags, last, base_ts, max_ts, *producer, cnt = \
        HEAD.unpack_from(batch)
    data = (bytes, gzip.decompress, snappy, lz4, zstd)[codec](batch[HEAD.size:])
    assert (rest, magic) == (len(batch) - 12, 2)
    assert not codec or unpacked == HEAD.size + len(data)
    assert (flags & ~APPEND_TIME, last, producer) == (codec, cnt - 1, [-1, -1, -1])
    f, out = io.BytesIO(data), []
    for i in range(cnt):
        _length, _attributes, delta, offset = (signed(f) for _ in range(4))
        assert offset == i
        key, value, headers = field(), field(), b""
        for _ in range(signed(f)):
            name, text = field(), field()
            headers += struct.pack("<ii", len(name), -1 if text is None else len(text))
            headers += name + (text or b"")
        out.append((value, key, headers, max_ts if flags & APPEND_TIME else base_ts + delta))
    assert not f.read()
    return out
