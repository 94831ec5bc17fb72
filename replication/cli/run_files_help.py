"""The sections on stored files in the help of ``runs``, ``report`` and ``export``."""

from replication.cli.help_sections import HelpSections

RUNS_HELP: HelpSections = {
    "Deleting old runs": (
        "Give AGE in s, min, h, d or w. The command deletes the runs, comparisons, suites and "
        "results of `decide` that began before then, together with their rows in results.db. It "
        "also deletes the journals of `fuzz` that have not been written to since then. It never "
        "deletes runs/shrunk, runs/up or runs/needs.toml.",
        "A run's own files are deleted even if you have edited them. To protect a run, rename its "
        "folder, for example to RUN-keep. The command keeps anything that is in use, and the "
        "files, links and SQL tables that you have added. If a comparison stays, its runs stay "
        "too, because its report needs them.",
        "You can also delete a run's folder yourself, because only the reports of suites and of "
        "several runs depend on other folders.",
    ),
    "Your files in output folders": (
        "A command overwrites only the files that it wrote itself, and any file that you name as "
        "its output. If a file of yours has a name that the command needs, the command stops and "
        "names that file, or chooses another name for its output. If results.db belongs to another "
        "program, or one of your tables has a name that the tool needs, a run warns and adds no "
        "rows.",
        "A run's own files have fixed names. In other output folders, the tool recognises its "
        "files by a manifest with the SHA-256 of each, so keep the manifest when you copy the "
        "folder. A file counts as yours if the manifest doesn't list it, or if you have edited it.",
        {
            ".replication-files.json": "the manifest of most commands",
            ".replication-lab.json": "the manifest of `lab`",
            ".replication-record.json": "the manifest of `record`",
        },
    ),
    "The entries of the folder runs": (
        {
            "TIME-SCENARIO-SEED/": "one run",
            "TIME-SUITE-SEED/": "a suite; several scenarios in one command are stored like a "
            'suite called "scenarios"',
            "latest": "a link to the newest run or suite",
            "results.db": "all runs in one SQLite database",
            "*-compared-*/": "a report on several variants or seeds of one scenario; its "
            "findings.json lists their runs",
            "*-decide-*/": "a recommendation of `decide`",
            "needs.toml": "your answers to `decide`",
            "campaigns/*.jsonl": "the progress of `fuzz`, from which an interrupted command "
            "resumes",
            "shrunk/*.toml": "the minimal failing scenarios that --shrink found",
            "up/NAME/": "the data of a cluster that `up` started",
        },
    ),
    "The folder of a node": (
        "Each node process has a folder in its run, such as leader/n1. A node of a real database "
        "leaves only its log there.",
        {
            "config.json": "the node's settings",
            "node.log": "its output",
            "events.jsonl": "its events",
            "store.log": "its data",
            "store.made": "a marker that the store was created",
            "progress.jsonl": "when it stored each write, and which version that write replaced; "
            "this gives the replication lag, the convergence time and the lost writes",
            "arrivals.jsonl": "the data that it received, if it is a restarted or new node",
        },
    ),
    "The folder of a suite": (
        {
            "report.html, report.md": "the suite's report",
            "suite.json": "its definition and the list of its runs, as `replication help report` "
            "describes",
            "page.json": "the figures of a built-in report's first page, for the tool "
            "itself; a script uses --format json",
            "junit.xml": "each cell and each limit of that page, for CI",
            "findings.json": "only its verdict: valid, violated or unknown",
            "runs/": "a folder for each run of one cluster",
            "runs/results.db": "these runs, which are not added to the results.db outside the "
            "suite's folder",
            "clusters/": "the node logs of each cluster that several runs have shared",
        },
        "A suite compresses its runs with gzip and keeps only some of their files, so that the "
        "full comparison takes under 30 MB. A simulated run keeps only findings.json.gz and "
        "plan.json. Without a history, it has no rows in the SQL tables conflicts_conflicts and "
        "conflicts_pairs. A run on real processes also keeps its histories and logs, but its "
        "nodes' store.log, progress.jsonl and arrivals.jsonl are deleted unless the run failed.",
        "A run keeps all its files if it violated a guarantee, or if `simulate` would make at most "
        "20 runs for the whole suite. The second rule does not apply to the first page of a "
        "built-in report. With --keep-runs, every run keeps all its files, uncompressed.",
    ),
    "The folder of a cluster, runs/up/NAME": (
        {
            "spec.json": "the cluster's requested configuration",
            "daemon.log": "the output of its daemon",
            "cluster.json": "its addresses and secret; it exists only while the cluster runs",
            "token": "the clients' token, if you used --listen",
        },
        "When daemon.log, or a node's node.log or events.jsonl, exceeds 4 MiB, it is trimmed to "
        "its last 2 MiB. A database's own log files follow that database's settings, and the logs "
        "of a run are never trimmed.",
    ),
}

REPORT_HELP: HelpSections = {
    "What each format contains": (
        {
            "report.html": "All text, tables and charts, including a run's failovers and "
            "conflicts. The report of a sweep or a suite links to the reports of its runs, but "
            "only while it is in its own folder.",
            "a printout": "The HTML page with its collapsed sections, except for the glossary, "
            "the list of all runs, and long lists of records that you have not opened.",
            "report.md": "For a suite, the parts that the HTML page shows before you expand "
            "anything, with a table in place of each chart, and without the links from a figure "
            "to its command. --format md --full gives the complete report.",
            "--svg": "The outcomes of each cluster's requests over time, with the faults marked. "
            "It needs a single run, so for a suite, name one of the runs in its folder runs.",
        },
    ),
    "Analysing runs again": (
        "--fresh repeats the analysis of every run that has a history. It keeps the stored report "
        "if a side of a run has lost its history, and the pages of a suite that an earlier release "
        "made.",
        "A figure that an earlier release did not record is shown as unknown, and the guarantees "
        "of such a run may lack their conditions until --fresh derives them. If you show runs with "
        "different metric definitions side by side, the older ones are analysed again, which "
        "requires their histories.",
    ),
    "Data for your own charts": (
        "Each cluster has these fields in findings.json and in --format json:",
        {
            "messages_per_s": "the messages between nodes per second (message-rate)",
            "conflicts.losses_over_time": "pairs of the start of a 100 ms interval, in "
            "nanoseconds, and the number of lost writes that completed in it",
            "conflicts.siblings_over_time": "the same for writes that became siblings",
            "conflicts.example": "one conflict, or null: its key, outcome, version_kind (version "
            "vector or timestamp) and events",
            "conflicts.example.events": "the key's reads and writes and the faults, in order of "
            "time, each with at_ns, description, values and versions",
        },
    ),
    "Finding the runs of a suite": (
        "A script finds the runs through these fields of suite.json, and reads the metrics from "
        "each run's findings. The other fields serve the tool itself. If a built-in report ran "
        "without --full, the file has only its first page.",
        {
            "format": "the version of the file format",
            "version": "the release that made the report",
            "command": "the command that repeats the suite",
            "finished": "the folder of each finished run",
            "missing": "the number of runs that failed or have not finished",
            "warnings": "the warnings about the suite as a whole",
            "suite": "the suite file with the files that it includes, without the keys that have "
            "their default value",
            "cases": "one entry for each variant, with the key EXPERIMENT.VARIANT",
            "cases.*.family": "leader or leaderless",
            "cases.*.system": "the name of the variant's system",
            "cases.*.label": "the variant's label",
            "cases.*.runs": "the folder names of its runs, in the lists measured, simulated and "
            "controls",
            "cases.*.unavailable": "the reason why it could not run, or an empty string",
        },
    ),
}

OPERATION_FIELDS = {
    "index": "the number of the operation, in the order of invocation",
    "client, key": "the client that issued it, and the key that it reads or writes",
    "kind": "get, put, delete or compare-and-set",
    "phase": "warmup (checked, but left out of the metrics), load, or final (the reads of the used "
    "keys after all faults have ended)",
    "intended_ns": "the time for which it was scheduled, from which latency is measured",
    "invoke_ns": "the time of its invocation",
    "complete_ns": "the time of its completion; it is missing if the run ended first",
    "outcome": "ok (it took effect), fail (it did not and never will, or it is a read without a "
    "response) or unknown (it may have taken effect, or may still do so)",
    "value": "for a write, the value that it stores",
    "write_id": "for a write, its unique id in the form client:number",
    "based_on": "for a write, the ids of the writes that it supersedes (its causal context)",
    "expected": "for a compare-and-set, the value that the key must have",
    "seen": "for a read, the versions that it returned",
    "transaction": "the name of the transaction that it belongs to",
    "node": "the node that responded",
    "replicas": "the replicas that formed the quorum",
    "fallbacks": "the fallback nodes in a sloppy quorum",
    "attempts": "the number of requests that were sent",
    "redirects": "the number of redirects to the leader",
    "repeats": "the number of retries after an unknown outcome",
    "error": "the class of its error",
    "error_code": "the code of an Indefinite error, such as TIMEOUT",
    "leader_hint": "the leader that a NotLeader error named",
}

EXPORT_HELP: HelpSections = {
    "The stored history": (
        "A script can also read the file history.jsonl of each cluster, which has one JSON object "
        "per line. The first line is a header with the system, its settings and guarantees, the "
        "nodes and the clients. The header also says when the workload began and when the "
        "remaining faults were ended, and it has catch_up if the convergence time was measured.",
        'The operations follow in the order in which they completed. A line of the type "fault" '
        "has the planned fault, the affected nodes and the evidence that the fault took effect.",
    ),
    "The fields of an operation": (
        "A field is omitted if it has its default value. Times count from the start of the run.",
        OPERATION_FIELDS,
    ),
}
