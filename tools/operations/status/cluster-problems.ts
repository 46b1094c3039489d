// core: problems of a cluster as sentences for a terminal: what is wrong with its brokers, and why a server
// did not answer.
import { messageOf } from "../../../base/message-of.ts";
import type { Address } from "../../../base/ports/network.ts";
import {
  type AddressFault,
  addressFaultText,
  isMisconfigured,
} from "../../../client/cluster/address-fault.ts";
import { ClientError, hasClientCode } from "../../../client/errors.ts";
import { addressText } from "../../../client/options/connection-options.ts";

/** Node id of the active controller; "unknown" if the cluster does not report it. */
export type ActiveController = number | "none" | "unknown";

export interface BrokerReachability {
  readonly id: number;
  readonly endpoint: Address;
  /** The endpoint as host:port. */
  readonly address: string;
  readonly rack: string | null;
  /** Of an extra broker (ottla.brokers.per.node): the id of the first broker of its node. */
  readonly parentId?: number;
  /** Registered but fenced: the broker is down or has not caught up yet. */
  readonly isFenced: boolean;
  /** Why the broker did not answer; null if it did. */
  readonly noAnswer: string | null;
  /** What was found at its address instead of the broker; null if it answered. */
  readonly fault: AddressFault | null;
}

export interface ClusterReachability {
  readonly clusterId: string;
  /** Sorted by id. */
  readonly brokers: readonly BrokerReachability[];
  readonly controller: ActiveController;
  /** Bootstrap servers that belong to a different cluster from the first one that answered. */
  readonly strangers: readonly string[];
}

export const noControllerText =
  "no controller is active: a majority of the controllers must be running before the cluster can change";

/**
 * A sentence for each broker that does not answer. An active controller fences brokers that are down, so if
 * an unfenced broker is silent, its advertised address is probably wrong.
 */
export function silentText(
  brokers: readonly BrokerReachability[],
  controller: ActiveController = "none",
): string[] {
  return brokers.flatMap(({ id, address, endpoint, isFenced, noAnswer, fault }) => {
    if (noAnswer === null) return [];
    if (fault === null || !(isMisconfigured(fault) || (controller !== "none" && !isFenced)))
      return [`broker ${id} (${address}) does not answer: ${noAnswer}`];
    return [addressFaultText({ id, ...endpoint }, fault, noAnswer)];
  });
}

/** What is wrong with the controller and with the brokers' reachability. Empty if nothing is. */
export function problemsOf(reachability: ClusterReachability): string[] {
  return [...silenceText(reachability), ...fencedText(reachability.brokers)];
}

export function silenceText({ clusterId, brokers, controller, strangers }: ClusterReachability): string[] {
  const noList =
    "no bootstrap server lists the brokers, because none has current metadata. Wait until it has caught " +
    "up, or name another broker in --bootstrap";
  return [
    ...(controller === "none" ? [noControllerText] : brokers.length === 0 ? [noList] : []),
    ...strangers.map((server) => `${server} does not belong to cluster ${clusterId}. Correct --bootstrap`),
    ...silentText(brokers, controller),
  ];
}

export function fencedText(brokers: readonly BrokerReachability[]): string[] {
  return brokers
    .filter(({ isFenced, noAnswer }) => isFenced && noAnswer === null)
    .map(
      ({ id, address }) =>
        `broker ${id} (${address}) answers, but is fenced: it leads no partitions. Wait until it has ` +
        "caught up; if this lasts, check that it can reach the controllers",
    );
}

export interface ConnectFailure {
  readonly reason: string;
  /** What to do, besides checking the list of servers. */
  readonly remedy: string | null;
  /** A later attempt will fail too. */
  readonly isFinal: boolean;
}

/** `error` is the rejection of `Connection.open` after at most `timeoutMs`. */
export function connectFailureOf(address: Address, error: unknown, timeoutMs: number): ConnectFailure {
  const cause = error instanceof ClientError ? error.cause : error;
  const code = cause instanceof Error && "code" in cause ? String(cause.code) : "";
  if (code === "ENOTFOUND" || code === "EAI_AGAIN") {
    const reason = `the name ${JSON.stringify(address.host)} is not known (${code})`;
    return { reason, remedy: null, isFinal: code === "ENOTFOUND" };
  }
  if (code === "ECONNREFUSED") {
    const remedy = "start the cluster (for one on this machine: ottla dev)";
    return { reason: `nothing listens there (${code})`, remedy, isFinal: false };
  }
  if (hasClientCode(error, "MALFORMED_ANSWER")) {
    const reason = "the server there does not speak the Kafka protocol";
    return { reason, remedy: "use the port for Kafka clients", isFinal: true };
  }
  if (code === "ETIMEDOUT" || hasClientCode(error, "REQUEST_TIMED_OUT")) {
    const remedy = "check that the broker is running and that no firewall blocks it";
    const seconds = Math.max(1, Math.round(timeoutMs / 1_000));
    return { reason: `no answer within ${seconds} s`, remedy, isFinal: false };
  }
  return { reason: messageOf(error), remedy: null, isFinal: false };
}

/** Puts the server's address before the reason, unless the reason contains it. */
export function withAddress(address: Address, reason: string): string {
  const where = addressText(address);
  return reason.includes(where) ? reason : `${where}: ${reason}`;
}
