"""Converts node events from protobuf to JSON values for the history and the live page."""

from collections.abc import Callable
from functools import cache
from typing import Any, TypeAlias

from google.protobuf.message import Message

from replication.v1 import event_pb2

_Converter: TypeAlias = Callable[[Any], Any] | None  # None: the value is plain already


def event_record(event: event_pb2.Event) -> tuple[str, dict[str, Any]]:
    """Return an event's name and its fields as plain JSON values.

    Write ids and dots become "client:sequence" and "actor:counter", enums become lower-case names
    without their prefix, and messages become objects. Fields with default values are kept, so a
    reader need not know the defaults.
    """
    name = event.WhichOneof("kind")
    assert name is not None, "an event has a kind"
    return name, _message_to_dict(getattr(event, name))


def _message_to_dict(message: Message) -> dict[str, Any]:
    record: dict[str, Any] = {}
    for name, is_repeated, is_message, plain in _field_converters(message.DESCRIPTOR):
        value = getattr(message, name)
        if plain is None:
            record[name] = value[:] if is_repeated else value
        elif is_repeated:
            record[name] = [*map(plain, value[:])]
        elif is_message and not message.HasField(name):
            record[name] = None
        else:
            record[name] = plain(value)
    return record


@cache
def _field_converters(descriptor: Any) -> list[tuple[str, bool, bool, _Converter]]:
    """Return (name, is_repeated, is_message, converter) per field; descriptor access is slow."""
    return [
        (field.name, field.is_repeated, field.message_type is not None, _value_converter(field))
        for field in descriptor.fields
    ]


def _value_converter(descriptor: Any) -> _Converter:
    if descriptor.message_type is not None:
        match descriptor.message_type.name:
            case "WriteId":
                return lambda value: f"{value.client_id}:{value.sequence}"
            case "Dot":
                return lambda value: f"{value.actor}:{value.counter}"
        return _message_to_dict
    if descriptor.enum_type is not None:
        prefix = descriptor.enum_type.values_by_number[0].name.removesuffix("UNSPECIFIED")
        names = {
            number: value.name.removeprefix(prefix).lower()
            for number, value in descriptor.enum_type.values_by_number.items()
        }
        return names.__getitem__
    if descriptor.type == descriptor.TYPE_BYTES:
        return lambda value: value.decode(errors="replace")
    return None
