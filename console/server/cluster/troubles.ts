// core: what is wrong with the cluster, in sentences for the top of the overview. Causes come before effects.
import {
  type PartitionState,
  partitionsText,
  someOf,
} from "../../../client/operations/status/cluster-report.ts";
import { type BrokerDisks, diskFindings } from "../../../client/operations/status/findings.ts";
import { longTransactionSeconds } from "../../../client/operations/status/node-metrics.ts";
import type { BrokerRow, PartitionHealth, QuorumView } from "./overview.ts";

export interface Trouble {
  readonly tone: "warning" | "bad";
  readonly title: string;
  readonly text: string;
  /** The page that has more. */
  readonly page?: "transactions";
  /** The health banner says it too. */
  readonly isInBanner?: boolean;
}

export interface Observed {
  readonly unreachable: string | null;
  readonly brokers: readonly BrokerRow[];
  /** Null if no controller answers; undefined if that is unknown. */
  readonly quorum: QuorumView | null | undefined;
  readonly health: PartitionHealth | null;
  readonly disks: readonly BrokerDisks[];
}

const voterSilentMs = 10_000;
const sentence = (text: string): string => `${text[0]!.toUpperCase()}${text.slice(1)}.`;

export function troublesOf({ unreachable, brokers, quorum, health, disks }: Observed): Trouble[] {
  if (unreachable !== null)
    return [{ tone: "bad", title: "The cluster does not answer.", text: unreachable, isInBanner: true }];
  const seconds = Math.max(
    0,
    ...brokers.map(({ load, loadAgeMs }) => (loadAgeMs === null ? (load?.transactionSeconds ?? 0) : 0)),
  );
  const longTransaction: Trouble = {
    tone: "warning",
    title: `A transaction has been open for ${Math.floor(seconds / 60)} min.`,
    text: "Consumers with read_committed cannot read past it.",
    page: "transactions",
  };
  return [
    ...brokerTroubles(brokers),
    ...quorumTroubles(quorum, brokers),
    ...disks.flatMap(diskTroubles),
    ...(health === null ? [] : partitionTroubles(health)),
    ...(seconds >= longTransactionSeconds ? [longTransaction] : []),
  ];
}

function brokerTroubles(brokers: readonly BrokerRow[]): Trouble[] {
  const about = (state: BrokerRow["state"], word: string, advice?: string): Trouble[] => {
    const some = brokers.filter((broker) => broker.state === state);
    const [first] = some;
    if (first === undefined) return [];
    const who =
      some.length === 1 ? `Broker ${first.id} is` : `Brokers ${someOf(some.map(({ id }) => `${id}`))} are`;
    const text = advice ?? `${first.address ?? `Broker ${first.id}`}: ${first.reason}.`;
    const isLost = state !== "fenced";
    return [{ tone: isLost ? "bad" : "warning", title: `${who} ${word}.`, text, isInBanner: isLost }];
  };
  return [
    ...about("down", "down"),
    ...about("silent", "not answering", "The process may be paused, overloaded or cut off from the console."),
    ...about("fenced", "fenced", "A broker leads nothing until it reaches the controller and has caught up."),
  ];
}

function quorumTroubles(quorum: Observed["quorum"], brokers: readonly BrokerRow[]): Trouble[] {
  if (quorum === null) {
    const text = "Leaders and topics cannot change until a majority of the controllers is running.";
    return [{ tone: "bad", title: "No controller answers.", text, isInBanner: true }];
  }
  // A voter that is also a broker and is not up has been reported already.
  const isReported = (id: number): boolean => brokers.some((one) => one.id === id && one.state !== "up");
  return (quorum?.members ?? [])
    .filter(
      ({ id, role, silentMs }) => role === "voter" && (silentMs ?? 0) >= voterSilentMs && !isReported(id),
    )
    .map(({ id }) => ({
      tone: "warning",
      title: `Controller ${id} has lost contact.`,
      text: "The quorum is one voter short.",
    }));
}

function diskTroubles(disks: BrokerDisks): Trouble[] {
  return diskFindings(disks, (words) => `ottla ${words}`).map(({ kind, text }) => ({
    tone: kind === "problem" ? "bad" : "warning",
    title: `Broker ${disks.id} has a disk problem.`,
    text: sentence(text),
  }));
}

function partitionTroubles({ offline, underMinIsr, underReplicated }: PartitionHealth): Trouble[] {
  const about = (some: readonly PartitionState[], tone: Trouble["tone"], state: string, effect: string) => {
    const count =
      some.length === 1 ? "1 partition is" : `${some.length.toLocaleString("en-US")} partitions are`;
    // A reader looks for their own topics first.
    const sorted = some.toSorted(
      (a, b) => Number(a.topic.startsWith("__")) - Number(b.topic.startsWith("__")),
    );
    const text = `${effect}: ${partitionsText(sorted)}.`;
    return some.length === 0 ? [] : [{ tone, title: `${count} ${state}.`, text }];
  };
  return [
    ...about(offline, "bad", "offline", "No leader answers"),
    ...about(underMinIsr, "bad", "below min.insync.replicas", "Writes with acks=all are refused"),
    ...about(underReplicated, "warning", "under-replicated", "A replica is out of sync"),
  ];
}
