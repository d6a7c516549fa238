"""Builds compressed Kafka batches by hand, with framings that no compression library writes."""
import gzip
import struct
import zlib

import clients  # noqa: F401 (it makes kafka importable)
from kafka.record.util import calc_crc32c, encode_varint
from snappy import compress as snappy_block

GZIP, SNAPPY, LZ4, ZSTD = 1, 2, 3, 4
TIME_MS = 4_000_000_000_000  # retention never reaches it
SNAPPY_MAGIC = b"\x82SNAPPY\0"
LZ4_STORED = 1 << 31


def varint(n: int) -> bytes:
    out = bytearray()
    encode_varint(n, out.append)
    return bytes(out)


def record(value: bytes) -> bytes:
    body = b"\0\0\0\1" + varint(len(value)) + value + b"\0"
    return varint(len(body)) + body


def batch(attributes: int, data: bytes) -> bytes:
    """A batch of one record."""
    rest = struct.pack(">hiqqqhii", attributes, 0, TIME_MS, TIME_MS, -1, -1, -1, 1) + data
    return struct.pack(">qiibI", 0, len(rest) + 9, -1, 2, calc_crc32c(rest)) + rest


def xxh32(data: bytes) -> int:
    """Only for fewer than four bytes."""
    h, mask = 374761393 + len(data), 0xFFFFFFFF
    for byte in data:
        h = (h + byte * 374761393) & mask
        h = ((h << 11 | h >> 21) & mask) * 2654435761 & mask
    h = (h ^ h >> 15) * 2246822519 & mask
    h = (h ^ h >> 13) * 3266489917 & mask
    return h ^ h >> 16


def lz4_frame(*blocks: bytes, flags: int = 0x60, size_id: int = 4) -> bytes:
    descriptor = bytes([flags, size_id << 4])
    return (b"\x04\x22\x4d\x18" + descriptor + bytes([xxh32(descriptor) >> 8 & 255])
            + b"".join(blocks) + bytes(4))


def lz4_block(data: bytes, flag: int = 0) -> bytes:
    return struct.pack("<I", len(data) | flag) + data


def lz4_sequence(literals: bytes, match: int = 0, offset: int = 1) -> bytes:
    def more(n: int) -> bytes:
        return b"\xff" * ((n - 15) // 255) + bytes([(n - 15) % 255]) if n >= 15 else b""

    token = min(len(literals), 15) << 4 | (min(match - 4, 15) if match else 0)
    return (bytes([token]) + more(len(literals)) + literals
            + (struct.pack("<H", offset) + more(match - 4) if match else b""))


def snappy_frame(*blocks: bytes, versions: bytes = b"\0\0\0\1" * 2) -> bytes:
    return SNAPPY_MAGIC + versions + b"".join(struct.pack(">I", len(b)) + b for b in blocks)


def gzip_member(data: bytes, flags: int = 0, fields: bytes = b"") -> bytes:
    head = b"\x1f\x8b\x08" + bytes([flags]) + bytes(6) + fields
    return (head + (struct.pack("<H", zlib.crc32(head) & 0xFFFF) if flags & 2 else b"")
            + gzip.compress(data, 1, mtime=0)[10:])


def zstd_frame(*blocks: tuple[int, int, bytes], window_log: int = 21, size: int = 0) -> bytes:
    """A block is its type, the size in its header, and its bytes."""
    out = b"\x28\xb5\x2f\xfd" + bytes([0x80 if size else 0, (window_log - 10) << 3])
    out += struct.pack("<I", size) if size else b""
    for i, (kind, length, data) in enumerate(blocks):
        out += (length << 3 | kind << 1 | (i == len(blocks) - 1)).to_bytes(3, "little") + data
    return out


def zstd_raw(data: bytes) -> tuple[int, int, bytes]:
    return 0, len(data), data


def zstd_run(byte: bytes, count: int) -> tuple[int, int, bytes]:
    return 1, count, byte


def zstd_matches(count: int, offset: int = 1, modes: int = 0x54, extra_bits: int = 0) -> tuple:
    """A compressed block of fewer than 128 matches of 32,771 bytes each, without literals."""
    code, bits = (offset + 3).bit_length() - 1, 1
    for _ in range(count):
        bits = (bits << code | (offset + 3 - (1 << code))) << 15
    bits = bits << extra_bits if extra_bits >= 0 else bits >> -extra_bits
    data = (bytes([0, count, modes, 0, code, 51])
            + bits.to_bytes((bits.bit_length() + 7) // 8, "little"))
    return 2, len(data), data


MATCH = 32771


def run_of(length: int) -> tuple[bytes, bytes, bytes]:
    """A value of equal bytes, and what its record has before and after `length` of them."""
    value = b"x" * (length + 17)
    whole = record(value)
    return value, whole[:-length - 17], whole[-17:]


def with_matches(count: int, **how: int) -> tuple[int, bytes, bytes]:
    value, head, tail = run_of(count * MATCH)
    return ZSTD, zstd_frame(zstd_raw(head), zstd_matches(count, **how), zstd_raw(tail),
                            size=len(record(value))), value


def unportable() -> dict[str, tuple[int, bytes, bytes]]:
    """The codec, bytes and value of batches that topicfs can read, but some client cannot."""
    value, head, tail = run_of(8192)
    lz4 = lz4_block(lz4_sequence(head, 8192) + lz4_sequence(tail))
    snappy = snappy_block(record(value))
    return {
        "lz4, empty stored block": (LZ4, lz4_frame(lz4_block(b"", LZ4_STORED), lz4), value),
        "lz4, empty compressed block": (LZ4, lz4_frame(lz4_block(b"\0"), lz4), value),
        "snappy, version 0": (SNAPPY, snappy_frame(snappy, versions=bytes(8)), value),
        "gzip, long name": (GZIP, gzip_member(record(value), 8, b"n" * 600 + b"\0"), value),
    }


def malformed_zstd() -> dict[str, tuple[int, bytes, bytes]]:
    """The same for frames that RFC 8878 forbids, and that libzstd may or may not accept."""
    value, head, tail = run_of(8192)
    zstd = (zstd_raw(head), zstd_run(b"x", 8192), zstd_raw(tail))
    size = len(record(value))
    return {
        "zstd, huge window without a size": (ZSTD, zstd_frame(*zstd, window_log=30), value),
        "zstd, wrong size": (ZSTD, zstd_frame(*zstd, size=size + 1), value),
        "zstd, offset before the start": with_matches(2, offset=4000),
        "zstd, bitstream ends late": with_matches(2, extra_bits=2),
        "zstd, huge window": (ZSTD, zstd_frame(*zstd, window_log=30, size=size), value),
        "zstd, block above the window": (ZSTD, zstd_frame(*zstd, window_log=10, size=size), value),
        "zstd, reserved bit": with_matches(2, modes=0x55),
        "zstd, bitstream ends early": with_matches(2, extra_bits=-3),
    }
