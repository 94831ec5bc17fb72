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

SYSTEM_CA_BUNDLE: Final = Path("/etc/ssl/certs/ca-certificates.crt")  # of Debian's ca-certificates
# The same certificates, in an unpacked package.
UNPACKED_CA_GLOB: Final = "usr/share/ca-certificates/*/*.crt"
PASSWORD: Final = "changeit"


@cache
def major_version(program: str) -> int:
    """Return the major Java version of ``program``, such as 17; 0 if it reports none."""
    try:
        result = subprocess.run(
            [program, "-version"], stdin=subprocess.DEVNULL, capture_output=True, text=True
        )
    except OSError:
        return 0
    match = re.search(r'version "(\d+)', result.stderr)
    return int(match[1]) if match else 0


def search_path_with_java(oldest: int, newest: int, path: str) -> str | None:
    """Find a Java with a version from ``oldest`` to ``newest`` on the search ``path``.

    Returns ``path`` with that Java's folder prepended, or None if there is no such Java.
    """
    for folder in path.split(os.pathsep):
        program = shutil.which("java", path=folder)
        if program is not None and oldest <= major_version(program) <= newest:
            return os.pathsep.join((folder, path))
    return None


def write_trust_store(path: Path, packages: Path) -> None:
    """Write a Java trust store with the system's CA certificates to ``path``.

    If the system has none, use those of the Debian packages unpacked in ``packages``.

    The format is JKS. A Debian package would also write this file, but only when installed.
    """
    has_bundle = SYSTEM_CA_BUNDLE.is_file()
    files = [SYSTEM_CA_BUNDLE] if has_bundle else sorted(packages.glob(UNPACKED_CA_GLOB))
    pem = "".join(file.read_text() for file in files)
    certificates = re.findall("-----BEGIN.*?-----END CERTIFICATE-----", pem, re.DOTALL)
    data = struct.pack(">III", 0xFEEDFEED, 2, len(certificates))
    for number, text in enumerate(certificates):
        certificate = ssl.PEM_cert_to_DER_cert(text)
        data += struct.pack(">I", 2) + _encode_java_utf(str(number)) + struct.pack(">Q", 0)
        data += _encode_java_utf("X.509") + struct.pack(">I", len(certificate)) + certificate
    check = PASSWORD.encode("utf-16-be") + b"Mighty Aphrodite" + data
    path.write_bytes(data + hashlib.sha1(check).digest())


def _encode_java_utf(text: str) -> bytes:
    return struct.pack(">H", len(text)) + text.encode()
