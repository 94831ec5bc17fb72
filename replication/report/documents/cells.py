"""Pads and wraps text by terminal cells. A wide character takes two, and a combining one none."""

import re

from rich.cells import cell_len, chop_cells


def align_left(text: str, width: int) -> str:
    return text + " " * (width - cell_len(text))


def align_right(text: str, width: int) -> str:
    return " " * (width - cell_len(text)) + text


def wrap_cells(text: str, width: int) -> list[str]:
    """Break ``text`` at spaces into lines of at most ``width`` cells; a longer word is split."""
    lines: list[str] = []
    for word in filter(None, re.split(r"[ \t\r\n]", text)):
        if lines and cell_len(f"{lines[-1]} {word}") <= width:
            lines[-1] += f" {word}"
        else:
            lines += chop_cells(word, width)
    return lines
