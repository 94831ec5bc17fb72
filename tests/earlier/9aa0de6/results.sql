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
   "unavailable_buckets" INTEGER
);
INSERT INTO "availability" VALUES('20261226T010354Z-small-3','leader','reads',11,0,0,1.0,264937822,465017393,0);
INSERT INTO "availability" VALUES('20261226T010354Z-small-3','leader','writes',15,0,0,1.0,314509656,408790163,0);
INSERT INTO "availability" VALUES('20261226T010354Z-small-3','leaderless','reads',11,0,0,1.0,2600388,460380991,0);
INSERT INTO "availability" VALUES('20261226T010354Z-small-3','leaderless','writes',15,0,0,1.0,2695542,229470387,0);
CREATE TABLE "conflicts_appeared" (
   "run" TEXT,
   "side" TEXT,
   "write_id" TEXT,
   "key" TEXT,
   "outcome" TEXT,
   "error" TEXT,
   "told_ns" INTEGER,
   "seen_ns" INTEGER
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
INSERT INTO "conflicts_conflicts" VALUES('20261226T010354Z-small-3','leaderless','k0002',230941054,'n1','[{"write_id": "c1:4", "dot": "n1#ebe368b5475a:1", "tombstone": false, "client": "c1", "value": "c1-4............................................................", "node": "n1", "outcome": "ok"}, {"write_id": "c2:1", "dot": "n2#062e0fda4431:1", "tombstone": false, "client": "c2", "value": "c2-1............................................................", "node": "n2", "outcome": "ok"}, {"write_id": "c2:3", "dot": "n2#062e0fda4431:2", "tombstone": false, "client": "c2", "value": "c2-3............................................................", "node": "n2", "outcome": "ok"}]','resolved by c2:6',594683648);
INSERT INTO "conflicts_conflicts" VALUES('20261226T010354Z-small-3','leaderless','k0002',649050321,'n2','[{"write_id": "c2:7", "dot": "n2#062e0fda4431:4", "tombstone": false, "client": "c2", "value": "c2-7............................................................", "node": "n2", "outcome": "ok"}, {"write_id": "c1:10", "dot": "n2#062e0fda4431:5", "tombstone": false, "client": "c1", "value": "c1-10...........................................................", "node": "n2", "outcome": "ok"}, {"write_id": "c1:12", "dot": "n2#062e0fda4431:6", "tombstone": false, "client": "c1", "value": "c1-12...........................................................", "node": "n2", "outcome": "ok"}]','left as siblings',NULL);
INSERT INTO "conflicts_conflicts" VALUES('20261226T010354Z-small-3','leaderless','k0003',682562186,'n2','[{"write_id": "c1:5", "dot": "n2#062e0fda4431:1", "tombstone": false, "client": "c1", "value": "c1-5............................................................", "node": "n2", "outcome": "ok"}, {"write_id": "c2:9", "dot": "n2#062e0fda4431:2", "tombstone": false, "client": "c2", "value": "c2-9............................................................", "node": "n2", "outcome": "ok"}]','resolved by c1:14',856181745);
INSERT INTO "conflicts_conflicts" VALUES('20261226T010354Z-small-3','leaderless','k0001',852155500,'n2','[{"write_id": "c1:13", "dot": "n2#062e0fda4431:1", "tombstone": false, "client": "c1", "value": "c1-13...........................................................", "node": "n2", "outcome": "ok"}, {"write_id": "c3:6", "dot": "n3#c3aa856e8798:5", "tombstone": false, "client": "c3", "value": "c3-6............................................................", "node": "n3", "outcome": "ok"}]','left as siblings',NULL);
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
   "second_write_id" TEXT,
   "second_node" TEXT,
   "second_begun_ns" INTEGER,
   "second_ended_ns" INTEGER,
   "second_outcome" TEXT,
   "second_context" TEXT,
   "apart_ns" INTEGER,
   "became" TEXT
);
INSERT INTO "conflicts_pairs" VALUES('20261226T010354Z-small-3','leader','k0002','c2:1','n1',329470387,331651689,'ok','[]','c1:4','n1',330659609,332647118,'ok','[]',NULL,'one order: one replaced the other');
INSERT INTO "conflicts_pairs" VALUES('20261226T010354Z-small-3','leaderless','k0002','c2:1','n2',229470387,232241401,'ok','[]','c1:4','n1',230659609,232165929,'ok','[]',NULL,'siblings, resolved by c2:6');
INSERT INTO "conflicts_pairs" VALUES('20261226T010354Z-small-3','leaderless','k0002','c1:4','n1',230659609,232165929,'ok','[]','c2:3','n2',460331883,461876905,'ok','["c2:1"]',228165954,'siblings, resolved by c2:6');
INSERT INTO "conflicts_pairs" VALUES('20261226T010354Z-small-3','leaderless','k0002','c2:7','n2',605724858,608268298,'ok','["c1:4", "c2:3", "c2:6"]','c1:10','n2',648338426,650397089,'ok','["c1:4"]',40070128,'siblings, left as siblings');
INSERT INTO "conflicts_pairs" VALUES('20261226T010354Z-small-3','leaderless','k0003','c1:5','n2',308790163,310969025,'ok','["c1:1"]','c2:9','n2',682324326,684305832,'ok','[]',371355301,'siblings, resolved by c1:14');
INSERT INTO "conflicts_pairs" VALUES('20261226T010354Z-small-3','leaderless','k0002','c2:7','n2',605724858,608268298,'ok','["c1:4", "c2:3", "c2:6"]','c1:12','n2',847184476,849259277,'ok','["c1:4", "c1:10"]',238916178,'siblings, left as siblings');
INSERT INTO "conflicts_pairs" VALUES('20261226T010354Z-small-3','leaderless','k0001','c3:6','n3',638083746,639868041,'ok','["c3:1", "c3:3", "c3:4", "c3:5"]','c1:13','n2',851531753,853725840,'ok','["c3:3"]',211663712,'siblings, left as siblings');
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
   "cause" TEXT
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
INSERT INTO "conflicts_worst_keys" VALUES('20261226T010354Z-small-3','leaderless','k0002',4,2,2,0,0,0,0,0);
INSERT INTO "conflicts_worst_keys" VALUES('20261226T010354Z-small-3','leaderless','k0001',1,1,2,0,0,0,0,0);
INSERT INTO "conflicts_worst_keys" VALUES('20261226T010354Z-small-3','leaderless','k0003',1,1,2,0,0,0,0,0);
CREATE TABLE "expectations" (
   "run" TEXT,
   "place" TEXT,
   "side" TEXT,
   "words" TEXT,
   "verdict" TEXT,
   "observed" TEXT,
   "measure" TEXT
);
INSERT INTO "expectations" VALUES('20261226T010354Z-small-3','expect[1]','leader','durability is valid','valid','valid: 0 of 17 acknowledged writes lost, 0 failed writes became visible, 0 of 0 unknown writes seen to take effect',NULL);
INSERT INTO "expectations" VALUES('20261226T010354Z-small-3','expect[1]','leaderless','durability is valid','valid','valid: 0 of 17 acknowledged writes lost, 0 failed writes became visible, 0 of 0 unknown writes seen to take effect',NULL);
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
   "handed_over" INTEGER
);
INSERT INTO "failovers" VALUES('20261226T010354Z-small-3','leader',1,'kill the leader (n1)',314509656,264937822,0,0,4,1,1,0,0,1061829535,671829535,0,'[]','n1',1,0,381606028,287019891,515369933,385581046,2,300000000,600000000,50000000,2,1987509,18393972,50000000,0,0,0);
INSERT INTO "failovers" VALUES('20261226T010354Z-small-3','leaderless',1,'kill n1 (on the other side the leader)',2543440,2600388,0,0,0,0,0,NULL,NULL,NULL,NULL,0,'[]',NULL,0,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,0);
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
   "detail" TEXT
);
INSERT INTO "failovers_steps" VALUES('20261226T010354Z-small-3','leader',1,'detected',709732394,319732394,'n3 stood for election after 330 ms of silence');
INSERT INTO "failovers_steps" VALUES('20261226T010354Z-small-3','leader',1,'elected',711634777,321634777,'n3 in term 2');
INSERT INTO "failovers_steps" VALUES('20261226T010354Z-small-3','leader',1,'clients redirected',721680798,331680798,'c3 switched to n3; 3 clients by 0.549 s');
INSERT INTO "failovers_steps" VALUES('20261226T010354Z-small-3','leader',1,'first acknowledged write',723299819,333299819,'c3:3 by n3 in term 2');
INSERT INTO "failovers_steps" VALUES('20261226T010354Z-small-3','leader',1,'back to 95 %',NULL,NULL,'less than half a second of load before the fault to compare with');
INSERT INTO "failovers_steps" VALUES('20261226T010354Z-small-3','leaderless',1,'detected',731070570,441070570,'n2 suspected n1 after 500 ms of silence');
INSERT INTO "failovers_steps" VALUES('20261226T010354Z-small-3','leaderless',1,'first acknowledged write',310969025,20969025,'c1:5 by n2 with n3');
INSERT INTO "failovers_steps" VALUES('20261226T010354Z-small-3','leaderless',1,'back to 95 %',NULL,NULL,'less than half a second of load before the fault to compare with');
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
   "deafens" INTEGER
);
INSERT INTO "faults" VALUES('20261226T010354Z-small-3','leader',1,'kill','kill the leader (n1)',390000000,390000000,1040790822,'["n1"]','[]','["n1 died (virtual process 1); 0 commits under way were lost", "n1 was started again"]',1,NULL,1,0,0);
INSERT INTO "faults" VALUES('20261226T010354Z-small-3','leaderless',1,'kill','kill n1 (on the other side the leader)',290000000,290000000,940790822,'["n1"]','[]','["n1 died (virtual process 1); 0 commits under way were lost", "n1 was started again"]',1,NULL,1,0,0);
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
   "reason" TEXT
);
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leader','linearizability','Linearizable','valid','32 operations on 3 keys fit one order per key',32,'{"ok": 32, "fail": 0, "unknown": 0}','{"get": 15, "put": 17}',3,'{"1": 22}','{}','had one in 10 gone wrong, it would have shown with a chance of 95 %','[]',0,1,'{"keys": 0}',5.41819279997071134857e-02,'');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leader','sequential','Sequentially consistent','valid','it is linearizable, which is stronger',32,'{"ok": 32, "fail": 0, "unknown": 0}','{"get": 15, "put": 17}',3,'{"1": 22}','{}','had one in 10 gone wrong, it would have shown with a chance of 95 %','[]',0,0,'{}',1.71751999914704356342e-04,'');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leader','causal','Causally consistent','valid','0 of 13 reads missed a write that they depend on',13,'{"ok": 32, "fail": 0, "unknown": 0}','{"get": 15, "put": 17}',3,'{"1": 22}','{}','had one in 4 gone wrong, it would have shown with a chance of 95 %','[]',0,0,'{"lacking": 0}',5.03602400021918583661e-03,'');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leader','read-your-writes','Read your writes','valid','0 of 8 reads violated it',8,'{"ok": 32, "fail": 0, "unknown": 0}','{"get": 15, "put": 17}',3,'{"1": 22}','{}','had one in 2 gone wrong, it would have shown with a chance of 95 %','[]',0,0,'{"broken": 0}',1.43924900021374924108e-03,'');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leader','monotonic-reads','Monotonic reads','valid','0 of 3 reads violated it',3,'{"ok": 32, "fail": 0, "unknown": 0}','{"get": 15, "put": 17}',3,'{"1": 22}','{}','had one in 1 gone wrong, it would have shown with a chance of 95 %','[]',0,0,'{"broken": 0}',4.99030002174549736082e-05,'');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leader','monotonic-writes','Monotonic writes','unknown','0 of 0 reads violated it',0,'{"ok": 32, "fail": 0, "unknown": 0}','{"get": 15, "put": 17}',3,'{"1": 22}','{}','','["there was nothing to judge"]',0,0,'{"broken": 0}',4.62159996459377e-05,'there was nothing to judge');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leader','writes-follow-reads','Writes follow reads','unknown','0 of 0 reads violated it',0,'{"ok": 32, "fail": 0, "unknown": 0}','{"get": 15, "put": 17}',3,'{"1": 22}','{}','','["there was nothing to judge"]',0,0,'{"broken": 0}',4.3791999814857263118e-05,'there was nothing to judge');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leader','freshness','Strong reads return the latest write','valid','0 of 15 reads missed an acknowledged write',15,'{"ok": 32, "fail": 0, "unknown": 0}','{"get": 15, "put": 17}',3,'{"1": 22}','{}','had one in 5 gone wrong, it would have shown with a chance of 95 %','[]',0,1,'{"missed": 0}',3.21082000482419971376e-04,'');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leader','durability','Durable','valid','0 of 17 acknowledged writes lost, 0 failed writes became visible, 0 of 0 unknown writes seen to take effect',17,'{"ok": 17, "fail": 0, "unknown": 0}','{"put": 17}',3,'{"1": 22}','{}','had one in 5 gone wrong, it would have shown with a chance of 95 %','[]',0,1,'{"acknowledged": 17, "lost": 0, "failed_visible": 0, "unknown": 0, "unknown_took_effect": 0, "resurrected": 0, "from_nowhere": 0, "duplicated": 0}',4.32089999776508193463e-04,'');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leader','convergence','Replicas equal after healing','valid','3 keys equal on all owners 120 ms after healing',3,'{"ok": 17, "fail": 0, "unknown": 0}','{"put": 17}',3,'{"1": 22}','{}','had one in 1 gone wrong, it would have shown with a chance of 95 %','[]',0,1,'{}',1.25053999909141566604e-04,'');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leaderless','linearizability','Linearizable','violated','3 of 3 keys did not behave like one copy: 5 contradictions among 32 operations',32,'{"ok": 32, "fail": 0, "unknown": 0}','{"get": 15, "put": 17}',3,'{"1": 22}','{}','','[]',5,0,'{"keys": 3}',9.07707100031984737142e-03,'');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leaderless','sequential','Sequentially consistent','violated','5 reads returned what no single copy can hold',32,'{"ok": 32, "fail": 0, "unknown": 0}','{"get": 15, "put": 17}',3,'{"1": 22}','{}','','[]',5,0,'{}',7.15101900004810886457e-03,'');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leaderless','causal','Causally consistent','valid','0 of 13 reads missed a write that they depend on',13,'{"ok": 32, "fail": 0, "unknown": 0}','{"get": 15, "put": 17}',3,'{"1": 22}','{}','had one in 4 gone wrong, it would have shown with a chance of 95 %','[]',0,0,'{"lacking": 0}',1.28309599949716357514e-03,'');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leaderless','read-your-writes','Read your writes','valid','0 of 8 reads violated it',8,'{"ok": 32, "fail": 0, "unknown": 0}','{"get": 15, "put": 17}',3,'{"1": 22}','{}','had one in 2 gone wrong, it would have shown with a chance of 95 %','[]',0,0,'{"broken": 0}',7.86284000241721514612e-04,'');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leaderless','monotonic-reads','Monotonic reads','valid','0 of 5 reads violated it',5,'{"ok": 32, "fail": 0, "unknown": 0}','{"get": 15, "put": 17}',3,'{"1": 22}','{}','had one in 1 gone wrong, it would have shown with a chance of 95 %','[]',0,0,'{"broken": 0}',7.27926899980957387015e-03,'');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leaderless','monotonic-writes','Monotonic writes','unknown','0 of 0 reads violated it',0,'{"ok": 32, "fail": 0, "unknown": 0}','{"get": 15, "put": 17}',3,'{"1": 22}','{}','','["there was nothing to judge"]',0,0,'{"broken": 0}',1.56283000251278281211e-04,'there was nothing to judge');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leaderless','writes-follow-reads','Writes follow reads','unknown','0 of 0 reads violated it',0,'{"ok": 32, "fail": 0, "unknown": 0}','{"get": 15, "put": 17}',3,'{"1": 22}','{}','','["there was nothing to judge"]',0,0,'{"broken": 0}',5.71170003240695223212e-05,'there was nothing to judge');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leaderless','freshness','Strong reads return the latest write','valid','0 of 15 reads missed an acknowledged write',15,'{"ok": 32, "fail": 0, "unknown": 0}','{"get": 15, "put": 17}',3,'{"1": 22}','{}','had one in 5 gone wrong, it would have shown with a chance of 95 %','[]',0,1,'{"missed": 0}',0.000501579999763635,'');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leaderless','durability','Durable','valid','0 of 17 acknowledged writes lost, 0 failed writes became visible, 0 of 0 unknown writes seen to take effect',17,'{"ok": 17, "fail": 0, "unknown": 0}','{"put": 17}',3,'{"1": 22}','{}','had one in 5 gone wrong, it would have shown with a chance of 95 %','[]',0,1,'{"acknowledged": 17, "lost": 0, "failed_visible": 0, "unknown": 0, "unknown_took_effect": 0, "resurrected": 0, "from_nowhere": 0, "duplicated": 0}',3.67459000699454918503e-04,'');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leaderless','conflicts','Concurrent writes kept','valid','0 of 17 acknowledged writes vanished',17,'{"ok": 17, "fail": 0, "unknown": 0}','{"put": 17}',3,'{"1": 22}','{}','had one in 5 gone wrong, it would have shown with a chance of 95 %','[]',0,1,'{"vanished": 0}',2.34079000620113220065e-04,'');
INSERT INTO "findings" VALUES('20261226T010354Z-small-3','leaderless','convergence','Replicas equal after healing','valid','3 keys equal on all owners 120 ms after healing',3,'{"ok": 17, "fail": 0, "unknown": 0}','{"put": 17}',3,'{"1": 22}','{}','had one in 1 gone wrong, it would have shown with a chance of 95 %','[]',0,1,'{}',1.25564999507332686334e-04,'');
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
INSERT INTO "findings_witnesses" VALUES('20261226T010354Z-small-3','leaderless','linearizability','c2 got 2 values of k0002 at once from n2 with n3 at 0.373 s: c1:4 (put ''c1-4...'') and c2:3 (put ''c2-3...''). A register holds one value; these are siblings of concurrent writes.','k0002','[6, 13, 14]',462981379,'["n1 was killed at 0.200 s and started again by 0.851 s (fault 1).", "At 0.141 s n1 holds siblings of k0002, and neither is newer: c1:4 (n1#ebe368b5475a:1) and c2:1 (n2#062e0fda4431:1).", "At 0.141 s n2 holds siblings of k0002, and neither is newer: c1:4 (n1#ebe368b5475a:1) and c2:1 (n2#062e0fda4431:1).", "At 0.141 s n3 holds siblings of k0002, and neither is newer: c1:4 (n1#ebe368b5475a:1) and c2:1 (n2#062e0fda4431:1).", "At 0.371 s n2 holds siblings of k0002, and neither is newer: c1:4 (n1#ebe368b5475a:1) and c2:3 (n2#062e0fda4431:2)."]');
INSERT INTO "findings_witnesses" VALUES('20261226T010354Z-small-3','leaderless','linearizability','c1 got 2 values of k0003 at once from n2 with n3 at 0.663 s: c1:5 (put ''c1-5...'') and c2:9 (put ''c2-9...''). A register holds one value; these are siblings of concurrent writes.','k0003','[8, 25, 26]',752547575,'["At 0.593 s n2 holds siblings of k0003, and neither is newer: c1:5 (n2#062e0fda4431:1) and c2:9 (n2#062e0fda4431:2).", "At 0.593 s n3 holds siblings of k0003, and neither is newer: c1:5 (n2#062e0fda4431:1) and c2:9 (n2#062e0fda4431:2).", "At 0.766 s n2 lets c1:14 replace c1:5 (n2#062e0fda4431:1) and c2:9 (n2#062e0fda4431:2) of k0003.", "At 0.767 s n3 lets c1:14 replace c1:5 (n2#062e0fda4431:1) and c2:9 (n2#062e0fda4431:2) of k0003."]');
INSERT INTO "findings_witnesses" VALUES('20261226T010354Z-small-3','leaderless','linearizability','final-1 got 2 values of k0001 at once from n1 with n2 and n3 at 1.092 s: c1:13 (put ''c1-13...'') and c3:6 (put ''c3-6...''). A register holds one value; these are siblings of concurrent writes.','k0001','[23, 28, 30]',1181743502,'["n1 was killed at 0.200 s and started again by 0.851 s (fault 1).", "At 0.762 s n2 holds siblings of k0001, and neither is newer: c1:13 (n2#062e0fda4431:1) and c3:6 (n3#c3aa856e8798:5).", "At 0.763 s n3 holds siblings of k0001, and neither is newer: c1:13 (n2#062e0fda4431:1) and c3:6 (n3#c3aa856e8798:5).", "At 0.913 s n1 holds siblings of k0001, and neither is newer: c1:13 (n2#062e0fda4431:1) and c3:6 (n3#c3aa856e8798:5)."]');
INSERT INTO "findings_witnesses" VALUES('20261226T010354Z-small-3','leaderless','linearizability','c2 got 2 values of k0002 at once from n2 with n3 at 0.470 s: c1:4 (put ''c1-4...'') and c2:3 (put ''c2-3...''). A register holds one value; these are siblings of concurrent writes.','k0002','[6, 13, 17]',559850166,'["n1 was killed at 0.200 s and started again by 0.851 s (fault 1).", "At 0.141 s n1 holds siblings of k0002, and neither is newer: c1:4 (n1#ebe368b5475a:1) and c2:1 (n2#062e0fda4431:1).", "At 0.141 s n2 holds siblings of k0002, and neither is newer: c1:4 (n1#ebe368b5475a:1) and c2:1 (n2#062e0fda4431:1).", "At 0.141 s n3 holds siblings of k0002, and neither is newer: c1:4 (n1#ebe368b5475a:1) and c2:1 (n2#062e0fda4431:1).", "At 0.371 s n2 holds siblings of k0002, and neither is newer: c1:4 (n1#ebe368b5475a:1) and c2:3 (n2#062e0fda4431:2)."]');
INSERT INTO "findings_witnesses" VALUES('20261226T010354Z-small-3','leaderless','linearizability','final-2 got 2 values of k0002 at once from n2 with n1 and n3 at 1.092 s: c2:7 (put ''c2-7...'') and c1:12 (put ''c1-12...''). A register holds one value; these are siblings of concurrent writes.','k0002','[20, 27, 31]',1181781473,'["n1 was killed at 0.200 s and started again by 0.851 s (fault 1).", "At 0.559 s n2 holds siblings of k0002, and neither is newer: c2:7 (n2#062e0fda4431:4) and c1:10 (n2#062e0fda4431:5).", "At 0.559 s n3 holds siblings of k0002, and neither is newer: c2:7 (n2#062e0fda4431:4) and c1:10 (n2#062e0fda4431:5).", "At 0.758 s n2 holds siblings of k0002, and neither is newer: c2:7 (n2#062e0fda4431:4) and c1:12 (n2#062e0fda4431:6).", "At 0.758 s n3 holds siblings of k0002, and neither is newer: c2:7 (n2#062e0fda4431:4) and c1:12 (n2#062e0fda4431:6)."]');
INSERT INTO "findings_witnesses" VALUES('20261226T010354Z-small-3','leaderless','sequential','c2 got 2 values of k0002 at once from n2 with n3 at 0.373 s: c1:4 (put ''c1-4...'') and c2:3 (put ''c2-3...''). A register holds one value; these are siblings of concurrent writes.','k0002','[6, 13, 14]',462981379,'["n1 was killed at 0.200 s and started again by 0.851 s (fault 1).", "At 0.141 s n1 holds siblings of k0002, and neither is newer: c1:4 (n1#ebe368b5475a:1) and c2:1 (n2#062e0fda4431:1).", "At 0.141 s n2 holds siblings of k0002, and neither is newer: c1:4 (n1#ebe368b5475a:1) and c2:1 (n2#062e0fda4431:1).", "At 0.141 s n3 holds siblings of k0002, and neither is newer: c1:4 (n1#ebe368b5475a:1) and c2:1 (n2#062e0fda4431:1).", "At 0.371 s n2 holds siblings of k0002, and neither is newer: c1:4 (n1#ebe368b5475a:1) and c2:3 (n2#062e0fda4431:2)."]');
INSERT INTO "findings_witnesses" VALUES('20261226T010354Z-small-3','leaderless','sequential','c2 got 2 values of k0002 at once from n2 with n3 at 0.470 s: c1:4 (put ''c1-4...'') and c2:3 (put ''c2-3...''). A register holds one value; these are siblings of concurrent writes.','k0002','[6, 13, 17]',559850166,'["n1 was killed at 0.200 s and started again by 0.851 s (fault 1).", "At 0.141 s n1 holds siblings of k0002, and neither is newer: c1:4 (n1#ebe368b5475a:1) and c2:1 (n2#062e0fda4431:1).", "At 0.141 s n2 holds siblings of k0002, and neither is newer: c1:4 (n1#ebe368b5475a:1) and c2:1 (n2#062e0fda4431:1).", "At 0.141 s n3 holds siblings of k0002, and neither is newer: c1:4 (n1#ebe368b5475a:1) and c2:1 (n2#062e0fda4431:1).", "At 0.371 s n2 holds siblings of k0002, and neither is newer: c1:4 (n1#ebe368b5475a:1) and c2:3 (n2#062e0fda4431:2)."]');
INSERT INTO "findings_witnesses" VALUES('20261226T010354Z-small-3','leaderless','sequential','c1 got 2 values of k0003 at once from n2 with n3 at 0.663 s: c1:5 (put ''c1-5...'') and c2:9 (put ''c2-9...''). A register holds one value; these are siblings of concurrent writes.','k0003','[8, 25, 26]',752547575,'["At 0.593 s n2 holds siblings of k0003, and neither is newer: c1:5 (n2#062e0fda4431:1) and c2:9 (n2#062e0fda4431:2).", "At 0.593 s n3 holds siblings of k0003, and neither is newer: c1:5 (n2#062e0fda4431:1) and c2:9 (n2#062e0fda4431:2).", "At 0.766 s n2 lets c1:14 replace c1:5 (n2#062e0fda4431:1) and c2:9 (n2#062e0fda4431:2) of k0003.", "At 0.767 s n3 lets c1:14 replace c1:5 (n2#062e0fda4431:1) and c2:9 (n2#062e0fda4431:2) of k0003."]');
INSERT INTO "findings_witnesses" VALUES('20261226T010354Z-small-3','leaderless','sequential','final-1 got 2 values of k0001 at once from n1 with n2 and n3 at 1.092 s: c1:13 (put ''c1-13...'') and c3:6 (put ''c3-6...''). A register holds one value; these are siblings of concurrent writes.','k0001','[23, 28, 30]',1181743502,'["n1 was killed at 0.200 s and started again by 0.851 s (fault 1).", "At 0.762 s n2 holds siblings of k0001, and neither is newer: c1:13 (n2#062e0fda4431:1) and c3:6 (n3#c3aa856e8798:5).", "At 0.763 s n3 holds siblings of k0001, and neither is newer: c1:13 (n2#062e0fda4431:1) and c3:6 (n3#c3aa856e8798:5).", "At 0.913 s n1 holds siblings of k0001, and neither is newer: c1:13 (n2#062e0fda4431:1) and c3:6 (n3#c3aa856e8798:5)."]');
INSERT INTO "findings_witnesses" VALUES('20261226T010354Z-small-3','leaderless','sequential','final-2 got 2 values of k0002 at once from n2 with n1 and n3 at 1.092 s: c2:7 (put ''c2-7...'') and c1:12 (put ''c1-12...''). A register holds one value; these are siblings of concurrent writes.','k0002','[20, 27, 31]',1181781473,'["n1 was killed at 0.200 s and started again by 0.851 s (fault 1).", "At 0.559 s n2 holds siblings of k0002, and neither is newer: c2:7 (n2#062e0fda4431:4) and c1:10 (n2#062e0fda4431:5).", "At 0.559 s n3 holds siblings of k0002, and neither is newer: c2:7 (n2#062e0fda4431:4) and c1:10 (n2#062e0fda4431:5).", "At 0.758 s n2 holds siblings of k0002, and neither is newer: c2:7 (n2#062e0fda4431:4) and c1:12 (n2#062e0fda4431:6).", "At 0.758 s n3 holds siblings of k0002, and neither is newer: c2:7 (n2#062e0fda4431:4) and c1:12 (n2#062e0fda4431:6)."]');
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
   "before_count" INTEGER,
   "before_p50_ms" REAL,
   "before_p90_ms" REAL,
   "before_p99_ms" REAL,
   "before_max_ms" REAL,
   "before_p999_ms" REAL,
   "node" TEXT,
   "hints" INTEGER,
   "bytes" INTEGER,
   "senders" INTEGER,
   "refused" TEXT,
   "refused_count" INTEGER
);
INSERT INTO "handoffs" VALUES('20261226T010354Z-small-3','leaderless',940790822,1183387014,242596192,0,NULL,NULL,NULL,NULL,NULL,4,1.153446,2.771014,2.771014,2.771014,2.771014,'n1',10,2186,2,'{}',0);
CREATE TABLE "ladder_rungs" (
   "run" TEXT,
   "side" TEXT,
   "name" TEXT,
   "title" TEXT,
   "verdict" TEXT
);
INSERT INTO "ladder_rungs" VALUES('20261226T010354Z-small-3','leader','convergence','Convergent','valid');
INSERT INTO "ladder_rungs" VALUES('20261226T010354Z-small-3','leader','sessions','Session guarantees','unknown');
INSERT INTO "ladder_rungs" VALUES('20261226T010354Z-small-3','leader','causal','Causal','valid');
INSERT INTO "ladder_rungs" VALUES('20261226T010354Z-small-3','leader','sequential','Sequential','valid');
INSERT INTO "ladder_rungs" VALUES('20261226T010354Z-small-3','leader','linearizability','Linearizable','valid');
INSERT INTO "ladder_rungs" VALUES('20261226T010354Z-small-3','leaderless','convergence','Convergent','valid');
INSERT INTO "ladder_rungs" VALUES('20261226T010354Z-small-3','leaderless','sessions','Session guarantees','unknown');
INSERT INTO "ladder_rungs" VALUES('20261226T010354Z-small-3','leaderless','causal','Causal','valid');
INSERT INTO "ladder_rungs" VALUES('20261226T010354Z-small-3','leaderless','sequential','Sequential','violated');
INSERT INTO "ladder_rungs" VALUES('20261226T010354Z-small-3','leaderless','linearizability','Linearizable','violated');
CREATE TABLE "leases" (
   "run" TEXT,
   "side" TEXT,
   "node" TEXT,
   "term" INTEGER,
   "start_ns" INTEGER,
   "end_ns" INTEGER,
   "why" TEXT
);
INSERT INTO "leases" VALUES('20261226T010354Z-small-3','leader','n1',1,180929297,390000000,'the node stopped');
INSERT INTO "leases" VALUES('20261226T010354Z-small-3','leader','n3',2,712524212,NULL,'');
CREATE TABLE "measures" (
   "run" TEXT,
   "side" TEXT,
   "name" TEXT,
   "label" TEXT,
   "unit" TEXT,
   "value" REAL
);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','write-outage','longest write outage','ms',314.509656);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','read-outage','longest read outage','ms',264.937822);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','writes-acknowledged','writes acknowledged','share',1.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','reads-acknowledged','reads acknowledged','share',1.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','write-p50','write latency, median','ms',2.443488);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','write-p90','write latency, 90th percentile','ms',290.797442);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','write-p99','write latency, 99th percentile','ms',332.086053);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','write-p999','write latency, 99.9th percentile','ms',332.086053);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','write-max','write latency, longest','ms',332.086053);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','read-p50','read latency, median','ms',75.339649);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','read-p90','read latency, 90th percentile','ms',256.317301);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','read-p99','read latency, 99th percentile','ms',276.874122);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','read-p999','read latency, 99.9th percentile','ms',276.874122);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','read-max','read latency, longest','ms',276.874122);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','throughput','operations acknowledged','per second',3.71428571428571459018e+01);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','failed-writes','writes that failed','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','failed-operations','operations that failed','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','unknown-operations','operations of unknown outcome','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','acknowledged-writes','acknowledged writes','count',17.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','lost-writes','acknowledged writes lost','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','stale-reads','stale reads','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','stale-share','stale reads, share of all','share',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','siblings-left','keys left with several values','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','sibling-sets','times that a key got several values','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','most-siblings','most values of one key','count',1.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','sibling-sets-resolved','conflicts resolved by clients','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','concurrent-writes','acknowledged writes that overlapped another unseen','count',2.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','dropped-versions','versions dropped by their timestamp','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','linearizability-violations','violations of linearizability','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','time-travels','reads that went back to an older value','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','causality-violations','reads of an effect without its cause','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','failed-visible','failed writes that became visible','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','unknown-visible','writes of unknown outcome that took effect','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','split-brains','times that two leaders acknowledged writes at once','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','dropped-acknowledged','acknowledged log entries dropped by a returning leader','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','detected','failure detected after','ms',319.732394);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','elected','new leader elected after','ms',321.634777);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','first-write','first write acknowledged after','ms',333.299819);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','predicted-detection','detection predicted from the timeouts','ms',381.606028);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','failover-write-outage','write outage after the fault','ms',314.509656);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','failover-read-outage','read outage after the fault','ms',264.937822);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','failovers','faults with a failover ledger','count',1.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','failover-elections','elections after the fault','count',1.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','elections','elections','count',1.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','unnecessary-elections','unnecessary elections (the leader was healthy)','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','leader-changes','changes of the leader','count',1.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','terms','terms used up','count',1.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','split-votes','split votes','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','pre-votes','rounds of pre-votes','count',1.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','leases','leases that leaders held','count',2.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','old-leader-back','old leader a follower again after','ms',671.829535);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','dropped-entries','log entries dropped by a returning leader','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','converged','replicas equal after healing within','ms',120.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','compared-keys','keys whose replicas were compared','count',3.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','differing-at-heal','keys whose replicas differed when healed','count',3.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','differing-at-end','keys whose replicas differ at the end','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','read-repairs','read repairs','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','snapshots','followers brought up to date by a snapshot','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','messages','messages between nodes per operation sent','number',5.5625);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','bytes','bytes between nodes per operation sent','bytes',174.75);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','cpu','CPU time of all nodes per operation sent','ms',1.25625);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','busiest-node','share of the busiest node in the CPU time','share',5.114427860696516559e-01);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','fdatasync-p50','fdatasync of this disk, median','ms',0.530988);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leader','fdatasync-p99','fdatasync of this disk, 99th percentile','ms',1.445698);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','write-outage','longest write outage','ms',2.695542);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','read-outage','longest read outage','ms',2.600388);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','writes-acknowledged','writes acknowledged','share',1.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','reads-acknowledged','reads acknowledged','share',1.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','write-p50','write latency, median','ms',1.981506);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','write-p90','write latency, 90th percentile','ms',2.54344);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','write-p99','write latency, 99th percentile','ms',2.771014);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','write-p999','write latency, 99.9th percentile','ms',2.771014);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','write-max','write latency, longest','ms',2.771014);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','read-p50','read latency, median','ms',1.246992);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','read-p90','read latency, 90th percentile','ms',1.712785);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','read-p99','read latency, 99th percentile','ms',2.600388);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','read-p999','read latency, 99.9th percentile','ms',2.600388);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','read-max','read latency, longest','ms',2.600388);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','throughput','operations acknowledged','per second',3.71428571428571459018e+01);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','failed-writes','writes that failed','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','failed-operations','operations that failed','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','unknown-operations','operations of unknown outcome','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','acknowledged-writes','acknowledged writes','count',17.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','lost-writes','acknowledged writes lost','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','vanished-writes','acknowledged writes replaced unseen','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','stale-reads','stale reads','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','stale-share','stale reads, share of all','share',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','siblings-left','keys left with several values','count',2.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','sibling-sets','times that a key got several values','count',4.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','most-siblings','most values of one key','count',2.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','sibling-sets-resolved','conflicts resolved by clients','count',2.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','concurrent-writes','acknowledged writes that overlapped another unseen','count',2.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','dropped-versions','versions dropped by their timestamp','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','linearizability-violations','violations of linearizability','count',5.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','time-travels','reads that went back to an older value','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','causality-violations','reads of an effect without its cause','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','failed-visible','failed writes that became visible','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','unknown-visible','writes of unknown outcome that took effect','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','deletes-undone','deletes undone by an old copy','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','split-brains','times that two leaders acknowledged writes at once','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','detected','failure detected after','ms',441.07057);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','first-write','first write acknowledged after','ms',20.969025);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','failover-write-outage','write outage after the fault','ms',2.54344);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','failover-read-outage','read outage after the fault','ms',2.600388);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','failovers','faults with a failover ledger','count',1.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','failover-elections','elections after the fault','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','leases','leases that leaders held','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','converged','replicas equal after healing within','ms',120.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','compared-keys','keys whose replicas were compared','count',3.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','differing-at-heal','keys whose replicas differed when healed','count',3.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','differing-at-end','keys whose replicas differ at the end','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','read-repairs','read repairs','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','hints-stored','hints stored','count',10.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','hints-delivered','hints delivered','count',10.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','hints-expired','hints expired','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','handoff-time','hints brought to a returning node within','ms',242.596192);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','hints-refused','hints refused for a node that was away','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','merkle-keys','keys brought up to date by Merkle trees','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','snapshots','followers brought up to date by a snapshot','count',0.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','taken-for-dead','times that a node was taken for dead','count',2.0);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','messages','messages between nodes per operation sent','number',6.0625);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','bytes','bytes between nodes per operation sent','bytes',470.625);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','cpu','CPU time of all nodes per operation sent','ms',0.9615625);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','busiest-node','share of the busiest node in the CPU time','share',4.77413064673383180647e-01);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','fdatasync-p50','fdatasync of this disk, median','ms',0.530988);
INSERT INTO "measures" VALUES('20261226T010354Z-small-3','leaderless','fdatasync-p99','fdatasync of this disk, 99th percentile','ms',1.445698);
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
   "before_count" INTEGER,
   "before_p50_ms" REAL,
   "before_p90_ms" REAL,
   "before_p99_ms" REAL,
   "before_max_ms" REAL,
   "before_p999_ms" REAL,
   "words" TEXT,
   "keys" INTEGER,
   "bytes" INTEGER
);
CREATE TABLE "pbs_bins" (
   "run" TEXT,
   "side" TEXT,
   "from_ms" REAL,
   "to_ms" REAL,
   "reads" INTEGER,
   "fresh" INTEGER,
   "predicted" REAL
);
INSERT INTO "pbs_bins" VALUES('20261226T010354Z-small-3','leaderless',1.0,63.84543,1,1,1.0);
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
   "writes_count" INTEGER,
   "writes_p50_ms" REAL,
   "writes_p90_ms" REAL,
   "writes_p99_ms" REAL,
   "writes_max_ms" REAL,
   "writes_p999_ms" REAL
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
   "measures" TEXT
);
INSERT INTO "runs" VALUES('20261226T010354Z-small-3','small','Small','Does a run of an earlier release still open?',3,1798247034969909440,'{"replication": "0.1.0", "python": "3.11.7", "grpcio": "1.76.0", "platform": "Linux"}','valid','replication simulate ../small.toml --seed 3','runs/20261226T010354Z-small-3','','','','[]');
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
   "writes_count" INTEGER,
   "writes_p50_ms" REAL,
   "writes_p90_ms" REAL,
   "writes_p99_ms" REAL,
   "writes_max_ms" REAL,
   "writes_p999_ms" REAL,
   "conflicts_concurrent_writes" INTEGER,
   "conflicts_sibling_sets" INTEGER,
   "conflicts_siblings_at_end" INTEGER,
   "conflicts_sibling_count_max" INTEGER,
   "conflicts_resolved" INTEGER,
   "conflicts_dropped_by_timestamp" INTEGER,
   "conflicts_read_repairs" INTEGER,
   "conflicts_lost_count" INTEGER,
   "conflicts_vanished_count" INTEGER,
   "conflicts_pair_count" INTEGER,
   "conflicts_ended" TEXT,
   "conflicts_resolvers" TEXT,
   "conflicts_vanished_by_cause" TEXT,
   "conflicts_failed_visible" INTEGER,
   "conflicts_unknown_visible" INTEGER,
   "conflicts_repairs" TEXT,
   "convergence_heal_ns" INTEGER,
   "convergence_converged_ns" INTEGER,
   "convergence_after_heal_ns" INTEGER,
   "convergence_keys" INTEGER,
   "convergence_differing_at_heal" INTEGER,
   "convergence_differing_at_end" TEXT,
   "leader_regions" TEXT,
   "leadership_elections" INTEGER,
   "leadership_needless" INTEGER,
   "leadership_pre_votes" INTEGER,
   "leadership_split_votes" INTEGER,
   "leadership_terms" INTEGER,
   "leadership_changes" INTEGER,
   "gossip_nodes" INTEGER,
   "gossip_round_ns" INTEGER,
   "gossip_count" INTEGER,
   "gossip_unheard" INTEGER,
   "gossip_rounds_mean" REAL,
   "gossip_rounds_worst" INTEGER,
   "gossip_push_pull_rounds" REAL,
   "gossip_push_pull_ratio" REAL,
   "gossip_log2_nodes" REAL,
   "staleness_judged" INTEGER,
   "staleness_stale" INTEGER,
   "staleness_share" REAL,
   "staleness_p50_age_ms" REAL,
   "staleness_p99_age_ms" REAL,
   "staleness_max_age_ms" REAL,
   "ladder_strongest" TEXT,
   "ladder_broke" TEXT,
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
   "operations" TEXT,
   "messages_per_operation" REAL,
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
   "machine_nodes_waited_share" REAL,
   "machine_driver_waited_share" REAL,
   "machine_others_share" REAL,
   "lag_share" REAL,
   "unserved" TEXT,
   "interrupted" INTEGER,
   "problems" TEXT,
   "settings" TEXT
);
INSERT INTO "sides" VALUES('20261226T010354Z-small-3','leader','raft','Raft','Reads and writes are linearizable, and an acknowledged write survives the loss of any minority of the nodes.',1,3,'["n1", "n2", "n3"]',190000000,290000000,990000000,1040790822,1280790822,'valid',11,75.339649,256.317301,276.874122,276.874122,276.874122,15,2.443488,290.797442,332.086053,332.086053,332.086053,2,0,0,1,0,0,0,0,NULL,1,'{}','{}','{}',0,0,'{}',1040790822,1160790822,120000000,3,3,'[]','[]',1,0,1,0,1,1,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,11,0,0.0,NULL,NULL,NULL,'Linearizable',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,3.71428571428571459018e+01,'{"ok": 26, "fail": 0, "unknown": 0}',5.5625,174.75,NULL,1256.25,5.114427860696516559e-01,'',0,0,0.530988,1.445698,NULL,0,29,29,0,0,0.0,0,3,NULL,NULL,NULL,0.0,NULL,0,'[]','{"heartbeat_ns": 50000000, "election_timeout_min_ns": 300000000, "election_timeout_max_ns": 600000000, "pre_vote": true, "check_quorum": true, "default_read": "linearizable", "clock_drift_max": 0.1, "follower_reads": false, "priority": "", "append_entries_max": 1024, "append_bytes_max": 1048576, "inflight_appends_max": 16, "inflight_bytes_max": 8388608, "uncommitted_entries_max": 65536, "uncommitted_bytes_max": 67108864, "snapshot_entries": 10000, "snapshot_bytes": 16777216, "snapshot_chunk_bytes": 65536, "snapshot_trailing_entries": 5000, "sessions": true, "session_timeout_ns": 3600000000000, "sessions_max": 100000}');
INSERT INTO "sides" VALUES('20261226T010354Z-small-3','leaderless','dynamo','Dynamo','A read sees every write acknowledged before it or a successor (R=2 + W=2 > N=3), but a write that failed or is under way may be seen and then unseen; concurrent writes are kept as siblings, so no acknowledged write is lost while fewer than W=2 disks are.',1,3,'["n1", "n2", "n3"]',90000000,190000000,890000000,940790822,1180790822,'valid',11,1.246992,1.712785,2.600388,2.600388,2.600388,15,1.981506,2.54344,2.771014,2.771014,2.771014,2,4,2,2,2,0,0,0,0,6,'{"replaced by a write that had read them": 2, "left as siblings": 2}','{"c2": 1, "c1": 1}','{}',0,0,'{"stand_ins_asked": 0, "digest_reads": 0, "digest_mismatches": 0, "read_bytes": 2992, "hedged_reads": 0, "hedges_won": 0, "blocking_repairs": 0, "read_repairs_sent": 0, "read_repairs_shed": 0, "hints_stored": 10, "hints_delivered": 10, "hints_expired": 0, "hints_refused": 0, "hint_bytes": 2186, "tombstones_purged": 0, "deletes_undone": 0, "merkle_exchanges": 1, "merkle_ranges_compared": 64, "merkle_ranges_differing": 0, "merkle_keys_differing": 0, "merkle_keys_synced": 0, "merkle_bytes_sent": 1200, "merkle_bytes_differing": 0, "false_suspicions": 0, "stale_rings_refused": 0, "transfer_keys": 0, "transfer_bytes": 0, "ballots_lost": 0, "proposals_recovered": 0, "taken_for_dead": 2, "versions_healed": 0}',940790822,1060790822,120000000,3,3,'[]','[]',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,11,0,0.0,NULL,NULL,NULL,'Causal','Sequential',3,2,2,'[1.0, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0]','[1.0, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0]',NULL,NULL,'{}','',3.71428571428571459018e+01,'{"ok": 26, "fail": 0, "unknown": 0}',6.0625,470.625,NULL,961.5625,4.77413064673383180647e-01,'',0,0,0.530988,1.445698,NULL,0,29,29,0,0,0.0,0,3,NULL,NULL,NULL,0.0,NULL,0,'[]','{"n": 3, "r": 2, "w": 2, "pr": 0, "pw": 0, "quorum": "strict", "partitions": 64, "versions": "dvv", "read_repair": "async", "repairs_max": 1000, "read_fanout": "all", "hedge_after_ns": null, "hedge_percentile": null, "heartbeat_ns": 100000000, "suspect_after_ns": 500000000, "detector": "silence", "phi_threshold": 8.0, "probe_ns": 200000000, "probe_timeout_ns": 100000000, "indirect_probes": 3, "suspicion_multiplier": 4, "local_health": true, "gossip_ns": 40000000, "push_pull_ns": 6000000000, "read_timeout_ns": 500000000, "write_timeout_ns": 500000000, "compare_and_set": "paxos", "ring_changes": "joint", "transfer_bytes_per_s": 8388608, "anti_entropy_ns": 2000000000, "anti_entropy_bytes_per_s": 1048576, "hints": "durable", "hint_flush_ns": 10000000000, "hint_window_ns": 10800000000000, "hint_expiry_ns": 86400000000000, "hints_max": 100000, "hint_bytes_per_s": 1048576, "pending_max": 10000, "purge": "never", "tombstone_grace_ns": 864000000000000, "resolve": "siblings", "siblings_warn": 25, "siblings_max": 100}');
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
   "before_count" INTEGER,
   "before_p50_ms" REAL,
   "before_p90_ms" REAL,
   "before_p99_ms" REAL,
   "before_max_ms" REAL,
   "before_p999_ms" REAL,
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
   "words" TEXT
);
CREATE VIEW "comparison" AS 
        SELECT datetime(started_unix_ns / 1000000000, 'unixepoch') AS started,
               runs.name AS scenario, runs.seed, runs.verdict, side, backend,
               sides.verdict AS side_verdict, max(value) FILTER (WHERE measures.name = 'write-outage') AS write_outage_ms, max(value) FILTER (WHERE measures.name = 'read-outage') AS read_outage_ms, max(value) FILTER (WHERE measures.name = 'writes-acknowledged') AS writes_acknowledged, max(value) FILTER (WHERE measures.name = 'reads-acknowledged') AS reads_acknowledged, max(value) FILTER (WHERE measures.name = 'write-p50') AS write_p50_ms, max(value) FILTER (WHERE measures.name = 'write-p50-by-region') AS write_p50_by_region_ms, max(value) FILTER (WHERE measures.name = 'write-p99') AS write_p99_ms, max(value) FILTER (WHERE measures.name = 'read-p50') AS read_p50_ms, max(value) FILTER (WHERE measures.name = 'read-p50-by-region') AS read_p50_by_region_ms, max(value) FILTER (WHERE measures.name = 'read-p99') AS read_p99_ms, max(value) FILTER (WHERE measures.name = 'lost-writes') AS lost_writes, max(value) FILTER (WHERE measures.name = 'stale-reads') AS stale_reads, max(value) FILTER (WHERE measures.name = 'siblings-left') AS siblings_left, max(value) FILTER (WHERE measures.name = 'converged') AS converged_ms, max(value) FILTER (WHERE measures.name = 'messages') AS messages, max(value) FILTER (WHERE measures.name = 'bytes') AS bytes, max(value) FILTER (WHERE measures.name = 'region-bytes') AS region_bytes, max(value) FILTER (WHERE measures.name = 'cpu') AS cpu_ms, max(value) FILTER (WHERE measures.name = 'busiest-node') AS busiest_node, max(value) FILTER (WHERE measures.name = 'fdatasync-p50') AS fdatasync_p50_ms, max(value) FILTER (WHERE measures.name = 'fdatasync-p99') AS fdatasync_p99_ms, generator_bound,
               machine_nodes_waited_share AS nodes_waited_share, run
        FROM sides JOIN runs USING (run) LEFT JOIN measures USING (run, side)
        GROUP BY run, side
        ORDER BY started DESC, run, side;
CREATE VIEW "failover_report" AS 
        SELECT datetime(started_unix_ns / 1000000000, 'unixepoch') AS started,
               runs.name AS scenario, runs.seed, runs.verdict, side, backend,
               sides.verdict AS side_verdict, max(value) FILTER (WHERE measures.name = 'detected') AS detected_ms, max(value) FILTER (WHERE measures.name = 'elected') AS elected_ms, max(value) FILTER (WHERE measures.name = 'first-write') AS first_write_ms, max(value) FILTER (WHERE measures.name = 'recovered') AS recovered_ms, max(value) FILTER (WHERE measures.name = 'predicted-detection') AS predicted_detection_ms, max(value) FILTER (WHERE measures.name = 'failover-write-outage') AS failover_write_outage_ms, max(value) FILTER (WHERE measures.name = 'failover-read-outage') AS failover_read_outage_ms, max(value) FILTER (WHERE measures.name = 'failovers') AS failovers, max(value) FILTER (WHERE measures.name = 'failover-elections') AS failover_elections, max(value) FILTER (WHERE measures.name = 'elections') AS elections, max(value) FILTER (WHERE measures.name = 'unnecessary-elections') AS unnecessary_elections, max(value) FILTER (WHERE measures.name = 'leader-changes') AS leader_changes, max(value) FILTER (WHERE measures.name = 'terms') AS terms, max(value) FILTER (WHERE measures.name = 'split-votes') AS split_votes, max(value) FILTER (WHERE measures.name = 'pre-votes') AS pre_votes, max(value) FILTER (WHERE measures.name = 'leases') AS leases, max(value) FILTER (WHERE measures.name = 'old-leader-back') AS old_leader_back_ms, max(value) FILTER (WHERE measures.name = 'dropped-entries') AS dropped_entries, generator_bound,
               machine_nodes_waited_share AS nodes_waited_share, run
        FROM sides JOIN runs USING (run) LEFT JOIN measures USING (run, side)
        GROUP BY run, side
        ORDER BY started DESC, run, side;
CREATE VIEW "conflict_report" AS 
        SELECT datetime(started_unix_ns / 1000000000, 'unixepoch') AS started,
               runs.name AS scenario, runs.seed, runs.verdict, side, backend,
               sides.verdict AS side_verdict, max(value) FILTER (WHERE measures.name = 'acknowledged-writes') AS acknowledged_writes, max(value) FILTER (WHERE measures.name = 'lost-writes') AS lost_writes, max(value) FILTER (WHERE measures.name = 'vanished-writes') AS vanished_writes, max(value) FILTER (WHERE measures.name = 'stale-reads') AS stale_reads, max(value) FILTER (WHERE measures.name = 'stale-share') AS stale_share, max(value) FILTER (WHERE measures.name = 'stale-age-p50') AS stale_age_p50_ms, max(value) FILTER (WHERE measures.name = 'stale-age-p99') AS stale_age_p99_ms, max(value) FILTER (WHERE measures.name = 'stale-age-max') AS stale_age_max_ms, max(value) FILTER (WHERE measures.name = 'siblings-left') AS siblings_left, max(value) FILTER (WHERE measures.name = 'sibling-sets') AS sibling_sets, max(value) FILTER (WHERE measures.name = 'most-siblings') AS most_siblings, max(value) FILTER (WHERE measures.name = 'sibling-sets-resolved') AS sibling_sets_resolved, max(value) FILTER (WHERE measures.name = 'concurrent-writes') AS concurrent_writes, max(value) FILTER (WHERE measures.name = 'dropped-versions') AS dropped_versions, max(value) FILTER (WHERE measures.name = 'linearizability-violations') AS linearizability_violations, max(value) FILTER (WHERE measures.name = 'time-travels') AS time_travels, max(value) FILTER (WHERE measures.name = 'causality-violations') AS causality_violations, max(value) FILTER (WHERE measures.name = 'lost-elements') AS lost_elements, max(value) FILTER (WHERE measures.name = 'miscounts') AS miscounts, max(value) FILTER (WHERE measures.name = 'money-left') AS money_left, max(value) FILTER (WHERE measures.name = 'wrong-sums') AS wrong_sums, max(value) FILTER (WHERE measures.name = 'half-orders') AS half_orders, max(value) FILTER (WHERE measures.name = 'nobody-on-call') AS nobody_on_call, max(value) FILTER (WHERE measures.name = 'disagreements') AS disagreements, max(value) FILTER (WHERE measures.name = 'isolation-level') AS isolation_level, max(value) FILTER (WHERE measures.name = 'failed-visible') AS failed_visible, max(value) FILTER (WHERE measures.name = 'unknown-visible') AS unknown_visible, max(value) FILTER (WHERE measures.name = 'deletes-undone') AS deletes_undone, max(value) FILTER (WHERE measures.name = 'split-brains') AS split_brains, max(value) FILTER (WHERE measures.name = 'split-brain-lost') AS split_brain_lost, max(value) FILTER (WHERE measures.name = 'dropped-acknowledged') AS dropped_acknowledged, generator_bound,
               machine_nodes_waited_share AS nodes_waited_share, run
        FROM sides JOIN runs USING (run) LEFT JOIN measures USING (run, side)
        GROUP BY run, side
        ORDER BY started DESC, run, side;
COMMIT;
PRAGMA user_version = 6;
