"""Any sequence of writes, syncs and new names, then a power cut, beside a model of ext4.

``python -m tests.support.oracles.disk_model FOLDER FIRST LAST``, in a namespace where it may mount,
prints the seeds after which something else is left than in the model. That follows forward what
gets to the disk, and takes nothing back.
"""

import json
import os
import sys
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

from tests.support.harness.disks import BLOCK, Disk, left, opened, sync_folder, write


@dataclass
class File:
    """What a file holds, and what the disk has of it."""

    data: bytes = b""
    disk: bytes = b""
    sizes: list[int] = field(default_factory=list)  # that the journal will have
    is_synced: bool = True
    is_emptied: bool = False
    replaces: bool = False  # what was there, so that the journal waits for its data


class Model:
    """Files by their paths; a folder is None. It does the same to the files of this folder."""

    def __init__(self) -> None:
        self.names: dict[str, File | None] = {}
        self._disk: dict[str, File | None] = {}
        self._files: list[File] = []

    def file(self, name: str) -> File:
        found = self.names[name]
        assert found is not None
        return found

    def make(self, name: str) -> None:
        Path(name).touch(exist_ok=False)
        self._files.append(File())
        self.names[name] = self._files[-1]

    def write(self, name: str, at: int, data: bytes) -> None:
        write(name, data, at)
        file = self.file(name)
        file.data = file.data[:at].ljust(at, b"\0") + data + file.data[at + len(data) :]
        file.is_synced = False
        file.replaces |= file.is_emptied

    def resize(self, name: str, size: int) -> None:
        os.truncate(name, size)
        file = self.file(name)
        file.data = file.data[:size].ljust(size, b"\0")
        file.sizes.append(size)
        file.is_synced = False
        file.is_emptied |= size == 0

    def make_folder(self, name: str) -> None:
        os.mkdir(name)
        self.names[name] = None

    def delete(self, name: str) -> None:
        os.unlink(name) if self.names.pop(name) else os.rmdir(name)

    def link(self, name: str, new: str) -> None:
        os.link(name, new)
        self.names[new] = self.names[name]

    def rename(self, name: str, new: str) -> None:
        os.rename(name, new)
        moved = self.names[name]
        if moved is not None and new in self.names:
            if moved is self.names[new]:
                return
            moved.replaces |= not moved.is_synced
        for each in [each for each in self.names if f"{each}/".startswith(f"{name}/")]:
            self.names[new + each.removeprefix(name)] = self.names.pop(each)

    def sync(self, name: str) -> None:
        if name not in self.names or self.names[name] is None:
            sync_folder(name)
        else:
            with opened(name) as file:
                os.fsync(file)
            self._write(self.file(name))
        self._disk = dict(self.names)
        for each in self._files:
            if each.replaces:
                self._write(each)
            for size in each.sizes:
                each.disk = each.disk[:size].ljust(size, b"\0")
            each.sizes = []

    @staticmethod
    def _write(file: File) -> None:
        file.disk, file.sizes, file.is_synced = file.data, [], True
        file.is_emptied = file.replaces = False

    def left(self) -> dict[str, bytes | None]:
        return {name: file and file.disk for name, file in sorted(self._disk.items())}


def act(model: Model, chance: Random) -> None:
    """Do anything that can be done."""
    folders = [name for name, file in model.names.items() if file is None]
    known = [name for name, file in model.names.items() if file is not None]
    place = chance.choice(["", *(f"{name}/" for name in folders)])
    new = f"{place}{len(model.names)}{chance.choice('abcd')}"
    if new in model.names:
        return
    if not known or chance.random() < 0.1:
        model.make(new)
        return
    name = chance.choice(known)
    size = len(model.file(name).data)
    data = chance.randbytes(chance.choice([1, 100, BLOCK, 6000]))
    match chance.randrange(12):
        case 0 | 1:
            model.write(name, size, data)
        case 2 | 3:
            model.write(name, chance.randrange(3 * BLOCK), data)
        case 4:
            model.resize(name, chance.choice([0, size // 2, size + 5000]))
        case 5:
            model.sync(name)
        case 6:
            model.sync(chance.choice([".", *folders]))
        case 7:
            model.rename(name, chance.choice([new, *known]))
        case 8:
            model.link(name, new)
        case 9:
            model.make_folder(new)
        case 10:
            empty = [one for one in folders if all(f"{one}/" not in each for each in model.names)]
            model.delete(chance.choice([name, *empty]))
        case 11 if folders:
            moved = chance.choice(folders)
            if not new.startswith(f"{moved}/"):
                model.rename(moved, new)


def try_seed(folder: Path, seed: int) -> bool:
    """Return whether the same is left after any sequence as in the model."""
    folder.mkdir()
    disk, model, chance = Disk(folder), Model(), Random(seed)
    os.chdir(folder)
    for _ in range(chance.randrange(1, 60)):
        act(model, chance)
    os.chdir(folder.parent)
    disk.cut()
    return left(folder) == model.left()


if __name__ == "__main__":
    place, first, last = Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3])
    seeds = range(first, last + 1)
    print(json.dumps([seed for seed in seeds if not try_seed(place / str(seed), seed)]))
