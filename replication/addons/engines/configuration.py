"""Derives a database's non-default settings from the configuration that its adapter writes."""

from collections.abc import Collection, Iterator, Mapping

UNKNOWN_DEFAULT = "unknown"

# Logback configuration that sends a Java server's output to its node's log.
LOGBACK_CONFIG = """<configuration>
  <appender name="out" class="ch.qos.logback.core.ConsoleAppender">
    <encoder><pattern>%date{ISO8601} %-5level %logger{0}: %msg%n</pattern></encoder>
  </appender>
  <logger name="org.apache.zookeeper.server.NIOServerCnxn" level="WARN"/>
  <root level="INFO"><appender-ref ref="out"/></root>
</configuration>
"""


def with_defaults(
    written: Mapping[str, object], defaults: Mapping[str, object], deployment: Collection[str] = ()
) -> Iterator[tuple[str, object, object]]:
    """Yield (name, value, default) for the ``written`` settings, as ``Engine.changed`` does.

    Only the settings named in ``deployment`` are left out: addresses, ports, paths and names, which
    differ in every installation. A setting that is missing from ``defaults`` is still listed, so an
    adapter cannot change the configuration unnoticed.
    """
    for name, value in written.items():
        if name not in deployment:
            yield name, _format(value), _format(defaults.get(name, UNKNOWN_DEFAULT))


def _format(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)
