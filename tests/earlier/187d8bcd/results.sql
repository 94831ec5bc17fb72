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
   "unavailable_buckets" INTEGER,
   "refused_conflicts" INTEGER,
   "other_failures" INTEGER,
   "failure_cause" TEXT,
   "lower_bounds" TEXT,
   "request_type" TEXT,
   "partition_side" TEXT,
   "longest_possible_ns" INTEGER,
   "late" INTEGER,
   "longest_failed_gap_ns" INTEGER
, "id" TEXT, "operations" TEXT, "longest_outage_ms" FLOAT, "outage_start_ms" FLOAT);
INSERT INTO "availability" VALUES('20270105T133048Z-small-1','leader','reads',7,0,0,1.0,331379807,310000000,400000000,7,0,0,0,0,'','[]','read','[]',331379807,0,0,'20270105T133048Z-small-1-leader-reads','reads',331.379807,200.0);
INSERT INTO "availability" VALUES('20270105T133048Z-small-1','leader','writes',8,0,0,1.0,328654013,310000000,350000000,8,0,0,0,0,'','[]','write','[]',328654013,0,0,'20270105T133048Z-small-1-leader-writes','writes',328.654013,200.0);
INSERT INTO "availability" VALUES('20270105T133048Z-small-1','leaderless','reads',7,0,0,1.0,0,NULL,400000000,7,0,0,0,0,'','[]','read','[]',0,0,0,'20270105T133048Z-small-1-leaderless-reads','reads',0.0,NULL);
INSERT INTO "availability" VALUES('20270105T133048Z-small-1','leaderless','writes',8,0,0,1.0,0,NULL,350000000,8,0,0,0,0,'','[]','write','[]',0,0,0,'20270105T133048Z-small-1-leaderless-writes','writes',0.0,NULL);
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
INSERT INTO "conflicts_conflicts" VALUES('20270105T133048Z-small-1','leaderless','k0001',481623216,'n1','[{"write_id": "c1:3", "dot": "n1#478b0e7b5852:2", "tombstone": false, "client": "c1", "value": "c1-3............................................................", "node": "n1", "outcome": "ok"}, {"write_id": "c3:4", "dot": "n3#fef7a7fe7fa1:1", "tombstone": false, "client": "c3", "value": "c3-4............................................................", "node": "n3", "outcome": "ok"}, {"write_id": "c2:1", "dot": "n3#fef7a7fe7fa1:2", "tombstone": false, "client": "c2", "value": "c2-1............................................................", "node": "n3", "outcome": "ok"}, {"write_id": "c1:5", "dot": "n1#478b0e7b5852:3", "tombstone": false, "client": "c1", "value": "c1-5............................................................", "node": "n1", "outcome": "ok"}, {"write_id": "c3:5", "dot": "n3#fef7a7fe7fa1:3", "tombstone": false, "client": "c3", "value": "c3-5............................................................", "node": "n3", "outcome": "ok"}]','left as siblings',NULL);
INSERT INTO "conflicts_conflicts" VALUES('20270105T133048Z-small-1','leaderless','k0002',574242749,'n3','[{"write_id": "c3:1", "dot": "n3#fef7a7fe7fa1:1", "tombstone": false, "client": "c3", "value": "c3-1............................................................", "node": "n3", "outcome": "ok"}, {"write_id": "c2:2", "dot": "n3#fef7a7fe7fa1:2", "tombstone": false, "client": "c2", "value": "c2-2............................................................", "node": "n3", "outcome": "ok"}]','left as siblings',NULL);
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
INSERT INTO "conflicts_pairs" VALUES('20270105T133048Z-small-1','leaderless','k0001','c3:4','n3',417215606,418999737,'ok','["c1:1"]','c3','c3-4............................................................','n3#fef7a7fe7fa1:1','c1:3','n1',481376876,483721459,'ok','["c1:1"]','c1','c1-3............................................................','n1#478b0e7b5852:2',62377139,'siblings, left as siblings');
INSERT INTO "conflicts_pairs" VALUES('20270105T133048Z-small-1','leaderless','k0001','c3:4','n3',417215606,418999737,'ok','["c1:1"]','c3','c3-4............................................................','n3#fef7a7fe7fa1:1','c2:1','n3',495539942,497834812,'ok','[]','c2','c2-1............................................................','n3#fef7a7fe7fa1:2',76540205,'siblings, left as siblings');
INSERT INTO "conflicts_pairs" VALUES('20270105T133048Z-small-1','leaderless','k0001','c1:3','n1',481376876,483721459,'ok','["c1:1"]','c1','c1-3............................................................','n1#478b0e7b5852:2','c2:1','n3',495539942,497834812,'ok','[]','c2','c2-1............................................................','n3#fef7a7fe7fa1:2',11818483,'siblings, left as siblings');
INSERT INTO "conflicts_pairs" VALUES('20270105T133048Z-small-1','leaderless','k0002','c3:1','n3',111096389,112941781,'ok','[]','c3','c3-1............................................................','n3#fef7a7fe7fa1:1','c2:2','n3',573602612,575899818,'ok','[]','c2','c2-2............................................................','n3#fef7a7fe7fa1:2',460660831,'siblings, left as siblings');
INSERT INTO "conflicts_pairs" VALUES('20270105T133048Z-small-1','leaderless','k0001','c3:4','n3',417215606,418999737,'ok','["c1:1"]','c3','c3-4............................................................','n3#fef7a7fe7fa1:1','c1:5','n1',754285849,756256677,'ok','["c1:1", "c1:3"]','c1','c1-5............................................................','n1#478b0e7b5852:3',335286112,'siblings, left as siblings');
INSERT INTO "conflicts_pairs" VALUES('20270105T133048Z-small-1','leaderless','k0001','c2:1','n3',495539942,497834812,'ok','[]','c2','c2-1............................................................','n3#fef7a7fe7fa1:2','c1:5','n1',754285849,756256677,'ok','["c1:1", "c1:3"]','c1','c1-5............................................................','n1#478b0e7b5852:3',256451037,'siblings, left as siblings');
INSERT INTO "conflicts_pairs" VALUES('20270105T133048Z-small-1','leaderless','k0001','c2:1','n3',495539942,497834812,'ok','[]','c2','c2-1............................................................','n3#fef7a7fe7fa1:2','c3:5','n3',864961690,866750386,'ok','["c1:1", "c3:4"]','c3','c3-5............................................................','n3#fef7a7fe7fa1:3',367126878,'siblings, left as siblings');
INSERT INTO "conflicts_pairs" VALUES('20270105T133048Z-small-1','leaderless','k0001','c1:5','n1',754285849,756256677,'ok','["c1:1", "c1:3"]','c1','c1-5............................................................','n1#478b0e7b5852:3','c3:5','n3',864961690,866750386,'ok','["c1:1", "c3:4"]','c3','c3-5............................................................','n3#fef7a7fe7fa1:3',108705013,'siblings, left as siblings');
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
INSERT INTO "conflicts_worst_keys" VALUES('20270105T133048Z-small-1','leaderless','k0001',7,1,3,0,0,0,0,0);
INSERT INTO "conflicts_worst_keys" VALUES('20270105T133048Z-small-1','leaderless','k0002',1,1,2,0,0,0,0,0);
CREATE TABLE "expectations" (
   "run" TEXT,
   "place" TEXT,
   "side" TEXT,
   "words" TEXT,
   "verdict" TEXT,
   "observed" TEXT,
   "measure" TEXT
, "id" TEXT, "expected" TEXT);
INSERT INTO "expectations" VALUES('20270105T133048Z-small-1','expect[1]','leader','durability is valid','valid','valid: 0 of 10 acknowledged writes lost, 0 failed writes became visible, 0 of 0 indefinite writes seen to take effect',NULL,'20270105T133048Z-small-1-expect-1','durability is valid');
INSERT INTO "expectations" VALUES('20270105T133048Z-small-1','expect[1]','leaderless','durability is valid','valid','valid: 0 of 10 acknowledged writes lost, 0 failed writes became visible, 0 of 0 indefinite writes seen to take effect',NULL,'20270105T133048Z-small-1-expect-2','durability is valid');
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
, "id" TEXT, "write_outage_ms" FLOAT, "read_outage_ms" FLOAT, "old_leader_returned_ms" FLOAT, "predicted_ms" FLOAT, "predicted_low_ms" FLOAT, "predicted_high_ms" FLOAT, "predicted_elected_ms" FLOAT);
INSERT INTO "failovers" VALUES('20270105T133048Z-small-1','leader',1,'kill the leader (n2)',328654013,331379807,0,0,4,1,1,0,0,663393152,353393152,0,'[]','n2',1,0,378693868,283037980,512749326,382364802,2,300000000,600000000,50000000,2,1835467,21306132,100000000,0,0,0,'[]',328654013,331379807,'[]',0,0,'20270105T133048Z-small-1-leader-failover-1',328.654013,331.379807,553.393152,378.693868,283.03798,512.749326,382.364802);
INSERT INTO "failovers" VALUES('20270105T133048Z-small-1','leaderless',1,'kill n2 (the leader in the other cluster)',0,0,0,0,0,0,0,NULL,NULL,NULL,NULL,0,'[]',NULL,0,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,0,'[]',0,0,'[]',0,0,'20270105T133048Z-small-1-leaderless-failover-1',0.0,0.0,NULL,NULL,NULL,NULL,NULL);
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
INSERT INTO "failovers_steps" VALUES('20270105T133048Z-small-1','leader',1,'detected',609959196,299959196,'n3 started an election after 301 ms of silence','[]');
INSERT INTO "failovers_steps" VALUES('20270105T133048Z-small-1','leader',1,'elected',613197913,303197913,'n3 in term 2','[]');
INSERT INTO "failovers_steps" VALUES('20270105T133048Z-small-1','leader',1,'clients redirected',636985628,326985628,'c2 switched to n3; 3 clients by 0.541 s','[]');
INSERT INTO "failovers_steps" VALUES('20270105T133048Z-small-1','leader',1,'first acknowledged write',638654013,328654013,'c2:1 by n3 in term 2','[]');
INSERT INTO "failovers_steps" VALUES('20270105T133048Z-small-1','leader',1,'back to 95 %',NULL,NULL,'no baseline: the workload ran for less than 0.5 s before the fault','[]');
INSERT INTO "failovers_steps" VALUES('20270105T133048Z-small-1','leaderless',1,'detected',NULL,NULL,'','[]');
INSERT INTO "failovers_steps" VALUES('20270105T133048Z-small-1','leaderless',1,'first acknowledged write',418999737,128999737,'c3:4 by n3 with n1','[]');
INSERT INTO "failovers_steps" VALUES('20270105T133048Z-small-1','leaderless',1,'back to 95 %',NULL,NULL,'no baseline: the workload ran for less than 0.5 s before the fault','[]');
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
   "power_loss" INTEGER,
   "untriggered" INTEGER,
   "healing_ns" INTEGER
, "planned_ms" FLOAT, "injected_ms" FLOAT, "healed_ms" FLOAT);
INSERT INTO "faults" VALUES('20270105T133048Z-small-1','leader',1,'kill','kill the leader (n2)',310000000,310000000,651769964,'["n2"]','[]','["n2 was killed (virtual process 1); 0 commits in flight were lost", "n2 was started again"]',1,NULL,1,0,0,0,0,610000000,200.0,200.0,541.769964);
INSERT INTO "faults" VALUES('20270105T133048Z-small-1','leaderless',1,'kill','kill n2 (the leader in the other cluster)',290000000,290000000,631769964,'["n2"]','[]','["n2 was killed (virtual process 1); 0 commits in flight were lost", "n2 was started again"]',1,NULL,1,0,0,0,0,590000000,200.0,200.0,541.769964);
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
   "weaker_guarantee" TEXT
, "id" TEXT, "judged" INTEGER, "keys" INTEGER, "notes" TEXT);
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leader','linearizability','Linearizable','valid','20 operations on 3 keys fit one order per key',20,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 6}','{}','a violation rate of 1 in 6 would have been detected with 95 % probability','[]',0,1,'{"keys": 0}',2.58605050000824121525e-02,'','',1,'','20270105T133048Z-small-1-leader-linearizability',20,3,'[]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leader','sequential','Sequentially consistent','valid','implied by linearizability',20,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 6}','{}','a violation rate of 1 in 6 would have been detected with 95 % probability','[]',0,0,'{}',7.73740000568068353459e-05,'','',0,'','20270105T133048Z-small-1-leader-sequential',20,3,'[]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leader','causal','Causally consistent','valid','0 of 10 reads missed a write that they depend on',10,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 6}','{}','a violation rate of 1 in 3 would have been detected with 95 % probability','[]',0,0,'{"lacking": 0}',5.89554000043790438212e-04,'','',0,'','20270105T133048Z-small-1-leader-causal',10,3,'[]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leader','read-your-writes','Read your writes','valid','0 of 4 reads violated this guarantee',4,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 6}','{}','a violation rate of 1 in 1 would have been detected with 95 % probability','[]',0,0,'{"broken": 0}',2.62931999941429239697e-04,'','',0,'','20270105T133048Z-small-1-leader-read-your-writes',4,3,'[]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leader','monotonic-reads','Monotonic reads','unknown','0 of 0 reads violated this guarantee',0,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 6}','{}','','["there was nothing to check"]',0,0,'{"broken": 0}',3.03169999824604019522e-05,'there was nothing to check','',0,'','20270105T133048Z-small-1-leader-monotonic-reads',0,3,'["there was nothing to check"]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leader','monotonic-writes','Monotonic writes','valid','0 of 5 reads violated this guarantee',5,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 6}','{}','a violation rate of 1 in 1 would have been detected with 95 % probability','[]',0,0,'{"broken": 0}',2.76719999874330824241e-05,'','',0,'','20270105T133048Z-small-1-leader-monotonic-writes',5,3,'[]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leader','writes-follow-reads','Writes follow reads','valid','0 of 2 reads violated this guarantee',2,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 6}','{}','','[]',0,0,'{"broken": 0}',2.49870000743612763471e-05,'','',0,'','20270105T133048Z-small-1-leader-writes-follow-reads',2,3,'[]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leader','freshness','Strong reads return the latest write','valid','0 of 10 reads missed an acknowledged write',10,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 6}','{}','a violation rate of 1 in 3 would have been detected with 95 % probability','[]',0,1,'{"missed": 0}',1.74116000039248319808e-04,'','',1,'','20270105T133048Z-small-1-leader-freshness',10,3,'[]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leader','durability','Durable','valid','0 of 10 acknowledged writes lost, 0 failed writes became visible, 0 of 0 indefinite writes seen to take effect',10,'{"ok": 10, "fail": 0, "unknown": 0}','{"put": 10}',3,'{"1": 6}','{}','a violation rate of 1 in 3 would have been detected with 95 % probability','[]',0,1,'{"acknowledged": 10, "lost": 0, "failed_visible": 0, "unknown": 0, "unknown_took_effect": 0, "resurrected": 0, "from_nowhere": 0, "duplicated": 0}',3.23545000014746619854e-04,'','',1,'','20270105T133048Z-small-1-leader-durability',10,3,'[]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leader','convergence','Converged after the faults','valid','3 keys equal on all replicas at the end',3,'{"ok": 10, "fail": 0, "unknown": 0}','{"put": 10}',3,'{"1": 6}','{}','a violation rate of 1 in 1 would have been detected with 95 % probability','[]',0,1,'{}',1.09093999981269007548e-04,'','',1,'','20270105T133048Z-small-1-leader-convergence',3,3,'[]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leaderless','linearizability','Linearizable','violated','2 of 3 keys did not behave like a single copy: 5 violations among 20 operations',20,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 7}','{}','','[]',5,0,'{"keys": 2}',2.35484800009544414933e-03,'','',0,'','20270105T133048Z-small-1-leaderless-linearizability',20,3,'[]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leaderless','sequential','Sequentially consistent','violated','5 reads returned a result that is impossible for a register',20,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 7}','{}','','[]',5,0,'{}',5.39609099996596341952e-03,'','',0,'','20270105T133048Z-small-1-leaderless-sequential',20,3,'[]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leaderless','causal','Causally consistent','valid','0 of 10 reads missed a write that they depend on',10,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 7}','{}','a violation rate of 1 in 3 would have been detected with 95 % probability','[]',0,0,'{"lacking": 0}',4.50943999908304249402e-04,'','',0,'','20270105T133048Z-small-1-leaderless-causal',10,3,'[]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leaderless','read-your-writes','Read your writes','valid','0 of 4 reads violated this guarantee',4,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 7}','{}','a violation rate of 1 in 1 would have been detected with 95 % probability','[]',0,0,'{"broken": 0}',2.20052000031500938348e-04,'','',0,'','20270105T133048Z-small-1-leaderless-read-your-writes',4,3,'[]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leaderless','monotonic-reads','Monotonic reads','unknown','0 of 0 reads violated this guarantee',0,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 7}','{}','','["there was nothing to check"]',0,0,'{"broken": 0}',2.52879999607102945446e-05,'there was nothing to check','',0,'','20270105T133048Z-small-1-leaderless-monotonic-reads',0,3,'["there was nothing to check"]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leaderless','monotonic-writes','Monotonic writes','valid','0 of 5 reads violated this guarantee',5,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 7}','{}','a violation rate of 1 in 1 would have been detected with 95 % probability','[]',0,0,'{"broken": 0}',2.85340000800715642981e-05,'','',0,'','20270105T133048Z-small-1-leaderless-monotonic-writes',5,3,'[]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leaderless','writes-follow-reads','Writes follow reads','valid','0 of 3 reads violated this guarantee',3,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 7}','{}','a violation rate of 1 in 1 would have been detected with 95 % probability','[]',0,0,'{"broken": 0}',2.75610000244341790676e-05,'','',0,'','20270105T133048Z-small-1-leaderless-writes-follow-reads',3,3,'[]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leaderless','freshness','Strong reads return the latest write','valid','0 of 10 reads missed an acknowledged write',10,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 7}','{}','a violation rate of 1 in 3 would have been detected with 95 % probability','[]',0,1,'{"missed": 0}',2.22807000000102561898e-04,'','',1,'','20270105T133048Z-small-1-leaderless-freshness',10,3,'[]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leaderless','durability','Durable','valid','0 of 10 acknowledged writes lost, 0 failed writes became visible, 0 of 0 indefinite writes seen to take effect',10,'{"ok": 10, "fail": 0, "unknown": 0}','{"put": 10}',3,'{"1": 7}','{}','a violation rate of 1 in 3 would have been detected with 95 % probability','[]',0,1,'{"acknowledged": 10, "lost": 0, "failed_visible": 0, "unknown": 0, "unknown_took_effect": 0, "resurrected": 0, "from_nowhere": 0, "duplicated": 0}',1.21777000003930879756e-04,'','',1,'','20270105T133048Z-small-1-leaderless-durability',10,3,'[]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leaderless','conflicts','Concurrent writes preserved','valid','0 of 10 acknowledged writes lost before a writer had read them',10,'{"ok": 10, "fail": 0, "unknown": 0}','{"put": 10}',3,'{"1": 7}','{}','a violation rate of 1 in 3 would have been detected with 95 % probability','[]',0,1,'{"vanished": 0}',4.88209999502942082472e-05,'','',1,'','20270105T133048Z-small-1-leaderless-conflicts',10,3,'[]');
INSERT INTO "findings" VALUES('20270105T133048Z-small-1','leaderless','convergence','Converged after the faults','valid','3 keys equal on all replicas at the end',3,'{"ok": 10, "fail": 0, "unknown": 0}','{"put": 10}',3,'{"1": 7}','{}','a violation rate of 1 in 1 would have been detected with 95 % probability','[]',0,1,'{}',9.64600000088466913439e-05,'','',1,'','20270105T133048Z-small-1-leaderless-convergence',3,3,'[]');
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
INSERT INTO "findings_witnesses" VALUES('20270105T133048Z-small-1','leaderless','linearizability','c1 got 2 values of k0002 at once from n1 with n2 at 0.573 s: c3:1 (put ''c3-1...'') and c2:2 (put ''c2-2...''). A register holds one value; these are siblings from concurrent writes.','k0002','[1, 9, 12]',662881342,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.484 s n3 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.485 s n1 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.573 s n2 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.574 s n1 repairs n2, which lacked c2:2."]');
INSERT INTO "findings_witnesses" VALUES('20270105T133048Z-small-1','leaderless','linearizability','c2 got 3 values of k0001 at once from n2 with n1 at 0.620 s: c1:3 (put ''c1-3...''), c3:4 (put ''c3-4...'') and c2:1 (put ''c2-1...''). A register holds one value; these are siblings from concurrent writes.','k0001','[6, 7, 8, 13]',709838375,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.392 s n1 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2) and c3:4 (n3#fef7a7fe7fa1:1).", "At 0.392 s n3 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2) and c3:4 (n3#fef7a7fe7fa1:1).", "At 0.406 s n3 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2).", "At 0.406 s n1 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2)."]');
INSERT INTO "findings_witnesses" VALUES('20270105T133048Z-small-1','leaderless','linearizability','c2 got 2 values of k0002 at once from n2 with n1 at 0.647 s: c3:1 (put ''c3-1...'') and c2:2 (put ''c2-2...''). A register holds one value; these are siblings from concurrent writes.','k0002','[1, 9, 14]',737216713,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.484 s n3 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.485 s n1 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.573 s n2 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.574 s n1 repairs n2, which lacked c2:2."]');
INSERT INTO "findings_witnesses" VALUES('20270105T133048Z-small-1','leaderless','linearizability','final-1 got 3 values of k0001 at once from n1 with n3 and n2 at 0.898 s: c1:5 (put ''c1-5...''), c2:1 (put ''c2-1...'') and c3:5 (put ''c3-5...''). A register holds one value; these are siblings from concurrent writes.','k0001','[8, 15, 17, 18]',988247276,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.406 s n3 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2).", "At 0.406 s n1 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2).", "At 0.620 s n2 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2).", "At 0.620 s n2 repairs n2, which lacked c1:3, c3:4 and c2:1."]');
INSERT INTO "findings_witnesses" VALUES('20270105T133048Z-small-1','leaderless','linearizability','final-2 got 2 values of k0002 at once from n2 with n1 and n3 at 0.898 s: c3:1 (put ''c3-1...'') and c2:2 (put ''c2-2...''). A register holds one value; these are siblings from concurrent writes.','k0002','[1, 9, 19]',988308843,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.484 s n3 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.485 s n1 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.573 s n2 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.574 s n1 repairs n2, which lacked c2:2."]');
INSERT INTO "findings_witnesses" VALUES('20270105T133048Z-small-1','leaderless','sequential','c1 got 2 values of k0002 at once from n1 with n2 at 0.573 s: c3:1 (put ''c3-1...'') and c2:2 (put ''c2-2...''). A register holds one value; these are siblings from concurrent writes.','k0002','[1, 9, 12]',662881342,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.484 s n3 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.485 s n1 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.573 s n2 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.574 s n1 repairs n2, which lacked c2:2."]');
INSERT INTO "findings_witnesses" VALUES('20270105T133048Z-small-1','leaderless','sequential','c2 got 3 values of k0001 at once from n2 with n1 at 0.620 s: c1:3 (put ''c1-3...''), c3:4 (put ''c3-4...'') and c2:1 (put ''c2-1...''). A register holds one value; these are siblings from concurrent writes.','k0001','[6, 7, 8, 13]',709838375,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.392 s n1 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2) and c3:4 (n3#fef7a7fe7fa1:1).", "At 0.392 s n3 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2) and c3:4 (n3#fef7a7fe7fa1:1).", "At 0.406 s n3 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2).", "At 0.406 s n1 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2)."]');
INSERT INTO "findings_witnesses" VALUES('20270105T133048Z-small-1','leaderless','sequential','c2 got 2 values of k0002 at once from n2 with n1 at 0.647 s: c3:1 (put ''c3-1...'') and c2:2 (put ''c2-2...''). A register holds one value; these are siblings from concurrent writes.','k0002','[1, 9, 14]',737216713,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.484 s n3 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.485 s n1 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.573 s n2 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.574 s n1 repairs n2, which lacked c2:2."]');
INSERT INTO "findings_witnesses" VALUES('20270105T133048Z-small-1','leaderless','sequential','final-1 got 3 values of k0001 at once from n1 with n3 and n2 at 0.898 s: c1:5 (put ''c1-5...''), c2:1 (put ''c2-1...'') and c3:5 (put ''c3-5...''). A register holds one value; these are siblings from concurrent writes.','k0001','[8, 15, 17, 18]',988247276,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.406 s n3 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2).", "At 0.406 s n1 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2).", "At 0.620 s n2 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2).", "At 0.620 s n2 repairs n2, which lacked c1:3, c3:4 and c2:1."]');
INSERT INTO "findings_witnesses" VALUES('20270105T133048Z-small-1','leaderless','sequential','final-2 got 2 values of k0002 at once from n2 with n1 and n3 at 0.898 s: c3:1 (put ''c3-1...'') and c2:2 (put ''c2-2...''). A register holds one value; these are siblings from concurrent writes.','k0002','[1, 9, 19]',988308843,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.484 s n3 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.485 s n1 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.573 s n2 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.574 s n1 repairs n2, which lacked c2:2."]');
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
, "id" TEXT, "start_ms" FLOAT, "end_ms" FLOAT, "duration_ms" FLOAT, "count" INTEGER, "p50_ms" FLOAT, "p99_ms" FLOAT, "p50_before_ms" FLOAT, "p99_before_ms" FLOAT);
INSERT INTO "handoffs" VALUES('20270105T133048Z-small-1','leaderless',631769964,1075261517,443491553,7,1.409883,2.295427,2.295427,2.295427,2.295427,1.61112242857142873297e+00,0,0.0,'[]',1,1.591407,1.591407,1.591407,1.591407,1.591407,1.591407,0,0.0,'[]','n2',4,1222,2,'{}',0,'[]','20270105T133048Z-small-1-leaderless-handoff-1',541.769964,985.261517,443.491553,7,1.409883,2.295427,1.591407,1.591407);
CREATE TABLE "ladder_rungs" (
   "run" TEXT,
   "side" TEXT,
   "name" TEXT,
   "title" TEXT,
   "verdict" TEXT
);
INSERT INTO "ladder_rungs" VALUES('20270105T133048Z-small-1','leader','convergence','Convergent','valid');
INSERT INTO "ladder_rungs" VALUES('20270105T133048Z-small-1','leader','sessions','Session guarantees','unknown');
INSERT INTO "ladder_rungs" VALUES('20270105T133048Z-small-1','leader','causal','Causal','valid');
INSERT INTO "ladder_rungs" VALUES('20270105T133048Z-small-1','leader','sequential','Sequential','valid');
INSERT INTO "ladder_rungs" VALUES('20270105T133048Z-small-1','leader','linearizability','Linearizable','valid');
INSERT INTO "ladder_rungs" VALUES('20270105T133048Z-small-1','leaderless','convergence','Convergent','valid');
INSERT INTO "ladder_rungs" VALUES('20270105T133048Z-small-1','leaderless','sessions','Session guarantees','unknown');
INSERT INTO "ladder_rungs" VALUES('20270105T133048Z-small-1','leaderless','causal','Causal','valid');
INSERT INTO "ladder_rungs" VALUES('20270105T133048Z-small-1','leaderless','sequential','Sequential','violated');
INSERT INTO "ladder_rungs" VALUES('20270105T133048Z-small-1','leaderless','linearizability','Linearizable','violated');
CREATE TABLE "leases" (
   "run" TEXT,
   "side" TEXT,
   "node" TEXT,
   "term" INTEGER,
   "start_ns" INTEGER,
   "end_ns" INTEGER,
   "why" TEXT
, "id" TEXT, "start_ms" FLOAT, "end_ms" FLOAT);
INSERT INTO "leases" VALUES('20270105T133048Z-small-1','leader','n2',1,110513891,310000000,'the node stopped','20270105T133048Z-small-1-leader-lease-1',0.513891,200.0);
INSERT INTO "leases" VALUES('20270105T133048Z-small-1','leader','n3',2,614627084,NULL,'','20270105T133048Z-small-1-leader-lease-2',504.627084,NULL);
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
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','write-outage','longest write outage','ms',328.654013,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','read-outage','longest read outage','ms',331.379807,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','write-outage-resolution','shortest detectable write outage without a failover','ms',350.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','read-outage-resolution','shortest detectable read outage without a failover','ms',400.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','writes-acknowledged','writes acknowledged','share',1.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','reads-acknowledged','reads acknowledged','share',1.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','write-p50','write latency, median','ms',1.692639,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','write-p90','write latency, 90th percentile','ms',216.640869,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','write-p99','write latency, 99th percentile','ms',216.640869,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','write-p999','write latency, 99.9th percentile','ms',216.640869,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','write-max','write latency, maximum','ms',216.640869,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','read-p50','read latency, median','ms',1.272606,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','read-p90','read latency, 90th percentile','ms',329.820876,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','read-p99','read latency, 99th percentile','ms',329.820876,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','read-p999','read latency, 99.9th percentile','ms',329.820876,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','read-max','read latency, maximum','ms',329.820876,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','throughput','throughput','per second',2.14285714285714270479e+01,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','requested-writes','writes requested','count',8.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','requested-reads','reads requested','count',7.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','unserved-writes','writes that failed or timed out','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','unserved-reads','reads that failed or timed out','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','failed-writes','writes that definitely failed','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','failed-operations','operations that definitely failed','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','unknown-operations','operations with unknown outcome','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','writes-refused','writes refused, which never lower their latencies','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','reads-refused','reads refused, which never lower their latencies','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','write-mean','write latency, mean','ms',66.898938125,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','read-mean','read latency, mean','ms',8.91666101428571522546e+01,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','write-failure-duration','time in which writes failed','ms',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','slow-writes','successful writes that took over 50 ms','count',3.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','slow-write-duration','time in which writes took over 50 ms','ms',156.387006,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','slow-write-share','percentage of writes that took over 50 ms in that time','share',1.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','slowest-phase-write-p50','write latency in the slowest phase, median','ms',46.568547,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','write-failure-gap','longest gap of failed writes that is no proven outage','ms',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','read-failure-duration','time in which reads failed','ms',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','slow-reads','successful reads that took over 50 ms','count',2.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','slow-read-duration','time in which reads took over 50 ms','ms',359.142112,10,1);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','slow-read-share','percentage of reads that took over 50 ms in that time','share',1.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','slowest-phase-read-p50','read latency in the slowest phase, median','ms',287.874674,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','read-failure-gap','longest gap of failed reads that is no proven outage','ms',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-writes-acknowledged','writes acknowledged during the fault','share',1.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-reads-acknowledged','reads acknowledged during the fault','share',1.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-late-writes','writes blocked during the fault, and answered afterwards','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-write-p50','write latency during the fault, median','ms',46.568547,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-write-p90','write latency during the fault, p90','ms',216.640869,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-write-p99','write latency during the fault, p99','ms',216.640869,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-read-p50','read latency during the fault, median','ms',287.874674,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-read-p90','read latency during the fault, p90','ms',329.820876,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-read-p99','read latency during the fault, p99','ms',329.820876,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','baseline-read-p50','read latency before the fault, median','ms',1.272606,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','baseline-read-p99','read latency before the fault, p99','ms',1.272606,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-writes-refused','writes refused during the fault','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-reads-refused','reads refused during the fault','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-write-mean','write latency during the fault, mean','ms',8.86598038333333278177e+01,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-read-mean','read latency during the fault, mean','ms',308.847775,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','acknowledged-writes','acknowledged writes, including the warm-up','count',10.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','lost-writes','acknowledged writes lost','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','lww-discarded','writes discarded by last-write-wins','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','stale-reads','stale reads','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-stale-reads','stale reads during the fault','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','stale-share','stale reads, percentage of successful reads','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','siblings-left','keys with siblings at the end','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-conflicts','writes that became siblings during the fault','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','baseline-conflicts','writes that became siblings before the fault','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','after-conflicts','writes that became siblings after the fault','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','sibling-sets','sibling sets created','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','concurrent-siblings','siblings from concurrent writes','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','blind-siblings','siblings from blind writes','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','most-siblings','siblings per key, maximum','count',1.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','sibling-sets-resolved','conflicts resolved by clients','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','concurrent-writes','concurrent acknowledged writes','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','dropped-versions','versions dropped by last-write-wins','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','linearizability-violations','linearizability violations','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','time-travels','monotonic-read violations','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','causality-violations','causal consistency violations','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','failed-visible','failed writes that became visible','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','unknown-visible','writes with unknown outcome that became visible','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','split-brains','split brains (two leaders accepted writes)','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','dropped-acknowledged','acknowledged log entries truncated by the old leader','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','lost-or-discarded','acknowledged writes lost or discarded by last-write-wins','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-stale-share','stale reads, percentage of successful reads during the fault','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','detected','failure detected after','ms',299.959196,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','elected','new leader elected after','ms',303.197913,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','redirected','clients redirected after','ms',326.985628,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','first-write','first write acknowledged after','ms',328.654013,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','predicted-detection','predicted failure detection time','ms',378.693868,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','failover-write-outage','write outage after the fault','ms',328.654013,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','failover-read-outage','read outage after the fault','ms',331.379807,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','failovers','faults analysed for failover','count',1.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','failover-elections','elections after the fault','count',1.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','elections','elections','count',1.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','unnecessary-elections','unnecessary elections (the leader was healthy)','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','leader-changes','leader changes','count',1.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','terms','new terms','count',1.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','split-votes','split votes','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','pre-votes','pre-vote rounds','count',1.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','leases','leader leases','count',2.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','old-leader-back','old leader rejoined as follower after','ms',353.393152,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','dropped-entries','log entries truncated by the old leader','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','converged','convergence time after the faults','ms',13.381553,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','replication-lag-p50','replication lag, median','ms',13.949022,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','replication-lag-p99','replication lag, 99th percentile','ms',26.497504,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','replication-lag-max','replication lag, maximum','ms',26.497504,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','unreplicated-writes','acknowledged writes that never reached every replica','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','compared-keys','keys whose replicas were compared','count',3.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','differing-at-heal','divergent keys when the faults ended','count',3.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','differing-at-end','divergent keys at the end','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','read-repairs','read repairs','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','snapshots','snapshots installed on followers','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','catch-up-time','catch-up time of a restarted or replaced node','ms',13.381553,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','catch-up-missed','data that the node lacked','bytes',207.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','catch-up-sent','data sent for the catch-up','bytes',441.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','catch-up-p99','latency during the catch-up, 99th percentile','ms',329.820876,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','messages','messages between nodes per operation sent','number',7.45,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','message-rate','messages between nodes per second','number',1.19526506062414071605e+02,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','bytes','bytes between nodes per operation sent','bytes',196.15,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','cpu','CPU time of all nodes per operation sent','ms',2.0908,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','busiest-node','busiest node''s percentage of CPU time','share',4.53008417830495502265e-01,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fdatasync-p50','fdatasync latency, median','ms',0.531574,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fdatasync-p99','fdatasync latency, 99th percentile','ms',1.159957,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','refused-conflicts','writes refused because of a conflict','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','other-write-failures','writes that failed for another reason or timed out','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-failed-or-slow','requests that failed or took over 50 ms during the fault','share',0.625,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-failed','requests not served during the fault','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-slow','requests served during the fault that took over 50 ms','share',0.625,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','baseline-failed-or-slow','requests that failed or took over 50 ms before the fault','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','after-failed-or-slow','requests that failed or took over 50 ms after the fault','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-client-downtime','disruption per client during the fault','ms',213.606227,10,1);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leader','fault-lasting-failed-or-slow','requests that failed or took over 50 ms during the fault, second half','share',0.4,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','write-outage','longest write outage','ms',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','read-outage','longest read outage','ms',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','write-outage-resolution','shortest detectable write outage without a failover','ms',350.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','read-outage-resolution','shortest detectable read outage without a failover','ms',400.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','writes-acknowledged','writes acknowledged','share',1.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','reads-acknowledged','reads acknowledged','share',1.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','write-p50','write latency, median','ms',2.030851,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','write-p90','write latency, 90th percentile','ms',2.344583,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','write-p99','write latency, 99th percentile','ms',2.344583,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','write-p999','write latency, 99.9th percentile','ms',2.344583,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','write-max','write latency, maximum','ms',2.344583,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','read-p50','read latency, median','ms',1.400587,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','read-p90','read latency, 90th percentile','ms',1.591407,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','read-p99','read latency, 99th percentile','ms',1.591407,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','read-p999','read latency, 99.9th percentile','ms',1.591407,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','read-max','read latency, maximum','ms',1.591407,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','throughput','throughput','per second',2.14285714285714270479e+01,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','requested-writes','writes requested','count',8.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','requested-reads','reads requested','count',7.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','unserved-writes','writes that failed or timed out','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','unserved-reads','reads that failed or timed out','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','failed-writes','writes that definitely failed','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','failed-operations','operations that definitely failed','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','unknown-operations','operations with unknown outcome','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','writes-refused','writes refused, which never lower their latencies','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','reads-refused','reads refused, which never lower their latencies','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','write-mean','write latency, mean','ms',2.100824,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','read-mean','read latency, mean','ms',1.37741757142857146334e+00,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','write-failure-duration','time in which writes failed','ms',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','slow-writes','successful writes that took over 50 ms','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','slow-write-duration','time in which writes took over 50 ms','ms',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','slowest-phase-write-p50','write latency in the slowest phase, median','ms',2.29487,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','write-failure-gap','longest gap of failed writes that is no proven outage','ms',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','read-failure-duration','time in which reads failed','ms',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','slow-reads','successful reads that took over 50 ms','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','slow-read-duration','time in which reads took over 50 ms','ms',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','slowest-phase-read-p50','read latency in the slowest phase, median','ms',1.399778,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','read-failure-gap','longest gap of failed reads that is no proven outage','ms',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-writes-acknowledged','writes acknowledged during the fault','share',1.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-reads-acknowledged','reads acknowledged during the fault','share',1.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-late-writes','writes blocked during the fault, and answered afterwards','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-write-p50','write latency during the fault, median','ms',2.29487,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-write-p90','write latency during the fault, p90','ms',2.344583,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-write-p99','write latency during the fault, p99','ms',2.344583,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-read-p50','read latency during the fault, median','ms',1.399778,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-read-p90','read latency during the fault, p90','ms',1.427832,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-read-p99','read latency during the fault, p99','ms',1.427832,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','baseline-read-p50','read latency before the fault, median','ms',1.591407,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','baseline-read-p99','read latency before the fault, p99','ms',1.591407,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-writes-refused','writes refused during the fault','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-reads-refused','reads refused during the fault','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-write-mean','write latency during the fault, mean','ms',2.17451133333333368469e+00,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-read-mean','read latency during the fault, mean','ms',1.413805,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','acknowledged-writes','acknowledged writes, including the warm-up','count',10.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','lost-writes','acknowledged writes lost','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','lww-discarded','writes discarded by last-write-wins','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','vanished-writes','acknowledged writes lost before a writer had read them','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','stale-reads','stale reads','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-stale-reads','stale reads during the fault','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','stale-share','stale reads, percentage of successful reads','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','siblings-left','keys with siblings at the end','count',2.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-conflicts','writes that became siblings during the fault','count',3.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','baseline-conflicts','writes that became siblings before the fault','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','after-conflicts','writes that became siblings after the fault','count',2.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','sibling-sets','sibling sets created','count',2.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','concurrent-siblings','siblings from concurrent writes','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','blind-siblings','siblings from blind writes','count',5.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','most-siblings','siblings per key, maximum','count',3.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','sibling-sets-resolved','conflicts resolved by clients','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','concurrent-writes','concurrent acknowledged writes','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','dropped-versions','versions dropped by last-write-wins','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','linearizability-violations','linearizability violations','count',5.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','time-travels','monotonic-read violations','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','causality-violations','causal consistency violations','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','failed-visible','failed writes that became visible','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','unknown-visible','writes with unknown outcome that became visible','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','split-brains','split brains (two leaders accepted writes)','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','lost-or-discarded','acknowledged writes lost or discarded by last-write-wins','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-stale-share','stale reads, percentage of successful reads during the fault','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','first-write','first write acknowledged after','ms',128.999737,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','failover-write-outage','write outage after the fault','ms',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','failover-read-outage','read outage after the fault','ms',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','failovers','faults analysed for failover','count',1.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','failover-elections','elections after the fault','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','leases','leader leases','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','converged','convergence time after the faults','ms',199.17451,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','replication-lag-p50','replication lag, median','ms',198.987844,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','replication-lag-p99','replication lag, 99th percentile','ms',291.502529,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','replication-lag-max','replication lag, maximum','ms',291.502529,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','unreplicated-writes','acknowledged writes that never reached every replica','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','compared-keys','keys whose replicas were compared','count',3.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','differing-at-heal','divergent keys when the faults ended','count',3.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','differing-at-end','divergent keys at the end','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','read-repairs','read repairs','count',3.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','hints-stored','hints stored','count',4.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','hints-delivered','hints delivered','count',4.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','hints-expired','hints expired','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','handoff-time','longest hinted handoff','ms',443.491553,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','handoff-p90','latency during hinted handoff, 90th percentile','ms',2.295427,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','handoff-p99','latency during hinted handoff, 99th percentile','ms',2.295427,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','handoff-max','latency during hinted handoff, maximum','ms',2.295427,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','hints-refused','hints refused for an unavailable node','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','merkle-keys','keys repaired by anti-entropy (Merkle trees)','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','snapshots','snapshots installed on followers','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','catch-up-time','catch-up time of a restarted or replaced node','ms',199.17451,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','catch-up-missed','data that the node lacked','bytes',207.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','catch-up-sent','data sent for the catch-up','bytes',376.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','catch-up-p99','latency during the catch-up, 99th percentile','ms',2.295427,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','taken-for-dead','times a node was declared dead','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','messages','messages between nodes per operation sent','number',7.7,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','message-rate','messages between nodes per second','number',1.39203085871362787885e+02,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','bytes','bytes between nodes per operation sent','bytes',537.15,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','cpu','CPU time of all nodes per operation sent','ms',2.30755,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','busiest-node','busiest node''s percentage of CPU time','share',3.74748109466750523033e-01,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fdatasync-p50','fdatasync latency, median','ms',0.530322,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fdatasync-p99','fdatasync latency, 99th percentile','ms',1.159957,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','refused-conflicts','writes refused because of a conflict','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','other-write-failures','writes that failed for another reason or timed out','count',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-failed-or-slow','requests that failed or took over 50 ms during the fault','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-failed','requests not served during the fault','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-slow','requests served during the fault that took over 50 ms','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','baseline-failed-or-slow','requests that failed or took over 50 ms before the fault','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','after-failed-or-slow','requests that failed or took over 50 ms after the fault','share',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-client-downtime','disruption per client during the fault','ms',0.0,10,0);
INSERT INTO "measures" VALUES('20270105T133048Z-small-1','leaderless','fault-lasting-failed-or-slow','requests that failed or took over 50 ms during the fault, second half','share',0.0,10,0);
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
, "id" TEXT, "start_ms" FLOAT, "end_ms" FLOAT, "duration_ms" FLOAT, "count" INTEGER, "p50_ms" FLOAT, "p99_ms" FLOAT, "p50_before_ms" FLOAT, "p99_before_ms" FLOAT);
CREATE TABLE "pbs_bins" (
   "run" TEXT,
   "side" TEXT,
   "from_ms" REAL,
   "to_ms" REAL,
   "reads" INTEGER,
   "fresh" INTEGER,
   "predicted" REAL
);
INSERT INTO "pbs_bins" VALUES('20270105T133048Z-small-1','leaderless',1.0,154.3564,1,1,1.0);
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
, "id" TEXT, "scenario" TEXT, "started" TEXT);
INSERT INTO "runs" VALUES('20270105T133048Z-small-1','small','Small','Does a run of an earlier release still open?',1,1799155848885863558,'{"replication": "0.11.0", "commit": "187d8bcd1420", "python": "3.11.7", "grpcio": "1.76.0", "platform": "Linux-7.3.0-fc-v892-x86_64-with-glibc2.36"}','valid','replication simulate small.toml --seed 1','runs/20270105T133048Z-small-1','Failed writes: Raft 0 of 8, Dynamo 0 of 8. Failed reads: Raft 0 of 7, Dynamo 0 of 7. Slow writes: Raft 3 of 8, Dynamo 0 of 8. Longest write outage: Raft 329 ms, Dynamo none. Acknowledged writes lost: Raft 0, Dynamo 0.','','3 clients can sustain 30/s only while latency is below 100ms. Omit workload.clients to get as many as are needed.','[]',10,1,'3 nodes, 30 operations/s, 50 % writes, 3 keys, timeout 1 s','20270105T133048Z-small-1','small','2027-01-05T13:30:48Z');
CREATE TABLE "scenario_notes" (
   "run" TEXT,
   "kind" TEXT,
   "text" TEXT,
   "priority" TEXT,
   "side" TEXT
);
INSERT INTO "scenario_notes" VALUES('20270105T133048Z-small-1','few-clients','3 clients can sustain 30/s only while latency is below 100ms. Omit workload.clients to get as many as are needed.','warning','');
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
   "staleness_inconsistent_keys" INTEGER,
   "staleness_max_delta_ms" REAL,
   "staleness_k_at_least" INTEGER,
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
   "pbs_n" INTEGER,
   "pbs_r" INTEGER,
   "pbs_w" INTEGER,
   "pbs_within_predicted" TEXT,
   "pbs_within_measured" TEXT,
   "pbs_rmse" REAL,
   "pbs_rmse_by_chance" REAL,
   "pbs_drawn_from" TEXT,
   "pbs_note" TEXT,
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
   "machine_nodes_waited_share" REAL,
   "machine_driver_waited_share" REAL,
   "machine_others_share" REAL,
   "machine_failure" TEXT,
   "machine_disk_stalled_share" REAL,
   "machine_concurrent_with" TEXT,
   "machine_earlier_runs" INTEGER,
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
, "load_ms" FLOAT, "healed_ms" FLOAT, "converged_after_heal_ms" FLOAT, "ok" INTEGER, "fail" INTEGER, "unknown" INTEGER, "concurrent_writes" INTEGER, "sibling_sets" INTEGER, "siblings_at_end" INTEGER, "sibling_count_max" INTEGER, "resolved" INTEGER, "dropped_by_timestamp" INTEGER, "read_repairs" INTEGER, "vanished_writes" INTEGER, "stale_reads" INTEGER, "stale_share" FLOAT, "stale_age_ms_p99" FLOAT);
INSERT INTO "sides" VALUES('20270105T133048Z-small-1','leader','raft','Raft','Reads and writes are linearizable, and an acknowledged write survives the loss of any minority of the nodes.',1,1,'["n1", "n2", "n3"]',110000000,210000000,910000000,910000000,1126583103,'valid',7,1.272606,329.820876,329.820876,329.820876,329.820876,8.91666101428571522546e+01,0,0.0,'[]',8,1.692639,216.640869,216.640869,216.640869,216.640869,66.898938125,0,0.0,'[]',0,0,0,0,0,1,0,0,0,0,NULL,NULL,NULL,0,0,NULL,0,'{}','{}','{}','{}',0,0,'{}','[]',651769964,665151517,13381553,3,3,'[]','[]',NULL,50000000,0,'[]',1,0,1,0,1,1,651769964,665151517,13381553,2,216.640869,329.820876,329.820876,329.820876,329.820876,273.2308725,0,0.0,'[]',1,1.272606,1.272606,1.272606,1.272606,1.272606,1.272606,0,0.0,'[]','n2','[[651769964, 3], [665151517, 2], [665151517, 1], [665151517, 0]]',207,441,'{"log": 441, "snapshot": 0, "hints": 0, "merkle": 0, "streaming": 0}','log','',0,'[]',0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,7,0,0.0,NULL,NULL,NULL,NULL,0,NULL,1,'[]',8,13.949022,26.497504,26.497504,0.0,'[]','Linearizable',NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,2.14285714285714270479e+01,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'{"ok": 15, "fail": 0, "unknown": 0}',7.45,1.19526506062414071605e+02,196.15,NULL,2090.8,4.53008417830495502265e-01,'',0,0,0.531574,1.159957,NULL,0,17,17,0,0,0.0,0,3,0,3,214943913,NULL,NULL,NULL,NULL,'',NULL,'[]',0,0.0,NULL,1,0,'[]','{"heartbeat_ns": 50000000, "election_timeout_min_ns": 300000000, "election_timeout_max_ns": 600000000, "pre_vote": true, "check_quorum": true, "default_read": "linearizable", "clock_drift_max": 0.1, "follower_reads": false, "priority": "", "append_entries_max": 1024, "append_bytes_max": 1048576, "inflight_appends_max": 16, "inflight_bytes_max": 8388608, "uncommitted_entries_max": 65536, "uncommitted_bytes_max": 67108864, "snapshot_entries": 10000, "snapshot_bytes": 16777216, "snapshot_chunk_bytes": 65536, "snapshot_trailing_entries": 5000, "sessions": true, "session_timeout_ns": 3600000000000, "sessions_max": 100000, "isolated_reads": true, "leader_reads": false, "announce_commits": false}','election timeout 300-600 ms','{"Multi-key operations": "separate requests", "Requested consistency": "default", "Retries of a write with unknown outcome": "0", "Requests refused for lack of a leader or quorum": "retried until the timeout"}','[]',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'',0,0,0,'',800.0,541.769964,13.381553,15,0,0,0,0,0,1,0,0,0,NULL,0,0.0,NULL);
INSERT INTO "sides" VALUES('20270105T133048Z-small-1','leaderless','dynamo','Dynamo','A read sees every write acknowledged before it or a successor (R=2 + W=2 > N=3), but a failed or unfinished write may appear and then disappear; concurrent writes are kept as siblings, so no acknowledged write is lost as long as fewer than W=2 disks are lost.',1,1,'["n1", "n2", "n3"]',90000000,190000000,890000000,890000000,986750386,'valid',7,1.400587,1.591407,1.591407,1.591407,1.591407,1.37741757142857146334e+00,0,0.0,'[]',8,2.030851,2.344583,2.344583,2.344583,2.344583,2.100824,0,0.0,'[]',0,2,0,5,2,3,0,0,3,0,NULL,NULL,NULL,0,0,0,8,'{"left as siblings": 2}','{}','{}','{}',0,0,'{"stand_ins_asked": 0, "digest_reads": 0, "digest_mismatches": 0, "read_bytes": 3385, "hedged_reads": 0, "hedges_won": 0, "blocking_repairs": 0, "read_repairs_sent": 2, "read_repairs_shed": 0, "hints_stored": 4, "hints_delivered": 4, "hints_expired": 0, "hints_refused": 0, "hint_bytes": 1222, "tombstones_purged": 0, "deletes_undone": 0, "merkle_exchanges": 1, "merkle_ranges_compared": 64, "merkle_ranges_differing": 0, "merkle_keys_differing": 0, "merkle_keys_synced": 0, "merkle_bytes_sent": 606, "merkle_bytes_differing": 0, "false_suspicions": 0, "stale_rings_refused": 0, "transfer_keys": 0, "transfer_bytes": 0, "ballots_lost": 0, "proposals_recovered": 0, "taken_for_dead": 0, "versions_healed": 5}','[]',631769964,830944474,199174510,3,3,'[]','[]',NULL,50000000,0,'[]',NULL,NULL,NULL,NULL,NULL,NULL,631769964,830944474,199174510,6,1.400587,2.295427,2.295427,2.295427,2.295427,1.58152683333333321513e+00,0,0.0,'[]',1,1.591407,1.591407,1.591407,1.591407,1.591407,1.591407,0,0.0,'[]','n2','[[631769964, 3], [663619716, 2], [710502266, 1], [830944474, 0]]',207,376,'{"log": 0, "snapshot": 0, "hints": 0, "merkle": 0, "streaming": 0, "read repair": 376}','read repair','',0,'[]',0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,7,0,0.0,NULL,NULL,NULL,NULL,0,NULL,1,'[]',8,198.987844,291.502529,291.502529,0.0,'[]','Causal','Sequential','c1 got 2 values of k0002 at once from n1 with n2 at 0.573 s: c3:1 (put ''c3-1...'') and c2:2 (put ''c2-2...''). A register holds one value; these are siblings from concurrent writes.',3,2,2,'[1.0, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0]','[1.0, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0]',NULL,NULL,'{}','',2.14285714285714270479e+01,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'{"ok": 15, "fail": 0, "unknown": 0}',7.7,1.39203085871362787885e+02,537.15,NULL,2307.55,3.74748109466750523033e-01,'',0,0,0.530322,1.159957,NULL,0,17,17,0,0,0.0,0,3,0,0,0,NULL,NULL,NULL,NULL,'',NULL,'[]',0,0.0,NULL,1,0,'[]','{"n": 3, "r": 2, "w": 2, "pr": 0, "pw": 0, "quorum": "strict", "spread_replicas": false, "per_region": false, "region_members": "", "partitions": 64, "versions": "dvv", "read_repair": "async", "repairs_max": 1000, "read_fanout": "all", "nearest_reads": false, "hedge_after_ns": null, "hedge_percentile": null, "heartbeat_ns": 100000000, "suspect_after_ns": 500000000, "detector": "silence", "phi_threshold": 8.0, "probe_ns": 200000000, "probe_timeout_ns": 100000000, "indirect_probes": 3, "suspicion_multiplier": 4, "local_health": true, "gossip_ns": 40000000, "push_pull_ns": 6000000000, "read_timeout_ns": 500000000, "write_timeout_ns": 500000000, "retransmit_ns": 50000000, "compare_and_set": "paxos", "ring_changes": "joint", "transfer_bytes_per_s": 8388608, "anti_entropy_ns": 2000000000, "anti_entropy_bytes_per_s": 1048576, "hints": "durable", "hint_flush_ns": 10000000000, "hint_delay_min_ns": 0, "hint_delay_max_ns": 0, "hint_window_ns": 10800000000000, "hint_expiry_ns": 86400000000000, "hints_max": 100000, "hint_bytes_per_s": 1048576, "pending_max": 10000, "purge": "never", "tombstone_grace_ns": 864000000000000, "resolve": "siblings", "siblings_warn": 25, "siblings_max": 100}','N=3 R=2 W=2, strict, siblings','{"Multi-key operations": "separate requests", "Requested consistency": "default", "Retries of a write with unknown outcome": "0"}','[]',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'',0,0,0,'',800.0,541.769964,199.17451,15,0,0,0,2,2,3,0,0,3,0,0,0.0,NULL);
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
, "id" TEXT, "start_ms" FLOAT, "end_ms" FLOAT, "duration_ms" FLOAT, "count" INTEGER, "p50_ms" FLOAT, "p99_ms" FLOAT, "p50_before_ms" FLOAT, "p99_before_ms" FLOAT);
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
, "id" TEXT, "start_ms" FLOAT, "end_ms" FLOAT);
CREATE TABLE "staleness_keys" (
   "run" TEXT,
   "side" TEXT,
   "key" TEXT,
   "delta_ns" INTEGER,
   "k_at_least" INTEGER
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
   "slow_share" REAL
);
INSERT INTO "windows" VALUES('20270105T133048Z-small-1','leader','before',0,'before','all clients',100000000,1,1,0,0,0,1.0,1,1.272606,1.272606,1.272606,1.272606,1.272606,1.272606,0,0.0,'[]',0,0,0,0,0,0,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,'[]',0,0,0,1,0,0.0,0,0.0,0.0,'[]',0.0,0.0);
INSERT INTO "windows" VALUES('20270105T133048Z-small-1','leader','during',0,'during','all clients',341769964,2,2,0,0,0,1.0,2,287.874674,329.820876,329.820876,329.820876,329.820876,308.847775,0,0.0,'[]',0,6,6,0,0,0,1.0,6,46.568547,216.640869,216.640869,216.640869,216.640869,8.86598038333333278177e+01,0,0.0,'[]',0,0,0,8,5,0.625,213606227,0.4,0.0,'["client_downtime_ns"]',0.0,0.625);
INSERT INTO "windows" VALUES('20270105T133048Z-small-1','leader','after',0,'after','all clients',258230036,4,4,0,0,0,1.0,4,1.202185,1.598283,1.598283,1.598283,1.598283,1.29952875,0,0.0,'[]',0,2,2,0,0,0,1.0,2,1.611269,1.621413,1.621413,1.621413,1.621413,1.616341,0,0.0,'[]',0,0,0,6,0,0.0,0,0.0,0.0,'[]',0.0,0.0);
INSERT INTO "windows" VALUES('20270105T133048Z-small-1','leader','before fault 1',1,'before','all clients',100000000,1,1,0,0,0,1.0,1,1.272606,1.272606,1.272606,1.272606,1.272606,1.272606,0,0.0,'[]',0,0,0,0,0,0,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,'[]',0,0,0,1,0,0.0,0,0.0,0.0,'[]',0.0,0.0);
INSERT INTO "windows" VALUES('20270105T133048Z-small-1','leader','during fault 1',1,'during','all clients',341769964,2,2,0,0,0,1.0,2,287.874674,329.820876,329.820876,329.820876,329.820876,308.847775,0,0.0,'[]',0,6,6,0,0,0,1.0,6,46.568547,216.640869,216.640869,216.640869,216.640869,8.86598038333333278177e+01,0,0.0,'[]',0,0,0,8,5,0.625,213606227,0.4,0.0,'["client_downtime_ns"]',0.0,0.625);
INSERT INTO "windows" VALUES('20270105T133048Z-small-1','leader','after fault 1',1,'after','all clients',258230036,4,4,0,0,0,1.0,4,1.202185,1.598283,1.598283,1.598283,1.598283,1.29952875,0,0.0,'[]',0,2,2,0,0,0,1.0,2,1.611269,1.621413,1.621413,1.621413,1.621413,1.616341,0,0.0,'[]',0,0,0,6,0,0.0,0,0.0,0.0,'[]',0.0,0.0);
INSERT INTO "windows" VALUES('20270105T133048Z-small-1','leaderless','before',0,'before','all clients',100000000,1,1,0,0,0,1.0,1,1.591407,1.591407,1.591407,1.591407,1.591407,1.591407,0,0.0,'[]',0,0,0,0,0,0,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,'[]',0,0,0,1,0,0.0,0,0.0,0.0,'[]',0.0,0.0);
INSERT INTO "windows" VALUES('20270105T133048Z-small-1','leaderless','during',0,'during','all clients',341769964,2,2,0,0,0,1.0,2,1.399778,1.427832,1.427832,1.427832,1.427832,1.413805,0,0.0,'[]',0,6,6,0,0,0,1.0,6,2.29487,2.344583,2.344583,2.344583,2.344583,2.17451133333333368469e+00,0,0.0,'[]',0,0,3,8,0,0.0,0,0.0,0.0,'[]',0.0,0.0);
INSERT INTO "windows" VALUES('20270105T133048Z-small-1','leaderless','after',0,'after','all clients',258230036,4,4,0,0,0,1.0,4,1.249193,1.409883,1.409883,1.409883,1.409883,1.3057265,0,0.0,'[]',0,2,2,0,0,0,1.0,2,1.788696,1.970828,1.970828,1.970828,1.970828,1.879762,0,0.0,'[]',0,0,2,6,0,0.0,0,0.0,0.0,'[]',0.0,0.0);
INSERT INTO "windows" VALUES('20270105T133048Z-small-1','leaderless','before fault 1',1,'before','all clients',100000000,1,1,0,0,0,1.0,1,1.591407,1.591407,1.591407,1.591407,1.591407,1.591407,0,0.0,'[]',0,0,0,0,0,0,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,'[]',0,0,0,1,0,0.0,0,0.0,0.0,'[]',0.0,0.0);
INSERT INTO "windows" VALUES('20270105T133048Z-small-1','leaderless','during fault 1',1,'during','all clients',341769964,2,2,0,0,0,1.0,2,1.399778,1.427832,1.427832,1.427832,1.427832,1.413805,0,0.0,'[]',0,6,6,0,0,0,1.0,6,2.29487,2.344583,2.344583,2.344583,2.344583,2.17451133333333368469e+00,0,0.0,'[]',0,0,3,8,0,0.0,0,0.0,0.0,'[]',0.0,0.0);
INSERT INTO "windows" VALUES('20270105T133048Z-small-1','leaderless','after fault 1',1,'after','all clients',258230036,4,4,0,0,0,1.0,4,1.249193,1.409883,1.409883,1.409883,1.409883,1.3057265,0,0.0,'[]',0,2,2,0,0,0,1.0,2,1.788696,1.970828,1.970828,1.970828,1.970828,1.879762,0,0.0,'[]',0,0,2,6,0,0.0,0,0.0,0.0,'[]',0.0,0.0);
CREATE INDEX faults_index ON faults (run, side);
CREATE INDEX leases_index ON leases (run, side);
CREATE INDEX findings_index ON findings (run, side);
CREATE INDEX handoffs_index ON handoffs (run, side);
CREATE INDEX member_changes_index ON member_changes (run, side);
CREATE INDEX availability_index ON availability (run, side);
CREATE INDEX failovers_index ON failovers (run, side);
CREATE INDEX snapshots_index ON snapshots (run, side);
CREATE INDEX sides_index ON sides (run, side);
CREATE INDEX split_brains_index ON split_brains (run, side);
CREATE INDEX expectations_index ON expectations (run, side);
CREATE INDEX conflicts_conflicts_index ON conflicts_conflicts (run, side);
CREATE INDEX conflicts_vanished_index ON conflicts_vanished (run, side);
CREATE VIEW latency AS SELECT run || '-' || side || '-reads' AS "id", side AS "side", 'reads' AS "operations", reads_count AS "count", reads_p50_ms AS "p50_ms", reads_p90_ms AS "p90_ms", reads_p99_ms AS "p99_ms", reads_p999_ms AS "p999_ms", reads_max_ms AS "max_ms", run FROM sides WHERE reads_count IS NOT NULL UNION ALL SELECT run || '-' || side || '-writes' AS "id", side AS "side", 'writes' AS "operations", writes_count AS "count", writes_p50_ms AS "p50_ms", writes_p90_ms AS "p90_ms", writes_p99_ms AS "p99_ms", writes_p999_ms AS "p999_ms", writes_max_ms AS "max_ms", run FROM sides WHERE writes_count IS NOT NULL;
CREATE VIEW witnesses AS SELECT run || '-' || side || '-' || check_name || '-' || row_number() OVER (PARTITION BY run || '-' || side || '-' || check_name ORDER BY findings_witnesses.rowid) AS "id", run || '-' || side || '-' || check_name AS "finding", words AS "words", key AS "key", (at_ns - (SELECT load_start_ns FROM sides AS other WHERE other.run = findings_witnesses.run AND other.side = findings_witnesses.side)) / 1e6 AS "at_ms", operations AS "operations", side AS "side", run FROM findings_witnesses;
CREATE VIEW failover_steps AS SELECT run || '-' || side || '-failover-' || fault || '-' || row_number() OVER (PARTITION BY run || '-' || side || '-failover-' || fault ORDER BY failovers_steps.rowid) AS "id", run || '-' || side || '-failover-' || fault AS "failover", name AS "step", (at_ns - (SELECT load_start_ns FROM sides AS other WHERE other.run = failovers_steps.run AND other.side = failovers_steps.side)) / 1e6 AS "at_ms", after_fault_ns / 1e6 AS "after_fault_ms", detail AS "detail", side AS "side", run FROM failovers_steps;
CREATE VIEW conflicts AS SELECT run || '-' || side || '-conflict-' || (conflicts_conflicts.rowid + 1 - (SELECT min(rowid) FROM conflicts_conflicts AS other WHERE other.run = conflicts_conflicts.run AND other.side = conflicts_conflicts.side)) AS "id", side AS "side", key AS "key", (at_ns - (SELECT load_start_ns FROM sides AS other WHERE other.run = conflicts_conflicts.run AND other.side = conflicts_conflicts.side)) / 1e6 AS "at_ms", node AS "node", (SELECT group_concat(json_extract(value, '$.write_id'), ', ') FROM json_each(versions)) AS "writers", versions AS "versions", ended AS "ended", (ended_at_ns - (SELECT load_start_ns FROM sides AS other WHERE other.run = conflicts_conflicts.run AND other.side = conflicts_conflicts.side)) / 1e6 AS "ended_ms", run FROM conflicts_conflicts;
CREATE VIEW vanished_writes AS SELECT run || '-' || side || '-vanished-' || (conflicts_vanished.rowid + 1 - (SELECT min(rowid) FROM conflicts_vanished AS other WHERE other.run = conflicts_vanished.run AND other.side = conflicts_vanished.side)) AS "id", side AS "side", write_id AS "write_id", key AS "key", value AS "value", client AS "client", (acknowledged_ns - (SELECT load_start_ns FROM sides AS other WHERE other.run = conflicts_vanished.run AND other.side = conflicts_vanished.side)) / 1e6 AS "acknowledged_ms", acknowledged_by AS "acknowledged_by", why AS "why", winner AS "winner", run FROM conflicts_vanished;
CREATE VIEW gossip AS SELECT run || '-' || side || '-gossip' AS "id", side AS "side", gossip_nodes AS "nodes", gossip_count AS "news", gossip_unheard AS "unheard", gossip_rounds_worst AS "rounds_worst", gossip_round_ns / 1e6 AS "round_ms", gossip_rounds_mean AS "rounds_mean", gossip_push_pull_rounds AS "push_pull_rounds", gossip_push_pull_ratio AS "push_pull_ratio", gossip_log2_nodes AS "log2_nodes", run FROM sides WHERE gossip_nodes IS NOT NULL;
CREATE VIEW "comparison" AS 
        SELECT datetime(started_unix_ns / 1000000000, 'unixepoch') AS started,
               runs.name AS scenario, runs.seed, runs.verdict, side, backend,
               sides.verdict AS side_verdict, max(value) FILTER (WHERE measures.name = 'write-outage') AS write_outage_ms, max(value) FILTER (WHERE measures.name = 'read-outage') AS read_outage_ms, max(value) FILTER (WHERE measures.name = 'writes-acknowledged') AS writes_acknowledged, max(value) FILTER (WHERE measures.name = 'reads-acknowledged') AS reads_acknowledged, max(value) FILTER (WHERE measures.name = 'write-p50') AS write_p50_ms, max(value) FILTER (WHERE measures.name = 'write-p50-by-region') AS write_p50_by_region_ms, max(value) FILTER (WHERE measures.name = 'write-p99') AS write_p99_ms, max(value) FILTER (WHERE measures.name = 'read-p50') AS read_p50_ms, max(value) FILTER (WHERE measures.name = 'read-p50-by-region') AS read_p50_by_region_ms, max(value) FILTER (WHERE measures.name = 'read-p99') AS read_p99_ms, max(value) FILTER (WHERE measures.name = 'fault-writes-acknowledged') AS fault_writes_acknowledged, max(value) FILTER (WHERE measures.name = 'fault-reads-acknowledged') AS fault_reads_acknowledged, max(value) FILTER (WHERE measures.name = 'fault-write-p50') AS fault_write_p50_ms, max(value) FILTER (WHERE measures.name = 'fault-write-p99') AS fault_write_p99_ms, max(value) FILTER (WHERE measures.name = 'fault-read-p50') AS fault_read_p50_ms, max(value) FILTER (WHERE measures.name = 'fault-read-p99') AS fault_read_p99_ms, max(value) FILTER (WHERE measures.name = 'lost-writes') AS lost_writes, max(value) FILTER (WHERE measures.name = 'lost-updates') AS lost_updates, max(value) FILTER (WHERE measures.name = 'lww-discarded') AS lww_discarded, max(value) FILTER (WHERE measures.name = 'stale-reads') AS stale_reads, max(value) FILTER (WHERE measures.name = 'siblings-left') AS siblings_left, max(value) FILTER (WHERE measures.name = 'lost-increments') AS lost_increments, max(value) FILTER (WHERE measures.name = 'fast-path') AS fast_path, max(value) FILTER (WHERE measures.name = 'recovery-wait') AS recovery_wait_ms, max(value) FILTER (WHERE measures.name = 'converged') AS converged_ms, max(value) FILTER (WHERE measures.name = 'messages') AS messages, max(value) FILTER (WHERE measures.name = 'message-rate') AS message_rate, max(value) FILTER (WHERE measures.name = 'bytes') AS bytes, max(value) FILTER (WHERE measures.name = 'region-bytes') AS region_bytes, max(value) FILTER (WHERE measures.name = 'cpu') AS cpu_ms, max(value) FILTER (WHERE measures.name = 'busiest-node') AS busiest_node, max(value) FILTER (WHERE measures.name = 'fdatasync-p50') AS fdatasync_p50_ms, max(value) FILTER (WHERE measures.name = 'fdatasync-p99') AS fdatasync_p99_ms, max(value) FILTER (WHERE measures.name = 'fault-failed-or-slow') AS fault_failed_or_slow, generator_bound,
               machine_nodes_waited_share AS nodes_waited_share, run,
               runs.metric_definitions, coalesce(control, 0) AS control, max(value) FILTER (WHERE measures.name = 'throughput') AS throughput_per_s, max(value) FILTER (WHERE measures.name = 'reads-acknowledged') AS reads_ok_share, max(value) FILTER (WHERE measures.name = 'writes-acknowledged') AS writes_ok_share, sides.vanished_writes AS vanished_writes, max(value) FILTER (WHERE measures.name = 'messages') AS messages_per_operation, max(value) FILTER (WHERE measures.name = 'bytes') AS bytes_per_operation, max(value) FILTER (WHERE measures.name = 'fdatasync-p50') AS fdatasync_ms_p50,
               group_concat(measures.name, ' ') FILTER (WHERE is_lower_bound) AS lower_bounds
        FROM sides JOIN runs USING (run) LEFT JOIN measures USING (run, side)
        GROUP BY run, side
        ORDER BY started DESC, run, side;
CREATE VIEW "failover_report" AS 
        SELECT datetime(started_unix_ns / 1000000000, 'unixepoch') AS started,
               runs.name AS scenario, runs.seed, runs.verdict, side, backend,
               sides.verdict AS side_verdict, max(value) FILTER (WHERE measures.name = 'detected') AS detected_ms, max(value) FILTER (WHERE measures.name = 'elected') AS elected_ms, max(value) FILTER (WHERE measures.name = 'redirected') AS redirected_ms, max(value) FILTER (WHERE measures.name = 'first-write') AS first_write_ms, max(value) FILTER (WHERE measures.name = 'recovered') AS recovered_ms, max(value) FILTER (WHERE measures.name = 'predicted-detection') AS predicted_detection_ms, max(value) FILTER (WHERE measures.name = 'failover-write-outage') AS failover_write_outage_ms, max(value) FILTER (WHERE measures.name = 'failover-read-outage') AS failover_read_outage_ms, max(value) FILTER (WHERE measures.name = 'failovers') AS failovers, max(value) FILTER (WHERE measures.name = 'failover-elections') AS failover_elections, max(value) FILTER (WHERE measures.name = 'elections') AS elections, max(value) FILTER (WHERE measures.name = 'unnecessary-elections') AS unnecessary_elections, max(value) FILTER (WHERE measures.name = 'leader-changes') AS leader_changes, max(value) FILTER (WHERE measures.name = 'terms') AS terms, max(value) FILTER (WHERE measures.name = 'split-votes') AS split_votes, max(value) FILTER (WHERE measures.name = 'pre-votes') AS pre_votes, max(value) FILTER (WHERE measures.name = 'leases') AS leases, max(value) FILTER (WHERE measures.name = 'old-leader-back') AS old_leader_back_ms, max(value) FILTER (WHERE measures.name = 'dropped-entries') AS dropped_entries, generator_bound,
               machine_nodes_waited_share AS nodes_waited_share, run,
               runs.metric_definitions, coalesce(control, 0) AS control, (SELECT group_concat(other.words, '; ') FROM failovers AS other WHERE other.run = sides.run AND other.side = sides.side) AS words, max(value) FILTER (WHERE measures.name = 'predicted-detection') AS predicted_ms, (SELECT max(other.predicted_low_ms) FROM failovers AS other WHERE other.run = sides.run AND other.side = sides.side) AS predicted_low_ms, (SELECT max(other.predicted_high_ms) FROM failovers AS other WHERE other.run = sides.run AND other.side = sides.side) AS predicted_high_ms, (SELECT max(other.predicted_elected_ms) FROM failovers AS other WHERE other.run = sides.run AND other.side = sides.side) AS predicted_elected_ms, max(value) FILTER (WHERE measures.name = 'redirected') AS clients_redirected_ms, max(value) FILTER (WHERE measures.name = 'first-write') AS first_acknowledged_write_ms, max(value) FILTER (WHERE measures.name = 'recovered') AS back_to_95_percent_ms, (SELECT max(other.write_outage_ms) FROM failovers AS other WHERE other.run = sides.run AND other.side = sides.side) AS write_outage_ms, (SELECT max(other.read_outage_ms) FROM failovers AS other WHERE other.run = sides.run AND other.side = sides.side) AS read_outage_ms, (SELECT max(other.failed) FROM failovers AS other WHERE other.run = sides.run AND other.side = sides.side) AS failed, (SELECT max(other.unknown) FROM failovers AS other WHERE other.run = sides.run AND other.side = sides.side) AS unknown, (SELECT max(other.redirected) FROM failovers AS other WHERE other.run = sides.run AND other.side = sides.side) AS redirected, (SELECT max(other.handed_over) FROM failovers AS other WHERE other.run = sides.run AND other.side = sides.side) AS handed_over, (SELECT max(other.truncated_entries) FROM failovers AS other WHERE other.run = sides.run AND other.side = sides.side) AS truncated_entries, (SELECT max(other.truncated_acknowledged) FROM failovers AS other WHERE other.run = sides.run AND other.side = sides.side) AS truncated_acknowledged,
               group_concat(measures.name, ' ') FILTER (WHERE is_lower_bound) AS lower_bounds
        FROM sides JOIN runs USING (run) LEFT JOIN measures USING (run, side)
        GROUP BY run, side
        ORDER BY started DESC, run, side;
CREATE VIEW "conflict_report" AS 
        SELECT datetime(started_unix_ns / 1000000000, 'unixepoch') AS started,
               runs.name AS scenario, runs.seed, runs.verdict, side, backend,
               sides.verdict AS side_verdict, max(value) FILTER (WHERE measures.name = 'acknowledged-writes') AS acknowledged_writes, max(value) FILTER (WHERE measures.name = 'lost-writes') AS lost_writes, max(value) FILTER (WHERE measures.name = 'lost-updates') AS lost_updates, max(value) FILTER (WHERE measures.name = 'unexplained-losses') AS unexplained_losses, max(value) FILTER (WHERE measures.name = 'lww-discarded') AS lww_discarded, max(value) FILTER (WHERE measures.name = 'vanished-writes') AS vanished_writes, max(value) FILTER (WHERE measures.name = 'stale-reads') AS stale_reads, max(value) FILTER (WHERE measures.name = 'fault-stale-reads') AS fault_stale_reads, max(value) FILTER (WHERE measures.name = 'stale-share') AS stale_share, max(value) FILTER (WHERE measures.name = 'stale-age-p50') AS stale_age_p50_ms, max(value) FILTER (WHERE measures.name = 'stale-age-p99') AS stale_age_p99_ms, max(value) FILTER (WHERE measures.name = 'stale-age-max') AS stale_age_max_ms, max(value) FILTER (WHERE measures.name = 'siblings-left') AS siblings_left, max(value) FILTER (WHERE measures.name = 'fault-conflicts') AS fault_conflicts, max(value) FILTER (WHERE measures.name = 'baseline-conflicts') AS baseline_conflicts, max(value) FILTER (WHERE measures.name = 'after-conflicts') AS after_conflicts, max(value) FILTER (WHERE measures.name = 'sibling-sets') AS sibling_sets, max(value) FILTER (WHERE measures.name = 'concurrent-siblings') AS concurrent_siblings, max(value) FILTER (WHERE measures.name = 'blind-siblings') AS blind_siblings, max(value) FILTER (WHERE measures.name = 'most-siblings') AS most_siblings, max(value) FILTER (WHERE measures.name = 'sibling-sets-resolved') AS sibling_sets_resolved, max(value) FILTER (WHERE measures.name = 'concurrent-writes') AS concurrent_writes, max(value) FILTER (WHERE measures.name = 'dropped-versions') AS dropped_versions, max(value) FILTER (WHERE measures.name = 'linearizability-violations') AS linearizability_violations, max(value) FILTER (WHERE measures.name = 'time-travels') AS time_travels, max(value) FILTER (WHERE measures.name = 'causality-violations') AS causality_violations, max(value) FILTER (WHERE measures.name = 'lost-elements') AS lost_elements, max(value) FILTER (WHERE measures.name = 'lost-increments') AS lost_increments, max(value) FILTER (WHERE measures.name = 'duplicated-increments') AS duplicated_increments, max(value) FILTER (WHERE measures.name = 'miscounts') AS miscounts, max(value) FILTER (WHERE measures.name = 'money-left') AS money_left, max(value) FILTER (WHERE measures.name = 'wrong-sums') AS wrong_sums, max(value) FILTER (WHERE measures.name = 'money-at-start') AS money_at_start, max(value) FILTER (WHERE measures.name = 'committed-transfers') AS committed_transfers, max(value) FILTER (WHERE measures.name = 'completed-sums') AS completed_sums, max(value) FILTER (WHERE measures.name = 'half-orders') AS half_orders, max(value) FILTER (WHERE measures.name = 'nobody-on-call') AS nobody_on_call, max(value) FILTER (WHERE measures.name = 'disagreements') AS disagreements, max(value) FILTER (WHERE measures.name = 'isolation-level') AS isolation_level, max(value) FILTER (WHERE measures.name = 'failed-visible') AS failed_visible, max(value) FILTER (WHERE measures.name = 'unknown-visible') AS unknown_visible, max(value) FILTER (WHERE measures.name = 'deletes-undone') AS deletes_undone, max(value) FILTER (WHERE measures.name = 'split-brains') AS split_brains, max(value) FILTER (WHERE measures.name = 'split-brain-lost') AS split_brain_lost, max(value) FILTER (WHERE measures.name = 'dropped-acknowledged') AS dropped_acknowledged, max(value) FILTER (WHERE measures.name = 'lost-or-discarded') AS lost_or_discarded, max(value) FILTER (WHERE measures.name = 'fault-stale-share') AS fault_stale_share, max(value) FILTER (WHERE measures.name = 'wrong-elements') AS wrong_elements, max(value) FILTER (WHERE measures.name = 'resurrected-elements') AS resurrected_elements, generator_bound,
               machine_nodes_waited_share AS nodes_waited_share, run,
               runs.metric_definitions, coalesce(control, 0) AS control, sides.siblings_at_end AS siblings_at_end, sides.sibling_count_max AS sibling_count_max, sides.resolved AS resolved, sides.dropped_by_timestamp AS dropped_by_timestamp, sides.read_repairs AS read_repairs, sides.stale_age_ms_p99 AS stale_age_ms_p99, sides.converged_after_heal_ms AS converged_after_heal_ms,
               group_concat(measures.name, ' ') FILTER (WHERE is_lower_bound) AS lower_bounds
        FROM sides JOIN runs USING (run) LEFT JOIN measures USING (run, side)
        GROUP BY run, side
        ORDER BY started DESC, run, side;
COMMIT;
PRAGMA user_version = 6;
