// shell: detects that a broker cannot be reached at its advertised address, and warns within seconds.
// Requests are still retried as usual, because the broker may be restarting or its name may not be in DNS
// yet. A connection to a different cluster is refused, because records must not be written there.
//
// A healthy client pays one Metadata request for each advertised address that is not a bootstrap server.
import type { Timer } from "../../base/ports/clock.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import type { Address } from "../../base/ports/network.ts";
import type { Connection } from "../connection/connection.ts";
import type { AddressObserver } from "../connection/connection-pool.ts";
import { LoginOutage } from "../connection/login-outage.ts";
import { asError, ClientError, hasClientCode } from "../errors.ts";
import { emitEvent } from "../events.ts";
import { addressText, type ConnectionOptions } from "../options/connection-options.ts";
import { type AddressFault, addressFaultText, isMisconfigured } from "./address-fault.ts";
import { checkAddress, clusterIdAt } from "./advertised-address.ts";
import type { BrokerInfo, MetadataCache } from "./metadata-cache.ts";

/** Addresses are checked once requests have been failing for this long. Most failovers are over by then. */
const checkDelayMs = 2_000;
/** Timeout of each step of a check. */
const stepTimeoutMs = 2_000;
/** Lookups that are closer together than this count as retries of the same problem. */
const retryPauseMaxMs = 1_500;
/** Fewer lookups than this are routine, as after a change of coordinator. */
const retriesMin = 8;

interface MetadataSource {
  readonly cache: MetadataCache;
  readonly lastProblem: Error | null;
  refreshed(): Promise<void>;
}

export class AddressWatch implements AddressObserver {
  readonly #env: ClientEnv;
  readonly #options: ConnectionOptions;
  readonly #bootstrap: readonly Address[];
  readonly #source: MetadataSource;
  /** Addresses that requests were meant for. Like the other sets, it grows only with the connection pool. */
  readonly #needed = new Set<string>();
  /** Addresses at which a broker of this cluster has answered. A later failure there is an outage. */
  readonly #reached = new Set<string>();
  /** By `keyOf`: brokers that were checked, and what was wrong. Each is reported once. */
  readonly #checked = new Map<string, { fault: AddressFault; text: string } | null>();
  readonly #checking = new Set<string>();
  #lookUps = { firstMs: 0, lastMs: Number.NEGATIVE_INFINITY, count: 0 };
  #timer: Timer | null = null;

  #isClosed = false;

  constructor(
    env: ClientEnv,
    options: ConnectionOptions,
    bootstrap: readonly Address[],
    source: MetadataSource,
  ) {
    this.#env = env;
    this.#options = options;
    this.#bootstrap = bootstrap;
    this.#source = source;
  }

  needs(address: Address): void {
    const where = addressText(address);
    const isNew = !this.#needed.has(where);
    this.#needed.add(where);
    // Of several brokers with one address, at most one can answer there.
    if (isNew && this.#brokersAt(where).length > 1) void this.#check(() => true);
    if (this.#isClosed || this.#reached.has(where)) return;
    this.#timer ??= this.#env.clock.after(checkDelayMs, () => {
      this.#timer = null;
      if (this.#hasUnreached()) void this.#check((one) => !this.#reached.has(one));
    });
  }

  /**
   * Called when the client looks up which broker to send to. A client that keeps reaching the wrong broker
   * repeats these lookups.
   */
  lookedUp(): void {
    const nowMs = this.#env.clock.monotonicMs();
    const isRetry = nowMs - this.#lookUps.lastMs <= retryPauseMaxMs;
    const { firstMs, count } = isRetry ? this.#lookUps : { firstMs: nowMs, count: 0 };
    const isDue = nowMs - firstMs >= checkDelayMs && count >= retriesMin;
    this.#lookUps = { firstMs: isDue ? nowMs : firstMs, lastMs: nowMs, count: isDue ? 0 : count + 1 };
    if (isDue) void this.#check((where) => this.#reached.has(where));
  }

  admit(connection: Connection): Promise<void> | null {
    const where = addressText(connection.address);
    if (!this.#reached.has(where) && !this.#isBootstrap(where)) return this.#checkCluster(connection);
    this.#noteReached(where);
    return null;
  }

  explain(address: Address, error: Error): Error {
    const where = addressText(address);
    const [broker] = this.#brokersAt(where);
    const isSuspect = broker !== undefined && !this.#reached.has(where) && !this.#isBootstrap(where);
    if (!isSuspect || !hasClientCode(error, "CONNECT_FAILED", "REQUEST_TIMED_OUT", "MALFORMED_ANSWER"))
      return error;
    if (error instanceof OtherClusterError || error instanceof LoginOutage) return error;
    const known = this.#checked.get(keyOf(broker))?.fault;
    const answersAt = known?.kind === "unreachable" ? known.answersAt : null;
    const text = addressFaultText(broker, { kind: "unreachable", error, answersAt });
    return new ClientError(error.code, text, { cause: error.cause });
  }

  /** Extends a timeout's message with the brokers that were found to advertise another broker's address. */
  withFindings(message: string): string {
    const findings = this.#source.cache.brokers.map((broker) => this.#checked.get(keyOf(broker)));
    const texts = findings.flatMap((one) => (one?.fault.kind === "otherBroker" ? [one.text] : []));
    return [message, ...texts].join("; ");
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  async #checkCluster(connection: Connection): Promise<void> {
    const { cache } = this.#source;
    const where = addressText(connection.address);
    // A coordinator can be found before any metadata.
    const metadata = cache.brokers.length === 0 ? this.#source.refreshed() : null;
    const timeoutMs = Math.min(this.#options.connectTimeoutMs, this.#options.requestTimeoutMs);
    const lookup = clusterIdAt(connection, timeoutMs).catch((error: unknown) => {
      // None of the caller's requests has been sent.
      throw new ClientError("CONNECT_FAILED", `connect to ${where}: ${asError(error).message}`, {
        cause: error,
      });
    });
    const [clusterId] = await Promise.all([lookup, metadata]);
    if (cache.brokers.length === 0 && this.#source.lastProblem !== null) throw this.#source.lastProblem;
    if (clusterId !== null && cache.clusterId !== null && clusterId !== cache.clusterId)
      throw new OtherClusterError(where, this.#brokersAt(where)[0], clusterId);
    this.#noteReached(where);
  }

  #noteReached(where: string): void {
    if (this.#reached.has(where)) return;
    this.#reached.add(where);
    // A broker that was down during its check could not be identified, so it has to be checked again.
    for (const broker of this.#brokersAt(where)) this.#checked.delete(keyOf(broker));
    if (this.#hasUnreached()) return;
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** Checks the needed addresses for which `isWanted` holds. Never rejects. */
  async #check(isWanted: (where: string) => boolean): Promise<void> {
    const source = this.#source;
    // It rejects only when the client is closed.
    const refreshed = (): Promise<void> => source.refreshed().catch(() => {});
    if (source.cache.brokers.length === 0) await refreshed();
    const due = source.cache.brokers.filter((broker) => {
      const where = addressText(broker);
      const key = keyOf(broker);
      return (
        this.#needed.has(where) && isWanted(where) && !this.#checked.has(key) && !this.#checking.has(key)
      );
    });
    const settings = { ...this.#options, connectTimeoutMs: stepTimeoutMs, requestTimeoutMs: stepTimeoutMs };
    const check = { env: this.#env, settings, bootstrap: this.#bootstrap, clusterId: source.cache.clusterId };
    for (const broker of this.#isClosed ? [] : due) {
      this.#checking.add(keyOf(broker));
      void checkAddress(check, broker).then(async (fault) => {
        // A broker that was killed has left the metadata by now, or soon will.
        if (fault !== null) await refreshed();
        this.#checking.delete(keyOf(broker));
        if (fault === null) this.#checked.set(keyOf(broker), null);
        else if (source.lastProblem === null) this.#report(broker, fault);
      });
    }
  }

  #report(broker: BrokerInfo, fault: AddressFault): void {
    const address = addressText(broker);
    const { cache } = this.#source;
    const isListed = this.#brokersAt(address).some(({ id }) => id === broker.id);
    const isOutage =
      fault.kind === "unreachable" && (this.#reached.has(address) || fault.error instanceof LoginOutage);
    const isReplaced = fault.kind === "otherCluster" && fault.clusterId === cache.clusterId;
    if (this.#isClosed || !isListed || isOutage || isReplaced) return;
    const text = addressFaultText(broker, fault);
    this.#checked.set(keyOf(broker), { fault, text });
    const facts = { broker: broker.id, address };
    emitEvent(this.#options.onEvent, {
      kind: "brokerUnreachable",
      ...facts,
      fault: fault.kind,
      isMisconfigured: isMisconfigured(fault),
      error: new ClientError("CONNECT_FAILED", text),
    });
    // The listener may have closed the client, to report the error itself.
    if (!this.#isClosed) this.#env.log.warn(facts, text);
  }

  #hasUnreached(): boolean {
    return [...this.#needed].some((where) => !this.#reached.has(where));
  }

  #brokersAt(where: string): BrokerInfo[] {
    return this.#source.cache.brokers.filter((broker) => addressText(broker) === where);
  }

  #isBootstrap(where: string): boolean {
    return this.#bootstrap.some((server) => addressText(server) === where);
  }
}

class OtherClusterError extends ClientError {
  constructor(where: string, broker: BrokerInfo | undefined, clusterId: string) {
    const plain = `connect to ${where}: a broker of another cluster (${clusterId}) answers there`;
    super("CONNECT_FAILED", broker ? addressFaultText(broker, { kind: "otherCluster", clusterId }) : plain);
  }
}

function keyOf(broker: BrokerInfo): string {
  return `${broker.id} ${addressText(broker)}`;
}
