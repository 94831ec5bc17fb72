"""Any store log is recovered to a prefix of its commits, or is reported as corrupt."""

from io import BytesIO
from random import Random

from replication.errors import CorruptStore
from replication.running.host import store_format
from tests.support.parser_fuzzing import mutate_bytes, run_cases

Contents = dict[str, dict[bytes, bytes]]


def random_commits(rng: Random) -> tuple[list[bytes], list[Contents]]:
    """Return the payloads of some commits, and the contents before the first and after each."""
    payloads, states = [], [Contents()]
    for _ in range(rng.randrange(8)):
        spaces, payload = {name: dict(pairs) for name, pairs in states[-1].items()}, b""
        for _ in range(rng.randint(1, 4)):
            name, key = rng.choice("ab"), rng.randbytes(rng.randrange(2))
            if name not in spaces:
                payload += store_format.encode_space_record(len(spaces), name)
                spaces[name] = {}
            number = [*spaces].index(name)
            if rng.random() < 0.75:
                value = rng.choice(
                    (b"", rng.randbytes(9), store_format.MARKER, bytes(30), *payloads)
                )
                payload += store_format.encode_put_header(number, key, value) + key + value
                spaces[name][key] = value
            else:
                end = rng.choice((None, key + b"\0", rng.randbytes(1)))
                payload += store_format.encode_erase_record(number, key, end)
                for stored in [*spaces[name]]:
                    if key <= stored and (end is None or stored < end):
                        del spaces[name][stored]
        payloads.append(payload)
        states.append(spaces)
    return payloads, states


def encode_log(salt: bytes, payloads: list[bytes]) -> bytes:
    data = store_format.encode_file_header(salt)
    for payload in payloads:
        data += store_format.encode_frame_header(salt, len(data), payload) + payload
    return data


def recover(data: bytes) -> Contents:
    recovered = store_format.recover_log(BytesIO(data))
    assert recovered.end_offset + recovered.torn_bytes == len(data)
    return {name: dict(space.scan()) for name, space in recovered.spaces.items()}


def test_store_log_parser() -> None:
    def case(rng: Random) -> str:
        (payloads, states), salt = random_commits(rng), rng.randbytes(8)
        data = encode_log(salt, payloads)
        assert recover(data) == states[-1]
        try:
            if payloads and rng.random() < 0.5:  # damage that the checksum does not reveal
                at = rng.randrange(len(payloads))
                payloads[at] = mutate_bytes(rng, payloads[at])
                recover(encode_log(salt, payloads))
                return "other records"
            assert recover(mutate_bytes(rng, data)) in states
        except CorruptStore:
            return "corrupt"
        return "prefix"

    assert set(run_cases(case, 400)) == {"other records", "corrupt", "prefix"}
