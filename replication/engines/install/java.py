"""Java support for databases that need it: version detection and the trust store."""

import hashlib
import os
import re
import shutil
import ssl
import struct
import subprocess
from functools import cache
from pathlib import Path
from typing import Final

AUTHORITIES: Final = Path("/etc/ssl/certs/ca-certificates.crt")  # of Debian's ca-certificates
# The same certificates, in an unpacked package.
UNPACKED: Final = "usr/share/ca-certificates/*/*.crt"
PASSWORD: Final = "changeit"


@cache
def version(program: str) -> int:
    """Return the major Java version of ``program``, such as 17; 0 if it reports none."""
    try:
        result = subprocess.run(
            [program, "-version"], stdin=subprocess.DEVNULL, capture_output=True, text=True
        )
    except OSError:
        return 0
    match = re.search(r'version "(\d+)', result.stderr)
    return int(match[1]) if match else 0


def path_with(oldest: int, newest: int, path: str) -> str | None:
    """Return ``path`` with the folder of a Java in the version range first; None if it has none."""
    for folder in path.split(os.pathsep):
        program = shutil.which("java", path=folder)
        if program is not None and oldest <= version(program) <= newest:
            return os.pathsep.join((folder, path))
    return None


def write_authorities(path: Path, packages: Path) -> None:
    """Write the system's CA certificates, or those unpacked in ``packages``, as a trust store.

    The format is JKS. A Debian package would also write this file, but only when installed.
    """
    files = [AUTHORITIES] if AUTHORITIES.is_file() else sorted(packages.glob(UNPACKED))
    pem = "".join(file.read_text() for file in files)
    certificates = re.findall("-----BEGIN.*?-----END CERTIFICATE-----", pem, re.DOTALL)
    data = struct.pack(">III", 0xFEEDFEED, 2, len(certificates))
    for number, text in enumerate(certificates):
        certificate = ssl.PEM_cert_to_DER_cert(text)
        data += struct.pack(">I", 2) + _utf(str(number)) + struct.pack(">Q", 0)
        data += _utf("X.509") + struct.pack(">I", len(certificate)) + certificate
    check = PASSWORD.encode("utf-16-be") + b"Mighty Aphrodite" + data
    path.write_bytes(data + hashlib.sha1(check).digest())


def _utf(text: str) -> bytes:
    return struct.pack(">H", len(text)) + text.encode()
