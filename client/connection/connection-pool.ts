// shell: a client's connections to all brokers. Connections are opened on demand and reopened with backoff.
// There is one per broker and purpose, so that a long poll does not delay other requests.
//
// A connection that has been quiet must answer a probe before it is used again. Nothing else is sent on it
// until then, so replacing it neither loses nor repeats a record, and costs the caller no retry.
import { Backoff } from "../../base/backoff.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import type { Address } from "../../base/ports/network.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import {
  asError,
  ClientError,
  ConnectionLostError,
  isRefusal,
  RequestTimeoutError,
  SuspectedRefusal,
} from "../errors.ts";
import { emitEvent, type OnClientEvent } from "../events.ts";
import { sslOf } from "../options/address-scheme.ts";
import { addressText } from "../options/connection-options.ts";
import { closedError, type Sleeper } from "../timers.ts";
import { Connection, type ConnectionSettings } from "./connection.ts";
import { checkCredentials, ThrottledLoginError } from "./login.ts";

const purposes = ["control", "produce", "fetch", "second fetch", "group", "health"] as const;
/** A mirror has a connection for each broker of the other cluster. */
export type ConnectionPurpose = (typeof purposes)[number] | `mirror ${number}`;

interface Slot {
  readonly address: Address;
  readonly purpose: ConnectionPurpose;
  readonly backoff: Backoff;
  connection: Connection | null;
  opening: Promise<Connection> | null;
  /** While `connection` has not answered its probe. Resolves with null if it is lost instead. */
  probe: Promise<Connection | null> | null;
  /** While `opening`: the connection that has its socket, but cannot be used yet. */
  unready: Connection | null;
  /** The next attempt to connect waits until then. Monotonic. */
  retryAtMs: number;
  /** How many connections in a row have ended without a response to any request. */
  silentEnds: number;
}

/** A client that has been connected for this long has shown that its settings work. */
const runningAfterMs = 10_000;
/** How long such a client retries TLS, or a refused token request, at one address before it gives up. */
export const refusalGraceMs = 30_000;
/** The same if the broker refuses the login, which is rarely transient. */
const loginGraceMs = 3_000;
/** The average delay after a throttled login. Amazon MSK counts connections per second. */
const throttledDelayMs = 1_000;
const throttledWarningIntervalMs = 300_000;
/** A probe's head start on a new connection. Whichever is ready first is used, so it can be short. */
const probeLeadMs = 500;
/** Below the four minutes after which Azure's load balancers drop a connection. */
const tlsIdleMs = 180_000;

export interface PoolSettings extends ConnectionSettings {
  readonly maxIdleMs?: number;
  readonly retryBackoffMs: number;
  readonly retryBackoffMaxMs: number;
  readonly onEvent: OnClientEvent | null;
}

/** Observes the addresses in use, and can refuse a connection. */
export interface AddressObserver {
  /** Called when a request can only be sent to this address. */
  needs(address: Address): void;
  /**
   * Called before a new connection is used; rejects to refuse it. Returns null if there is nothing to check.
   */
  admit(connection: Connection): Promise<void> | null;
  /** The error for callers, after an attempt to connect has failed. */
  explain(address: Address, error: Error): Error;
}

export class ConnectionPool {
  readonly #env: ClientEnv;
  readonly #settings: PoolSettings;
  readonly #sleeper: Sleeper;
  readonly #observer: AddressObserver | null;
  readonly #slots = new Map<string, Slot>();
  /** By address: when its TLS or login failures began, and when the last one was. Monotonic. */
  readonly #suspected = new Map<string, { sinceMs: number; lastMs: number }>();
  readonly #reached = new Set<string>();
  readonly #maxIdleMs: number;
  #throttledWarningMs = Number.NEGATIVE_INFINITY;
  #firstConnectedMs = Number.POSITIVE_INFINITY;

  constructor(
    env: ClientEnv,
    settings: PoolSettings,
    sleeper: Sleeper,
    observer: AddressObserver | null = null,
  ) {
    this.#observer = observer;
    this.#env = env;
    this.#settings = settings;
    this.#sleeper = sleeper;
    this.#maxIdleMs = settings.maxIdleMs || (sslOf(settings) ? tlsIdleMs : 0);
  }

  /** Returns the connection if it is open, otherwise null. */
  open(address: Address, purpose: ConnectionPurpose): Connection | null {
    const slot = this.#slots.get(keyOf(address, purpose));
    return slot === undefined ? null : this.#usable(slot);
  }

  /** Like `open`, but also null if the connection has to answer a probe first, which `connect` sends. */
  ready(address: Address, purpose: ConnectionPurpose): Connection | null {
    const slot = this.#slots.get(keyOf(address, purpose));
    const connection = slot?.probe === null ? this.#usable(slot) : null;
    return connection?.mayBeDropped() ? null : connection;
  }

  /** Returns the open connection, or opens one after the backoff. Rejects with ClientError. */
  connect(address: Address, purpose: ConnectionPurpose): Promise<Connection> {
    this.#observer?.needs(address);
    return this.tryAddress(address, purpose);
  }

  /** Like `connect`, for a request that another broker can answer just as well. */
  tryAddress(address: Address, purpose: ConnectionPurpose): Promise<Connection> {
    const key = keyOf(address, purpose);
    let slot = this.#slots.get(key);
    if (slot === undefined) {
      const { retryBackoffMs: baseMs, retryBackoffMaxMs: maxMs } = this.#settings;
      const backoff = new Backoff({ baseMs, maxMs }, this.#env.random);
      slot = {
        address,
        purpose,
        backoff,
        connection: null,
        opening: null,
        probe: null,
        unready: null,
        retryAtMs: 0,
        silentEnds: 0,
      };
      this.#slots.set(key, slot);
    }
    const connection = this.#usable(slot);
    if (connection === null) return this.#reopen(slot);
    if (connection.mayBeDropped()) slot.probe ??= this.#probe(slot, connection);
    return slot.probe === null ? Promise.resolve(connection) : this.#probedOrNew(slot, slot.probe);
  }

  /** Closes all connections to this address. Their requests are rejected with CONNECTION_LOST. */
  drop(address: Address, reason: string): void {
    const error = new ClientError("CONNECTION_LOST", `${addressText(address)}: ${reason}`, {
      mayHaveBeenWritten: true,
    });
    for (const purpose of purposes) this.#slots.get(keyOf(address, purpose))?.connection?.close(error);
  }

  /** The open connections with this purpose. */
  connected(purpose: ConnectionPurpose): Connection[] {
    const open: Connection[] = [];
    for (const slot of this.#slots.values()) {
      if (slot.purpose === purpose && slot.connection?.isOpen) open.push(slot.connection);
    }
    return open;
  }

  /** Whether a broker has told the client to wait, because of a quota. */
  isThrottledBy(address: Address): boolean {
    const untilMs = purposes.map(
      (one) => this.#slots.get(keyOf(address, one))?.connection?.throttledUntilMs ?? 0,
    );
    return Math.max(...untilMs) > this.#env.clock.monotonicMs();
  }

  close(): void {
    for (const slot of this.#slots.values()) {
      slot.connection?.close(closedError());
      slot.unready?.close(closedError());
    }
  }

  #usable(slot: Slot): Connection | null {
    const { connection } = slot;
    if (!connection?.isOpen) return null;
    if (this.#maxIdleMs === 0 || connection.idleMs() < this.#maxIdleMs) return connection;
    connection.close();
    slot.retryAtMs = 0;
    return null;
  }

  async #probe(slot: Slot, connection: Connection): Promise<Connection | null> {
    const { requestTimeoutMs, connectTimeoutMs } = this.#settings;
    try {
      await connection.probe(probeLeadMs + Math.max(requestTimeoutMs, connectTimeoutMs));
      return connection;
    } catch (error) {
      if (error instanceof ConnectionLostError) return null;
      if (!(error instanceof ClientError && error.mayHaveBeenWritten)) throw error;
      // The caller's own request was not sent.
      throw new ClientError("CONNECT_FAILED", error.message, { cause: error });
    } finally {
      slot.probe = null;
    }
  }

  async #probedOrNew(slot: Slot, probe: Promise<Connection | null>): Promise<Connection> {
    const probed = await withTimeout(this.#env.clock, probeLeadMs, probe);
    if (probed) return probed;
    // Another caller's new connection may have ended the probe.
    if (probed === null && slot.connection?.isOpen) return slot.connection;
    const opening = this.#reopen(slot);
    const former = probe.then((late) => late ?? opening);
    // A broker that is too slow for a new connection may still answer on the former one. Only a producer
    // waits for that: it may have no retries, and it looks for another leader meanwhile.
    const fresh = opening.catch((error) =>
      error instanceof RequestTimeoutError && slot.purpose === "produce" ? former : Promise.reject(error),
    );
    return await Promise.race([former, fresh]);
  }

  #reopen(slot: Slot): Promise<Connection> {
    slot.opening ??= this.#openSlot(slot);
    return slot.opening;
  }

  async #openSlot(slot: Slot): Promise<Connection> {
    try {
      const waitMs = slot.retryAtMs - this.#env.clock.monotonicMs();
      if (waitMs > 0) await this.#sleeper.sleep(waitMs);
      if (this.#sleeper.isClosed) throw closedError();
      if (slot.silentEnds >= 2 && !this.#settings.sasl) {
        await (await this.#openConnection(slot)).closeCheckingLogin();
        slot.silentEnds = 0;
      }
      const connection = await this.#openConnection(slot);
      connection.onClose = () => this.#countEnd(slot, connection);
      const admission = this.#observer?.admit(connection) ?? null;
      if (admission !== null) await this.#admitted(connection, admission);
      if (this.#sleeper.isClosed) {
        connection.close(closedError());
        throw closedError();
      }
      if (slot.connection?.isOpen && slot.probe === null) {
        // The former connection has answered after all, and may be in use.
        connection.close();
        return slot.connection;
      }
      slot.connection?.close();
      slot.backoff.reset();
      slot.connection = connection;
      this.#noteConnected(slot.address);
      this.#report(slot, "connected");
      connection.onClose = () => {
        slot.connection = null;
        this.#countEnd(slot, connection);
        this.#report(slot, "disconnected");
        this.#delayRetry(slot);
      };
      return connection;
    } catch (cause) {
      const explained = this.#observer?.explain(slot.address, asError(cause)) ?? asError(cause);
      const error = isRefusal(explained) ? this.#judge(slot.address, explained) : explained;
      this.#delayRetry(slot);
      if (!this.#sleeper.isClosed) {
        const address = addressText(slot.address);
        emitEvent(this.#settings.onEvent, {
          kind: "connectFailed",
          address,
          lane: slot.purpose,
          error,
        });
      }
      throw error;
    } finally {
      slot.opening = null;
      slot.unready = null;
    }
  }

  /** Throttled logins within `connectTimeoutMs` count as one attempt: callers may have few retries. */
  async #openConnection(slot: Slot): Promise<Connection> {
    const { clock, random, log } = this.#env;
    const untilMs = clock.monotonicMs() + this.#settings.connectTimeoutMs;
    for (;;) {
      try {
        if (this.#settings.sasl) checkCredentials(this.#env, this.#settings.sasl, slot.address);
        return await Connection.open(this.#env, slot.address, this.#settings, (connection) => {
          if (this.#sleeper.isClosed) throw closedError();
          slot.unready = connection;
        });
      } catch (error) {
        if (!(error instanceof ThrottledLoginError)) throw error;
        if (clock.monotonicMs() - this.#throttledWarningMs >= throttledWarningIntervalMs) {
          this.#throttledWarningMs = clock.monotonicMs();
          log.warn({ address: addressText(slot.address) }, `${error.message}; retrying`);
        }
        await this.#sleeper.sleep(throttledDelayMs * (0.5 + random.float()));
        if (clock.monotonicMs() >= untilMs) throw error;
      }
    }
  }

  #countEnd(slot: Slot, connection: Connection): void {
    slot.silentEnds = connection.wasDropped ? slot.silentEnds + 1 : 0;
  }

  #noteConnected(address: Address): void {
    this.#reached.add(addressText(address));
    this.#suspected.delete(addressText(address));
    this.#firstConnectedMs = Math.min(this.#firstConnectedMs, this.#env.clock.monotonicMs());
  }

  /** Returns a retriable error as long as the failure may be transient. */
  #judge(address: Address, error: ClientError): ClientError {
    const where = addressText(address);
    const nowMs = this.#env.clock.monotonicMs();
    const isSuspected = error instanceof SuspectedRefusal;
    if (!isSuspected && !this.#settings.sasl) return error;
    if (!this.#reached.has(where) && nowMs - this.#firstConnectedMs < runningAfterMs) return error;
    const before = this.#suspected.get(where);
    const isNew = before === undefined || nowMs - before.lastMs > refusalGraceMs;
    const sinceMs = isNew ? nowMs : before.sinceMs;
    this.#suspected.set(where, { sinceMs, lastMs: nowMs });
    if (isNew) this.#env.log.warn({ address: where }, `${error.message}; retrying`);
    if (nowMs - sinceMs >= (isSuspected ? refusalGraceMs : loginGraceMs)) return error;
    return new ClientError("CONNECT_FAILED", error.message, { cause: error });
  }

  async #admitted(connection: Connection, admission: Promise<void>): Promise<void> {
    try {
      await admission;
    } catch (error) {
      connection.close();
      throw error;
    }
    if (connection.isOpen) return;
    throw new ClientError(
      "CONNECT_FAILED",
      `connect to ${addressText(connection.address)}: the connection closed immediately`,
    );
  }

  #report({ address, purpose }: Slot, kind: "connected" | "disconnected"): void {
    emitEvent(this.#settings.onEvent, { kind, address: addressText(address), lane: purpose });
  }

  #delayRetry(slot: Slot): void {
    slot.retryAtMs = this.#env.clock.monotonicMs() + slot.backoff.nextMs();
  }
}

function keyOf(address: Address, purpose: ConnectionPurpose): string {
  return `${purpose} ${addressText(address)}`;
}
