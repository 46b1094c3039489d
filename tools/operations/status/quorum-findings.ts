// core: what is wrong with the controller quorum: voters that have lost their disk, are down or lag behind.

import { typedCommand } from "../../../base/shell-command.ts";
import type { QuorumDescription, QuorumMember } from "../../../client/admin/quorum.ts";
import { nodeCount } from "../../../client/cluster/metadata-cache.ts";
import { addressText } from "../../../client/options/connection-options.ts";
import type { BrokerReachability } from "./cluster-problems.ts";
import {
  about,
  type ClusterReport,
  type CommandLine,
  type Finding,
  isUp,
  note,
  problem,
  type QuorumReport,
} from "./cluster-report.ts";

/** A member that is silent for this long has gone. Kafka lists an observer for minutes afterwards. */
const goneMs = 5_000;

export function quorumFindings(report: ClusterReport, command: CommandLine): Finding[] {
  const { quorum, brokers } = report;
  if (quorum === null) return [];
  const { latest } = quorum;
  const lost = latest.voters.filter((voter) => hasLostDisk(latest, voter));
  const unknown = timeOf(latest) < 0 ? latest.voters.filter(({ id }) => !isBroker(brokers, id)) : [];
  return [
    ...lost.map(({ id }) => {
      const repair = `${command(`cluster remove-voter ${id}`)} && ${addVoterCommand(report, id, command)}`;
      return problem(
        `node ${id} does not vote: it has returned with an empty or different disk, so the controller ` +
          `quorum is one voter short. Before you stop another node, run: ${repair}`,
      );
    }),
    ...awaitedMembers(quorum, brokers)
      .map((member) => problem(behindText(quorum, member)))
      .map(about("redundancy")),
    ...unknown
      .filter(({ id }) => id !== latest.leaderId)
      .map(({ id }) =>
        note(`the active controller is too old to report whether controller ${id} is running`),
      ),
    ...sizeFindings(report, latest, command),
  ];
}

/**
 * The members that have yet to show that they work. Brokers that are down and voters that have lost their
 * disk are left out: they are reported anyway.
 */
export function awaitedMembers(
  { first, latest }: QuorumReport,
  brokers: readonly BrokerReachability[],
): QuorumMember[] {
  const isRunning = (id: number): boolean => brokers.some((one) => one.id === id && isUp(one));
  const isBehind = ({ logEndOffset }: QuorumMember): boolean => logEndOffset < first.highWatermark;
  const voters = latest.voters.filter((voter) => {
    if (voter.id === latest.leaderId || hasLostDisk(latest, voter)) return false;
    if (isBroker(brokers, voter.id)) return isRunning(voter.id) && isBehind(voter);
    // In an idle cluster a dead controller is not behind. Only a new message shows that it is running.
    return isBehind(voter) || (timeOf(latest) >= 0 && voter.lastFetchMs <= timeOf(first));
  });
  const members = [...latest.voters, ...latest.observers];
  const observers = latest.observers.filter(
    ({ id }) => isRunning(id) && members.every((one) => one.id !== id || isBehind(one)),
  );
  return [...voters, ...observers.filter(({ id }) => !latest.voters.some((voter) => voter.id === id))];
}

/** The voters that have fetched from the leader lately, and the leader. */
export function activeVoterIds(quorum: QuorumDescription): number[] {
  const nowMs = timeOf(quorum);
  return quorum.voters
    .filter(({ id, lastFetchMs }) => id === quorum.leaderId || (nowMs >= 0 && nowMs - lastFetchMs < goneMs))
    .map(({ id }) => id);
}

/** The leader's clock, which it reports as its own last fetch; -1 if it reports no times. */
export function timeOf({ voters, leaderId }: QuorumDescription): number {
  return voters.find(({ id }) => id === leaderId)?.lastFetchMs ?? -1;
}

function isBroker(brokers: readonly BrokerReachability[], id: number): boolean {
  return brokers.some((broker) => broker.id === id);
}

/** A voter is a node id and a directory. With a new directory, the node follows as an observer. */
function hasLostDisk({ observers }: QuorumDescription, voter: QuorumMember): boolean {
  return observers.some(
    ({ id, directoryId, lastFetchMs }) =>
      id === voter.id &&
      directoryId !== voter.directoryId &&
      (voter.logEndOffset < 0 || voter.lastFetchMs < lastFetchMs),
  );
}

function behindText({ first, latest }: QuorumReport, member: QuorumMember): string {
  const { id, logEndOffset, lastFetchMs } = member;
  const behind = `${latest.highWatermark - Math.max(0, logEndOffset)} records behind in the metadata log`;
  const network = `check that it and controller ${latest.leaderId} can reach each other`;
  if (!latest.voters.includes(member))
    return `broker ${id} is ${behind}, and answers clients from stale metadata. If this lasts, ${network}`;
  const address = addressOf(latest, id);
  const name = `controller ${id}${address === null ? "" : ` (${address})`}`;
  const short = "so the controller quorum is one voter short";
  if (timeOf(latest) < 0 || lastFetchMs > timeOf(first))
    return `${name} is ${behind}, ${short}. If this lasts, check that it is running, and ${network}`;
  const seconds = Math.max(1, Math.round((timeOf(latest) - lastFetchMs) / 1_000));
  const since = lastFetchMs < 0 ? "since the last election" : `for ${seconds} s`;
  return `${name} has not been heard from ${since}, ${short}. Start it, or ${network}`;
}

function addressOf({ nodes }: QuorumDescription, id: number): string | null {
  const node = nodes.find((one) => one.id === id && one.host !== "");
  return node === undefined ? null : addressText(node);
}

/** The cluster knows where its brokers listen for other nodes, but not where a new controller does. */
function addVoterCommand({ brokers, quorum }: ClusterReport, id: number, command: CommandLine): string {
  if (isBroker(brokers, id)) return command(`cluster add-voter ${id}`);
  const address = addressOf(quorum!.latest, id) ?? "HOST:PORT";
  return command(`cluster add-voter ${id} --address ${typedCommand([address])}`);
}

function sizeFindings(report: ClusterReport, quorum: QuorumDescription, command: CommandLine): Finding[] {
  const { voters, observers } = quorum;
  const isController = ({ id, lastFetchMs }: QuorumMember): boolean => {
    if (!isBroker(report.brokers, id)) return timeOf(quorum) - lastFetchMs < goneMs;
    const roles = report.reports.find((one) => one.id === id)?.settings.get("process.roles");
    return roles?.includes("controller") === true;
  };
  const spare = observers.filter((one) => !voters.some(({ id }) => id === one.id) && isController(one));
  const findings = spare.map(({ id }) => {
    const add = addVoterCommand(report, id, command);
    // This is the state between the two commands that replace a voter.
    if (voters.length === 2)
      return problem(`node ${id} does not vote, and a quorum of two voters cannot lose one. Run: ${add}`);
    return note(`node ${id} is a controller, but does not vote. To make it a voter: ${add}`);
  });
  const isFragile =
    voters.length === 2 ? spare.length === 0 : voters.length === 1 && nodeCount(report.brokers) > 1;
  if (!isFragile) return findings;
  const ids = voters.map(({ id }) => id).join(" or ");
  return [...findings, note(`there is no active controller while node ${ids} is stopped; use three voters`)];
}
