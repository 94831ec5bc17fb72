"""Seeded fuzzing of submissions: each gets a row in the table of grades, and never a traceback.

Archives and their files are mutated field by field. The grader runs as it does for a class, except
that every answer is compared with one short run, and that Python code is parsed but not run.
``tests/support/parser_fuzzing.py`` describes how to set the length and the seed.
"""

import bz2
import csv
import gzip
import lzma
import re
import shutil
import struct
import tarfile
import zipfile
from functools import partial
from pathlib import Path
from random import Random

import pytest

from replication.analysis.analyse import analyse
from replication.lab.checking import graded_parts
from replication.lab.definition.catalogue import FORMAT
from replication.lab.definition.courses import all_labs
from replication.lab.grading import class_grades
from replication.lab.questions import answers
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.archives import make_tar, make_zip
from tests.support.parser_fuzzing import mutate_bytes, run_cases

LABS = all_labs()
VALUES = (
    *("0", "-1", "1", "3", "617", "1e400", "nan", "-inf", "0.5", "true", "0x" + "f" * 4000),
    *("9" * 18, "9" * 29, "9" * 400, "9" * 5000, "1979-05-27", "07:32:00", "1979-05-27T07:32:00Z"),
    *('""', '" "', '"320 ms"', '"1,5 s"', '"-1s"', '"1e999s"', '"nan %"', '"1e308%"', '"99.5 %"'),
    *('"no outage"', '"leader"', '"leaderless"', '"valid"', '"violated"', '"c1:1"', '"5"', '"²"'),
    *('"' + "9" * 400 + '"', '"' + "9" * 5000 + 'ms"', '"../x"', '"=1+1"', r'"\u0000\u001b[2J\n"'),
    *("[]", "{}", "[" * 400 + "]" * 400, "[" * 5000, "320 ms", "\u201c1\u201d", '"""\n"""'),
)
KEYS = ("above", "below", "equals", "verdict", "side", "write", "when", "measure", "check", "a.b")
NAMES = ("", ".", "..", "/", "a" * 300, "\\", "ü", "\n", "\x1b[2J", "._", "x.zip", "x.tar", "x.py")
INTEGERS = (0, 1, 8, 12, 14, 99, 0x7F, 0x800, 0xFFFF, 0x7FFFFFFF, 0xFFFFFFFF)
ZIP_FIELDS = {  # signature of a record -> offsets of its 16-bit fields, and of its 32-bit ones
    b"PK\3\4": ((4, 6, 8, 26, 28), (14, 18, 22)),
    b"PK\1\2": ((6, 8, 10, 28, 30, 32, 34), (16, 20, 24, 42)),
    b"PK\5\6": ((4, 6, 8, 10, 20), (12, 16)),
}
TAR_FIELDS = ((0, 100), (124, 12), (156, 1), (157, 100), (257, 8), (345, 155), (386, 24), (482, 1))
TAR_VALUES = (
    *(b"", b"77777777777", b"-1", b"-1000", b"\xff" * 12, b"\x80" + b"\x7f" * 11, b"\xe9\xff"),
    *(bytes([kind]) for kind in b"0125LKSxg\1"),
)
PAX_KEYS = (
    "size",
    "path",
    "hdrcharset",
    "GNU.sparse.map",
    "GNU.sparse.size",
    "GNU.sparse.realsize",
)
PAX_VALUES = ("-512", "0", "9" * 30, "x", "1,2", "0,5,-9,3", "5,1,0,99999999999", "lab.lock")


def random_value(rng: Random, depth: int = 0) -> str:
    kind = rng.random() if depth < 2 else 1
    if kind < 0.3:
        keys = rng.sample(KEYS[: rng.choice((2, 4, None))], rng.randint(1, 2))
        return "{" + ", ".join(f"{key} = {random_value(rng, depth + 1)}" for key in keys) + "}"
    if kind < 0.4:
        return f"[{', '.join(random_value(rng, depth + 1) for _ in range(rng.randint(1, 3)))}]"
    return rng.choice(VALUES)


def toml_file(rng: Random, table: dict[str, str], mutations: int) -> bytes:
    for key in rng.choices([*table, "whose", "a" + ".a" * 40], k=mutations):
        table[key] = random_value(rng)
    text = "".join(f"{key} = {value}\n" for key, value in table.items())
    data = text.encode(rng.choices(("utf-8", "utf-8-sig", "utf-16", "utf-32"), (20, 2, 2, 1))[0])
    return mutate_bytes(rng, data) if rng.random() < 0.1 else data


def lab_files(rng: Random) -> dict[str, bytes]:
    lab = rng.choice([lab for lab in LABS if lab.is_experiment or rng.random() < 0.2])
    lock = {"lab": f'"{lab.name}"', "student": '"ada"', "course": '""'}
    lock["format"] = str(rng.choice((1, 13, FORMAT, FORMAT)))
    parts = (*lab.part, *(twist.part for twist in lab.twist))
    blank = {question.name: '""' for part in parts for question in part.question}
    files = {
        "lab.lock": toml_file(rng, lock, rng.random() < 0.25),
        "answers.toml": toml_file(rng, blank, rng.randint(1, 3)),
    }
    if not lab.is_experiment:
        files[lab.file] = mutate_bytes(rng, lab.starter.read_bytes())
    if rng.random() < 0.15:
        del files[rng.choice([*files])]
    if rng.random() < 0.2:
        files = {"".join(rng.choices((*NAMES, "/"), k=2)) + n: data for n, data in files.items()}
    if rng.random() < 0.1:
        files[rng.choice(NAMES[1:])] = b"?"
    return files


def zip_archive(rng: Random, files: dict[str, bytes], mutations: int) -> bytes:
    method = rng.choices(
        (0, zipfile.ZIP_DEFLATED, zipfile.ZIP_BZIP2, zipfile.ZIP_LZMA), (9, 9, 3, 1)
    )
    data = bytearray(make_zip(files, method[0]))
    records = [*re.finditer(b"|".join(ZIP_FIELDS), bytes(data))]
    for record in rng.choices(records, k=mutations):
        width = rng.randrange(2)
        offset = record.start() + rng.choice(ZIP_FIELDS[record[0]][width])
        value = rng.choice((*INTEGERS, rng.randrange(len(data))))
        data[offset : offset + 2 + 2 * width] = struct.pack("<I", value)[: 2 + 2 * width]
    return bytes(data)


def tar_archive(rng: Random, files: dict[str, bytes], mutations: int) -> bytes:
    data = bytearray(make_tar(files, "", rng.choice((tarfile.GNU_FORMAT, tarfile.PAX_FORMAT))))
    if mutations and rng.random() < 0.4:  # an extended header for the first file
        entry = tarfile.TarInfo("x")
        entry.pax_headers = {key: rng.choice(PAX_VALUES) for key in rng.sample(PAX_KEYS, 2)}
        data[:0] = entry.tobuf(tarfile.PAX_FORMAT)[: -tarfile.BLOCKSIZE]
        mutations -= 1
    headers = [at for at in range(0, len(data), 512) if data[at + 257 : at + 262] == b"ustar"]
    for header in rng.choices(headers, k=mutations) if headers else ():
        offset, size = rng.choice(TAR_FIELDS)
        field = rng.choice(TAR_VALUES)[:size].ljust(size, b"\0")
        data[header + offset : header + offset + size] = field
        data[header + 148 : header + 156] = b" " * 8  # a wrong checksum would hide the mutation
        data[header + 148 : header + 155] = b"%06o\0" % sum(data[header : header + 512])
    compressors = (bytes, partial(gzip.compress, mtime=0), bz2.compress)
    return rng.choice((*compressors, partial(lzma.compress, preset=0)))(bytes(data))


def random_submission(rng: Random) -> tuple[str, bytes]:
    files = lab_files(rng)
    for _ in range(rng.choice((1, 1, 1, 1, 2, 2, 3, 4))):
        name, pack = rng.choice((("ada.zip", zip_archive), ("ada.tar.gz", tar_archive)))
        data = pack(rng, files, rng.choice((0, 0, 0, 1, 1, 3)))
        files = {name: mutate_bytes(rng, data) if rng.random() < 0.1 else data}
    return name, files[name]


@pytest.mark.long
def test_every_mutated_submission_gets_a_row(tmp_path: Path, monkeypatch) -> None:
    short = ["run.duration=300ms", "run.warmup=0s", "run.settle=0s", "cluster.nodes=3"]
    history = simulate(make_plan(load_scenario("steady", short), 1), Family.LEADER).history
    run = analyse(history), history
    monkeypatch.setattr(answers, "analyse_side", lambda *_: run)
    monkeypatch.setattr(graded_parts, "_check_part", lambda *_: None)
    submissions, out = tmp_path / "submissions", tmp_path / "grades"

    def case(rng: Random) -> str:
        name, data = random_submission(rng)
        submissions.mkdir()
        (submissions / name).write_bytes(data)
        rows = [*class_grades.grade(submissions, out, workers=1)]
        for row in rows:
            assert "internal error" not in row.words
            assert (row.student + row.words + row.note).isprintable()
        with class_grades.write_grades(out, rows).open(encoding="utf-8-sig", newline="") as table:
            assert len([*csv.reader(table)]) == 1 + len(rows) > 1
        shutil.rmtree(submissions)
        return "graded" if rows[0].points else "refused"

    outcomes = run_cases(case, 60)
    assert min(outcomes["graded"], outcomes["refused"]) > outcomes.total() / 10
