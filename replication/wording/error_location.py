"""Finds the source line that raised an error, preferring the user's own code."""

from pathlib import PurePath
from sysconfig import get_path
from traceback import extract_tb

from replication.errors import WrongHook, WrongState

# This package, the standard library and installed packages.
_LIBRARIES = (str(PurePath(__file__).parents[1]), *map(get_path, ("stdlib", "purelib", "platlib")))


def format_error_location(error: BaseException) -> str:
    """Return the source line that raised ``error``, as " (typo.py, line 6: self.valuez = {})".

    Return "" for an assertion that has a message, and for an error that names a method or an
    attribute. If the error was raised inside a library, the line is the user's call into it.
    """
    if isinstance(error, AssertionError | WrongHook | WrongState) and str(error):
        return ""
    frames = extract_tb(error.__traceback__)
    user_frames = [frame for frame in frames if not frame.filename.startswith(_LIBRARIES)]
    # Frozen modules and generated code, such as a dataclass's methods, have names like "<string>".
    in_files = [frame for frame in user_frames if not frame.filename.startswith("<")]
    last = (in_files or user_frames or frames)[-1]
    return f" ({PurePath(last.filename).name}, line {last.lineno}: {last.line})"
