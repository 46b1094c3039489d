// test: the seeds that once found a bug.

/**
 * Seeds, and the bug that each found. After later changes a seed may not lead to the same situation, but it
 * is cheap to keep.
 */
const bugs: Readonly<Record<string, string>> = {
  "42": "after a failed fsync the next process took records in the page cache for durable",
  "43": "the same, and the replica stayed in the ISR",
  "b-151": "a term that was read at the start was relied on before it was durable",
  "b-195": "a process that died before it registered hid from the next one that the machine had restarted",
  "mwtnxbu695-139":
    "a topic created while most brokers were shutting down had one in-sync replica, whose disk was lost",
  "mwtslxlucj-14": "a node with a failed second disk did not shut down in order",
  "mwtt2md245-53":
    "a follower kept a record of a deposed leader where the new leader had deleted its records and epochs",
  "mwtvcjq2gu-51": "a node did not start because the full disk had no room to remove an old snapshot",
  "mwtvcjq2gu-93": "a new leader called offsets out of range that its predecessor had committed",
  "mwtwd7f27x-181":
    "a replica that was recreated in another directory returned to its old log, and lost newer records",
  "mwtx4x3en8-38": "a log directory that failed during a read of one partition ended the process of a leader",
  "b3d7bfb83f9e-55":
    "a voter that was removed while it was down never asked the leader, which its log did not name",
  "mwuafwj9ok-1538":
    "a replica joined with records just below the leader's log start that the others had truncated",
  "mwucy3wdk1-1938": "a retry of a batch that was in the log twice was answered with the deleted offset",
  "d3aa7ea255fa-52": "a coordinator that did not know the latest id of a static member fenced it",
  "mx3q1ybysz-12": "a metadata snapshot that had waited for disk space replaced a newer one",
  "moves-08a5333f7b67-9": "a leader without producer state accepted a later batch before older ones",
  "78cd8a4d111a-94": "a consumer trusted a deposed leader about a committed offset of a later leader epoch",
  "moves-a-8": "after a crash a replica that had returned to its broker was taken for damaged",
  "mx3rpqf1q-14":
    "a log started at its second segment: a power cut had kept the name of that one, but not of the first",
  "940177e6cc24-39": "a late commit with its old member id fenced a static member that had joined again",
  "transactions-mxy9q9dzfy-10":
    "a deposed leader, which had missed the end of a transaction, refused the next one",
  "transactions-coord-15":
    "a producer said that its transaction was aborted, when a newer one took over before it got the response",
  "b-47": "a consumer trusted a deposed leader that its position was not in the log",
  "connect-mxyhlmrgbl-86":
    "a task read its offsets while the transaction of another one hid the last of them",
  "connect-mxyhqmj3xj-98": "a worker that was asked to end waited for a write that no broker answered",
  "connect-r-1": "a worker that was asked to end got new work from its group, and went on",
  "lanes-a-10": "a broker that had been cut off told a reader of all accounts an old log end",
  "streams-b05b0f34e934-14":
    "a broker that had been cut off told Streams an old end of a changelog, before it heard the controller",
  "transactions-142a888c3177-10": "the simulated network never answered a connect that was reset at once",
  "transactions-142a888c3177-13": "a check expected a follower to know a transaction that was compacted away",
  "more-142a888c3177-12": "a check refused a committed offset that was overwritten while it was fetched",
  "moves-ba66dbd55d3c-13": "a check refused a recovery point in a gap of a compacted log",
  "moves-ba66dbd55d3c-9": "a check refused that a follower far behind copies a compacted log again",
  "absences-b-7":
    "a check did not know that expiry removes an empty group, whose generations then start again",
  "moves-s1-5":
    "a check expected a follower's committed entries on its disk while they were queued in memory",
  "absences-1798235448-104": "a check took the return of an absent broker for a time without faults",
  "absences-1798237643-4": "a member failed for good because its empty group had expired while it was away",
  "outages-s1-5": "a broker that does not vote looked for the new controller only after it was fenced",
  "outages-h2-11": "a coordinator that was fenced for its full disk did not send clients to its successor",
  "c-50": "a check overlooked an empty last segment after a power cut during retention",
  "operator-c-42": "a start without the metadata directory left a second copy, which a later start preferred",
  "operator-d27a-91": "a check expected a replica back that had been copied below a mount point",
  "recovery-b-58": "a wiped node that had copied the old metadata was refused as a former voter",
  "outages-d27a-25": "a broker that could not connect to the transaction coordinators kept its leaderships",
  "streams-s1-1": "a check read the wrong directory's journal after a power cut had removed a new folder",
  "mirror-restores-4": "a running mirror ignored the older leader epochs of a restored source",
  "mirror-1798804198-18": "a group's offset was copied into the topic that recover had just emptied",
  "mirror-1798804198-48": "a comparison waited forever in a gap before an open transaction",
  "mirror-1798804529-7": "a later commit marker stood in for an abort marker that the mirror had missed",
  "mirror-1798804821-99": "verify took aborted records whose marker was not copied yet for a difference",
  "mirror-1798804821-58": "a copy's transaction stayed open forever, and its verification passed",
  "mirror-purges-20":
    "a transaction stayed open in a copy that had missed its marker, and nothing reported it",
  "mirror-overtakes-35": "a topic failed when a skip had fewer offsets than the copy had open transactions",
  "mirror-purges-28": "with Kafka 3's transactions, a later marker committed aborted records in a copy",
  "mirror-purges-10": "a copy failed again after every recovery, over a transaction without records",
  "mirror-purges-b-13": "a second process reported a copy as caught up while the first one still doubted it",
  "mirror-purges-5": "recover did not save a transaction that a failover had aborted and compaction removed",
  "lifetime-a-16": "a classic consumer that followed a failover read its topic again from the beginning",
  "lifetime-a-38": "Streams counted records twice after its input was restored",
  "lifetime-d-32": "a consumer that followed a failover and the way back dropped all its commits",
  "lifetime-e-31": "recover took the markers of expiring transactions for producers",
  "lifetime-backup-final736-18": "a restore took the wrong one of two checkpoints with the same number",
  "lifetime-backup-final736-242": "a slow run's checkpoint was offered although its objects were pruned",
  "lifetime-backup-jan5b-246": "a restore overlooked a running consumer whose group was rebalancing",
  "lifetime-s1-36": "a standby ignored a topic that had once moved to it, and that the source had recreated",
  "slow-a27225-27": "a broker that was short of CPU did not come back when another one was isolated",
  "slow-a27225-79": "a broker that stalled for almost a second at a time was not set aside within 15 s",
  "queues-jan4z-116": "a deposed leader granted a claim on a job that its successor had finished",
  "tiered-jan5p-148": "a crash made a replica forget a producer whose batches were only remote",
  "jan6a-145": "a coordinator that had been paused fenced the successor of a static member",
  "mypu0eql5q-36":
    "a leader that copied nothing from a coordinator did not report that it could not reach it",
};

export const regressionSeeds: string[] = Object.keys(bugs);
