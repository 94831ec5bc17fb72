BEGIN TRANSACTION;
CREATE TABLE "availability" (
   "run" TEXT,
   "side" TEXT,
   "name" TEXT,
   "ok" INTEGER,
   "fail" INTEGER,
   "unknown" INTEGER,
   "ok_share" REAL,
   "longest_outage_ns" INTEGER,
   "outage_start_ns" INTEGER,
   "outage_resolution_ns" INTEGER,
   "due" INTEGER,
   "unserved" INTEGER,
   "refused_conflicts" INTEGER,
   "other_failures" INTEGER,
   "failure_cause" TEXT,
   "lower_bounds" TEXT,
   "request_type" TEXT,
   "partition_side" TEXT,
   "longest_possible_ns" INTEGER,
   "late" INTEGER,
   "longest_failed_gap_ns" INTEGER
);
CREATE TABLE "capacity_steps" (
   "run" TEXT,
   "side" TEXT,
   "rate_per_s" REAL,
   "measure_start_ns" INTEGER,
   "end_ns" INTEGER,
   "requests" INTEGER,
   "failed" INTEGER,
   "p50_ns" INTEGER,
   "p99_ns" INTEGER,
   "percentile_ns" INTEGER,
   "is_met" INTEGER,
   "is_warmup" INTEGER,
   "usage_generator_cores" REAL,
   "usage_send_lag_ns_p99" INTEGER,
   "usage_postponed" INTEGER,
   "usage_queued" INTEGER,
   "usage_node_utilisation" TEXT,
   "usage_machine_utilisation" REAL,
   "usage_sync_ns" INTEGER,
   "usage_quota_utilisation" REAL
);
CREATE TABLE "conflicts_appeared" (
   "run" TEXT,
   "side" TEXT,
   "write_id" TEXT,
   "key" TEXT,
   "outcome" TEXT,
   "error" TEXT,
   "told_ns" INTEGER,
   "seen_ns" INTEGER,
   "client" TEXT
);
CREATE TABLE "conflicts_conflicts" (
   "run" TEXT,
   "side" TEXT,
   "key" TEXT,
   "at_ns" INTEGER,
   "node" TEXT,
   "versions" TEXT,
   "ended" TEXT,
   "ended_at_ns" INTEGER
);
CREATE TABLE "conflicts_pairs" (
   "run" TEXT,
   "side" TEXT,
   "key" TEXT,
   "first_write_id" TEXT,
   "first_node" TEXT,
   "first_begun_ns" INTEGER,
   "first_ended_ns" INTEGER,
   "first_outcome" TEXT,
   "first_context" TEXT,
   "first_client" TEXT,
   "first_value" TEXT,
   "first_dot" TEXT,
   "second_write_id" TEXT,
   "second_node" TEXT,
   "second_begun_ns" INTEGER,
   "second_ended_ns" INTEGER,
   "second_outcome" TEXT,
   "second_context" TEXT,
   "second_client" TEXT,
   "second_value" TEXT,
   "second_dot" TEXT,
   "apart_ns" INTEGER,
   "became" TEXT
);
CREATE TABLE "conflicts_vanished" (
   "run" TEXT,
   "side" TEXT,
   "write_id" TEXT,
   "key" TEXT,
   "value" TEXT,
   "acknowledged_ns" INTEGER,
   "acknowledged_by" TEXT,
   "why" TEXT,
   "winner" TEXT,
   "cause" TEXT,
   "client" TEXT
);
CREATE TABLE "conflicts_worst_keys" (
   "run" TEXT,
   "side" TEXT,
   "key" TEXT,
   "pairs" INTEGER,
   "sibling_sets" INTEGER,
   "sibling_count_max" INTEGER,
   "vanished" INTEGER,
   "undone" INTEGER,
   "appeared" INTEGER,
   "stale_reads" INTEGER,
   "differs" INTEGER
);
CREATE TABLE "expectations" (
   "run" TEXT,
   "place" TEXT,
   "side" TEXT,
   "words" TEXT,
   "verdict" TEXT,
   "observed" TEXT,
   "measure" TEXT
);
CREATE TABLE "failovers" (
   "run" TEXT,
   "side" TEXT,
   "fault" INTEGER,
   "words" TEXT,
   "write_outage_ns" INTEGER,
   "read_outage_ns" INTEGER,
   "failed" INTEGER,
   "unknown" INTEGER,
   "redirected" INTEGER,
   "elections" INTEGER,
   "terms" INTEGER,
   "truncated_entries" INTEGER,
   "truncated_acknowledged" INTEGER,
   "old_leader_returned_ns" INTEGER,
   "old_leader_returned_after_ns" INTEGER,
   "left_the_leader_alone" INTEGER,
   "dropped_acknowledged" TEXT,
   "old_leader" TEXT,
   "pre_votes" INTEGER,
   "split_votes" INTEGER,
   "prediction_detected_ns" INTEGER,
   "prediction_detected_low_ns" INTEGER,
   "prediction_detected_high_ns" INTEGER,
   "prediction_elected_ns" INTEGER,
   "prediction_followers" INTEGER,
   "prediction_timeout_min_ns" INTEGER,
   "prediction_timeout_max_ns" INTEGER,
   "prediction_heartbeat_ns" INTEGER,
   "prediction_rounds" INTEGER,
   "prediction_round_ns" INTEGER,
   "prediction_heard_ns" INTEGER,
   "prediction_write_gap_ns" INTEGER,
   "prediction_resigned_ns" INTEGER,
   "took_the_majority" INTEGER,
   "handed_over" INTEGER,
   "lower_bounds" TEXT,
   "write_longest_possible_ns" INTEGER,
   "read_longest_possible_ns" INTEGER,
   "unmeasured" TEXT,
   "write_failed_gap_ns" INTEGER,
   "read_failed_gap_ns" INTEGER
);
CREATE TABLE "failovers_by_side" (
   "run" TEXT,
   "side" TEXT,
   "fault" INTEGER,
   "name" TEXT,
   "ok" INTEGER,
   "failed" INTEGER,
   "unknown" INTEGER,
   "redirected" INTEGER
);
CREATE TABLE "failovers_steps" (
   "run" TEXT,
   "side" TEXT,
   "fault" INTEGER,
   "name" TEXT,
   "at_ns" INTEGER,
   "after_fault_ns" INTEGER,
   "detail" TEXT,
   "lower_bounds" TEXT
);
CREATE TABLE "faults" (
   "run" TEXT,
   "side" TEXT,
   "number" INTEGER,
   "kind" TEXT,
   "words" TEXT,
   "planned_ns" INTEGER,
   "injected_ns" INTEGER,
   "healed_ns" INTEGER,
   "nodes" TEXT,
   "sides" TEXT,
   "evidence" TEXT,
   "effective" INTEGER,
   "problem" TEXT,
   "takes_down" INTEGER,
   "momentary" INTEGER,
   "deafens" INTEGER,
   "is_one_way" INTEGER,
   "power_loss" INTEGER,
   "untriggered" INTEGER,
   "healing_ns" INTEGER
);
CREATE TABLE "findings" (
   "run" TEXT,
   "side" TEXT,
   "check_name" TEXT,
   "title" TEXT,
   "verdict" TEXT,
   "summary" TEXT,
   "coverage_judged" INTEGER,
   "coverage_by_outcome" TEXT,
   "coverage_by_kind" TEXT,
   "coverage_keys" INTEGER,
   "coverage_by_fault" TEXT,
   "coverage_by_side" TEXT,
   "coverage_smallest" TEXT,
   "coverage_notes" TEXT,
   "violations" INTEGER,
   "promised" INTEGER,
   "counts" TEXT,
   "seconds" REAL,
   "reason" TEXT,
   "beyond_tolerance" TEXT,
   "guaranteed" INTEGER,
   "weaker_guarantee" TEXT,
   "is_required" INTEGER
);
CREATE TABLE "findings_witnesses" (
   "run" TEXT,
   "side" TEXT,
   "check_name" TEXT,
   "words" TEXT,
   "key" TEXT,
   "operations" TEXT,
   "at_ns" INTEGER,
   "causes" TEXT
);
CREATE TABLE "gossip_spreads" (
   "run" TEXT,
   "side" TEXT,
   "node" TEXT,
   "incarnation" INTEGER,
   "begun_ns" INTEGER,
   "heard" INTEGER,
   "of" INTEGER,
   "ended_ns" INTEGER,
   "last" TEXT,
   "rounds" INTEGER
);
CREATE TABLE "handoffs" (
   "run" TEXT,
   "side" TEXT,
   "start_ns" INTEGER,
   "end_ns" INTEGER,
   "duration_ns" INTEGER,
   "during_count" INTEGER,
   "during_p50_ms" REAL,
   "during_p90_ms" REAL,
   "during_p99_ms" REAL,
   "during_max_ms" REAL,
   "during_p999_ms" REAL,
   "during_mean_ms" REAL,
   "during_timed_out" INTEGER,
   "during_refused_share" REAL,
   "during_lower_bounds" TEXT,
   "before_count" INTEGER,
   "before_p50_ms" REAL,
   "before_p90_ms" REAL,
   "before_p99_ms" REAL,
   "before_max_ms" REAL,
   "before_p999_ms" REAL,
   "before_mean_ms" REAL,
   "before_timed_out" INTEGER,
   "before_refused_share" REAL,
   "before_lower_bounds" TEXT,
   "node" TEXT,
   "hints" INTEGER,
   "bytes" INTEGER,
   "senders" INTEGER,
   "refused" TEXT,
   "refused_count" INTEGER,
   "lower_bounds" TEXT
);
CREATE TABLE "ladder_rungs" (
   "run" TEXT,
   "side" TEXT,
   "name" TEXT,
   "title" TEXT,
   "verdict" TEXT
);
CREATE TABLE "leases" (
   "run" TEXT,
   "side" TEXT,
   "node" TEXT,
   "term" INTEGER,
   "start_ns" INTEGER,
   "end_ns" INTEGER,
   "why" TEXT
);
CREATE TABLE "machine_hosts" (
   "run" TEXT,
   "side" TEXT,
   "name" TEXT,
   "address" TEXT,
   "cores" INTEGER,
   "nodes" TEXT,
   "driver_round_trip_ns" INTEGER,
   "peer_round_trip_ns" INTEGER,
   "clock_uncertainty_ns" INTEGER,
   "wall_offset_ns" INTEGER,
   "fdatasync_ns_p50" INTEGER
);
CREATE TABLE "measures" (
   "run" TEXT,
   "side" TEXT,
   "name" TEXT,
   "label" TEXT,
   "unit" TEXT,
   "value" REAL,
   "metric_definitions" INTEGER DEFAULT 1,
   "is_lower_bound" INTEGER
);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','write-outage','longest write outage','ms',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','read-outage','longest read outage','ms',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','write-outage-resolution','shortest detectable write outage without a failover','ms',69.902912,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','read-outage-resolution','shortest detectable read outage without a failover','ms',119.008264,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','writes-acknowledged','writes acknowledged','share',1.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','reads-acknowledged','reads acknowledged','share',1.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','write-p50','write latency, median','ms',1.640368,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','write-p90','write latency, 90th percentile','ms',1.890133,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','write-p99','write latency, 99th percentile','ms',2.223275,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','write-p999','write latency, 99.9th percentile','ms',2.449169,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','write-max','write latency, maximum','ms',2.449169,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','read-p50','read latency, median','ms',1.216621,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','read-p90','read latency, 90th percentile','ms',1.426027,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','read-p99','read latency, 99th percentile','ms',1.767838,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','read-p999','read latency, 99.9th percentile','ms',1.79992,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','read-max','read latency, maximum','ms',1.79992,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','throughput','throughput','per second',9.08333333333333285946e+01,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','requested-writes','writes requested','count',206.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','requested-reads','reads requested','count',121.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','unserved-writes','writes that failed or timed out','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','unserved-reads','reads that failed or timed out','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','failed-writes','writes that failed','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','failed-operations','requests that definitely failed','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','unknown-operations','requests with unknown outcome','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','writes-refused','writes refused, which never lower their latencies','share',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','reads-refused','reads refused, which never lower their latencies','share',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','write-mean','write latency, mean','ms',1.66525902912621370788e+00,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','read-mean','read latency, mean','ms',1.24475234710743798416e+00,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','write-failure-duration','time in which writes failed','ms',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','slow-writes','successful writes that took over 50 ms','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','slow-write-duration','time in which writes took over 50 ms','ms',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','slowest-phase-write-p50','write latency in the slowest phase, median','ms',1.636188,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','write-failure-gap','longest gap of failed writes that is no proven outage','ms',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','read-failure-duration','time in which reads failed','ms',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','slow-reads','successful reads that took over 50 ms','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','slow-read-duration','time in which reads took over 50 ms','ms',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','slowest-phase-read-p50','read latency in the slowest phase, median','ms',1.206298,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','read-failure-gap','longest gap of failed reads that is no proven outage','ms',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fault-writes-acknowledged','writes acknowledged during the fault','share',1.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fault-reads-acknowledged','reads acknowledged during the fault','share',1.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fault-late-writes','writes blocked during the fault, and answered afterwards','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fault-write-p50','write latency during the fault, median','ms',1.636188,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fault-write-p90','write latency during the fault, p90','ms',1.893199,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fault-write-p99','write latency during the fault, p99','ms',2.24173,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fault-read-p50','read latency during the fault, median','ms',1.206298,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fault-read-p90','read latency during the fault, p90','ms',1.418648,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fault-read-p99','read latency during the fault, p99','ms',1.767838,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','baseline-write-p50','write latency before the fault, median','ms',1.660591,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','baseline-write-p99','write latency before the fault, p99','ms',1.903272,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','baseline-read-p50','read latency before the fault, median','ms',1.236418,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','baseline-read-p99','read latency before the fault, p99','ms',1.455468,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fault-write-mean','write latency during the fault, mean','ms',1.66306130319148937068e+00,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fault-read-mean','read latency during the fault, mean','ms',1.24226111304347819341e+00,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','acknowledged-writes','acknowledged writes, including the warm-up','count',224.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','lost-writes','acknowledged writes lost','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','lww-discarded','writes discarded by last-write-wins','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','stale-reads','stale reads','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fault-stale-reads','stale reads during the fault','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','stale-share','stale reads, percentage of successful reads','share',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','siblings-left','keys with siblings at the end','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fault-conflicts','writes that became siblings during the fault','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','baseline-conflicts','writes that became siblings before the fault','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','after-conflicts','writes that became siblings after the fault','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','sibling-sets','sibling sets created','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','concurrent-siblings','siblings from concurrent writes','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','blind-siblings','siblings from blind writes','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','most-siblings','siblings per key, maximum','count',1.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','sibling-sets-resolved','conflicts resolved by clients','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','concurrent-writes','concurrent acknowledged writes','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','dropped-versions','versions dropped by last-write-wins','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','linearizability-violations','linearizability violations','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','failed-visible','failed writes that became visible','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','unknown-visible','writes with unknown outcome that became visible','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','split-brains','split brains (two leaders accepted writes)','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','lost-or-discarded','acknowledged writes lost or discarded by last-write-wins','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fault-stale-share','stale reads, percentage of successful reads during the fault','share',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','failovers','faults analysed for failover','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','elections','elections','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','unnecessary-elections','unnecessary elections (the leader was healthy)','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','leader-changes','leader changes','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','terms','new terms','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','split-votes','split votes','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','pre-votes','pre-vote rounds','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','leases','leader leases','count',1.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','replication-lag-p50','replication lag, median','ms',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','replication-lag-p99','replication lag, 99th percentile','ms',0.202982,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','replication-lag-max','replication lag, maximum','ms',0.387159,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','unreplicated-writes','acknowledged writes that never reached every replica','share',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','compared-keys','keys whose replicas were compared','count',60.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','differing-at-end','divergent keys at the end','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','read-repairs','read repairs','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','snapshots','snapshots installed on followers','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','messages','messages between nodes per operation sent','number',4.37142857142857099717e+00,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','message-rate','messages between nodes per second','number',4.31751420897218395099e+02,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','bytes','bytes per operation sent','bytes',2.26266666666666679927e+02,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','cpu','CPU time of all nodes per operation sent','ms',1.00005952380952400915e+00,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','busiest-node','busiest node''s percentage of CPU time','share',5.24771144574727732567e-01,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fdatasync-p50','fdatasync latency, median','ms',0.505137,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fdatasync-p99','fdatasync latency, 99th percentile','ms',1.143989,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','refused-conflicts','writes given up after a conflict','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','other-write-failures','writes that failed for another reason or timed out','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fault-failed-or-slow','requests that failed or took over 50 ms during the fault','share',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fault-failed','requests not served during the fault','share',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fault-slow','requests served during the fault that took over 50 ms','share',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','baseline-failed-or-slow','requests that failed or took over 50 ms before the fault','share',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fault-client-downtime','disruption per client during the fault','ms',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','fault-lasting-failed-or-slow','requests that failed or took over 50 ms during the fault, second half','share',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','write-outage','longest write outage','ms',599.033369,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','read-outage','longest read outage','ms',597.213663,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','write-outage-resolution','shortest detectable write outage without a failover','ms',68.923076,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','read-outage-resolution','shortest detectable read outage without a failover','ms',109.268292,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','writes-acknowledged','writes acknowledged','share',1.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','reads-acknowledged','reads acknowledged','share',1.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','write-p50','write latency, median','ms',1.763279,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','write-p90','write latency, 90th percentile','ms',121.686175,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','write-p99','write latency, 99th percentile','ms',564.226146,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','write-p999','write latency, 99.9th percentile','ms',609.170785,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','write-max','write latency, maximum','ms',609.170785,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','read-p50','read latency, median','ms',1.15274,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','read-p90','read latency, 90th percentile','ms',3.127887,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','read-p99','read latency, 99th percentile','ms',485.551334,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','read-p999','read latency, 99.9th percentile','ms',606.710348,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','read-max','read latency, maximum','ms',606.710348,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','throughput','throughput','per second',9.46428571428571388003e+01,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','requested-writes','writes requested','count',325.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','requested-reads','reads requested','count',205.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','unserved-writes','writes that failed or timed out','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','unserved-reads','reads that failed or timed out','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','failed-writes','writes that failed','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','failed-operations','requests that definitely failed','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','unknown-operations','requests with unknown outcome','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','writes-refused','writes refused, which never lower their latencies','share',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','reads-refused','reads refused, which never lower their latencies','share',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','write-mean','write latency, mean','ms',4.1086684606153845321e+01,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','read-mean','read latency, mean','ms',2.50451815317073176467e+01,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','write-failure-duration','time in which writes failed','ms',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','slow-writes','successful writes that took over 50 ms','count',39.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','slow-write-duration','time in which writes took over 50 ms','ms',550.878226,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','slow-write-share','percentage of writes that took over 50 ms in that time','share',1.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','slowest-phase-write-p50','write latency in the slowest phase, median','ms',1.777229,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','write-failure-gap','longest gap of failed writes that is no proven outage','ms',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','read-failure-duration','time in which reads failed','ms',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','slow-reads','successful reads that took over 50 ms','count',18.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','slow-read-duration','time in which reads took over 50 ms','ms',541.807484,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','slow-read-share','percentage of reads that took over 50 ms in that time','share',1.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','slowest-phase-read-p50','read latency in the slowest phase, median','ms',1.15274,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','read-failure-gap','longest gap of failed reads that is no proven outage','ms',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fault-writes-acknowledged','writes acknowledged during the fault','share',1.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fault-reads-acknowledged','reads acknowledged during the fault','share',1.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fault-late-writes','writes blocked during the fault, and answered afterwards','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fault-write-p50','write latency during the fault, median','ms',1.777229,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fault-write-p90','write latency during the fault, p90','ms',162.788701,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fault-write-p99','write latency during the fault, p99','ms',564.226146,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fault-read-p50','read latency during the fault, median','ms',1.15274,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fault-read-p90','read latency during the fault, p90','ms',17.760178,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fault-read-p99','read latency during the fault, p99','ms',603.993395,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','baseline-write-p50','write latency before the fault, median','ms',1.566036,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','baseline-write-p99','write latency before the fault, p99','ms',2.021952,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','baseline-read-p50','read latency before the fault, median','ms',1.122285,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','baseline-read-p99','read latency before the fault, p99','ms',1.357802,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fault-write-mean','write latency during the fault, mean','ms',43.4010111237785,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fault-read-mean','read latency during the fault, mean','ms',2.57649667788944718442e+01,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','acknowledged-writes','acknowledged writes, including the warm-up','count',343.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','lost-writes','acknowledged writes lost','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','lww-discarded','writes discarded by last-write-wins','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','stale-reads','stale reads','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fault-stale-reads','stale reads during the fault','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','stale-share','stale reads, percentage of successful reads','share',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','siblings-left','keys with siblings at the end','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fault-conflicts','writes that became siblings during the fault','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','baseline-conflicts','writes that became siblings before the fault','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','after-conflicts','writes that became siblings after the fault','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','sibling-sets','sibling sets created','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','concurrent-siblings','siblings from concurrent writes','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','blind-siblings','siblings from blind writes','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','most-siblings','siblings per key, maximum','count',1.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','sibling-sets-resolved','conflicts resolved by clients','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','concurrent-writes','concurrent acknowledged writes','count',21.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','dropped-versions','versions dropped by last-write-wins','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','linearizability-violations','linearizability violations','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','failed-visible','failed writes that became visible','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','unknown-visible','writes with unknown outcome that became visible','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','split-brains','split brains (two leaders accepted writes)','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','dropped-acknowledged','acknowledged log entries truncated by the old leader','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','lost-or-discarded','acknowledged writes lost or discarded by last-write-wins','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fault-stale-share','stale reads, percentage of successful reads during the fault','share',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','detected','failure detected after','ms',588.930858,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','elected','new leader elected after','ms',591.423291,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','redirected','clients redirected after','ms',596.063747,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','first-write','first write acknowledged after','ms',599.033369,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','recovered','recovered to 95 % of baseline after','ms',599.033369,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','predicted-detection','predicted failure detection time','ms',389.86372,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','failover-write-outage','write outage after the fault','ms',599.033369,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','failover-read-outage','read outage after the fault','ms',597.213663,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','failovers','faults analysed for failover','count',1.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','failover-elections','elections after the fault','count',1.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','elections','elections','count',1.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','unnecessary-elections','unnecessary elections (the leader was healthy)','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','leader-changes','leader changes','count',1.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','terms','new terms','count',1.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','split-votes','split votes','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','pre-votes','pre-vote rounds','count',1.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','leases','leader leases','count',2.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','old-leader-back','old leader rejoined as follower after','ms',5300.0,13,1);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','dropped-entries','log entries truncated by the old leader','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','converged','convergence time after the faults','ms',7.428425,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','replication-lag-p50','replication lag, median','ms',2496.731058,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','replication-lag-p99','replication lag, 99th percentile','ms',4745.335686,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','replication-lag-max','replication lag, maximum','ms',4748.050067,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','unreplicated-writes','acknowledged writes that never reached every replica','share',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','compared-keys','keys whose replicas were compared','count',60.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','differing-at-heal','divergent keys when the faults ended','count',60.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','differing-at-end','divergent keys at the end','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','read-repairs','read repairs','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','snapshots','snapshots installed on followers','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','catch-up-time','catch-up time of a restarted or replaced node','ms',7.428425,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','catch-up-missed','data that the node lacked','bytes',4140.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','catch-up-sent','data sent for the catch-up','bytes',27277.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','messages','messages between nodes per operation sent','number',2.95987158908507241861e+00,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','message-rate','messages between nodes per second','number',2.90729439264438894938e+02,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','bytes','bytes per operation sent','bytes',2.08049759229534515715e+02,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','cpu','CPU time of all nodes per operation sent','ms',7.29504012841091453722e-01,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','busiest-node','busiest node''s percentage of CPU time','share',0.53484964167919,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fdatasync-p50','fdatasync latency, median','ms',0.525501,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fdatasync-p99','fdatasync latency, 99th percentile','ms',1.18166,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','refused-conflicts','writes given up after a conflict','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','other-write-failures','writes that failed for another reason or timed out','count',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fault-failed-or-slow','requests that failed or took over 50 ms during the fault','share',1.12648221343873519706e-01,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fault-failed','requests not served during the fault','share',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fault-slow','requests served during the fault that took over 50 ms','share',1.12648221343873519706e-01,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','baseline-failed-or-slow','requests that failed or took over 50 ms before the fault','share',0.0,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fault-client-downtime','disruption per client during the fault','ms',597.035573,13,0);
INSERT INTO "measures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','fault-lasting-failed-or-slow','requests that failed or took over 50 ms during the fault, second half','share',0.0,13,0);
CREATE TABLE "member_changes" (
   "run" TEXT,
   "side" TEXT,
   "start_ns" INTEGER,
   "end_ns" INTEGER,
   "duration_ns" INTEGER,
   "during_count" INTEGER,
   "during_p50_ms" REAL,
   "during_p90_ms" REAL,
   "during_p99_ms" REAL,
   "during_max_ms" REAL,
   "during_p999_ms" REAL,
   "during_mean_ms" REAL,
   "during_timed_out" INTEGER,
   "during_refused_share" REAL,
   "during_lower_bounds" TEXT,
   "before_count" INTEGER,
   "before_p50_ms" REAL,
   "before_p90_ms" REAL,
   "before_p99_ms" REAL,
   "before_max_ms" REAL,
   "before_p999_ms" REAL,
   "before_mean_ms" REAL,
   "before_timed_out" INTEGER,
   "before_refused_share" REAL,
   "before_lower_bounds" TEXT,
   "words" TEXT,
   "keys" INTEGER,
   "bytes" INTEGER,
   "is_unfinished" INTEGER
);
CREATE TABLE "page_figures" (
   "run" TEXT,
   "clients" TEXT,
   "figure" TEXT,
   "figure_value" REAL,
   "limit_text" TEXT,
   "cell_verdict" TEXT,
   "column_verdict" TEXT
);
INSERT INTO "page_figures" VALUES('20270109T181127Z-single-fault-leader-crash-1','main','outage',0.0,NULL,NULL,NULL);
INSERT INTO "page_figures" VALUES('20270109T181127Z-single-fault-leader-crash-1','main','failed-at-first',0.0,NULL,NULL,NULL);
INSERT INTO "page_figures" VALUES('20270109T181127Z-single-fault-leader-crash-1','main','p99',2.157824,NULL,NULL,NULL);
INSERT INTO "page_figures" VALUES('20270109T181127Z-single-fault-leader-crash-1','main','steady-writes',188.0,NULL,NULL,NULL);
INSERT INTO "page_figures" VALUES('20270109T181127Z-single-fault-leader-crash-1','main','steady-writes-failed',0.0,NULL,NULL,NULL);
INSERT INTO "page_figures" VALUES('20270109T181127Z-single-fault-leader-crash-1','main','steady-reads',115.0,NULL,NULL,NULL);
INSERT INTO "page_figures" VALUES('20270109T181127Z-single-fault-leader-crash-1','main','steady-reads-failed',0.0,NULL,NULL,NULL);
INSERT INTO "page_figures" VALUES('20270109T181127Z-single-fault-leader-crash-1','main','write-outage',0.0,'write outage below 300 ms','valid','violated');
INSERT INTO "page_figures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','main','outage',599.033369,NULL,NULL,NULL);
INSERT INTO "page_figures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','main','failed-at-first',0.0,NULL,NULL,NULL);
INSERT INTO "page_figures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','main','p99',2.360441,NULL,NULL,NULL);
INSERT INTO "page_figures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','main','steady-writes',179.0,NULL,NULL,NULL);
INSERT INTO "page_figures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','main','steady-writes-failed',0.0,NULL,NULL,NULL);
INSERT INTO "page_figures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','main','steady-reads',122.0,NULL,NULL,NULL);
INSERT INTO "page_figures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','main','steady-reads-failed',0.0,NULL,NULL,NULL);
INSERT INTO "page_figures" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','main','write-outage',599.033369,'write outage below 300 ms','violated','violated');
CREATE TABLE "regions" (
   "run" TEXT,
   "side" TEXT,
   "name" TEXT,
   "clients" INTEGER,
   "reads_count" INTEGER,
   "reads_p50_ms" REAL,
   "reads_p90_ms" REAL,
   "reads_p99_ms" REAL,
   "reads_max_ms" REAL,
   "reads_p999_ms" REAL,
   "reads_mean_ms" REAL,
   "reads_timed_out" INTEGER,
   "reads_refused_share" REAL,
   "reads_lower_bounds" TEXT,
   "writes_count" INTEGER,
   "writes_p50_ms" REAL,
   "writes_p90_ms" REAL,
   "writes_p99_ms" REAL,
   "writes_max_ms" REAL,
   "writes_p999_ms" REAL,
   "writes_mean_ms" REAL,
   "writes_timed_out" INTEGER,
   "writes_refused_share" REAL,
   "writes_lower_bounds" TEXT
);
CREATE TABLE "runs" (
   "run" TEXT,
   "name" TEXT,
   "title" TEXT,
   "question" TEXT,
   "seed" INTEGER,
   "started_unix_ns" INTEGER,
   "versions" TEXT,
   "verdict" TEXT,
   "again" TEXT,
   "folder" TEXT,
   "answer" TEXT,
   "answer_form" TEXT,
   "remark" TEXT,
   "measures" TEXT,
   "metric_definitions" INTEGER DEFAULT 1,
   "stretch" INTEGER,
   "setup" TEXT
);
INSERT INTO "runs" VALUES('20270109T181127Z-single-fault-leader-crash-1','single-fault:leader-crash','Failover report: Raft, no fault','',1,1799518287602210402,'{"replication": "0.13.0", "commit": "9930968d8aba-dirty", "python": "3.11.7", "grpcio": "1.76.0", "platform": "Linux-7.3.0-fc-v892-x86_64-with-glibc2.36"}','valid','replication simulate single-fault:leader-crash --seed 1 --side leader --set ''expect=[]'' --set ''workload={}'' --set run.stretch=false --set cluster.nodes=3 --set workload.initial_clients=30 --set ''workload.mix={ get = 0.4, put = 0.6 }'' --set workload.keys.count=60 --set ''workload.arrival.kind="open"'' --set ''workload.arrival.rate="100/s"'' --set ''expect=[]'' --set run.warmup=200ms --set run.duration=3.8s --set ''fault=[{ kind = "pause", target = "n1", at = "500ms", for = "3.3s" }]'' --set run.control=true','runs/20270109T181127Z-failover-1/runs/20270109T181127Z-single-fault-leader-crash-1','Control run, without faults: During the fault, 0 % of the requests to Raft failed or took over 50 ms.','During the fault, [{fault-failed-or-slow} of the requests to {system}] failed or took over 50 ms.','','["fault-failed-or-slow", "fault-write-p50", "fault-write-p99", "fault-writes-acknowledged"]',13,1,'3 nodes, 100 operations/s, 60 % writes, 60 keys, timeout 1 s');
INSERT INTO "runs" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','single-fault:leader-crash','Failover report: Raft, node crashes: the leader','',1,1799518287603840558,'{"replication": "0.13.0", "commit": "9930968d8aba-dirty", "python": "3.11.7", "grpcio": "1.76.0", "platform": "Linux-7.3.0-fc-v892-x86_64-with-glibc2.36"}','valid','replication simulate single-fault:leader-crash --seed 1 --side leader --set ''expect=[]'' --set ''workload={}'' --set run.stretch=false --set cluster.nodes=3 --set workload.initial_clients=30 --set ''workload.mix={ get = 0.4, put = 0.6 }'' --set workload.keys.count=60 --set ''workload.arrival.kind="open"'' --set ''workload.arrival.rate="100/s"'' --set ''expect=[]'' --set run.warmup=200ms --set run.duration=5.8s --set ''fault=[{ kind = "kill", target = "leader", at = "500ms", for = "5.3s" }]'' --set run.timer_seed=4527 --set run.election_timeouts=longest','runs/20270109T181127Z-failover-1/runs/20270109T181127Z-single-fault-leader-crash-1.2','During the fault, 11.3 % of the requests to Raft failed or took over 50 ms.','During the fault, [{fault-failed-or-slow} of the requests to {system}] failed or took over 50 ms.','','["fault-failed-or-slow", "fault-write-p50", "fault-write-p99", "fault-writes-acknowledged"]',13,1,'3 nodes, 100 operations/s, 60 % writes, 60 keys, timeout 1 s');
CREATE TABLE "scenario_notes" (
   "run" TEXT,
   "kind" TEXT,
   "text" TEXT,
   "priority" TEXT,
   "side" TEXT
);
CREATE TABLE "sides" (
   "run" TEXT,
   "side" TEXT,
   "backend" TEXT,
   "title" TEXT,
   "promise" TEXT,
   "simulated" INTEGER,
   "seed" INTEGER,
   "nodes" TEXT,
   "load_start_ns" INTEGER,
   "measure_start_ns" INTEGER,
   "load_end_ns" INTEGER,
   "heal_ns" INTEGER,
   "settle_end_ns" INTEGER,
   "verdict" TEXT,
   "reads_count" INTEGER,
   "reads_p50_ms" REAL,
   "reads_p90_ms" REAL,
   "reads_p99_ms" REAL,
   "reads_max_ms" REAL,
   "reads_p999_ms" REAL,
   "reads_mean_ms" REAL,
   "reads_timed_out" INTEGER,
   "reads_refused_share" REAL,
   "reads_lower_bounds" TEXT,
   "writes_count" INTEGER,
   "writes_p50_ms" REAL,
   "writes_p90_ms" REAL,
   "writes_p99_ms" REAL,
   "writes_max_ms" REAL,
   "writes_p999_ms" REAL,
   "writes_mean_ms" REAL,
   "writes_timed_out" INTEGER,
   "writes_refused_share" REAL,
   "writes_lower_bounds" TEXT,
   "conflicts_concurrent_writes" INTEGER,
   "conflicts_raced_count" INTEGER,
   "conflicts_sibling_sets" INTEGER,
   "conflicts_concurrent_siblings" INTEGER,
   "conflicts_blind_siblings" INTEGER,
   "conflicts_siblings_at_end" INTEGER,
   "conflicts_sibling_count_max" INTEGER,
   "conflicts_resolved" INTEGER,
   "conflicts_dropped_by_timestamp" INTEGER,
   "conflicts_read_repairs" INTEGER,
   "conflicts_lost_count" INTEGER,
   "conflicts_lost_update_count" INTEGER,
   "conflicts_unexplained_count" INTEGER,
   "conflicts_undone_delete_count" INTEGER,
   "conflicts_lww_discarded_count" INTEGER,
   "conflicts_lost_or_discarded_count" INTEGER,
   "conflicts_vanished_count" INTEGER,
   "conflicts_pair_count" INTEGER,
   "conflicts_ended" TEXT,
   "conflicts_resolvers" TEXT,
   "conflicts_vanished_by_cause" TEXT,
   "conflicts_losses_by_cause" TEXT,
   "conflicts_failed_visible" INTEGER,
   "conflicts_unknown_visible" INTEGER,
   "conflicts_repairs" TEXT,
   "conflicts_lower_bounds" TEXT,
   "convergence_heal_ns" INTEGER,
   "convergence_converged_ns" INTEGER,
   "convergence_after_heal_ns" INTEGER,
   "convergence_keys" INTEGER,
   "convergence_differing_at_heal" INTEGER,
   "convergence_differing_at_end" TEXT,
   "convergence_lower_bounds" TEXT,
   "convergence_at_most_ns" INTEGER,
   "guarantees_durability_conditions" TEXT,
   "guarantees_durability_reasons" TEXT,
   "guarantees_durability_copies_nodes" INTEGER,
   "guarantees_durability_copies_disks" INTEGER,
   "guarantees_updates_conditions" TEXT,
   "guarantees_updates_reasons" TEXT,
   "guarantees_updates_copies_nodes" INTEGER,
   "guarantees_updates_copies_disks" INTEGER,
   "guarantees_freshness_conditions" TEXT,
   "guarantees_freshness_reasons" TEXT,
   "guarantees_freshness_copies_nodes" INTEGER,
   "guarantees_freshness_copies_disks" INTEGER,
   "unchecked" TEXT,
   "slow_request_ns" INTEGER,
   "control" INTEGER,
   "leader_regions" TEXT,
   "leadership_elections" INTEGER,
   "leadership_needless" INTEGER,
   "leadership_pre_votes" INTEGER,
   "leadership_split_votes" INTEGER,
   "leadership_terms" INTEGER,
   "leadership_changes" INTEGER,
   "catch_up_start_ns" INTEGER,
   "catch_up_end_ns" INTEGER,
   "catch_up_duration_ns" INTEGER,
   "catch_up_during_count" INTEGER,
   "catch_up_during_p50_ms" REAL,
   "catch_up_during_p90_ms" REAL,
   "catch_up_during_p99_ms" REAL,
   "catch_up_during_max_ms" REAL,
   "catch_up_during_p999_ms" REAL,
   "catch_up_during_mean_ms" REAL,
   "catch_up_during_timed_out" INTEGER,
   "catch_up_during_refused_share" REAL,
   "catch_up_during_lower_bounds" TEXT,
   "catch_up_before_count" INTEGER,
   "catch_up_before_p50_ms" REAL,
   "catch_up_before_p90_ms" REAL,
   "catch_up_before_p99_ms" REAL,
   "catch_up_before_max_ms" REAL,
   "catch_up_before_p999_ms" REAL,
   "catch_up_before_mean_ms" REAL,
   "catch_up_before_timed_out" INTEGER,
   "catch_up_before_refused_share" REAL,
   "catch_up_before_lower_bounds" TEXT,
   "catch_up_node" TEXT,
   "catch_up_missing_copies" TEXT,
   "catch_up_missed_bytes" INTEGER,
   "catch_up_sent_bytes" INTEGER,
   "catch_up_bytes_by_mechanism" TEXT,
   "catch_up_mechanism" TEXT,
   "catch_up_limited_by" TEXT,
   "catch_up_link_bytes_per_s" INTEGER,
   "catch_up_lower_bounds" TEXT,
   "catch_up_late_bytes" INTEGER,
   "gossip_nodes" INTEGER,
   "gossip_round_ns" INTEGER,
   "gossip_count" INTEGER,
   "gossip_unheard" INTEGER,
   "gossip_rounds_mean" REAL,
   "gossip_rounds_worst" INTEGER,
   "gossip_push_pull_rounds" REAL,
   "gossip_push_pull_ratio" REAL,
   "gossip_log2_nodes" REAL,
   "consensus_commands" INTEGER,
   "consensus_fast_path_share" REAL,
   "consensus_waited_share" REAL,
   "consensus_wait_mean_ms" REAL,
   "consensus_wait_p99_ms" REAL,
   "consensus_wait_max_ms" REAL,
   "consensus_recoveries" INTEGER,
   "consensus_noops" INTEGER,
   "consensus_recovery_dependents" INTEGER,
   "consensus_recovery_wait_ns" INTEGER,
   "staleness_judged" INTEGER,
   "staleness_stale" INTEGER,
   "staleness_share" REAL,
   "staleness_p50_age_ms" REAL,
   "staleness_p99_age_ms" REAL,
   "staleness_max_age_ms" REAL,
   "staleness_oldest_read" INTEGER,
   "staleness_lower_bounds" TEXT,
   "replication_lag_writes" INTEGER,
   "replication_lag_p50_ms" REAL,
   "replication_lag_p99_ms" REAL,
   "replication_lag_max_ms" REAL,
   "replication_lag_unreplicated_share" REAL,
   "replication_lag_lower_bounds" TEXT,
   "ladder_strongest" TEXT,
   "ladder_broke" TEXT,
   "ladder_why" TEXT,
   "throughput_per_s" REAL,
   "capacity_objective_percentile" REAL,
   "capacity_objective_bound_ns" INTEGER,
   "capacity_rate_per_s" REAL,
   "capacity_limit" TEXT,
   "capacity_lower_bounds" TEXT,
   "capacity_upper_bounds" TEXT,
   "slices_generator_share" REAL,
   "slices_node_cpu_s" TEXT,
   "slices_node_sent_bytes" TEXT,
   "slices_busiest_cpu_share" REAL,
   "slices_busiest_sender_share" REAL,
   "operations" TEXT,
   "messages_per_operation" REAL,
   "messages_per_s" REAL,
   "bytes_per_operation" REAL,
   "region_bytes_per_operation" REAL,
   "cpu_us_per_operation" REAL,
   "busiest_node_share" REAL,
   "conditions" TEXT,
   "withheld" TEXT,
   "polled_every_ns" INTEGER,
   "simulated_disks" INTEGER,
   "fdatasync_ms_p50" REAL,
   "fdatasync_ms_p99" REAL,
   "thinned" TEXT,
   "generator_bound" INTEGER,
   "driver_planned" INTEGER,
   "driver_sent" INTEGER,
   "driver_send_lag_ns_p50" INTEGER,
   "driver_send_lag_ns_p99" INTEGER,
   "driver_cpu_share" REAL,
   "driver_generator_bound" INTEGER,
   "driver_clients" INTEGER,
   "driver_extra_clients" INTEGER,
   "driver_queued" INTEGER,
   "driver_queued_ns_max" INTEGER,
   "driver_limit_per_s" REAL,
   "driver_node_utilisation" REAL,
   "machine_nodes_waited_share" REAL,
   "machine_driver_waited_share" REAL,
   "machine_others_share" REAL,
   "machine_failure" TEXT,
   "machine_disk_stalled_share" REAL,
   "machine_concurrent_with" TEXT,
   "machine_earlier_runs" INTEGER,
   "machine_longest_sync_ns" INTEGER,
   "lag_share" REAL,
   "unserved" TEXT,
   "has_data_expectations" INTEGER,
   "interrupted" INTEGER,
   "problems" TEXT,
   "settings" TEXT,
   "configuration" TEXT,
   "client_policy" TEXT,
   "causes" TEXT,
   "updates_requested" INTEGER,
   "updates_completed_share" REAL,
   "updates_attempts" REAL,
   "updates_p50_ms" REAL,
   "updates_p99_ms" REAL,
   "updates_acknowledged" INTEGER,
   "updates_lost_elements_share" REAL,
   "updates_lost_increments_share" REAL,
   "updates_completed_per_s" REAL,
   "updates_refused_share" REAL,
   "updates_lower_bounds" TEXT,
   "beyond_tolerance" TEXT,
   "lease_reads" INTEGER,
   "closed_loop" INTEGER,
   "has_several_leaders" INTEGER,
   "first_leader" TEXT
);
INSERT INTO "sides" VALUES('20270109T181127Z-single-fault-leader-crash-1','leader','raft','Raft','Reads and writes are linearizable, and an acknowledged write survives the loss of any minority of the nodes.',1,1,'["n1", "n2", "n3"]',110000000,310000000,3910000000,3910000000,4121657434,'valid',121,1.216621,1.426027,1.767838,1.79992,1.79992,1.24475234710743798416e+00,0,0.0,'[]',206,1.640368,1.890133,2.223275,2.449169,2.449169,1.66525902912621370788e+00,0,0.0,'[]',0,0,0,0,0,0,1,0,0,0,0,NULL,NULL,NULL,0,0,NULL,0,'{}','{}','{}','{}',0,0,'{}','[]',3910000000,NULL,NULL,60,NULL,'[]','[]',NULL,'["enough-disks"]','[]',2,2,'[]','["unconditional-puts"]',NULL,NULL,'[]','[]',NULL,NULL,'["sequential", "causal", "read-your-writes", "monotonic-reads", "monotonic-writes", "writes-follow-reads"]',50000000,1,'[]',0,0,0,0,0,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,121,0,0.0,NULL,NULL,NULL,NULL,'[]',206,0.0,0.202982,0.387159,0.0,'[]',NULL,NULL,'',9.08333333333333285946e+01,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'{"ok": 327, "fail": 0, "unknown": 0, "given_up": 0}',4.37142857142857099717e+00,4.31751420897218395099e+02,2.26266666666666679927e+02,NULL,1.00005952380952385281e+03,5.24771144574727732567e-01,'','{}',0,0,0.505137,1.143989,NULL,0,360,360,0,0,0.0,0,30,1,0,0,NULL,NULL,NULL,NULL,NULL,'',NULL,'[]',0,NULL,0.0,NULL,0,0,'[]','{"heartbeat_ns": 50000000, "election_timeout_min_ns": 300000000, "election_timeout_max_ns": 600000000, "pre_vote": true, "check_quorum": true, "default_read": "linearizable", "clock_drift_max": 0.1, "follower_reads": false, "priority": "", "append_entries_max": 1024, "append_bytes_max": 1048576, "inflight_appends_max": 16, "inflight_bytes_max": 8388608, "uncommitted_entries_max": 65536, "uncommitted_bytes_max": 67108864, "snapshot_entries": 10000, "snapshot_bytes": 16777216, "snapshot_chunk_bytes": 65536, "snapshot_trailing_entries": 5000, "sessions": true, "session_timeout_ns": 3600000000000, "sessions_max": 100000, "isolated_reads": true, "leader_reads": false, "announce_commits": false, "wait_for_all": false, "elect_on_disconnect": false, "replay_delay_ns": null}','election timeout 300-600 ms','{"Multi-key operations": "separate requests", "Requested consistency": "default", "Retries of a write with unknown outcome": "0", "Requests refused for lack of a leader or quorum": "retried until the timeout"}','[]',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'',0,0,0,'');
INSERT INTO "sides" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','leader','raft','Raft','Reads and writes are linearizable, and an acknowledged write survives the loss of any minority of the nodes.',1,1,'["n1", "n2", "n3"]',130000000,330000000,5930000000,5969655011,6209655011,'valid',205,1.15274,3.127887,485.551334,606.710348,606.710348,2.50451815317073176467e+01,0,0.0,'[]',325,1.763279,121.686175,564.226146,609.170785,609.170785,4.1086684606153845321e+01,0,0.0,'[]',21,21,0,0,0,0,1,0,0,0,0,NULL,NULL,NULL,0,0,NULL,12,'{}','{}','{}','{}',0,0,'{}','[]',5969655011,5977083436,7428425,60,60,'[]','[]',NULL,'["enough-disks"]','[]',2,2,'[]','["unconditional-puts"]',NULL,NULL,'[]','[]',NULL,NULL,'["sequential", "causal", "read-your-writes", "monotonic-reads", "monotonic-writes", "writes-follow-reads"]',50000000,0,'[]',1,0,1,0,1,1,5969655011,5977083436,7428425,0,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,'[]',24,1.473916,1.891343,2.021952,2.021952,2.021952,1.503996125,0,0.0,'[]','n1','[[5969655011, 60], [5977083436, 58], [5977083436, 56], [5977083436, 54], [5977083436, 52], [5977083436, 50], [5977083436, 48], [5977083436, 46], [5977083436, 44], [5977083436, 42], [5977083436, 40], [5977083436, 38], [5977083436, 36], [5977083436, 34], [5977083436, 32], [5977083436, 30], [5977083436, 28], [5977083436, 26], [5977083436, 24], [5977083436, 22], [5977083436, 20], [5977083436, 18], [5977083436, 16], [5977083436, 14], [5977083436, 12], [5977083436, 10], [5977083436, 8], [5977083436, 6], [5977083436, 4], [5977083436, 2], [5977083436, 0]]',4140,27277,'{"log": 27277, "snapshot": 0, "hints": 0, "merkle": 0, "streaming": 0}','log','',0,'[]',0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,205,0,0.0,NULL,NULL,NULL,NULL,'[]',325,2496.731058,4745.335686,4748.050067,0.0,'[]',NULL,NULL,'',9.46428571428571388003e+01,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'{"ok": 530, "fail": 0, "unknown": 0, "given_up": 0}',2.95987158908507241861e+00,2.90729439264438894938e+02,2.08049759229534515715e+02,NULL,7.2950401284109148035e+02,0.53484964167919,'','{}',0,0,0.525501,1.18166,NULL,0,563,563,0,0,0.0,0,30,36,0,0,NULL,NULL,NULL,NULL,NULL,'',NULL,'[]',0,NULL,0.0,NULL,0,0,'[]','{"election_stagger_ns": 4000000, "heartbeat_ns": 50000000, "election_timeout_min_ns": 300000000, "election_timeout_max_ns": 600000000, "pre_vote": true, "check_quorum": true, "default_read": "linearizable", "clock_drift_max": 0.1, "follower_reads": false, "priority": "", "append_entries_max": 1024, "append_bytes_max": 1048576, "inflight_appends_max": 16, "inflight_bytes_max": 8388608, "uncommitted_entries_max": 65536, "uncommitted_bytes_max": 67108864, "snapshot_entries": 10000, "snapshot_bytes": 16777216, "snapshot_chunk_bytes": 65536, "snapshot_trailing_entries": 5000, "sessions": true, "session_timeout_ns": 3600000000000, "sessions_max": 100000, "isolated_reads": true, "leader_reads": false, "announce_commits": false, "wait_for_all": false, "elect_on_disconnect": false, "replay_delay_ns": null}','election timeout 300-600 ms','{"Multi-key operations": "separate requests", "Requested consistency": "default", "Retries of a write with unknown outcome": "0", "Requests refused for lack of a leader or quorum": "retried until the timeout"}','[]',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'',0,0,0,'');
CREATE TABLE "slices_curve" (
   "run" TEXT,
   "side" TEXT,
   "in_flight" INTEGER,
   "throughput_per_s" REAL,
   "requests" INTEGER,
   "failed" INTEGER,
   "p50_ns" INTEGER,
   "p99_ns" INTEGER
);
CREATE TABLE "slices_measured" (
   "run" TEXT,
   "side" TEXT,
   "in_flight" INTEGER,
   "throughput_per_s" REAL,
   "requests" INTEGER,
   "failed" INTEGER,
   "p50_ns" INTEGER,
   "p99_ns" INTEGER
);
CREATE TABLE "snapshots" (
   "run" TEXT,
   "side" TEXT,
   "start_ns" INTEGER,
   "end_ns" INTEGER,
   "duration_ns" INTEGER,
   "during_count" INTEGER,
   "during_p50_ms" REAL,
   "during_p90_ms" REAL,
   "during_p99_ms" REAL,
   "during_max_ms" REAL,
   "during_p999_ms" REAL,
   "during_mean_ms" REAL,
   "during_timed_out" INTEGER,
   "during_refused_share" REAL,
   "during_lower_bounds" TEXT,
   "before_count" INTEGER,
   "before_p50_ms" REAL,
   "before_p90_ms" REAL,
   "before_p99_ms" REAL,
   "before_max_ms" REAL,
   "before_p999_ms" REAL,
   "before_mean_ms" REAL,
   "before_timed_out" INTEGER,
   "before_refused_share" REAL,
   "before_lower_bounds" TEXT,
   "node" TEXT,
   "sender" TEXT,
   "log_index" INTEGER,
   "bytes" INTEGER,
   "bytes_sent" INTEGER
);
CREATE TABLE "split_brains" (
   "run" TEXT,
   "side" TEXT,
   "old" TEXT,
   "old_term" INTEGER,
   "new" TEXT,
   "new_term" INTEGER,
   "start_ns" INTEGER,
   "end_ns" INTEGER,
   "old_writes" INTEGER,
   "new_writes" INTEGER,
   "lost_count" INTEGER,
   "lost" TEXT
);
CREATE TABLE "staleness_worst" (
   "run" TEXT,
   "side" TEXT,
   "operation" INTEGER,
   "client" TEXT,
   "key" TEXT,
   "node" TEXT,
   "at_ns" INTEGER,
   "age_ns" INTEGER,
   "returned" TEXT
);
CREATE TABLE "standbys" (
   "run" TEXT,
   "side" TEXT,
   "node" TEXT,
   "at_ns" INTEGER,
   "words" TEXT,
   "asynchronous" INTEGER
);
CREATE TABLE "suite_runs" (
   "run" TEXT,
   "experiment" TEXT,
   "variant" TEXT,
   "case_label" TEXT,
   "node_count" INTEGER,
   "n" INTEGER,
   "w" INTEGER,
   "r" INTEGER,
   "column_title" TEXT,
   "run_kind" TEXT,
   "run_rate_per_s" REAL
);
INSERT INTO "suite_runs" VALUES('20270109T181127Z-single-fault-leader-crash-1','control','leader','no fault',3,NULL,NULL,NULL,'Raft','whole run',100.0);
INSERT INTO "suite_runs" VALUES('20270109T181127Z-single-fault-leader-crash-1.2','crash','leader','node crashes: the leader',3,NULL,NULL,NULL,'Raft','whole run',100.0);
CREATE TABLE "windows" (
   "run" TEXT,
   "side" TEXT,
   "name" TEXT,
   "fault" INTEGER,
   "period" TEXT,
   "clients" TEXT,
   "duration_ns" INTEGER,
   "reads_due" INTEGER,
   "reads_ok" INTEGER,
   "reads_late" INTEGER,
   "reads_fail" INTEGER,
   "reads_unknown" INTEGER,
   "reads_ok_share" REAL,
   "reads_latency_count" INTEGER,
   "reads_latency_p50_ms" REAL,
   "reads_latency_p90_ms" REAL,
   "reads_latency_p99_ms" REAL,
   "reads_latency_max_ms" REAL,
   "reads_latency_p999_ms" REAL,
   "reads_latency_mean_ms" REAL,
   "reads_latency_timed_out" INTEGER,
   "reads_latency_refused_share" REAL,
   "reads_latency_lower_bounds" TEXT,
   "reads_undecided" INTEGER,
   "reads_given_up" INTEGER,
   "writes_due" INTEGER,
   "writes_ok" INTEGER,
   "writes_late" INTEGER,
   "writes_fail" INTEGER,
   "writes_unknown" INTEGER,
   "writes_ok_share" REAL,
   "writes_latency_count" INTEGER,
   "writes_latency_p50_ms" REAL,
   "writes_latency_p90_ms" REAL,
   "writes_latency_p99_ms" REAL,
   "writes_latency_max_ms" REAL,
   "writes_latency_p999_ms" REAL,
   "writes_latency_mean_ms" REAL,
   "writes_latency_timed_out" INTEGER,
   "writes_latency_refused_share" REAL,
   "writes_latency_lower_bounds" TEXT,
   "writes_undecided" INTEGER,
   "writes_given_up" INTEGER,
   "stale_reads" INTEGER,
   "conflicts" INTEGER,
   "requests" INTEGER,
   "failed_or_slow" INTEGER,
   "failed_or_slow_share" REAL,
   "client_downtime_ns" INTEGER,
   "lasting_failed_or_slow_share" REAL,
   "stale_read_share" REAL,
   "lower_bounds" TEXT,
   "failed_share" REAL,
   "slow_share" REAL,
   "keys_read" INTEGER,
   "second_half_due" TEXT,
   "second_half_failed" TEXT,
   "second_half_failed_at" TEXT,
   "second_half_successes_count" INTEGER,
   "second_half_successes_p50_ms" REAL,
   "second_half_successes_p90_ms" REAL,
   "second_half_successes_p99_ms" REAL,
   "second_half_successes_max_ms" REAL,
   "second_half_successes_p999_ms" REAL,
   "second_half_successes_mean_ms" REAL,
   "second_half_successes_timed_out" INTEGER,
   "second_half_successes_refused_share" REAL,
   "second_half_successes_lower_bounds" TEXT
);
CREATE VIEW "comparison" AS 
        SELECT datetime(started_unix_ns / 1000000000, 'unixepoch') AS started,
               runs.name AS scenario, runs.seed, runs.verdict, side, backend,
               sides.verdict AS side_verdict, max(CASE WHEN measures.name = 'write-outage' THEN value END) AS write_outage_ms, max(CASE WHEN measures.name = 'read-outage' THEN value END) AS read_outage_ms, max(CASE WHEN measures.name = 'writes-acknowledged' THEN value END) AS writes_acknowledged, max(CASE WHEN measures.name = 'reads-acknowledged' THEN value END) AS reads_acknowledged, max(CASE WHEN measures.name = 'write-p50' THEN value END) AS write_p50_ms, max(CASE WHEN measures.name = 'write-p50-by-region' THEN value END) AS write_p50_by_region_ms, max(CASE WHEN measures.name = 'write-p99' THEN value END) AS write_p99_ms, max(CASE WHEN measures.name = 'read-p50' THEN value END) AS read_p50_ms, max(CASE WHEN measures.name = 'read-p50-by-region' THEN value END) AS read_p50_by_region_ms, max(CASE WHEN measures.name = 'read-p99' THEN value END) AS read_p99_ms, max(CASE WHEN measures.name = 'throughput' THEN value END) AS throughput, max(CASE WHEN measures.name = 'fault-writes-acknowledged' THEN value END) AS fault_writes_acknowledged, max(CASE WHEN measures.name = 'fault-reads-acknowledged' THEN value END) AS fault_reads_acknowledged, max(CASE WHEN measures.name = 'fault-write-p50' THEN value END) AS fault_write_p50_ms, max(CASE WHEN measures.name = 'fault-write-p99' THEN value END) AS fault_write_p99_ms, max(CASE WHEN measures.name = 'fault-read-p50' THEN value END) AS fault_read_p50_ms, max(CASE WHEN measures.name = 'fault-read-p99' THEN value END) AS fault_read_p99_ms, max(CASE WHEN measures.name = 'lost-writes' THEN value END) AS lost_writes, max(CASE WHEN measures.name = 'lost-updates' THEN value END) AS lost_updates, max(CASE WHEN measures.name = 'lww-discarded' THEN value END) AS lww_discarded, max(CASE WHEN measures.name = 'stale-reads' THEN value END) AS stale_reads, max(CASE WHEN measures.name = 'siblings-left' THEN value END) AS siblings_left, max(CASE WHEN measures.name = 'lost-increments' THEN value END) AS lost_increments, max(CASE WHEN measures.name = 'fast-path' THEN value END) AS fast_path, max(CASE WHEN measures.name = 'recovery-wait' THEN value END) AS recovery_wait_ms, max(CASE WHEN measures.name = 'converged' THEN value END) AS converged_ms, max(CASE WHEN measures.name = 'messages' THEN value END) AS messages, max(CASE WHEN measures.name = 'message-rate' THEN value END) AS message_rate, max(CASE WHEN measures.name = 'bytes' THEN value END) AS bytes, max(CASE WHEN measures.name = 'region-bytes' THEN value END) AS region_bytes, max(CASE WHEN measures.name = 'cpu' THEN value END) AS cpu_ms, max(CASE WHEN measures.name = 'busiest-node' THEN value END) AS busiest_node, max(CASE WHEN measures.name = 'fdatasync-p50' THEN value END) AS fdatasync_p50_ms, max(CASE WHEN measures.name = 'fdatasync-p99' THEN value END) AS fdatasync_p99_ms, max(CASE WHEN measures.name = 'fault-failed-or-slow' THEN value END) AS fault_failed_or_slow, generator_bound,
               machine_nodes_waited_share AS nodes_waited_share, run,
               runs.metric_definitions, coalesce(control, 0) AS control,
               group_concat(CASE WHEN is_lower_bound THEN measures.name END, ' ') AS lower_bounds,
               suite_runs.experiment AS experiment, suite_runs.variant AS variant, suite_runs.case_label AS case_label, suite_runs.node_count AS node_count, suite_runs.n AS n, suite_runs.w AS w, suite_runs.r AS r, suite_runs.column_title AS column_title, suite_runs.run_kind AS run_kind, suite_runs.run_rate_per_s AS run_rate_per_s
        FROM sides JOIN runs USING (run) LEFT JOIN measures USING (run, side) LEFT JOIN suite_runs USING (run)
        GROUP BY run, side
        ORDER BY started DESC, run, side;
CREATE VIEW "failover_report" AS 
        SELECT datetime(started_unix_ns / 1000000000, 'unixepoch') AS started,
               runs.name AS scenario, runs.seed, runs.verdict, side, backend,
               sides.verdict AS side_verdict, max(CASE WHEN measures.name = 'detected' THEN value END) AS detected_ms, max(CASE WHEN measures.name = 'elected' THEN value END) AS elected_ms, max(CASE WHEN measures.name = 'redirected' THEN value END) AS redirected_ms, max(CASE WHEN measures.name = 'first-write' THEN value END) AS first_write_ms, max(CASE WHEN measures.name = 'recovered' THEN value END) AS recovered_ms, max(CASE WHEN measures.name = 'predicted-detection' THEN value END) AS predicted_detection_ms, max(CASE WHEN measures.name = 'failover-write-outage' THEN value END) AS failover_write_outage_ms, max(CASE WHEN measures.name = 'failover-read-outage' THEN value END) AS failover_read_outage_ms, max(CASE WHEN measures.name = 'failovers' THEN value END) AS failovers, max(CASE WHEN measures.name = 'failover-elections' THEN value END) AS failover_elections, max(CASE WHEN measures.name = 'elections' THEN value END) AS elections, max(CASE WHEN measures.name = 'unnecessary-elections' THEN value END) AS unnecessary_elections, max(CASE WHEN measures.name = 'leader-changes' THEN value END) AS leader_changes, max(CASE WHEN measures.name = 'terms' THEN value END) AS terms, max(CASE WHEN measures.name = 'split-votes' THEN value END) AS split_votes, max(CASE WHEN measures.name = 'pre-votes' THEN value END) AS pre_votes, max(CASE WHEN measures.name = 'leases' THEN value END) AS leases, max(CASE WHEN measures.name = 'old-leader-back' THEN value END) AS old_leader_back_ms, max(CASE WHEN measures.name = 'dropped-entries' THEN value END) AS dropped_entries, generator_bound,
               machine_nodes_waited_share AS nodes_waited_share, run,
               runs.metric_definitions, coalesce(control, 0) AS control,
               group_concat(CASE WHEN is_lower_bound THEN measures.name END, ' ') AS lower_bounds,
               suite_runs.experiment AS experiment, suite_runs.variant AS variant, suite_runs.case_label AS case_label, suite_runs.node_count AS node_count, suite_runs.n AS n, suite_runs.w AS w, suite_runs.r AS r, suite_runs.column_title AS column_title, suite_runs.run_kind AS run_kind, suite_runs.run_rate_per_s AS run_rate_per_s
        FROM sides JOIN runs USING (run) LEFT JOIN measures USING (run, side) LEFT JOIN suite_runs USING (run)
        GROUP BY run, side
        ORDER BY started DESC, run, side;
CREATE VIEW "conflict_report" AS 
        SELECT datetime(started_unix_ns / 1000000000, 'unixepoch') AS started,
               runs.name AS scenario, runs.seed, runs.verdict, side, backend,
               sides.verdict AS side_verdict, max(CASE WHEN measures.name = 'acknowledged-writes' THEN value END) AS acknowledged_writes, max(CASE WHEN measures.name = 'lost-writes' THEN value END) AS lost_writes, max(CASE WHEN measures.name = 'lost-updates' THEN value END) AS lost_updates, max(CASE WHEN measures.name = 'unexplained-losses' THEN value END) AS unexplained_losses, max(CASE WHEN measures.name = 'lww-discarded' THEN value END) AS lww_discarded, max(CASE WHEN measures.name = 'vanished-writes' THEN value END) AS vanished_writes, max(CASE WHEN measures.name = 'stale-reads' THEN value END) AS stale_reads, max(CASE WHEN measures.name = 'fault-stale-reads' THEN value END) AS fault_stale_reads, max(CASE WHEN measures.name = 'stale-share' THEN value END) AS stale_share, max(CASE WHEN measures.name = 'stale-age-p50' THEN value END) AS stale_age_p50_ms, max(CASE WHEN measures.name = 'stale-age-p99' THEN value END) AS stale_age_p99_ms, max(CASE WHEN measures.name = 'stale-age-max' THEN value END) AS stale_age_max_ms, max(CASE WHEN measures.name = 'siblings-left' THEN value END) AS siblings_left, max(CASE WHEN measures.name = 'fault-conflicts' THEN value END) AS fault_conflicts, max(CASE WHEN measures.name = 'baseline-conflicts' THEN value END) AS baseline_conflicts, max(CASE WHEN measures.name = 'after-conflicts' THEN value END) AS after_conflicts, max(CASE WHEN measures.name = 'sibling-sets' THEN value END) AS sibling_sets, max(CASE WHEN measures.name = 'concurrent-siblings' THEN value END) AS concurrent_siblings, max(CASE WHEN measures.name = 'blind-siblings' THEN value END) AS blind_siblings, max(CASE WHEN measures.name = 'most-siblings' THEN value END) AS most_siblings, max(CASE WHEN measures.name = 'sibling-sets-resolved' THEN value END) AS sibling_sets_resolved, max(CASE WHEN measures.name = 'concurrent-writes' THEN value END) AS concurrent_writes, max(CASE WHEN measures.name = 'dropped-versions' THEN value END) AS dropped_versions, max(CASE WHEN measures.name = 'linearizability-violations' THEN value END) AS linearizability_violations, max(CASE WHEN measures.name = 'time-travels' THEN value END) AS time_travels, max(CASE WHEN measures.name = 'causality-violations' THEN value END) AS causality_violations, max(CASE WHEN measures.name = 'lost-elements' THEN value END) AS lost_elements, max(CASE WHEN measures.name = 'lost-increments' THEN value END) AS lost_increments, max(CASE WHEN measures.name = 'duplicated-increments' THEN value END) AS duplicated_increments, max(CASE WHEN measures.name = 'miscounts' THEN value END) AS miscounts, max(CASE WHEN measures.name = 'money-left' THEN value END) AS money_left, max(CASE WHEN measures.name = 'wrong-sums' THEN value END) AS wrong_sums, max(CASE WHEN measures.name = 'money-at-start' THEN value END) AS money_at_start, max(CASE WHEN measures.name = 'committed-transfers' THEN value END) AS committed_transfers, max(CASE WHEN measures.name = 'completed-sums' THEN value END) AS completed_sums, max(CASE WHEN measures.name = 'half-orders' THEN value END) AS half_orders, max(CASE WHEN measures.name = 'nobody-on-call' THEN value END) AS nobody_on_call, max(CASE WHEN measures.name = 'disagreements' THEN value END) AS disagreements, max(CASE WHEN measures.name = 'isolation-level' THEN value END) AS isolation_level, max(CASE WHEN measures.name = 'failed-visible' THEN value END) AS failed_visible, max(CASE WHEN measures.name = 'unknown-visible' THEN value END) AS unknown_visible, max(CASE WHEN measures.name = 'deletes-undone' THEN value END) AS deletes_undone, max(CASE WHEN measures.name = 'split-brains' THEN value END) AS split_brains, max(CASE WHEN measures.name = 'split-brain-lost' THEN value END) AS split_brain_lost, max(CASE WHEN measures.name = 'dropped-acknowledged' THEN value END) AS dropped_acknowledged, max(CASE WHEN measures.name = 'lost-or-discarded' THEN value END) AS lost_or_discarded, max(CASE WHEN measures.name = 'fault-stale-share' THEN value END) AS fault_stale_share, max(CASE WHEN measures.name = 'wrong-elements' THEN value END) AS wrong_elements, max(CASE WHEN measures.name = 'resurrected-elements' THEN value END) AS resurrected_elements, generator_bound,
               machine_nodes_waited_share AS nodes_waited_share, run,
               runs.metric_definitions, coalesce(control, 0) AS control,
               group_concat(CASE WHEN is_lower_bound THEN measures.name END, ' ') AS lower_bounds,
               suite_runs.experiment AS experiment, suite_runs.variant AS variant, suite_runs.case_label AS case_label, suite_runs.node_count AS node_count, suite_runs.n AS n, suite_runs.w AS w, suite_runs.r AS r, suite_runs.column_title AS column_title, suite_runs.run_kind AS run_kind, suite_runs.run_rate_per_s AS run_rate_per_s
        FROM sides JOIN runs USING (run) LEFT JOIN measures USING (run, side) LEFT JOIN suite_runs USING (run)
        GROUP BY run, side
        ORDER BY started DESC, run, side;
COMMIT;
PRAGMA user_version = 8;
