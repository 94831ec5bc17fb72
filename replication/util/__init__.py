"""Utilities that know nothing about replication: the operating system, asyncio and files."""
