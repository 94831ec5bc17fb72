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
INSERT INTO "availability" VALUES('20270109T014252Z-small-1','leader','reads',7,0,0,1.0,331467807,310000000,400000000,7,0,0,0,'','[]','read','[]',331467807,0,0);
INSERT INTO "availability" VALUES('20270109T014252Z-small-1','leader','writes',8,0,0,1.0,328609974,310000000,350000000,8,0,0,0,'','[]','write','[]',328609974,0,0);
INSERT INTO "availability" VALUES('20270109T014252Z-small-1','leaderless','reads',7,0,0,1.0,0,NULL,400000000,7,0,0,0,'','[]','read','[]',0,0,0);
INSERT INTO "availability" VALUES('20270109T014252Z-small-1','leaderless','writes',8,0,0,1.0,0,NULL,350000000,8,0,0,0,'','[]','write','[]',0,0,0);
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
INSERT INTO "conflicts_conflicts" VALUES('20270109T014252Z-small-1','leaderless','k0001',481623216,'n1','[{"write_id": "c1:3", "dot": "n1#478b0e7b5852:2", "tombstone": false, "client": "c1", "value": "c1-3............................................................", "node": "n1", "outcome": "ok"}, {"write_id": "c3:4", "dot": "n3#fef7a7fe7fa1:1", "tombstone": false, "client": "c3", "value": "c3-4............................................................", "node": "n3", "outcome": "ok"}, {"write_id": "c2:1", "dot": "n3#fef7a7fe7fa1:2", "tombstone": false, "client": "c2", "value": "c2-1............................................................", "node": "n3", "outcome": "ok"}, {"write_id": "c1:5", "dot": "n1#478b0e7b5852:3", "tombstone": false, "client": "c1", "value": "c1-5............................................................", "node": "n1", "outcome": "ok"}, {"write_id": "c3:5", "dot": "n3#fef7a7fe7fa1:3", "tombstone": false, "client": "c3", "value": "c3-5............................................................", "node": "n3", "outcome": "ok"}]','left as siblings',NULL);
INSERT INTO "conflicts_conflicts" VALUES('20270109T014252Z-small-1','leaderless','k0002',574242749,'n3','[{"write_id": "c3:1", "dot": "n3#fef7a7fe7fa1:1", "tombstone": false, "client": "c3", "value": "c3-1............................................................", "node": "n3", "outcome": "ok"}, {"write_id": "c2:2", "dot": "n3#fef7a7fe7fa1:2", "tombstone": false, "client": "c2", "value": "c2-2............................................................", "node": "n3", "outcome": "ok"}]','left as siblings',NULL);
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
INSERT INTO "conflicts_pairs" VALUES('20270109T014252Z-small-1','leaderless','k0001','c3:4','n3',417215606,418970737,'ok','["c1:1"]','c3','c3-4............................................................','n3#fef7a7fe7fa1:1','c1:3','n1',481376876,483634459,'ok','["c1:1"]','c1','c1-3............................................................','n1#478b0e7b5852:2',62406139,'siblings, left as siblings');
INSERT INTO "conflicts_pairs" VALUES('20270109T014252Z-small-1','leaderless','k0001','c3:4','n3',417215606,418970737,'ok','["c1:1"]','c3','c3-4............................................................','n3#fef7a7fe7fa1:1','c2:1','n3',495539942,497747812,'ok','[]','c2','c2-1............................................................','n3#fef7a7fe7fa1:2',76569205,'siblings, left as siblings');
INSERT INTO "conflicts_pairs" VALUES('20270109T014252Z-small-1','leaderless','k0001','c1:3','n1',481376876,483634459,'ok','["c1:1"]','c1','c1-3............................................................','n1#478b0e7b5852:2','c2:1','n3',495539942,497747812,'ok','[]','c2','c2-1............................................................','n3#fef7a7fe7fa1:2',11905483,'siblings, left as siblings');
INSERT INTO "conflicts_pairs" VALUES('20270109T014252Z-small-1','leaderless','k0002','c3:1','n3',111096389,112912781,'ok','[]','c3','c3-1............................................................','n3#fef7a7fe7fa1:1','c2:2','n3',573602612,575812818,'ok','[]','c2','c2-2............................................................','n3#fef7a7fe7fa1:2',460689831,'siblings, left as siblings');
INSERT INTO "conflicts_pairs" VALUES('20270109T014252Z-small-1','leaderless','k0001','c3:4','n3',417215606,418970737,'ok','["c1:1"]','c3','c3-4............................................................','n3#fef7a7fe7fa1:1','c1:5','n1',754285849,756169677,'ok','["c1:1", "c1:3"]','c1','c1-5............................................................','n1#478b0e7b5852:3',335315112,'siblings, left as siblings');
INSERT INTO "conflicts_pairs" VALUES('20270109T014252Z-small-1','leaderless','k0001','c2:1','n3',495539942,497747812,'ok','[]','c2','c2-1............................................................','n3#fef7a7fe7fa1:2','c1:5','n1',754285849,756169677,'ok','["c1:1", "c1:3"]','c1','c1-5............................................................','n1#478b0e7b5852:3',256538037,'siblings, left as siblings');
INSERT INTO "conflicts_pairs" VALUES('20270109T014252Z-small-1','leaderless','k0001','c2:1','n3',495539942,497747812,'ok','[]','c2','c2-1............................................................','n3#fef7a7fe7fa1:2','c3:5','n3',864961690,866663386,'ok','["c1:1", "c3:4"]','c3','c3-5............................................................','n3#fef7a7fe7fa1:3',367213878,'siblings, left as siblings');
INSERT INTO "conflicts_pairs" VALUES('20270109T014252Z-small-1','leaderless','k0001','c1:5','n1',754285849,756169677,'ok','["c1:1", "c1:3"]','c1','c1-5............................................................','n1#478b0e7b5852:3','c3:5','n3',864961690,866663386,'ok','["c1:1", "c3:4"]','c3','c3-5............................................................','n3#fef7a7fe7fa1:3',108792013,'siblings, left as siblings');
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
INSERT INTO "conflicts_worst_keys" VALUES('20270109T014252Z-small-1','leaderless','k0001',7,1,3,0,0,0,0,0);
INSERT INTO "conflicts_worst_keys" VALUES('20270109T014252Z-small-1','leaderless','k0002',1,1,2,0,0,0,0,0);
CREATE TABLE "expectations" (
   "run" TEXT,
   "place" TEXT,
   "side" TEXT,
   "words" TEXT,
   "verdict" TEXT,
   "observed" TEXT,
   "measure" TEXT
);
INSERT INTO "expectations" VALUES('20270109T014252Z-small-1','expect[1]','leader','durability is valid','valid','valid: 0 of 10 acknowledged writes lost, 0 failed writes became visible, 0 of 0 indefinite writes seen to take effect',NULL);
INSERT INTO "expectations" VALUES('20270109T014252Z-small-1','expect[1]','leaderless','durability is valid','valid','valid: 0 of 10 acknowledged writes lost, 0 failed writes became visible, 0 of 0 indefinite writes seen to take effect',NULL);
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
INSERT INTO "failovers" VALUES('20270109T014252Z-small-1','leader',1,'kill the leader (n2)',328609974,331467807,0,0,4,1,1,0,0,652649573,342649573,0,'[]','n2',1,0,378693868,283037980,512749326,382324802,2,300000000,600000000,50000000,2,1815467,21306132,100000000,0,0,0,'[]',328609974,331467807,'[]',0,0);
INSERT INTO "failovers" VALUES('20270109T014252Z-small-1','leaderless',1,'kill n2 (the leader in the other cluster)',0,0,0,0,0,0,0,NULL,NULL,NULL,NULL,0,'[]',NULL,0,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,0,'[]',0,0,'[]',0,0);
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
INSERT INTO "failovers_steps" VALUES('20270109T014252Z-small-1','leader',1,'detected',609742196,299742196,'n3 started an election after 301 ms of silence','[]');
INSERT INTO "failovers_steps" VALUES('20270109T014252Z-small-1','leader',1,'elected',612707346,302707346,'n3 in term 2','[]');
INSERT INTO "failovers_steps" VALUES('20270109T014252Z-small-1','leader',1,'clients redirected',636951589,326951589,'c2 switched to n3; 3 clients by 0.542 s','[]');
INSERT INTO "failovers_steps" VALUES('20270109T014252Z-small-1','leader',1,'first acknowledged write',638609974,328609974,'c2:1 by n3 in term 2','[]');
INSERT INTO "failovers_steps" VALUES('20270109T014252Z-small-1','leader',1,'back to 95 %',NULL,NULL,'no baseline: the workload ran for less than 0.5 s before the fault','[]');
INSERT INTO "failovers_steps" VALUES('20270109T014252Z-small-1','leaderless',1,'detected',NULL,NULL,'','[]');
INSERT INTO "failovers_steps" VALUES('20270109T014252Z-small-1','leaderless',1,'first acknowledged write',418970737,128970737,'c3:4 by n3 with n1','[]');
INSERT INTO "failovers_steps" VALUES('20270109T014252Z-small-1','leaderless',1,'back to 95 %',NULL,NULL,'no baseline: the workload ran for less than 0.5 s before the fault','[]');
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
);
INSERT INTO "faults" VALUES('20270109T014252Z-small-1','leader',1,'kill','kill the leader (n2)',310000000,310000000,651769964,'["n2"]','[]','["n2 was killed (virtual process 1); 0 commits in flight were lost", "n2 was started again"]',1,NULL,1,0,0,0,0,610000000);
INSERT INTO "faults" VALUES('20270109T014252Z-small-1','leaderless',1,'kill','kill n2 (the leader in the other cluster)',290000000,290000000,631769964,'["n2"]','[]','["n2 was killed (virtual process 1); 0 commits in flight were lost", "n2 was started again"]',1,NULL,1,0,0,0,0,590000000);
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
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leader','linearizability','Linearizable','valid','20 operations on 3 keys fit one order per key',20,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 6}','{}','a violation rate of 1 in 6 would have been detected with 95 % probability','[]',0,1,'{"keys": 0}',1.74703307000072527443e-01,'','',1,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leader','sequential','Sequentially consistent','valid','implied by linearizability',20,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 6}','{}','a violation rate of 1 in 6 would have been detected with 95 % probability','[]',0,0,'{}',1.60480999966239323839e-04,'','',0,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leader','causal','Causally consistent','valid','0 of 10 reads missed a write that they depend on',10,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 6}','{}','a violation rate of 1 in 3 would have been detected with 95 % probability','[]',0,0,'{"lacking": 0}',1.16817299999638635199e-03,'','',0,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leader','read-your-writes','Read your writes','valid','0 of 4 reads violated this guarantee',4,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 6}','{}','a violation rate of 1 in 1 would have been detected with 95 % probability','[]',0,0,'{"broken": 0}',3.41242000104102771729e-04,'','',0,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leader','monotonic-reads','Monotonic reads','unknown','0 of 0 reads violated this guarantee',0,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 6}','{}','','["there was nothing to check"]',0,0,'{"broken": 0}',3.38310001097852364182e-05,'there was nothing to check','',0,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leader','monotonic-writes','Monotonic writes','valid','0 of 5 reads violated this guarantee',5,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 6}','{}','a violation rate of 1 in 1 would have been detected with 95 % probability','[]',0,0,'{"broken": 0}',3.91190001209906768053e-05,'','',0,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leader','writes-follow-reads','Writes follow reads','valid','0 of 2 reads violated this guarantee',2,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 6}','{}','','[]',0,0,'{"broken": 0}',2.6208999997834325768e-05,'','',0,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leader','freshness','Strong reads return the latest write','valid','0 of 10 reads missed an acknowledged write',10,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 6}','{}','a violation rate of 1 in 3 would have been detected with 95 % probability','[]',0,1,'{"missed": 0}',2.61452999893663218244e-04,'','',1,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leader','durability','Durable','valid','0 of 10 acknowledged writes lost, 0 failed writes became visible, 0 of 0 indefinite writes seen to take effect',10,'{"ok": 10, "fail": 0, "unknown": 0}','{"put": 10}',3,'{"1": 6}','{}','a violation rate of 1 in 3 would have been detected with 95 % probability','[]',0,1,'{"acknowledged": 10, "lost": 0, "failed_visible": 0, "unknown": 0, "unknown_took_effect": 0, "resurrected": 0, "from_nowhere": 0, "duplicated": 0}',6.80581000096935895271e-04,'','',1,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leader','convergence','Converged after the faults','valid','3 keys equal on all replicas at the end',3,'{"ok": 10, "fail": 0, "unknown": 0}','{"put": 10}',3,'{"1": 6}','{}','a violation rate of 1 in 1 would have been detected with 95 % probability','[]',0,1,'{}',1.70454609999524109298e-02,'','',1,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leaderless','linearizability','Linearizable','violated','2 of 3 keys did not behave like a single copy: 5 violations among 20 operations',20,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 7}','{}','','[]',5,0,'{"keys": 2}',4.89731870000014168908e-02,'','',0,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leaderless','sequential','Sequentially consistent','violated','5 reads returned a result that is impossible for a register',20,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 7}','{}','','[]',5,0,'{}',9.89364999895769869908e-04,'','',0,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leaderless','causal','Causally consistent','valid','0 of 10 reads missed a write that they depend on',10,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 7}','{}','a violation rate of 1 in 3 would have been detected with 95 % probability','[]',0,0,'{"lacking": 0}',6.43125000124200596474e-04,'','',0,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leaderless','read-your-writes','Read your writes','valid','0 of 4 reads violated this guarantee',4,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 7}','{}','a violation rate of 1 in 1 would have been detected with 95 % probability','[]',0,0,'{"broken": 0}',2.32669000070018228143e-04,'','',0,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leaderless','monotonic-reads','Monotonic reads','unknown','0 of 0 reads violated this guarantee',0,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 7}','{}','','["there was nothing to check"]',0,0,'{"broken": 0}',2.61190000401256838813e-05,'there was nothing to check','',0,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leaderless','monotonic-writes','Monotonic writes','valid','0 of 5 reads violated this guarantee',5,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 7}','{}','a violation rate of 1 in 1 would have been detected with 95 % probability','[]',0,0,'{"broken": 0}',1.82569999651605030521e-05,'','',0,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leaderless','writes-follow-reads','Writes follow reads','valid','0 of 3 reads violated this guarantee',3,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 7}','{}','a violation rate of 1 in 1 would have been detected with 95 % probability','[]',0,0,'{"broken": 0}',1.80170000021462328732e-05,'','',0,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leaderless','freshness','Strong reads return the latest write','valid','0 of 10 reads missed an acknowledged write',10,'{"ok": 20, "fail": 0, "unknown": 0}','{"get": 10, "put": 10}',3,'{"1": 7}','{}','a violation rate of 1 in 3 would have been detected with 95 % probability','[]',0,1,'{"missed": 0}',2.16885000099864555522e-04,'','',1,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leaderless','durability','Durable','valid','0 of 10 acknowledged writes lost, 0 failed writes became visible, 0 of 0 indefinite writes seen to take effect',10,'{"ok": 10, "fail": 0, "unknown": 0}','{"put": 10}',3,'{"1": 7}','{}','a violation rate of 1 in 3 would have been detected with 95 % probability','[]',0,1,'{"acknowledged": 10, "lost": 0, "failed_visible": 0, "unknown": 0, "unknown_took_effect": 0, "resurrected": 0, "from_nowhere": 0, "duplicated": 0}',6.24510300008296326268e-03,'','',1,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leaderless','conflicts','Concurrent writes preserved','valid','0 of 10 acknowledged writes lost before a writer had read them',10,'{"ok": 10, "fail": 0, "unknown": 0}','{"put": 10}',3,'{"1": 7}','{}','a violation rate of 1 in 3 would have been detected with 95 % probability','[]',0,1,'{"vanished": 0}',5.97200000811426434665e-05,'','',1,'',0);
INSERT INTO "findings" VALUES('20270109T014252Z-small-1','leaderless','convergence','Converged after the faults','valid','3 keys equal on all replicas at the end',3,'{"ok": 10, "fail": 0, "unknown": 0}','{"put": 10}',3,'{"1": 7}','{}','a violation rate of 1 in 1 would have been detected with 95 % probability','[]',0,1,'{}',0.000771717999896282,'','',1,'',0);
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
INSERT INTO "findings_witnesses" VALUES('20270109T014252Z-small-1','leaderless','linearizability','c1 got 2 values of k0002 at once from n1 with n2 at 0.573 s: c3:1 (put ''c3-1...'') and c2:2 (put ''c2-2...''). A register holds one value; these are siblings from concurrent writes.','k0002','[1, 9, 12]',662858342,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.484 s n3 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.485 s n1 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.573 s n2 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.574 s n1 repairs n2, which lacked c2:2."]');
INSERT INTO "findings_witnesses" VALUES('20270109T014252Z-small-1','leaderless','linearizability','c2 got 3 values of k0001 at once from n2 with n1 at 0.620 s: c1:3 (put ''c1-3...''), c3:4 (put ''c3-4...'') and c2:1 (put ''c2-1...''). A register holds one value; these are siblings from concurrent writes.','k0001','[6, 7, 8, 13]',709815375,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.392 s n1 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2) and c3:4 (n3#fef7a7fe7fa1:1).", "At 0.392 s n3 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2) and c3:4 (n3#fef7a7fe7fa1:1).", "At 0.406 s n3 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2).", "At 0.406 s n1 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2)."]');
INSERT INTO "findings_witnesses" VALUES('20270109T014252Z-small-1','leaderless','linearizability','c2 got 2 values of k0002 at once from n2 with n1 at 0.647 s: c3:1 (put ''c3-1...'') and c2:2 (put ''c2-2...''). A register holds one value; these are siblings from concurrent writes.','k0002','[1, 9, 14]',737193713,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.484 s n3 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.485 s n1 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.573 s n2 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.574 s n1 repairs n2, which lacked c2:2."]');
INSERT INTO "findings_witnesses" VALUES('20270109T014252Z-small-1','leaderless','linearizability','final-1 got 3 values of k0001 at once from n1 with n3 and n2 at 0.898 s: c1:5 (put ''c1-5...''), c2:1 (put ''c2-1...'') and c3:5 (put ''c3-5...''). A register holds one value; these are siblings from concurrent writes.','k0001','[8, 15, 17, 18]',988137276,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.406 s n3 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2).", "At 0.406 s n1 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2).", "At 0.620 s n2 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2).", "At 0.620 s n2 repairs its own copy, which lacked c1:3, c3:4 and c2:1."]');
INSERT INTO "findings_witnesses" VALUES('20270109T014252Z-small-1','leaderless','linearizability','final-2 got 2 values of k0002 at once from n2 with n1 and n3 at 0.898 s: c3:1 (put ''c3-1...'') and c2:2 (put ''c2-2...''). A register holds one value; these are siblings from concurrent writes.','k0002','[1, 9, 19]',988198843,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.484 s n3 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.485 s n1 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.573 s n2 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.574 s n1 repairs n2, which lacked c2:2."]');
INSERT INTO "findings_witnesses" VALUES('20270109T014252Z-small-1','leaderless','sequential','c1 got 2 values of k0002 at once from n1 with n2 at 0.573 s: c3:1 (put ''c3-1...'') and c2:2 (put ''c2-2...''). A register holds one value; these are siblings from concurrent writes.','k0002','[1, 9, 12]',662858342,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.484 s n3 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.485 s n1 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.573 s n2 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.574 s n1 repairs n2, which lacked c2:2."]');
INSERT INTO "findings_witnesses" VALUES('20270109T014252Z-small-1','leaderless','sequential','c2 got 3 values of k0001 at once from n2 with n1 at 0.620 s: c1:3 (put ''c1-3...''), c3:4 (put ''c3-4...'') and c2:1 (put ''c2-1...''). A register holds one value; these are siblings from concurrent writes.','k0001','[6, 7, 8, 13]',709815375,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.392 s n1 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2) and c3:4 (n3#fef7a7fe7fa1:1).", "At 0.392 s n3 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2) and c3:4 (n3#fef7a7fe7fa1:1).", "At 0.406 s n3 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2).", "At 0.406 s n1 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2)."]');
INSERT INTO "findings_witnesses" VALUES('20270109T014252Z-small-1','leaderless','sequential','c2 got 2 values of k0002 at once from n2 with n1 at 0.647 s: c3:1 (put ''c3-1...'') and c2:2 (put ''c2-2...''). A register holds one value; these are siblings from concurrent writes.','k0002','[1, 9, 14]',737193713,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.484 s n3 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.485 s n1 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.573 s n2 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.574 s n1 repairs n2, which lacked c2:2."]');
INSERT INTO "findings_witnesses" VALUES('20270109T014252Z-small-1','leaderless','sequential','final-1 got 3 values of k0001 at once from n1 with n3 and n2 at 0.898 s: c1:5 (put ''c1-5...''), c2:1 (put ''c2-1...'') and c3:5 (put ''c3-5...''). A register holds one value; these are siblings from concurrent writes.','k0001','[8, 15, 17, 18]',988137276,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.406 s n3 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2).", "At 0.406 s n1 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2).", "At 0.620 s n2 stores concurrent siblings of k0001: c1:3 (n1#478b0e7b5852:2), c3:4 (n3#fef7a7fe7fa1:1) and c2:1 (n3#fef7a7fe7fa1:2).", "At 0.620 s n2 repairs its own copy, which lacked c1:3, c3:4 and c2:1."]');
INSERT INTO "findings_witnesses" VALUES('20270109T014252Z-small-1','leaderless','sequential','final-2 got 2 values of k0002 at once from n2 with n1 and n3 at 0.898 s: c3:1 (put ''c3-1...'') and c2:2 (put ''c2-2...''). A register holds one value; these are siblings from concurrent writes.','k0002','[1, 9, 19]',988198843,'["n2 was killed at 0.200 s and restarted by 0.542 s (fault 1).", "At 0.484 s n3 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.485 s n1 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.573 s n2 stores concurrent siblings of k0002: c3:1 (n3#fef7a7fe7fa1:1) and c2:2 (n3#fef7a7fe7fa1:2).", "At 0.574 s n1 repairs n2, which lacked c2:2."]');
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
INSERT INTO "handoffs" VALUES('20270109T014252Z-small-1','leaderless',631769964,1075229517,443459553,7,1.386883,2.266427,2.266427,2.266427,2.266427,1.56897957142857125134e+00,0,0.0,'[]',1,1.568407,1.568407,1.568407,1.568407,1.568407,1.568407,0,0.0,'[]','n2',4,1222,2,'{}',0,'[]');
CREATE TABLE "ladder_rungs" (
   "run" TEXT,
   "side" TEXT,
   "name" TEXT,
   "title" TEXT,
   "verdict" TEXT
);
INSERT INTO "ladder_rungs" VALUES('20270109T014252Z-small-1','leader','convergence','Convergent','valid');
INSERT INTO "ladder_rungs" VALUES('20270109T014252Z-small-1','leader','sessions','Session guarantees','unknown');
INSERT INTO "ladder_rungs" VALUES('20270109T014252Z-small-1','leader','causal','Causal','valid');
INSERT INTO "ladder_rungs" VALUES('20270109T014252Z-small-1','leader','sequential','Sequential','valid');
INSERT INTO "ladder_rungs" VALUES('20270109T014252Z-small-1','leader','linearizability','Linearizable','valid');
INSERT INTO "ladder_rungs" VALUES('20270109T014252Z-small-1','leaderless','convergence','Convergent','valid');
INSERT INTO "ladder_rungs" VALUES('20270109T014252Z-small-1','leaderless','sessions','Session guarantees','unknown');
INSERT INTO "ladder_rungs" VALUES('20270109T014252Z-small-1','leaderless','causal','Causal','valid');
INSERT INTO "ladder_rungs" VALUES('20270109T014252Z-small-1','leaderless','sequential','Sequential','violated');
INSERT INTO "ladder_rungs" VALUES('20270109T014252Z-small-1','leaderless','linearizability','Linearizable','violated');
CREATE TABLE "leases" (
   "run" TEXT,
   "side" TEXT,
   "node" TEXT,
   "term" INTEGER,
   "start_ns" INTEGER,
   "end_ns" INTEGER,
   "why" TEXT
);
INSERT INTO "leases" VALUES('20270109T014252Z-small-1','leader','n2',1,110224891,310000000,'the node stopped');
INSERT INTO "leases" VALUES('20270109T014252Z-small-1','leader','n3',2,614050517,NULL,'');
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
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','write-outage','longest write outage','ms',328.609974,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','read-outage','longest read outage','ms',331.467807,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','write-outage-resolution','shortest detectable write outage without a failover','ms',350.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','read-outage-resolution','shortest detectable read outage without a failover','ms',400.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','writes-acknowledged','writes acknowledged','share',1.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','reads-acknowledged','reads acknowledged','share',1.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','write-p50','write latency, median','ms',1.668639,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','write-p90','write latency, 90th percentile','ms',217.561085,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','write-p99','write latency, 99th percentile','ms',217.561085,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','write-p999','write latency, 99.9th percentile','ms',217.561085,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','write-max','write latency, maximum','ms',217.561085,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','read-p50','read latency, median','ms',1.276606,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','read-p90','read latency, 90th percentile','ms',330.923561,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','read-p99','read latency, 99th percentile','ms',330.923561,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','read-p999','read latency, 99.9th percentile','ms',330.923561,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','read-max','read latency, maximum','ms',330.923561,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','throughput','throughput','per second',2.14285714285714270479e+01,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','requested-writes','writes requested','count',8.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','requested-reads','reads requested','count',7.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','unserved-writes','writes that failed or timed out','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','unserved-reads','reads that failed or timed out','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','failed-writes','writes that failed','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','failed-operations','requests that definitely failed','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','unknown-operations','requests with unknown outcome','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','writes-refused','writes refused, which never lower their latencies','share',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','reads-refused','reads refused, which never lower their latencies','share',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','write-mean','write latency, mean','ms',66.99616475,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','read-mean','read latency, mean','ms',89.334037,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','write-failure-duration','time in which writes failed','ms',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','slow-writes','successful writes that took over 50 ms','count',3.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','slow-write-duration','time in which writes took over 50 ms','ms',156.387006,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','slow-write-share','percentage of writes that took over 50 ms in that time','share',1.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','slowest-phase-write-p50','write latency in the slowest phase, median','ms',46.500508,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','write-failure-gap','longest gap of failed writes that is no proven outage','ms',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','read-failure-duration','time in which reads failed','ms',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','slow-reads','successful reads that took over 50 ms','count',2.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','slow-read-duration','time in which reads took over 50 ms','ms',359.142112,11,1);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','slow-read-share','percentage of reads that took over 50 ms in that time','share',1.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','slowest-phase-read-p50','read latency in the slowest phase, median','ms',287.962674,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','read-failure-gap','longest gap of failed reads that is no proven outage','ms',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fault-writes-acknowledged','writes acknowledged during the fault','share',1.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fault-reads-acknowledged','reads acknowledged during the fault','share',1.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fault-late-writes','writes blocked during the fault, and answered afterwards','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fault-write-p50','write latency during the fault, median','ms',46.500508,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fault-write-p90','write latency during the fault, p90','ms',217.561085,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fault-write-p99','write latency during the fault, p99','ms',217.561085,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fault-read-p50','read latency during the fault, median','ms',287.962674,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fault-read-p90','read latency during the fault, p90','ms',330.923561,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fault-read-p99','read latency during the fault, p99','ms',330.923561,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','baseline-read-p50','read latency before the fault, median','ms',1.276606,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','baseline-read-p99','read latency before the fault, p99','ms',1.276606,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fault-write-mean','write latency during the fault, mean','ms',8.87978268333333318161e+01,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fault-read-mean','read latency during the fault, mean','ms',309.4431175,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','acknowledged-writes','acknowledged writes, including the warm-up','count',10.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','lost-writes','acknowledged writes lost','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','lww-discarded','writes discarded by last-write-wins','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','stale-reads','stale reads','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fault-stale-reads','stale reads during the fault','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','stale-share','stale reads, percentage of successful reads','share',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','siblings-left','keys with siblings at the end','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fault-conflicts','writes that became siblings during the fault','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','baseline-conflicts','writes that became siblings before the fault','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','after-conflicts','writes that became siblings after the fault','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','sibling-sets','sibling sets created','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','concurrent-siblings','siblings from concurrent writes','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','blind-siblings','siblings from blind writes','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','most-siblings','siblings per key, maximum','count',1.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','sibling-sets-resolved','conflicts resolved by clients','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','concurrent-writes','concurrent acknowledged writes','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','dropped-versions','versions dropped by last-write-wins','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','linearizability-violations','linearizability violations','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','time-travels','monotonic-read violations','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','causality-violations','causal consistency violations','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','failed-visible','failed writes that became visible','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','unknown-visible','writes with unknown outcome that became visible','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','split-brains','split brains (two leaders accepted writes)','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','dropped-acknowledged','acknowledged log entries truncated by the old leader','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','lost-or-discarded','acknowledged writes lost or discarded by last-write-wins','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fault-stale-share','stale reads, percentage of successful reads during the fault','share',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','detected','failure detected after','ms',299.742196,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','elected','new leader elected after','ms',302.707346,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','redirected','clients redirected after','ms',326.951589,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','first-write','first write acknowledged after','ms',328.609974,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','predicted-detection','predicted failure detection time','ms',378.693868,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','failover-write-outage','write outage after the fault','ms',328.609974,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','failover-read-outage','read outage after the fault','ms',331.467807,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','failovers','faults analysed for failover','count',1.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','failover-elections','elections after the fault','count',1.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','elections','elections','count',1.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','unnecessary-elections','unnecessary elections (the leader was healthy)','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','leader-changes','leader changes','count',1.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','terms','new terms','count',1.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','split-votes','split votes','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','pre-votes','pre-vote rounds','count',1.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','leases','leader leases','count',2.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','old-leader-back','old leader rejoined as follower after','ms',342.649573,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','dropped-entries','log entries truncated by the old leader','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','converged','convergence time after the faults','ms',2.570314,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','replication-lag-p50','replication lag, median','ms',3.161783,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','replication-lag-p99','replication lag, 99th percentile','ms',15.730304,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','replication-lag-max','replication lag, maximum','ms',15.730304,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','unreplicated-writes','acknowledged writes that never reached every replica','share',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','compared-keys','keys whose replicas were compared','count',3.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','differing-at-heal','divergent keys when the faults ended','count',3.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','differing-at-end','divergent keys at the end','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','read-repairs','read repairs','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','snapshots','snapshots installed on followers','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','catch-up-time','catch-up time of a restarted or replaced node','ms',2.570314,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','catch-up-missed','data that the node lacked','bytes',207.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','catch-up-sent','data sent for the catch-up','bytes',442.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','catch-up-p99','latency during the catch-up, 99th percentile','ms',330.923561,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','messages','messages between nodes per operation sent','number',7.5,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','message-rate','messages between nodes per second','number',1.20330391444582332385e+02,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','bytes','bytes per operation sent','bytes',261.15,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','cpu','CPU time of all nodes per operation sent','ms',2.04555,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','busiest-node','busiest node''s percentage of CPU time','share',4.52689985578450693193e-01,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fdatasync-p50','fdatasync latency, median','ms',0.531574,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fdatasync-p99','fdatasync latency, 99th percentile','ms',1.159957,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','refused-conflicts','writes given up after a conflict','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','other-write-failures','writes that failed for another reason or timed out','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fault-failed-or-slow','requests that failed or took over 50 ms during the fault','share',0.625,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fault-failed','requests not served during the fault','share',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fault-slow','requests served during the fault that took over 50 ms','share',0.625,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','baseline-failed-or-slow','requests that failed or took over 50 ms before the fault','share',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','after-failed-or-slow','requests that failed or took over 50 ms after the fault','share',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fault-client-downtime','disruption per client during the fault','ms',213.606227,11,1);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leader','fault-lasting-failed-or-slow','requests that failed or took over 50 ms during the fault, second half','share',0.4,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','write-outage','longest write outage','ms',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','read-outage','longest read outage','ms',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','write-outage-resolution','shortest detectable write outage without a failover','ms',350.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','read-outage-resolution','shortest detectable read outage without a failover','ms',400.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','writes-acknowledged','writes acknowledged','share',1.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','reads-acknowledged','reads acknowledged','share',1.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','write-p50','write latency, median','ms',2.001851,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','write-p90','write latency, 90th percentile','ms',2.266427,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','write-p99','write latency, 99th percentile','ms',2.266427,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','write-p999','write latency, 99.9th percentile','ms',2.266427,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','write-max','write latency, maximum','ms',2.266427,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','read-p50','read latency, median','ms',1.377587,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','read-p90','read latency, 90th percentile','ms',1.568407,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','read-p99','read latency, 99th percentile','ms',1.568407,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','read-p999','read latency, 99.9th percentile','ms',1.568407,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','read-max','read latency, maximum','ms',1.568407,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','throughput','throughput','per second',2.14285714285714270479e+01,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','requested-writes','writes requested','count',8.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','requested-reads','reads requested','count',7.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','unserved-writes','writes that failed or timed out','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','unserved-reads','reads that failed or timed out','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','failed-writes','writes that failed','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','failed-operations','requests that definitely failed','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','unknown-operations','requests with unknown outcome','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','writes-refused','writes refused, which never lower their latencies','share',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','reads-refused','reads refused, which never lower their latencies','share',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','write-mean','write latency, mean','ms',2.035574,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','read-mean','read latency, mean','ms',1.35441757142857133189e+00,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','write-failure-duration','time in which writes failed','ms',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','slow-writes','successful writes that took over 50 ms','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','slow-write-duration','time in which writes took over 50 ms','ms',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','slowest-phase-write-p50','write latency in the slowest phase, median','ms',2.20787,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','write-failure-gap','longest gap of failed writes that is no proven outage','ms',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','read-failure-duration','time in which reads failed','ms',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','slow-reads','successful reads that took over 50 ms','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','slow-read-duration','time in which reads took over 50 ms','ms',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','slowest-phase-read-p50','read latency in the slowest phase, median','ms',1.376778,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','read-failure-gap','longest gap of failed reads that is no proven outage','ms',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fault-writes-acknowledged','writes acknowledged during the fault','share',1.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fault-reads-acknowledged','reads acknowledged during the fault','share',1.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fault-late-writes','writes blocked during the fault, and answered afterwards','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fault-write-p50','write latency during the fault, median','ms',2.20787,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fault-write-p90','write latency during the fault, p90','ms',2.266427,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fault-write-p99','write latency during the fault, p99','ms',2.266427,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fault-read-p50','read latency during the fault, median','ms',1.376778,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fault-read-p90','read latency during the fault, p90','ms',1.404832,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fault-read-p99','read latency during the fault, p99','ms',1.404832,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','baseline-read-p50','read latency before the fault, median','ms',1.568407,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','baseline-read-p99','read latency before the fault, p99','ms',1.568407,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fault-write-mean','write latency during the fault, mean','ms',2.11651133333333341113e+00,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fault-read-mean','read latency during the fault, mean','ms',1.390805,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','acknowledged-writes','acknowledged writes, including the warm-up','count',10.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','lost-writes','acknowledged writes lost','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','lww-discarded','writes discarded by last-write-wins','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','vanished-writes','acknowledged writes lost before a writer had read them','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','stale-reads','stale reads','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fault-stale-reads','stale reads during the fault','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','stale-share','stale reads, percentage of successful reads','share',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','siblings-left','keys with siblings at the end','count',2.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fault-conflicts','writes that became siblings during the fault','count',3.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','baseline-conflicts','writes that became siblings before the fault','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','after-conflicts','writes that became siblings after the fault','count',2.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','sibling-sets','sibling sets created','count',2.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','concurrent-siblings','siblings from concurrent writes','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','blind-siblings','siblings from blind writes','count',5.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','most-siblings','siblings per key, maximum','count',3.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','sibling-sets-resolved','conflicts resolved by clients','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','concurrent-writes','concurrent acknowledged writes','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','dropped-versions','versions dropped by last-write-wins','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','linearizability-violations','linearizability violations','count',5.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','time-travels','monotonic-read violations','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','causality-violations','causal consistency violations','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','failed-visible','failed writes that became visible','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','unknown-visible','writes with unknown outcome that became visible','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','split-brains','split brains (two leaders accepted writes)','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','lost-or-discarded','acknowledged writes lost or discarded by last-write-wins','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fault-stale-share','stale reads, percentage of successful reads during the fault','share',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','first-write','first write acknowledged after','ms',128.970737,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','failover-write-outage','write outage after the fault','ms',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','failover-read-outage','read outage after the fault','ms',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','failovers','faults analysed for failover','count',1.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','failover-elections','elections after the fault','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','leases','leader leases','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','converged','convergence time after the faults','ms',199.14851,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','replication-lag-p50','replication lag, median','ms',198.990844,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','replication-lag-p99','replication lag, 99th percentile','ms',291.447529,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','replication-lag-max','replication lag, maximum','ms',291.447529,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','unreplicated-writes','acknowledged writes that never reached every replica','share',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','compared-keys','keys whose replicas were compared','count',3.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','differing-at-heal','divergent keys when the faults ended','count',3.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','differing-at-end','divergent keys at the end','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','read-repairs','read repairs','count',3.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','hints-stored','hints stored','count',4.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','hints-delivered','hints delivered','count',4.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','hints-expired','hints expired','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','handoff-time','longest hinted handoff','ms',443.459553,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','handoff-p90','latency during hinted handoff, 90th percentile','ms',2.266427,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','handoff-p99','latency during hinted handoff, 99th percentile','ms',2.266427,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','handoff-max','latency during hinted handoff, maximum','ms',2.266427,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','hints-refused','hints refused for an unavailable node','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','merkle-keys','keys repaired by anti-entropy (Merkle trees)','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','snapshots','snapshots installed on followers','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','catch-up-time','catch-up time of a restarted or replaced node','ms',199.14851,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','catch-up-missed','data that the node lacked','bytes',207.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','catch-up-sent','data sent for the catch-up','bytes',376.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','catch-up-p99','latency during the catch-up, 99th percentile','ms',2.266427,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','taken-for-dead','times a node was declared dead','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','messages','messages between nodes per operation sent','number',7.7,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','message-rate','messages between nodes per second','number',1.39216928318525276606e+02,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','bytes','bytes per operation sent','bytes',623.55,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','cpu','CPU time of all nodes per operation sent','ms',2.23545,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','busiest-node','busiest node''s percentage of CPU time','share',3.72631908564271197015e-01,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fdatasync-p50','fdatasync latency, median','ms',0.530322,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fdatasync-p99','fdatasync latency, 99th percentile','ms',1.159957,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','refused-conflicts','writes given up after a conflict','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','other-write-failures','writes that failed for another reason or timed out','count',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fault-failed-or-slow','requests that failed or took over 50 ms during the fault','share',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fault-failed','requests not served during the fault','share',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fault-slow','requests served during the fault that took over 50 ms','share',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','baseline-failed-or-slow','requests that failed or took over 50 ms before the fault','share',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','after-failed-or-slow','requests that failed or took over 50 ms after the fault','share',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fault-client-downtime','disruption per client during the fault','ms',0.0,11,0);
INSERT INTO "measures" VALUES('20270109T014252Z-small-1','leaderless','fault-lasting-failed-or-slow','requests that failed or took over 50 ms during the fault, second half','share',0.0,11,0);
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
INSERT INTO "runs" VALUES('20270109T014252Z-small-1','small','Small','Does a run of an earlier release still open?',1,1799458972983911230,'{"replication": "0.12.0", "commit": "a8a04d622066", "python": "3.11.7", "grpcio": "1.76.0", "platform": "Linux-6.18.44-fc-v5725-x86_64-with-glibc2.36"}','valid','replication simulate small.toml --seed 1','runs/20270109T014252Z-small-1','Failed writes: Raft 0 of 8, Dynamo 0 of 8. Failed reads: Raft 0 of 7, Dynamo 0 of 7. Slow writes: Raft 3 of 8, Dynamo 0 of 8. Longest write outage: Raft 329 ms, Dynamo none. Acknowledged writes lost: Raft 0, Dynamo 0.','','','[]',11,1,'3 nodes, 30 operations/s, 50 % writes, 3 keys, timeout 1 s');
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
   "guarantees_updates_conditions" TEXT,
   "guarantees_updates_reasons" TEXT,
   "guarantees_freshness_conditions" TEXT,
   "guarantees_freshness_reasons" TEXT,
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
);
INSERT INTO "sides" VALUES('20270109T014252Z-small-1','leader','raft','Raft','Reads and writes are linearizable, and an acknowledged write survives the loss of any minority of the nodes.',1,1,'["n1", "n2", "n3"]',110000000,210000000,910000000,910000000,1126561647,'valid',7,1.276606,330.923561,330.923561,330.923561,330.923561,89.334037,0,0.0,'[]',8,1.668639,217.561085,217.561085,217.561085,217.561085,66.99616475,0,0.0,'[]',0,0,0,0,0,0,1,0,0,0,0,NULL,NULL,NULL,0,0,NULL,0,'{}','{}','{}','{}',0,0,'{}','[]',651769964,654340278,2570314,3,3,'[]','[]',NULL,'["enough-disks"]','[]','[]','["unconditional-puts"]','[]','[]',50000000,0,'[]',1,0,1,0,1,1,651769964,654340278,2570314,1,330.923561,330.923561,330.923561,330.923561,330.923561,330.923561,0,0.0,'[]',1,1.276606,1.276606,1.276606,1.276606,1.276606,1.276606,0,0.0,'[]','n2','[[651769964, 3], [654340278, 2], [654340278, 1], [654340278, 0]]',207,442,'{"log": 442, "snapshot": 0, "hints": 0, "merkle": 0, "streaming": 0}','log','',0,'[]',0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,7,0,0.0,NULL,NULL,NULL,NULL,'[]',8,3.161783,15.730304,15.730304,0.0,'[]','Linearizable',NULL,'',2.14285714285714270479e+01,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'{"ok": 15, "fail": 0, "unknown": 0, "given_up": 0}',7.5,1.20330391444582332385e+02,261.15,NULL,2045.55,4.52689985578450693193e-01,'','{}',0,0,0.531574,1.159957,NULL,0,17,17,0,0,0.0,0,3,0,3,216046598,NULL,NULL,NULL,NULL,'',NULL,'[]',0,0.0,NULL,1,0,'[]','{"heartbeat_ns": 50000000, "election_timeout_min_ns": 300000000, "election_timeout_max_ns": 600000000, "pre_vote": true, "check_quorum": true, "default_read": "linearizable", "clock_drift_max": 0.1, "follower_reads": false, "priority": "", "append_entries_max": 1024, "append_bytes_max": 1048576, "inflight_appends_max": 16, "inflight_bytes_max": 8388608, "uncommitted_entries_max": 65536, "uncommitted_bytes_max": 67108864, "snapshot_entries": 10000, "snapshot_bytes": 16777216, "snapshot_chunk_bytes": 65536, "snapshot_trailing_entries": 5000, "sessions": true, "session_timeout_ns": 3600000000000, "sessions_max": 100000, "isolated_reads": true, "leader_reads": false, "announce_commits": false, "wait_for_all": false, "elect_on_disconnect": false}','election timeout 300-600 ms','{"Multi-key operations": "separate requests", "Requested consistency": "default", "Retries of a write with unknown outcome": "0", "Requests refused for lack of a leader or quorum": "retried until the timeout"}','[]',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'',0,0,0,'');
INSERT INTO "sides" VALUES('20270109T014252Z-small-1','leaderless','dynamo','Dynamo','A read sees every write acknowledged before it or a successor (R=2 + W=2 > N=3), but a failed or unfinished write may appear and then disappear; concurrent writes are kept as siblings, so no acknowledged write is lost as long as fewer than W=2 disks are lost.',1,1,'["n1", "n2", "n3"]',90000000,190000000,890000000,890000000,986663386,'valid',7,1.377587,1.568407,1.568407,1.568407,1.568407,1.35441757142857133189e+00,0,0.0,'[]',8,2.001851,2.266427,2.266427,2.266427,2.266427,2.035574,0,0.0,'[]',0,0,2,0,5,2,3,0,0,3,0,NULL,NULL,NULL,0,0,0,8,'{"left as siblings": 2}','{}','{}','{}',0,0,'{"stand_ins_asked": 0, "digest_reads": 0, "digest_mismatches": 0, "read_bytes": 3385, "hedged_reads": 0, "hedges_won": 0, "blocking_repairs": 0, "read_repairs_sent": 2, "read_repairs_shed": 0, "hints_stored": 4, "hints_delivered": 4, "hints_expired": 0, "hints_refused": 0, "hint_bytes": 1222, "tombstones_purged": 0, "deletes_undone": 0, "merkle_exchanges": 1, "merkle_ranges_compared": 64, "merkle_ranges_differing": 0, "merkle_keys_differing": 0, "merkle_keys_synced": 0, "merkle_bytes_sent": 606, "merkle_bytes_differing": 0, "false_suspicions": 0, "stale_rings_refused": 0, "transfer_keys": 0, "transfer_bytes": 0, "ballots_lost": 0, "proposals_recovered": 0, "taken_for_dead": 0, "versions_healed": 5}','[]',631769964,830918474,199148510,3,3,'[]','[]',NULL,'["enough-disks"]','[]','["merged-siblings"]','[]','[]','[]',50000000,0,'[]',NULL,NULL,NULL,NULL,NULL,NULL,631769964,830918474,199148510,6,1.377587,2.266427,2.266427,2.266427,2.266427,1.54686016666666681373e+00,0,0.0,'[]',1,1.568407,1.568407,1.568407,1.568407,1.568407,1.568407,0,0.0,'[]','n2','[[631769964, 3], [663564716, 2], [710418266, 1], [830918474, 0]]',207,376,'{"log": 0, "snapshot": 0, "hints": 0, "merkle": 0, "streaming": 0, "read repair": 376}','read repair','',0,'[]',0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,7,0,0.0,NULL,NULL,NULL,NULL,'[]',8,198.990844,291.447529,291.447529,0.0,'[]','Causal','Sequential','c1 got 2 values of k0002 at once from n1 with n2 at 0.573 s: c3:1 (put ''c3-1...'') and c2:2 (put ''c2-2...''). A register holds one value; these are siblings from concurrent writes.',2.14285714285714270479e+01,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'{"ok": 15, "fail": 0, "unknown": 0, "given_up": 0}',7.7,1.39216928318525276606e+02,623.55,NULL,2235.45,3.72631908564271197015e-01,'','{}',0,0,0.530322,1.159957,NULL,0,17,17,0,0,0.0,0,3,0,0,0,NULL,NULL,NULL,NULL,'',NULL,'[]',0,0.0,NULL,1,0,'[]','{"n": 3, "r": 2, "w": 2, "pr": 0, "pw": 0, "quorum": "strict", "count_vnodes": false, "spread_replicas": false, "per_region": false, "region_members": "", "partitions": 64, "versions": "dvv", "read_repair": "async", "repairs_max": 1000, "read_fanout": "all", "nearest_reads": false, "dynamic_snitch": true, "reads_versions_first": false, "hedge_after_ns": null, "hedge_percentile": null, "heartbeat_ns": 100000000, "suspect_after_ns": 500000000, "detector": "silence", "notices_closed": false, "phi_threshold": 8.0, "probe_ns": 200000000, "probe_timeout_ns": 100000000, "indirect_probes": 3, "suspicion_multiplier": 4, "local_health": true, "gossip_ns": 40000000, "push_pull_ns": 6000000000, "read_timeout_ns": 500000000, "write_timeout_ns": 500000000, "retransmit_ns": 50000000, "compare_and_set": "paxos", "lightweight_transactions": false, "ring_changes": "joint", "transfer_bytes_per_s": 8388608, "anti_entropy_ns": 2000000000, "anti_entropy_bytes_per_s": 1048576, "hints": "durable", "hint_flush_ns": 10000000000, "hint_delay_min_ns": 0, "hint_delay_max_ns": 0, "hint_window_ns": 10800000000000, "hint_expiry_ns": 86400000000000, "hints_max": 100000, "hint_bytes_per_s": 1048576, "pending_max": 10000, "purge": "never", "tombstone_grace_ns": 864000000000000, "resolve": "siblings", "siblings_warn": 25, "siblings_max": 100}','N=3 R=2 W=2, strict, siblings','{"Multi-key operations": "separate requests", "Requested consistency": "default", "Retries of a write with unknown outcome": "0"}','[]',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,'',0,0,0,'');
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
   "r" INTEGER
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
   "keys_read" INTEGER
);
INSERT INTO "windows" VALUES('20270109T014252Z-small-1','leader','before',0,'before','all clients',100000000,1,1,0,0,0,1.0,1,1.276606,1.276606,1.276606,1.276606,1.276606,1.276606,0,0.0,'[]',0,0,0,0,0,0,0,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,'[]',0,0,0,0,1,0,0.0,0,0.0,0.0,'[]',0.0,0.0,1);
INSERT INTO "windows" VALUES('20270109T014252Z-small-1','leader','during',0,'during','all clients',341769964,2,2,0,0,0,1.0,2,287.962674,330.923561,330.923561,330.923561,330.923561,309.4431175,0,0.0,'[]',0,0,6,6,0,0,0,1.0,6,46.500508,217.561085,217.561085,217.561085,217.561085,8.87978268333333318161e+01,0,0.0,'[]',0,0,0,0,8,5,0.625,213606227,0.4,0.0,'["client_downtime_ns"]',0.0,0.625,2);
INSERT INTO "windows" VALUES('20270109T014252Z-small-1','leader','after',0,'after','all clients',258230036,4,4,0,0,0,1.0,4,1.165206,1.602283,1.602283,1.602283,1.602283,1.2938545,0,0.0,'[]',0,0,2,2,0,0,0,1.0,2,1.5824,1.599957,1.599957,1.599957,1.599957,1.5911785,0,0.0,'[]',0,0,0,0,6,0,0.0,0,0.0,0.0,'[]',0.0,0.0,4);
INSERT INTO "windows" VALUES('20270109T014252Z-small-1','leader','before fault 1',1,'before','all clients',100000000,1,1,0,0,0,1.0,1,1.276606,1.276606,1.276606,1.276606,1.276606,1.276606,0,0.0,'[]',0,0,0,0,0,0,0,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,'[]',0,0,0,0,1,0,0.0,0,0.0,0.0,'[]',0.0,0.0,1);
INSERT INTO "windows" VALUES('20270109T014252Z-small-1','leader','during fault 1',1,'during','all clients',341769964,2,2,0,0,0,1.0,2,287.962674,330.923561,330.923561,330.923561,330.923561,309.4431175,0,0.0,'[]',0,0,6,6,0,0,0,1.0,6,46.500508,217.561085,217.561085,217.561085,217.561085,8.87978268333333318161e+01,0,0.0,'[]',0,0,0,0,8,5,0.625,213606227,0.4,0.0,'["client_downtime_ns"]',0.0,0.625,2);
INSERT INTO "windows" VALUES('20270109T014252Z-small-1','leader','after fault 1',1,'after','all clients',258230036,4,4,0,0,0,1.0,4,1.165206,1.602283,1.602283,1.602283,1.602283,1.2938545,0,0.0,'[]',0,0,2,2,0,0,0,1.0,2,1.5824,1.599957,1.599957,1.599957,1.599957,1.5911785,0,0.0,'[]',0,0,0,0,6,0,0.0,0,0.0,0.0,'[]',0.0,0.0,4);
INSERT INTO "windows" VALUES('20270109T014252Z-small-1','leaderless','before',0,'before','all clients',100000000,1,1,0,0,0,1.0,1,1.568407,1.568407,1.568407,1.568407,1.568407,1.568407,0,0.0,'[]',0,0,0,0,0,0,0,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,'[]',0,0,0,0,1,0,0.0,0,0.0,0.0,'[]',0.0,0.0,1);
INSERT INTO "windows" VALUES('20270109T014252Z-small-1','leaderless','during',0,'during','all clients',341769964,2,2,0,0,0,1.0,2,1.376778,1.404832,1.404832,1.404832,1.404832,1.390805,0,0.0,'[]',0,0,6,6,0,0,0,1.0,6,2.20787,2.266427,2.266427,2.266427,2.266427,2.11651133333333341113e+00,0,0.0,'[]',0,0,0,3,8,0,0.0,0,0.0,0.0,'[]',0.0,0.0,2);
INSERT INTO "windows" VALUES('20270109T014252Z-small-1','leaderless','after',0,'after','all clients',258230036,4,4,0,0,0,1.0,4,1.226193,1.386883,1.386883,1.386883,1.386883,1.2827265,0,0.0,'[]',0,0,2,2,0,0,0,1.0,2,1.701696,1.883828,1.883828,1.883828,1.883828,1.792762,0,0.0,'[]',0,0,0,2,6,0,0.0,0,0.0,0.0,'[]',0.0,0.0,4);
INSERT INTO "windows" VALUES('20270109T014252Z-small-1','leaderless','before fault 1',1,'before','all clients',100000000,1,1,0,0,0,1.0,1,1.568407,1.568407,1.568407,1.568407,1.568407,1.568407,0,0.0,'[]',0,0,0,0,0,0,0,NULL,0,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,'[]',0,0,0,0,1,0,0.0,0,0.0,0.0,'[]',0.0,0.0,1);
INSERT INTO "windows" VALUES('20270109T014252Z-small-1','leaderless','during fault 1',1,'during','all clients',341769964,2,2,0,0,0,1.0,2,1.376778,1.404832,1.404832,1.404832,1.404832,1.390805,0,0.0,'[]',0,0,6,6,0,0,0,1.0,6,2.20787,2.266427,2.266427,2.266427,2.266427,2.11651133333333341113e+00,0,0.0,'[]',0,0,0,3,8,0,0.0,0,0.0,0.0,'[]',0.0,0.0,2);
INSERT INTO "windows" VALUES('20270109T014252Z-small-1','leaderless','after fault 1',1,'after','all clients',258230036,4,4,0,0,0,1.0,4,1.226193,1.386883,1.386883,1.386883,1.386883,1.2827265,0,0.0,'[]',0,0,2,2,0,0,0,1.0,2,1.701696,1.883828,1.883828,1.883828,1.883828,1.792762,0,0.0,'[]',0,0,0,2,6,0,0.0,0,0.0,0.0,'[]',0.0,0.0,4);
CREATE VIEW "comparison" AS 
        SELECT datetime(started_unix_ns / 1000000000, 'unixepoch') AS started,
               runs.name AS scenario, runs.seed, runs.verdict, side, backend,
               sides.verdict AS side_verdict, max(CASE WHEN measures.name = 'write-outage' THEN value END) AS write_outage_ms, max(CASE WHEN measures.name = 'read-outage' THEN value END) AS read_outage_ms, max(CASE WHEN measures.name = 'writes-acknowledged' THEN value END) AS writes_acknowledged, max(CASE WHEN measures.name = 'reads-acknowledged' THEN value END) AS reads_acknowledged, max(CASE WHEN measures.name = 'write-p50' THEN value END) AS write_p50_ms, max(CASE WHEN measures.name = 'write-p50-by-region' THEN value END) AS write_p50_by_region_ms, max(CASE WHEN measures.name = 'write-p99' THEN value END) AS write_p99_ms, max(CASE WHEN measures.name = 'read-p50' THEN value END) AS read_p50_ms, max(CASE WHEN measures.name = 'read-p50-by-region' THEN value END) AS read_p50_by_region_ms, max(CASE WHEN measures.name = 'read-p99' THEN value END) AS read_p99_ms, max(CASE WHEN measures.name = 'fault-writes-acknowledged' THEN value END) AS fault_writes_acknowledged, max(CASE WHEN measures.name = 'fault-reads-acknowledged' THEN value END) AS fault_reads_acknowledged, max(CASE WHEN measures.name = 'fault-write-p50' THEN value END) AS fault_write_p50_ms, max(CASE WHEN measures.name = 'fault-write-p99' THEN value END) AS fault_write_p99_ms, max(CASE WHEN measures.name = 'fault-read-p50' THEN value END) AS fault_read_p50_ms, max(CASE WHEN measures.name = 'fault-read-p99' THEN value END) AS fault_read_p99_ms, max(CASE WHEN measures.name = 'lost-writes' THEN value END) AS lost_writes, max(CASE WHEN measures.name = 'lost-updates' THEN value END) AS lost_updates, max(CASE WHEN measures.name = 'lww-discarded' THEN value END) AS lww_discarded, max(CASE WHEN measures.name = 'stale-reads' THEN value END) AS stale_reads, max(CASE WHEN measures.name = 'siblings-left' THEN value END) AS siblings_left, max(CASE WHEN measures.name = 'lost-increments' THEN value END) AS lost_increments, max(CASE WHEN measures.name = 'fast-path' THEN value END) AS fast_path, max(CASE WHEN measures.name = 'recovery-wait' THEN value END) AS recovery_wait_ms, max(CASE WHEN measures.name = 'converged' THEN value END) AS converged_ms, max(CASE WHEN measures.name = 'messages' THEN value END) AS messages, max(CASE WHEN measures.name = 'message-rate' THEN value END) AS message_rate, max(CASE WHEN measures.name = 'bytes' THEN value END) AS bytes, max(CASE WHEN measures.name = 'region-bytes' THEN value END) AS region_bytes, max(CASE WHEN measures.name = 'cpu' THEN value END) AS cpu_ms, max(CASE WHEN measures.name = 'busiest-node' THEN value END) AS busiest_node, max(CASE WHEN measures.name = 'fdatasync-p50' THEN value END) AS fdatasync_p50_ms, max(CASE WHEN measures.name = 'fdatasync-p99' THEN value END) AS fdatasync_p99_ms, max(CASE WHEN measures.name = 'fault-failed-or-slow' THEN value END) AS fault_failed_or_slow, generator_bound,
               machine_nodes_waited_share AS nodes_waited_share, run,
               runs.metric_definitions, coalesce(control, 0) AS control,
               group_concat(CASE WHEN is_lower_bound THEN measures.name END, ' ') AS lower_bounds,
               suite_runs.experiment AS experiment, suite_runs.variant AS variant, suite_runs.case_label AS case_label, suite_runs.node_count AS node_count, suite_runs.n AS n, suite_runs.w AS w, suite_runs.r AS r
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
               suite_runs.experiment AS experiment, suite_runs.variant AS variant, suite_runs.case_label AS case_label, suite_runs.node_count AS node_count, suite_runs.n AS n, suite_runs.w AS w, suite_runs.r AS r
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
               suite_runs.experiment AS experiment, suite_runs.variant AS variant, suite_runs.case_label AS case_label, suite_runs.node_count AS node_count, suite_runs.n AS n, suite_runs.w AS w, suite_runs.r AS r
        FROM sides JOIN runs USING (run) LEFT JOIN measures USING (run, side) LEFT JOIN suite_runs USING (run)
        GROUP BY run, side
        ORDER BY started DESC, run, side;
COMMIT;
PRAGMA user_version = 7;
