"""The password and the server settings of a PostgreSQL test cluster."""

import pytest

from leader.databases.postgresql_setup import describe_rejections, format_settings, parse_setup
from replication.errors import ConfigError


def test_settings_become_lines_of_the_configuration_file() -> None:
    setup = parse_setup({"JIT": False, "shop": {"motto": "it's a\\b"}, "password": 1234})
    assert format_settings(setup.settings) == "jit = 'off'\nshop.motto = 'it''s a\\\\b'\n"
    assert setup.password == "1234"
    assert setup.pg_hba_lines[0].endswith("scram-sha-256")
    assert parse_setup({}).pg_hba_lines[0].endswith("trust")


def test_every_unusable_setting_is_reported() -> None:
    with pytest.raises(ConfigError) as caught:
        parse_setup({"port": 1, "a b": 1, "work_mem": None, "jit": "on\nport = 1", "password": []})
    assert [problem.split()[0] for problem in caught.value.problems] == [
        *("port", "'a", "work_mem", "jit", "password")
    ]


def test_the_complaints_of_the_server_become_problems() -> None:
    log = (
        '10:00 LOG:  unrecognized configuration parameter "copys" in file "x" line 9\n'
        '10:00 LOG:  invalid value for parameter "wal_level": "all"\n'
        "10:00 HINT:  Available values: minimal, replica, logical.\n"
        '10:00 FATAL:  configuration file "x" contains errors\n'
    )
    unknown, invalid = describe_rejections(log, ["copies"])
    assert unknown.endswith('did you mean "copies"?')
    assert invalid.endswith('"all". Available values: minimal, replica, logical.')
