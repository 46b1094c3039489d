// test: which states of a cluster are problems, which are notes, and what is said about them.
import { describe, expect, it } from "vitest";
import type { QuorumDescription, QuorumMember } from "../../../client/admin/quorum.ts";
import type { BrokerReachability } from "./cluster-problems.ts";
import type { BrokerReport, ClusterReport, PartitionState, TopicState } from "./cluster-report.ts";
import { findingsOf } from "./findings.ts";

const ids = [1, 2, 3];
const mebibyte = 2 ** 20;

const member = (id: number, more: Partial<QuorumMember> = {}): QuorumMember => ({
  id,
  directoryId: `directory-${id}`,
  logEndOffset: 100,
  lastFetchMs: 60_000,
  lastCaughtUpMs: -1,
  ...more,
});

const brokerReport = (id: number): BrokerReport => ({
  id,
  settings: new Map([["ottla.log.dir.reserve.bytes", String(16 * mebibyte)]]),
  logDirs: [{ path: "/data", hasFailed: false, usableBytes: 500 * mebibyte, totalBytes: 1_000 * mebibyte }],
  loading: [],
  levels: { supported: 3, finalized: 3 },
  isCutOff: false,
  refused: [],
});

/** Node 1 leads. */
function quorum(voters: QuorumMember[], observers: QuorumMember[] = []): Partial<ClusterReport> {
  const latest: QuorumDescription = {
    leaderId: 1,
    leaderEpoch: 1,
    highWatermark: 100,
    voters,
    observers,
    nodes: [],
  };
  const earlier = voters.map((one) => ({ ...one, lastFetchMs: Math.min(one.lastFetchMs, 59_000) }));
  return { quorum: { first: { ...latest, voters: earlier }, latest } };
}

function topic(partition: Partial<PartitionState>, more: Partial<TopicState> = {}): Partial<ClusterReport> {
  const name = more.name ?? "t";
  const partitions = [
    { topic: name, partition: 0, leader: 1, replicas: ids, isr: ids, adding: null, ...partition },
  ];
  return { topics: [{ name, isInternal: false, minIsr: 2, partitions, ...more }] };
}

function broker2(more: Partial<BrokerReport>): Partial<ClusterReport> {
  return { reports: ids.map((id) => ({ ...brokerReport(id), ...(id === 2 ? more : {}) })) };
}

function disk(usableBytes: number, hasFailed = false): Partial<ClusterReport> {
  return broker2({ logDirs: [{ path: "/data", hasFailed, usableBytes, totalBytes: 1_000 * mebibyte }] });
}

function reachable(id: number, more: Partial<BrokerReachability> = {}): BrokerReachability {
  const place = { endpoint: { host: `b${id}`, port: 9092 }, address: `b${id}:9092`, rack: null };
  return { id, ...place, isFenced: false, noAnswer: null, fault: null, ...more };
}

function oneNode(extra: Partial<BrokerReachability>, holder: number): Partial<ClusterReport> {
  return {
    brokers: [reachable(1), reachable(1001, { parentId: 1, ...extra })],
    ...quorum([member(1)]),
    ...topic({ leader: holder === 1 ? 1 : -1, replicas: [holder], isr: [holder] }),
  };
}

function findings(changes: Partial<ClusterReport>): string[] {
  const brokers = ids.map((id) => reachable(id));
  const healthy = { clusterId: "c", controller: 1, brokers, strangers: [], hanging: [], failedChecks: [] };
  const parts = {
    reportedProblems: new Map(),
    ...broker2({}),
    ...topic({}),
    ...quorum(ids.map((id) => member(id))),
  };
  const report = { ...healthy, ...parts, ...changes } as ClusterReport;
  return findingsOf(report, (args) => `ottla ${args}`).map(({ kind, text }) => `${kind}: ${text}`);
}

/** Broker 3 is set aside, and these brokers report it. */
function slow(reporters: readonly number[]): Partial<ClusterReport> {
  const own = { kind: "slow-broker", text: "it is slow", isNote: false };
  const peer = { kind: "slow-peer", text: "broker 3 is slow", isNote: true };
  const of = (id: number) => [{ ...(id === 3 ? own : peer), detail: "", directory: "" }];
  return { reportedProblems: new Map(reporters.map((id) => [id, of(id)])), ...topic({ isr: [1, 2] }) };
}

const unheard = { logEndOffset: -1, lastFetchMs: -1 };
const down = { isFenced: true, noAnswer: "refused" };
const untimed = { lastFetchMs: -1 };
const two = [member(1), member(2)];
const three = [...two, member(3)];

type Case = [what: string, changes: Partial<ClusterReport>, ...expected: RegExp[]];

const cases: Case[] = [
  ["a healthy cluster", {}],
  [
    "a slow broker",
    slow(ids),
    /^problem: broker 3: it is slow$/,
    /Stop no other broker while broker 3 is set/,
  ],
  [
    "a broker that is too slow to answer",
    { ...slow([1, 2]), brokers: [reachable(1), reachable(2), reachable(3, { noAnswer: "timeout" })] },
    /^problem: broker 3 is slow$/,
    /Stop no other broker/,
  ],
  ["one node with two brokers", oneNode({}, 1)],
  ["one voter for three nodes", quorum([member(1)]), /^note: there is no active controller while node 1 is/],
  [
    "an extra broker that was left out with its replicas",
    oneNode(down, 1001),
    /^problem: broker 1001 .* does not answer/,
    /^problem: node 1 runs without its broker 1001.*per.node.* t-0 are offline. Raise .*broker remove 1001/,
    /^problem: 1 partition is without a leader/,
  ],
  [
    "an extra broker that was drained, but not removed",
    oneNode(down, 1),
    /^problem: broker 1001 .* does not answer/,
    /^problem: node 1 runs without .* retire it with: ottla broker remove 1001$/,
  ],
  [
    "an extra broker that is down with its node",
    {
      brokers: [
        ...ids.map((id) => reachable(id)),
        reachable(4, down),
        reachable(1004, { parentId: 4, ...down }),
      ],
    },
    /^problem: broker 4 .* does not answer/,
    /^problem: broker 1004 .* does not answer/,
  ],
  [
    "a voter with a new disk, under a controller that reports no times",
    quorum(
      [member(1, untimed), member(2, untimed), member(3, unheard)],
      [member(3, { ...untimed, directoryId: "new" })],
    ),
    /^problem: node 3 does not vote.*: ottla cluster remove-voter 3 && ottla cluster add-voter 3$/,
  ],
  [
    "the former disk of a voter, which Kafka still lists as an observer",
    quorum(three, [member(3, { directoryId: "old", logEndOffset: 7, lastFetchMs: 1 })]),
  ],
  [
    "a voter that lags",
    quorum([...two, member(3, { logEndOffset: 40 })]),
    /^problem: controller 3 is 60 records/,
  ],
  [
    "a dedicated controller that is down",
    quorum([...three, member(4, { lastFetchMs: 50_000 })]),
    /^problem: controller 4 has not been heard from for 10 s/,
  ],
  [
    "a voter that was never met",
    quorum([...three, member(4, unheard)]),
    /^problem: controller 4 has not been heard from since the last election/,
  ],
  [
    "a dedicated controller of which nothing is known",
    quorum([...ids, 4].map((id) => member(id, untimed))),
    /^note: .* whether controller 4 is running/,
  ],
  [
    "a broker with stale metadata",
    quorum(two.concat(member(4)), [member(3, { logEndOffset: 90 })]),
    /^problem: broker 3 is 10 records behind/,
  ],
  [
    "two voters",
    quorum(two, [member(3)]),
    /^note: there is no active controller while node 1 or 2 is stopped/,
  ],
  ["a spare controller", quorum(three, [member(4)]), /^note: node 4 is a controller, but does not vote/],
  ["a failed log directory", disk(-1, true), /^problem: log directory \/data of broker 2 has failed/],
  [
    "a disk that records have filled",
    disk(16 * mebibyte + 9_000),
    /^problem: the disk of broker 2 \(\/data\) is full/,
  ],
  [
    "a disk that is nearly full",
    disk(40 * mebibyte),
    /^note: the disk of broker 2 \(\/data\) is nearly full/,
  ],
  ["a disk of unknown size", disk(-1)],
  [
    "a coordinator that loads",
    broker2({ loading: ["group"] }),
    /^transient: the group coordinator of broker 2/,
  ],
  [
    "a leader that refuses its partition",
    broker2({ refused: [{ topic: "t", partition: 0, error: "KAFKA_STORAGE_ERROR" }] }),
    /^transient: broker 2 is the leader of t-0, but answers KAFKA_STORAGE_ERROR/,
  ],
  [
    "an internal topic below its minimum",
    topic({ isr: [1] }, { name: "__consumer_offsets", isInternal: true }),
    /^problem: 1 partition is under-replicated \(__consumer_offsets-0\).* 2, 3 /,
    /^problem: 1 partition is below min.insync.replicas/,
  ],
  [
    "a leader that its healthy followers do not follow",
    topic({ isr: [1] }),
    /^problem: .* under-replicated .* cannot reach broker 1.*peer.advertised.listener of broker 1$/,
    /^problem: 1 partition is below min.insync.replicas/,
  ],
  [
    "a leader that is alone because a follower is down",
    { ...topic({ isr: [1] }), reports: [brokerReport(1), brokerReport(3)] },
    /^problem: 1 partition is under-replicated \(t-0\). Wait until broker 2, 3 /,
    /^problem: 1 partition is below min.insync.replicas/,
  ],
  [
    "a partition without a leader",
    topic({ leader: -1, replicas: [3], isr: [3] }),
    /^problem: 1 partition is without a leader \(t-0\). Start or repair broker 3/,
    /^note: topics with one replica .*: t\. To add replicas.*topic alter NAME --replication 3/,
  ],
  [
    "a reassignment",
    topic({ replicas: ids, isr: [1, 2], adding: [3] }, { minIsr: 1 }),
    /^note: 1 partition is being reassigned \(t-0\)/,
  ],
  [
    "a topic that needs every replica",
    topic({}, { minIsr: 3 }),
    /^note: topics with no more replicas than .*: t\. To add replicas/,
  ],
  [
    "a broker without this listener",
    topic({ replicas: [1, 2, 4], isr: [1, 2, 4] }),
    /^problem: broker 4 has replicas, but is not listed/,
  ],
  [
    "mixed releases",
    broker2({ levels: { supported: 4, finalized: 3 } }),
    /^note: the brokers run different releases/,
  ],
  [
    "an upgrade that is not finished",
    { reports: ids.map((id) => ({ ...brokerReport(id), levels: { supported: 4, finalized: 3 } })) },
    /^note: metadata.version is 3.*: ottla cluster upgrade$/,
  ],
  [
    "a bootstrap server of another cluster",
    { strangers: ["x:1"] },
    /^problem: x:1 does not belong to cluster c/,
  ],
  [
    "checks that could not be made",
    { failedChecks: [false, true].map((isUnsupported) => ({ what: "it", reason: "why", isUnsupported })) },
    /^transient: it could not be checked: why/,
    /^note: it could not be checked: why/,
  ],
];

describe("cluster status judges", () => {
  it.each(cases)("%s", (_, changes, ...expected) => {
    expect(findings(changes)).toEqual(expected.map((pattern) => expect.stringMatching(pattern)));
  });
});
