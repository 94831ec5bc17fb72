"""The files of a simulated disk: applies each FUSE request to the underlying folder."""

import errno
import os
import stat
import time
from collections.abc import Callable
from pathlib import Path
from random import Random

from replication.engines.disk import fuse
from replication.engines.disk.fuse import Ask, Change
from replication.engines.disk.unsynced import Data, Folder, Names

ROOT = 1  # node number of the root folder
WRITTEN_BACK_S = 30.0  # age at which Linux writes dirty data back without a sync
NO_REPLACE = 1


class Node(Folder):
    """A file or folder that the kernel knows by number. It stays open while it is referenced."""

    __slots__ = ("content", "inode", "is_spared", "lookups", "number", "unsynced")

    def __init__(self, descriptor: int, number: int, inode: tuple[int, int]) -> None:
        super().__init__(descriptor)
        self.number = number
        self.inode = inode
        self.lookups = 0  # lookups that the kernel has not yet forgotten
        self.content = -1  # another descriptor, to read and write
        self.unsynced: Data | None = None
        self.is_spared = False  # if set, writes to it are never lost

    def __del__(self) -> None:
        for descriptor in (self.descriptor, self.content):
            if descriptor >= 0:
                os.close(descriptor)

    @property
    def place(self) -> str:
        """Return a path to the node that stays valid across renames."""
        return f"/proc/self/fd/{self.descriptor}"

    def opened(self) -> int:
        """Return a descriptor to read and write."""
        if self.content < 0:
            self.content = os.open(self.place, os.O_RDWR | os.O_CLOEXEC)
        return self.content


class Files:
    """The file tree under one folder."""

    def __init__(self, folder: Path, spared: str) -> None:
        """The file ``spared`` in ``folder`` keeps all its writes through a power loss."""
        root = Node(os.open(folder, os.O_PATH | os.O_CLOEXEC), ROOT, _inode(os.stat(folder)))
        self._nodes = {ROOT: root}
        self._by_inode = {root.inode: root}
        self._last = ROOT
        self._spared = root, os.fsencode(spared)
        self._unsynced: set[Node] = set()
        self._names = Names(folder.parent)
        self._listings: dict[int, list[bytes]] = {}  # of folders that are open
        self._opened = 0
        self.full = False  # whether operations that need space fail with ENOSPC
        self.refused = 0
        self._does: dict[int, Callable[[Node, memoryview], bytes]] = {
            Ask.LOOKUP: self._lookup,
            Ask.GETATTR: self._get_attributes,
            Ask.SETATTR: self._set_attributes,
            Ask.READLINK: lambda node, _: os.readlink(b"", dir_fd=node.descriptor),
            Ask.SYMLINK: self._make_symlink,
            Ask.MKNOD: self._make_file,
            Ask.MKDIR: self._make_folder,
            Ask.UNLINK: self._unlink,
            Ask.RMDIR: self._remove_folder,
            Ask.RENAME: self._rename,
            Ask.RENAME2: self._rename_as_told,
            Ask.LINK: self._link,
            Ask.READ: self._read,
            Ask.WRITE: self._write,
            Ask.FALLOCATE: self._allocate,
            Ask.FLUSH: self._close,
            Ask.STATFS: self._room,
            Ask.OPENDIR: self._open_folder,
            Ask.READDIR: self._list,
            Ask.RELEASEDIR: self._close_folder,
        }

    def answer(self, what: int, number: int, asked: memoryview) -> bytes:
        """Execute a FUSE request on a node; raise OSError with the errno for the reply."""
        if what not in self._does:
            raise OSError(errno.ENOSYS, "unsupported FUSE operation")
        return self._does[what](self._nodes[number], asked)

    # Lookups, attributes and listings.

    def _lookup(self, folder: Node, asked: memoryview) -> bytes:
        return self._known(folder, bytes(asked[:-1]))

    def _known(self, folder: Node, name: bytes) -> bytes:
        """Look up ``name``, count the kernel's reference to it, and return its entry."""
        flags = os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC
        descriptor = os.open(name, flags, dir_fd=folder.descriptor)
        status = os.fstat(descriptor)
        node = self._by_inode.get(_inode(status))
        if node is None:
            self._last += 1
            node = Node(descriptor, self._last, _inode(status))
            node.is_spared = (folder, name) == self._spared
            self._nodes[node.number] = self._by_inode[node.inode] = node
        else:
            os.close(descriptor)
        node.lookups += 1
        return fuse.entry(node.number, status)

    def forget(self, number: int, times: int) -> None:
        """Release ``times`` of the kernel's references to a node."""
        node = self._nodes[number]
        node.lookups -= times
        self._drop(node)

    def _drop(self, node: Node) -> None:
        """Close a node that has no references and no unsynced data."""
        if node.lookups <= 0 and node.unsynced is None and node.number != ROOT:
            del self._nodes[node.number], self._by_inode[node.inode]

    def _get_attributes(self, node: Node, _: memoryview) -> bytes:
        return fuse.attributes(os.fstat(node.descriptor))

    def _set_attributes(self, node: Node, asked: memoryview) -> bytes:
        raw = fuse.CHANGED.unpack_from(asked)
        valid, size, atime, mtime = raw[0], raw[3], raw[5], raw[6]
        atime_ns, mtime_ns, mode, uid, gid = raw[8], raw[9], raw[11], raw[13], raw[14]
        if valid & Change.SIZE:
            self._change(node).resize(size)
            os.ftruncate(node.opened(), size)
        if valid & Change.MODE:
            os.chmod(node.place, stat.S_IMODE(mode))
        if valid & (Change.UID | Change.GID):
            owner = uid if valid & Change.UID else -1, gid if valid & Change.GID else -1
            os.chown(node.place, *owner)
        if valid & (Change.ATIME | Change.MTIME):
            status, now_ns = os.fstat(node.descriptor), time.time_ns()
            read_ns = now_ns if valid & Change.ATIME_NOW else atime * 10**9 + atime_ns
            written_ns = now_ns if valid & Change.MTIME_NOW else mtime * 10**9 + mtime_ns
            times_ns = (
                read_ns if valid & Change.ATIME else status.st_atime_ns,
                written_ns if valid & Change.MTIME else status.st_mtime_ns,
            )
            os.utime(node.place, ns=times_ns)
        return self._get_attributes(node, asked)

    def _room(self, node: Node, asked: memoryview) -> bytes:
        return fuse.room(os.statvfs(self._nodes[ROOT].place), full=self.full)

    def _open_folder(self, folder: Node, _: memoryview) -> bytes:
        """Snapshot the folder's entries: they may change while a process reads them in parts."""
        with os.scandir(folder.place) as scan:
            entries = [
                (os.fsencode(entry.name), entry.stat(follow_symlinks=False)) for entry in scan
            ]
        self._opened += 1
        self._listings[self._opened] = [
            fuse.listed(offset, name, status.st_ino, status.st_mode)
            for offset, (name, status) in enumerate(entries, 1)
        ]
        return fuse.OPENED.pack(self._opened, 0, 0)

    def _list(self, folder: Node, asked: memoryview) -> bytes:
        opened, offset, size, *_ = fuse.TRANSFER.unpack_from(asked)
        answer = b""
        for entry in self._listings[opened][offset:]:
            if len(answer) + len(entry) > size:
                break
            answer += entry
        return answer

    def _close_folder(self, _: Node, asked: memoryview) -> bytes:
        del self._listings[fuse.NUMBER.unpack_from(asked)[0]]
        return b""

    # Data.

    def _change(self, node: Node) -> Data:
        """Return the undo record of a file that is about to change."""
        if node.unsynced is None:
            node.unsynced = Data(node.opened(), time.monotonic())
            self._unsynced.add(node)
        return node.unsynced

    def _want_room(self) -> None:
        if self.full:
            self.refused += 1
            raise OSError(errno.ENOSPC, "the disk is full")

    def _read(self, file: Node, asked: memoryview) -> bytes:
        _, offset, size, *_ = fuse.TRANSFER.unpack_from(asked)
        return os.pread(file.opened(), size, offset)

    def _write(self, file: Node, asked: memoryview) -> bytes:
        _, offset, size, *_ = fuse.TRANSFER.unpack_from(asked)
        if not file.is_spared:
            self._want_room()
            data = self._change(file)
            data.keep(offset, offset + size)
            data.written += size
        written = os.pwrite(file.opened(), asked[fuse.TRANSFER.size :], offset)
        return fuse.WRITTEN.pack(written, 0)

    def _allocate(self, file: Node, asked: memoryview) -> bytes:
        _, offset, length, mode, _ = fuse.ALLOCATED.unpack_from(asked)
        if mode & ~fuse.ALLOCATE_MODES:
            raise OSError(errno.EOPNOTSUPP, "unsupported fallocate mode")
        self._want_room()
        data = self._change(file)
        data.keep(offset, offset + length)
        if not mode & fuse.ALLOCATE_SIZE_STAYS:
            data.allocate(offset + length)
        fuse.allocate(file.opened(), mode, offset, length)
        return b""

    def _close(self, file: Node, _: memoryview) -> bytes:
        if file.unsynced is not None:
            file.unsynced.closed()
        return b""

    # Names.

    def _made(self, folder: Node, name: bytes) -> bytes:
        if (folder, name) != self._spared:
            self._names.made(folder, name)
        return self._known(folder, name)

    def _make_file(self, folder: Node, asked: memoryview) -> bytes:
        mode, device, umask, _ = fuse.MADE.unpack_from(asked)
        name = bytes(asked[fuse.MADE.size : -1])
        self._want_room()
        os.mknod(name, mode & ~umask, device, dir_fd=folder.descriptor)
        return self._made(folder, name)

    def _make_folder(self, folder: Node, asked: memoryview) -> bytes:
        mode, umask = fuse.FOLDER_MADE.unpack_from(asked)
        name = bytes(asked[fuse.FOLDER_MADE.size : -1])
        self._want_room()
        os.mkdir(name, mode & ~umask, dir_fd=folder.descriptor)
        return self._made(folder, name)

    def _make_symlink(self, folder: Node, asked: memoryview) -> bytes:
        name, target = bytes(asked[:-1]).split(b"\0")
        os.symlink(target, name, dir_fd=folder.descriptor)
        return self._made(folder, name)

    def _link(self, folder: Node, asked: memoryview) -> bytes:
        file, name = self._nodes[fuse.NUMBER.unpack_from(asked)[0]], bytes(asked[8:-1])
        fuse.link(file.descriptor, folder.descriptor, name)
        return self._made(folder, name)

    def _unlink(self, folder: Node, asked: memoryview) -> bytes:
        self._names.delete(folder, bytes(asked[:-1]))
        return b""

    def _remove_folder(self, folder: Node, asked: memoryview) -> bytes:
        self._delete_folder(folder, bytes(asked[:-1]))
        return b""

    def _delete_folder(self, folder: Node, name: bytes) -> None:
        if os.listdir(os.path.join(os.fsencode(folder.place), name)):
            raise OSError(errno.ENOTEMPTY, "the directory is not empty")
        self._names.delete(folder, name)

    def _rename(self, folder: Node, asked: memoryview) -> bytes:
        to = fuse.NUMBER.unpack_from(asked)[0]
        return self._renamed(folder, self._nodes[to], 0, bytes(asked[fuse.NUMBER.size : -1]))

    def _rename_as_told(self, folder: Node, asked: memoryview) -> bytes:
        to, flags, _ = fuse.MOVED.unpack_from(asked)
        return self._renamed(folder, self._nodes[to], flags, bytes(asked[fuse.MOVED.size : -1]))

    def _renamed(self, folder: Node, to: Node, how: int, names: bytes) -> bytes:
        if how & ~NO_REPLACE:
            raise OSError(errno.EINVAL, "unsupported rename flags")
        name, new = names.split(b"\0")
        moved = _inode(os.stat(name, dir_fd=folder.descriptor, follow_symlinks=False))
        try:
            replaced = os.stat(new, dir_fd=to.descriptor, follow_symlinks=False)
        except FileNotFoundError:
            replaced = None
        if replaced is not None:
            if how & NO_REPLACE:
                raise OSError(errno.EEXIST, "the target exists")
            if _inode(replaced) == moved:
                return b""  # two names of one file: both stay
            if stat.S_ISDIR(replaced.st_mode):
                self._delete_folder(to, new)
            else:
                self._names.delete(to, new)
            node = self._by_inode.get(moved)
            if node is not None and node.unsynced is not None:
                node.unsynced.replaces = True
        self._names.move(folder, name, to, new)
        return b""

    # Durability.

    def sync(self, number: int) -> None:
        """Make a file or folder durable, and with it all directory changes."""
        self._written(self._nodes[number])
        self._write_journal()

    def _written(self, node: Node) -> None:
        node.unsynced = None
        self._unsynced.discard(node)
        self._drop(node)

    def _write_journal(self) -> None:
        for node in list(self._unsynced):
            assert node.unsynced is not None, "every node in this set has unsynced data"
            if node.unsynced.replaces:
                self._written(node)
            else:
                node.unsynced.journaled()
        self._names.journaled()

    def write_back(self) -> None:
        """Simulate Linux's periodic writeback of old data and its journal commit."""
        old_s = time.monotonic() - WRITTEN_BACK_S
        for node in list(self._unsynced):
            if node.unsynced is not None and node.unsynced.since_s < old_s:
                self._written(node)
        self._write_journal()

    def settle(self) -> None:
        """Make all writes durable."""
        for node in list(self._unsynced):
            self._written(node)
        self._write_journal()

    def take_back(self, torn: Random | None) -> dict[str, int]:
        """Discard the unsynced writes, or with ``torn`` some of them; return their amount."""
        lost = [node.unsynced for node in self._unsynced if node.unsynced is not None]
        for data in lost:
            data.take_back(torn)
        names = self._names.take_back()
        written = [data.written for data in lost if data.written]
        return {"bytes": sum(written), "files": len(written), "names": names}

    def close(self) -> None:
        """Remove the saved copies of deleted files, leaving the folder as it is."""
        self._names.close()


def _inode(found: os.stat_result) -> tuple[int, int]:
    return found.st_dev, found.st_ino
