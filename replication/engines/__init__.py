"""The public interface of database adapters. ``replication.addons.engines`` has the code."""
