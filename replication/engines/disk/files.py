"""The files of a simulated disk: applies each FUSE request to the underlying folder."""

import errno
import os
import stat
import time
from collections.abc import Callable
from pathlib import Path
from random import Random

from replication.engines.disk import fuse
from replication.engines.disk.fuse import Opcode, SetattrFlag
from replication.engines.disk.unsynced import DirectoryUndoLog, FileUndoLog, FolderHandle

ROOT = 1  # node number of the root folder
DIRTY_EXPIRE_S = 30.0  # age at which Linux writes dirty data back without a sync
RENAME_NOREPLACE = 1


class FuseInode(FolderHandle):
    """An inode of the FUSE file system: a file or folder that the kernel refers to by number.

    Its file descriptor stays open as long as the inode is referenced.
    """

    __slots__ = ("content", "inode", "is_spared", "lookups", "number", "unsynced")

    def __init__(self, descriptor: int, number: int, inode: tuple[int, int]) -> None:
        super().__init__(descriptor)
        self.number = number
        self.inode = inode
        self.lookups = 0  # lookups that the kernel has not yet forgotten
        self.content = -1  # another descriptor, to read and write
        self.unsynced: FileUndoLog | None = None
        self.is_spared = False  # if set, writes to it are never lost

    def __del__(self) -> None:
        for descriptor in (self.descriptor, self.content):
            if descriptor >= 0:
                os.close(descriptor)

    @property
    def proc_path(self) -> str:
        """A path under /proc to this file or folder that stays valid across renames."""
        return f"/proc/self/fd/{self.descriptor}"

    def content_descriptor(self) -> int:
        """Return a read-write file descriptor for this file, opening it on first use."""
        if self.content < 0:
            self.content = os.open(self.proc_path, os.O_RDWR | os.O_CLOEXEC)
        return self.content


class FuseFileTree:
    """Executes FUSE requests on a real folder, and tracks which changes are unsynced."""

    def __init__(self, folder: Path, spared: str) -> None:
        """Serve the files in ``folder``.

        ``spared`` names one file in the folder, such as the log, that never loses writes.
        """
        root = FuseInode(
            os.open(folder, os.O_PATH | os.O_CLOEXEC), ROOT, _inode_key(os.stat(folder))
        )
        self._nodes = {ROOT: root}
        self._by_inode = {root.inode: root}
        self._last_node_number = ROOT
        self._spared = root, os.fsencode(spared)
        self._unsynced: set[FuseInode] = set()
        self._names = DirectoryUndoLog(folder.parent)
        self._listings: dict[int, list[bytes]] = {}  # of folders that are open
        self._last_handle = 0
        self.full = False  # whether operations that need space fail with ENOSPC
        self.refused_count = 0
        self._handlers: dict[int, Callable[[FuseInode, memoryview], bytes]] = {
            Opcode.LOOKUP: self._lookup,
            Opcode.GETATTR: self._get_attributes,
            Opcode.SETATTR: self._set_attributes,
            Opcode.READLINK: lambda node, _: os.readlink(b"", dir_fd=node.descriptor),
            Opcode.SYMLINK: self._make_symlink,
            Opcode.MKNOD: self._make_file,
            Opcode.MKDIR: self._make_folder,
            Opcode.UNLINK: self._unlink,
            Opcode.RMDIR: self._remove_folder,
            Opcode.RENAME: self._rename,
            Opcode.RENAME2: self._rename_with_flags,
            Opcode.LINK: self._link,
            Opcode.READ: self._read,
            Opcode.WRITE: self._write,
            Opcode.FALLOCATE: self._allocate,
            Opcode.FLUSH: self._close,
            Opcode.STATFS: self._statfs,
            Opcode.OPENDIR: self._open_folder,
            Opcode.READDIR: self._read_folder,
            Opcode.RELEASEDIR: self._close_folder,
        }

    def handle_request(self, opcode: int, number: int, payload: memoryview) -> bytes:
        """Execute a FUSE request on the inode ``number``, and return the body of the reply.

        Raises OSError with the errno that the reply should carry.
        """
        if opcode not in self._handlers:
            raise OSError(errno.ENOSYS, "unsupported FUSE operation")
        return self._handlers[opcode](self._nodes[number], payload)

    # Lookups, attributes and listings.

    def _lookup(self, folder: FuseInode, payload: memoryview) -> bytes:
        return self._lookup_entry(folder, bytes(payload[:-1]))

    def _lookup_entry(self, folder: FuseInode, name: bytes) -> bytes:
        """Look up ``name`` in ``folder`` and return the encoded FUSE lookup reply.

        Each lookup adds one to the kernel's reference count of the inode.
        """
        flags = os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC
        descriptor = os.open(name, flags, dir_fd=folder.descriptor)
        status = os.fstat(descriptor)
        node = self._by_inode.get(_inode_key(status))
        if node is None:
            self._last_node_number += 1
            node = FuseInode(descriptor, self._last_node_number, _inode_key(status))
            node.is_spared = (folder, name) == self._spared
            self._nodes[node.number] = self._by_inode[node.inode] = node
        else:
            os.close(descriptor)
        node.lookups += 1
        return fuse.encode_lookup_reply(node.number, status)

    def forget(self, number: int, times: int) -> None:
        """Subtract ``times`` from the kernel's reference count of the inode ``number``."""
        node = self._nodes[number]
        node.lookups -= times
        self._close_if_unused(node)

    def _close_if_unused(self, node: FuseInode) -> None:
        """Close an inode if the kernel no longer refers to it and it has no unsynced data."""
        if node.lookups <= 0 and node.unsynced is None and node.number != ROOT:
            del self._nodes[node.number], self._by_inode[node.inode]

    def _get_attributes(self, node: FuseInode, _: memoryview) -> bytes:
        return fuse.encode_attr_reply(os.fstat(node.descriptor))

    def _set_attributes(self, node: FuseInode, payload: memoryview) -> bytes:
        raw = fuse.SETATTR_IN.unpack_from(payload)
        valid, size, atime, mtime = raw[0], raw[3], raw[5], raw[6]
        atime_ns, mtime_ns, mode, uid, gid = raw[8], raw[9], raw[11], raw[13], raw[14]
        if valid & SetattrFlag.SIZE:
            self._undo_log_for(node).resize(size)
            os.ftruncate(node.content_descriptor(), size)
        if valid & SetattrFlag.MODE:
            os.chmod(node.proc_path, stat.S_IMODE(mode))
        if valid & (SetattrFlag.UID | SetattrFlag.GID):
            owner = uid if valid & SetattrFlag.UID else -1, gid if valid & SetattrFlag.GID else -1
            os.chown(node.proc_path, *owner)
        if valid & (SetattrFlag.ATIME | SetattrFlag.MTIME):
            status, now_ns = os.fstat(node.descriptor), time.time_ns()
            read_ns = now_ns if valid & SetattrFlag.ATIME_NOW else atime * 10**9 + atime_ns
            written_ns = now_ns if valid & SetattrFlag.MTIME_NOW else mtime * 10**9 + mtime_ns
            times_ns = (
                read_ns if valid & SetattrFlag.ATIME else status.st_atime_ns,
                written_ns if valid & SetattrFlag.MTIME else status.st_mtime_ns,
            )
            os.utime(node.proc_path, ns=times_ns)
        return self._get_attributes(node, payload)

    def _statfs(self, node: FuseInode, payload: memoryview) -> bytes:
        return fuse.encode_statfs_reply(os.statvfs(self._nodes[ROOT].proc_path), full=self.full)

    def _open_folder(self, folder: FuseInode, _: memoryview) -> bytes:
        """Handle OPENDIR: save a snapshot of the folder's entries and return a handle to it.

        The snapshot is needed because entries may change while a process reads them in parts.
        """
        with os.scandir(folder.proc_path) as scan:
            entries = [
                (os.fsencode(entry.name), entry.stat(follow_symlinks=False)) for entry in scan
            ]
        self._last_handle += 1
        self._listings[self._last_handle] = [
            fuse.encode_dirent(offset, name, status.st_ino, status.st_mode)
            for offset, (name, status) in enumerate(entries, 1)
        ]
        return fuse.OPEN_OUT.pack(self._last_handle, 0, 0)

    def _read_folder(self, folder: FuseInode, payload: memoryview) -> bytes:
        opened, offset, size, *_ = fuse.READ_WRITE_IN.unpack_from(payload)
        answer = b""
        for entry in self._listings[opened][offset:]:
            if len(answer) + len(entry) > size:
                break
            answer += entry
        return answer

    def _close_folder(self, _: FuseInode, payload: memoryview) -> bytes:
        del self._listings[fuse.UINT64.unpack_from(payload)[0]]
        return b""

    # Data.

    def _undo_log_for(self, node: FuseInode) -> FileUndoLog:
        """Return the undo record of a file that is about to change."""
        if node.unsynced is None:
            node.unsynced = FileUndoLog(node.content_descriptor(), time.monotonic())
            self._unsynced.add(node)
        return node.unsynced

    def _require_free_space(self) -> None:
        if self.full:
            self.refused_count += 1
            raise OSError(errno.ENOSPC, "the disk is full")

    def _read(self, file: FuseInode, payload: memoryview) -> bytes:
        _, offset, size, *_ = fuse.READ_WRITE_IN.unpack_from(payload)
        return os.pread(file.content_descriptor(), size, offset)

    def _write(self, file: FuseInode, payload: memoryview) -> bytes:
        _, offset, size, *_ = fuse.READ_WRITE_IN.unpack_from(payload)
        if not file.is_spared:
            self._require_free_space()
            data = self._undo_log_for(file)
            data.save_blocks(offset, offset + size)
            data.written_bytes += size
        written = os.pwrite(file.content_descriptor(), payload[fuse.READ_WRITE_IN.size :], offset)
        return fuse.WRITE_OUT.pack(written, 0)

    def _allocate(self, file: FuseInode, payload: memoryview) -> bytes:
        _, offset, length, mode, _ = fuse.FALLOCATE_IN.unpack_from(payload)
        if mode & ~fuse.ALLOCATE_MODES:
            raise OSError(errno.EOPNOTSUPP, "unsupported fallocate mode")
        self._require_free_space()
        data = self._undo_log_for(file)
        data.save_blocks(offset, offset + length)
        if not mode & fuse.FALLOC_KEEP_SIZE:
            data.allocate(offset + length)
        fuse.allocate(file.content_descriptor(), mode, offset, length)
        return b""

    def _close(self, file: FuseInode, _: memoryview) -> bytes:
        if file.unsynced is not None:
            file.unsynced.record_close()
        return b""

    # Names.

    def _record_created_entry(self, folder: FuseInode, name: bytes) -> bytes:
        if (folder, name) != self._spared:
            self._names.record_creation(folder, name)
        return self._lookup_entry(folder, name)

    def _make_file(self, folder: FuseInode, payload: memoryview) -> bytes:
        mode, device, umask, _ = fuse.MKNOD_IN.unpack_from(payload)
        name = bytes(payload[fuse.MKNOD_IN.size : -1])
        self._require_free_space()
        os.mknod(name, mode & ~umask, device, dir_fd=folder.descriptor)
        return self._record_created_entry(folder, name)

    def _make_folder(self, folder: FuseInode, payload: memoryview) -> bytes:
        mode, umask = fuse.MKDIR_IN.unpack_from(payload)
        name = bytes(payload[fuse.MKDIR_IN.size : -1])
        self._require_free_space()
        os.mkdir(name, mode & ~umask, dir_fd=folder.descriptor)
        return self._record_created_entry(folder, name)

    def _make_symlink(self, folder: FuseInode, payload: memoryview) -> bytes:
        name, target = bytes(payload[:-1]).split(b"\0")
        os.symlink(target, name, dir_fd=folder.descriptor)
        return self._record_created_entry(folder, name)

    def _link(self, folder: FuseInode, payload: memoryview) -> bytes:
        file, name = self._nodes[fuse.UINT64.unpack_from(payload)[0]], bytes(payload[8:-1])
        fuse.link(file.descriptor, folder.descriptor, name)
        return self._record_created_entry(folder, name)

    def _unlink(self, folder: FuseInode, payload: memoryview) -> bytes:
        self._names.delete(folder, bytes(payload[:-1]))
        return b""

    def _remove_folder(self, folder: FuseInode, payload: memoryview) -> bytes:
        self._delete_folder(folder, bytes(payload[:-1]))
        return b""

    def _delete_folder(self, folder: FuseInode, name: bytes) -> None:
        if os.listdir(os.path.join(os.fsencode(folder.proc_path), name)):
            raise OSError(errno.ENOTEMPTY, "the directory is not empty")
        self._names.delete(folder, name)

    def _rename(self, folder: FuseInode, payload: memoryview) -> bytes:
        to = fuse.UINT64.unpack_from(payload)[0]
        return self._apply_rename(folder, self._nodes[to], 0, bytes(payload[fuse.UINT64.size : -1]))

    def _rename_with_flags(self, folder: FuseInode, payload: memoryview) -> bytes:
        to, flags, _ = fuse.RENAME2_IN.unpack_from(payload)
        return self._apply_rename(
            folder, self._nodes[to], flags, bytes(payload[fuse.RENAME2_IN.size : -1])
        )

    def _apply_rename(self, folder: FuseInode, to: FuseInode, flags: int, names: bytes) -> bytes:
        if flags & ~RENAME_NOREPLACE:
            raise OSError(errno.EINVAL, "unsupported rename flags")
        name, new = names.split(b"\0")
        moved = _inode_key(os.stat(name, dir_fd=folder.descriptor, follow_symlinks=False))
        try:
            replaced = os.stat(new, dir_fd=to.descriptor, follow_symlinks=False)
        except FileNotFoundError:
            replaced = None
        if replaced is not None:
            if flags & RENAME_NOREPLACE:
                raise OSError(errno.EEXIST, "the target exists")
            if _inode_key(replaced) == moved:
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
        """Handle fsync: make the inode ``number`` and all directory changes durable."""
        self._mark_durable(self._nodes[number])
        self._commit_journal()

    def _mark_durable(self, node: FuseInode) -> None:
        node.unsynced = None
        self._unsynced.discard(node)
        self._close_if_unused(node)

    def _commit_journal(self) -> None:
        for node in list(self._unsynced):
            assert node.unsynced is not None, "every node in this set has unsynced data"
            if node.unsynced.replaces:
                self._mark_durable(node)
            else:
                node.unsynced.commit_journal()
        self._names.commit_journal()

    def write_back(self) -> None:
        """Simulate Linux's periodic writeback of old data and its journal commit."""
        old_s = time.monotonic() - DIRTY_EXPIRE_S
        for node in list(self._unsynced):
            if node.unsynced is not None and node.unsynced.since_s < old_s:
                self._mark_durable(node)
        self._commit_journal()

    def sync_all(self) -> None:
        """Make all writes durable."""
        for node in list(self._unsynced):
            self._mark_durable(node)
        self._commit_journal()

    def discard_unsynced(self, torn: Random | None) -> dict[str, int]:
        """Simulate a power loss by rolling back all unsynced writes.

        If ``torn`` is given, it picks a random part of those writes to survive. Returns the number
        of unsynced "bytes", of "files" that had any, and of undone directory changes ("names").
        """
        lost = [node.unsynced for node in self._unsynced if node.unsynced is not None]
        for data in lost:
            data.roll_back(torn)
        names = self._names.roll_back()
        written = [data.written_bytes for data in lost if data.written_bytes]
        return {"bytes": sum(written), "files": len(written), "names": names}

    def close(self) -> None:
        """Remove the saved copies of deleted files, leaving the folder as it is."""
        self._names.close()


def _inode_key(status: os.stat_result) -> tuple[int, int]:
    return status.st_dev, status.st_ino
