"""The files of a simulated disk: applies each FUSE request to the underlying folder."""

import errno
import os
import stat
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from random import Random

from replication.addons.engines.disk import fuse
from replication.addons.engines.disk.fuse import Opcode, SetattrFlag
from replication.addons.engines.disk.space import SECTOR, BlockMap, FreeSpace
from replication.addons.engines.disk.unsynced import DirectoryUndoLog, FileUndoLog, FolderHandle

ROOT = 1  # node number of the root folder
DIRTY_EXPIRE_S = 30.0  # age at which Linux writes dirty data back without a sync
RENAME_NOREPLACE = 1


class FuseInode(FolderHandle):
    """An inode of the FUSE file system: a file or folder that the kernel refers to by number.

    Its file descriptor stays open as long as the inode is referenced.
    """

    __slots__ = ("blocks", "content", "inode", "is_spared", "lookups", "number", "unsynced")

    def __init__(self, descriptor: int, number: int, inode: tuple[int, int]) -> None:
        super().__init__(descriptor)
        self.number = number
        self.inode = inode
        self.lookups = 0  # lookups that the kernel has not yet forgotten
        self.content = -1  # another descriptor, to read and write
        self.blocks: BlockMap | None = None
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

    def block_map(self) -> BlockMap:
        """Return the block allocation of this file, reading it on first use."""
        if self.blocks is None:
            self.blocks = BlockMap(self.content_descriptor())
        return self.blocks


class FuseFileTree:
    """Executes FUSE requests on a real folder, and tracks which changes are unsynced."""

    def __init__(self, folder: Path, spared: str) -> None:
        """Serve the files in ``folder``.

        ``spared`` names one file in the folder, such as the log, that never loses writes.
        """
        descriptor = os.open(folder, os.O_PATH | os.O_CLOEXEC)
        root = FuseInode(descriptor, ROOT, _inode_key(os.stat(folder)))
        self._nodes = {ROOT: root}
        self._by_inode = {root.inode: root}
        self._last_node_number = ROOT
        self._spared = root, os.fsencode(spared)
        self._unsynced: set[FuseInode] = set()
        self._names = DirectoryUndoLog(folder.parent)
        self._deleted_links: Counter[tuple[int, int]] = Counter()  # the undo log still has them
        # The inodes changed since the last journal commit, and those among them that were created,
        # resized or given other extents. In ext4 these are i_sync_tid and i_datasync_tid.
        self._changed_inodes: set[tuple[int, int]] = set()
        self._changed_layouts: set[tuple[int, int]] = set()
        self._listings: dict[int, list[bytes]] = {}  # of folders that are open
        self._last_handle = 0
        self.space = FreeSpace()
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
        return _encode_entry(self._lookup_node(folder, bytes(payload[:-1])))

    def _lookup_node(self, folder: FuseInode, name: bytes) -> FuseInode:
        """Return the inode of ``name`` in ``folder``, and count the kernel's new reference."""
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
        return node

    def forget(self, number: int, times: int) -> None:
        """Subtract ``times`` from the kernel's reference count of the inode ``number``."""
        node = self._nodes[number]
        node.lookups -= times
        self._close_if_unused(node)

    def _close_if_unused(self, node: FuseInode) -> None:
        if node.lookups <= 0 and node.unsynced is None and node.number != ROOT:
            del self._nodes[node.number], self._by_inode[node.inode]

    def _get_attributes(self, node: FuseInode, _: memoryview) -> bytes:
        return fuse.encode_attr_reply(os.fstat(node.descriptor))

    def _set_attributes(self, node: FuseInode, payload: memoryview) -> bytes:
        raw = fuse.SETATTR_IN.unpack_from(payload)
        valid, size, atime, mtime = raw[0], raw[3], raw[5], raw[6]
        atime_ns, mtime_ns, mode, uid, gid = raw[8], raw[9], raw[11], raw[13], raw[14]
        self._changed_inodes.add(node.inode)
        if valid & SetattrFlag.SIZE:
            self._changed_layouts.add(node.inode)
            self.space.release(node.block_map().release(size))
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
        return fuse.encode_statfs_reply(os.statvfs(self._nodes[ROOT].proc_path), self.space.blocks)

    def _open_folder(self, folder: FuseInode, _: memoryview) -> bytes:
        """Return a handle to a snapshot: entries may change while they are read in parts."""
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

    def _read(self, file: FuseInode, payload: memoryview) -> bytes:
        _, offset, size, *_ = fuse.READ_WRITE_IN.unpack_from(payload)
        return os.pread(file.content_descriptor(), size, offset)

    def _write(self, file: FuseInode, payload: memoryview) -> bytes:
        _, offset, size, flags, *_ = fuse.READ_WRITE_IN.unpack_from(payload)
        descriptor, end = file.content_descriptor(), offset + size
        if not file.is_spared:
            blocks = file.block_map()
            # The kernel ignores a short count when it writes back a memory mapping.
            end = self._take_blocks(blocks, offset, end, whole=bool(flags & fuse.WRITE_CACHE))
            data = self._undo_log_for(file)
            appends = end > os.fstat(descriptor).st_size
            data.changes_layout |= appends or not blocks.is_written(offset, end)
            data.save_blocks(offset, end)
            data.written_bytes += end - offset
            blocks.write(offset, end)
            self._changed_inodes.add(file.inode)  # its modification time
        written = os.pwrite(descriptor, payload[fuse.READ_WRITE_IN.size :][: end - offset], offset)
        return fuse.WRITE_OUT.pack(written, 0)

    def _take_blocks(self, blocks: BlockMap, start: int, end: int, *, whole: bool) -> int:
        """Take the free blocks that a write of [start, end) needs; return where the write ends.

        On a full disk the write is cut short at the first block that cannot be allocated. Raises
        OSError (ENOSPC) if nothing fits, or if ``whole`` is set and not everything does.
        """
        if self.space.blocks is None:
            return end
        writable_end = blocks.writable_end(start, end, self.space.blocks)
        if start < writable_end < end and not whole:
            self.space.refused_count += 1
            end = writable_end
        self.space.take(blocks.missing_count(start, end))
        return end

    def _allocate(self, file: FuseInode, payload: memoryview) -> bytes:
        _, offset, length, mode, _ = fuse.FALLOCATE_IN.unpack_from(payload)
        if mode & ~fuse.ALLOCATE_MODES:
            raise OSError(errno.EOPNOTSUPP, "unsupported fallocate mode")
        blocks, end = file.block_map(), offset + length
        punches = mode & fuse.FALLOC_PUNCH_HOLE
        if not punches and self.space.blocks is not None:
            self.space.take(blocks.missing_count(offset, end))
        data = self._undo_log_for(file)
        data.save_blocks(offset, end)
        if not mode & fuse.FALLOC_KEEP_SIZE:
            data.allocate(end)
        fuse.allocate(file.content_descriptor(), mode, offset, length)
        if punches:
            self.space.release(blocks.release(offset, end))
        else:
            blocks.allocate(offset, end)
        if mode & fuse.FALLOC_ZERO_RANGE:
            blocks.zero(offset, end)
        self._changed_layouts.add(file.inode)
        return b""

    def _close(self, file: FuseInode, _: memoryview) -> bytes:
        if file.unsynced is not None:
            file.unsynced.record_close()
        return b""

    # Names.

    def _record_created_entry(
        self, folder: FuseInode, name: bytes, *, is_link: bool = False
    ) -> bytes:
        if (folder, name) != self._spared:
            self._names.record_creation(folder, name)
        node = self._lookup_node(folder, name)
        (self._changed_inodes if is_link else self._changed_layouts).add(node.inode)
        return _encode_entry(node)

    def _make_file(self, folder: FuseInode, payload: memoryview) -> bytes:
        mode, device, umask, _ = fuse.MKNOD_IN.unpack_from(payload)
        name = bytes(payload[fuse.MKNOD_IN.size : -1])
        self.space.require(1)
        os.mknod(name, mode & ~umask, device, dir_fd=folder.descriptor)
        return self._record_created_entry(folder, name)

    def _make_folder(self, folder: FuseInode, payload: memoryview) -> bytes:
        mode, umask = fuse.MKDIR_IN.unpack_from(payload)
        name = bytes(payload[fuse.MKDIR_IN.size : -1])
        self.space.take(1)
        os.mkdir(name, mode & ~umask, dir_fd=folder.descriptor)
        return self._record_created_entry(folder, name)

    def _make_symlink(self, folder: FuseInode, payload: memoryview) -> bytes:
        name, target = bytes(payload[:-1]).split(b"\0")
        self.space.require(1)
        os.symlink(target, name, dir_fd=folder.descriptor)
        return self._record_created_entry(folder, name)

    def _link(self, folder: FuseInode, payload: memoryview) -> bytes:
        file, name = self._nodes[fuse.UINT64.unpack_from(payload)[0]], bytes(payload[8:-1])
        self.space.require(1)
        fuse.link(file.descriptor, folder.descriptor, name)
        return self._record_created_entry(folder, name, is_link=True)

    def _unlink(self, folder: FuseInode, payload: memoryview) -> bytes:
        self._delete_file(folder, bytes(payload[:-1]))
        return b""

    def _delete_file(self, folder: FuseInode, name: bytes) -> None:
        """Delete a name of a file. The file's blocks are free if it has no other name."""
        status = os.stat(name, dir_fd=folder.descriptor, follow_symlinks=False)
        key = _inode_key(status)
        is_last_name = status.st_nlink - self._deleted_links[key] == 1
        self._names.delete(folder, name)
        self._deleted_links[key] += 1
        self._changed_inodes.add(key)
        if is_last_name and stat.S_ISREG(status.st_mode):
            self.space.release(status.st_blocks * SECTOR // fuse.BLOCK)

    def _remove_folder(self, folder: FuseInode, payload: memoryview) -> bytes:
        self._delete_folder(folder, bytes(payload[:-1]))
        return b""

    def _delete_folder(self, folder: FuseInode, name: bytes) -> None:
        if os.listdir(os.path.join(os.fsencode(folder.proc_path), name)):
            raise OSError(errno.ENOTEMPTY, "the directory is not empty")
        self._names.delete(folder, name)
        self.space.release(1)

    def _rename(self, folder: FuseInode, payload: memoryview) -> bytes:
        to = fuse.UINT64.unpack_from(payload)[0]
        return self._apply_rename(folder, self._nodes[to], 0, bytes(payload[fuse.UINT64.size : -1]))

    def _rename_with_flags(self, folder: FuseInode, payload: memoryview) -> bytes:
        to, flags, _ = fuse.RENAME2_IN.unpack_from(payload)
        names = bytes(payload[fuse.RENAME2_IN.size : -1])
        return self._apply_rename(folder, self._nodes[to], flags, names)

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
                self._delete_file(to, new)
            node = self._by_inode.get(moved)
            if node is not None and node.unsynced is not None:
                node.unsynced.replaces = True
        self._names.move(folder, name, to, new)
        self._changed_inodes.add(moved)  # its change time
        return b""

    # Durability.

    def sync(self, number: int, *, data_only: bool) -> None:
        """Handle fsync, or with ``data_only`` fdatasync, of the inode ``number``.

        As in ext4_fsync_journal (Linux, fs/ext4/fsync.c), the sync of a regular file commits the
        journal only if the file needs it. The sync of a folder always does.
        """
        node = self._nodes[number]
        commits = (
            node.inode in self._changed_layouts
            or (node.unsynced is not None and node.unsynced.changes_layout)
            or (node.inode in self._changed_inodes and not data_only)
            or not stat.S_ISREG(os.fstat(node.descriptor).st_mode)
        )
        self._mark_durable(node)
        if commits:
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
        self._deleted_links.clear()
        self._changed_inodes.clear()
        self._changed_layouts.clear()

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


def _encode_entry(node: FuseInode) -> bytes:
    return fuse.encode_lookup_reply(node.number, os.fstat(node.descriptor))


def _inode_key(status: os.stat_result) -> tuple[int, int]:
    return status.st_dev, status.st_ino
