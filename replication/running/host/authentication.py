"""Proofs that a connection knows the cluster secret, and the token of the storage API.

A node sends a challenge, and the other side answers with its HMAC under the secret (RFC 2104). The
secret is never sent, a recorded proof is useless on another connection, and no clock is involved.
The traffic that follows is neither encrypted nor signed.
"""

import hmac

CHALLENGE_BYTES = 16
CHALLENGE_METADATA = "replication-challenge-bin"  # in the trailers of a refused control call
PROOF_METADATA = "replication-proof-bin"
TOKEN_METADATA = "authorization"


def peer_proof(secret: str, challenge: bytes) -> bytes:
    """Return the answer to the challenge of a peer connection."""
    return _sign(secret, b"peer", challenge)


def control_proof(secret: str, challenge: bytes) -> bytes:
    """Return the answer to the challenge of a control connection."""
    return _sign(secret, b"control", challenge)


def control_challenge(process_key: str, caller: str) -> bytes:
    """Return the challenge for the connection from the address ``caller``.

    ``process_key`` is random for each node process, so the node need not remember its challenges.
    """
    return _sign(process_key, b"challenge", caller.encode())


def bearer(token: str) -> str:
    """Return the value of ``TOKEN_METADATA`` for a token (RFC 6750 §2.1)."""
    return f"Bearer {token}"


def matches(presented: str | bytes, expected: bytes) -> bool:
    """Compare credentials in constant time."""
    presented = presented.encode() if isinstance(presented, str) else presented
    return hmac.compare_digest(presented, expected)


def _sign(key: str, purpose: bytes, message: bytes) -> bytes:
    return hmac.digest(key.encode(), purpose + b"\0" + message, "sha256")
