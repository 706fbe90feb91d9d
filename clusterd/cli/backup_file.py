"""The format of a backup file: compressed, encrypted and checksummed.

    clusterd-backup 1 LF     the format version
    JSON LF                  the writer's version, scrypt's parameters and the nonce
    ciphertext               AES-256-GCM of the zlib-compressed content
    SHA-256                  of everything before it

The first two lines are authenticated as associated data. The checksum only tells a
damaged file from a wrong passphrase.
"""

import hashlib
import json
import os
import re
import unicodedata
import zlib

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.scrypt import Scrypt

from clusterd import __version__

MAGIC = b"clusterd-backup "
FILE_FORMAT = 1
COST = 17
"""The base-2 logarithm of scrypt's N. With r = 8, a derivation needs 128 MiB."""
COST_MAX = 20
CONTENT_BYTES = 256 * 1024 * 1024
"""The limit for reading and decompressing a file."""
_FIRST_LINE = re.compile(re.escape(MAGIC) + rb"([0-9]{1,4})\n")
_CHECKSUM_BYTES, _SALT_BYTES, _NONCE_BYTES = 32, 16, 12


class BackupFileError(Exception):
    """A backup file cannot be read. The message completes "FILE ..."."""


def encrypt_backup(content: bytes, passphrase: str, cost: int = COST) -> bytes:
    """Return the backup file for this content."""
    salt, nonce = os.urandom(_SALT_BYTES), os.urandom(_NONCE_BYTES)
    header = {
        "clusterd": __version__,
        "cost": cost,
        "salt": salt.hex(),
        "nonce": nonce.hex(),
    }
    head = MAGIC + f"{FILE_FORMAT}\n{json.dumps(header)}\n".encode()
    cipher = _cipher(passphrase, salt, cost)
    body = head + cipher.encrypt(nonce, zlib.compress(content), head)
    return body + hashlib.sha256(body).digest()


def check_backup(data: bytes) -> None:
    """Check what needs no passphrase. Raises BackupFileError."""
    first = _FIRST_LINE.match(data)
    if first is None:
        raise BackupFileError("is not a clusterd backup, or its beginning is damaged")
    if int(first[1]) > FILE_FORMAT:
        raise BackupFileError(
            f"has backup format {int(first[1])}, which needs a newer clusterd than"
            f" {__version__}"
        )
    if hashlib.sha256(data[:-_CHECKSUM_BYTES]).digest() != data[-_CHECKSUM_BYTES:]:
        raise BackupFileError("is damaged or truncated: its checksum does not match")


def decrypt_backup(data: bytes, passphrase: str) -> bytes:
    """Return the content of a backup file. Raises BackupFileError."""
    check_backup(data)
    try:
        first, second, ciphertext = data[:-_CHECKSUM_BYTES].split(b"\n", 2)
        header = json.loads(second)
        salt, nonce = bytes.fromhex(header["salt"]), bytes.fromhex(header["nonce"])
        if header["cost"] not in range(1, COST_MAX + 1):
            raise BackupFileError("has an unsupported key derivation cost")
        cipher = _cipher(passphrase, salt, header["cost"])
        packed = cipher.decrypt(nonce, ciphertext, b"%b\n%b\n" % (first, second))
        decompressor = zlib.decompressobj()
        content = decompressor.decompress(packed, CONTENT_BYTES)
    except InvalidTag:
        raise BackupFileError(
            "cannot be decrypted: the passphrase is wrong, or the file was altered"
        ) from None
    except (ValueError, KeyError, TypeError, RecursionError, zlib.error):
        raise BackupFileError("is damaged: its structure is invalid") from None
    if not decompressor.eof:
        raise BackupFileError("is damaged: its content is incomplete or too large")
    return content


def _cipher(passphrase: str, salt: bytes, cost: int) -> AESGCM:
    # Terminals differ in how they compose accented letters.
    text = unicodedata.normalize("NFC", passphrase).encode(errors="surrogateescape")
    return AESGCM(Scrypt(salt=salt, length=32, n=2**cost, r=8, p=1).derive(text))
