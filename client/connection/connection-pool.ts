// shell: a client's connections to all brokers. Connections are opened on demand and reopened with backoff.
// There is one per broker and purpose, so that a long poll does not delay other requests.
import { Backoff } from "../../base/backoff.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import type { Address } from "../../base/ports/network.ts";
import { asError, ClientError } from "../errors.ts";
import { emitEvent, type OnClientEvent } from "../events.ts";
import { addressText } from "../options/connection-options.ts";
import { closedError, type Sleeper } from "../timers.ts";
import { Connection, type ConnectionSettings } from "./connection.ts";

const purposes = ["control", "produce", "fetch", "group"] as const;
export type ConnectionPurpose = (typeof purposes)[number];

interface Slot {
  readonly address: Address;
  readonly purpose: ConnectionPurpose;
  readonly backoff: Backoff;
  connection: Connection | null;
  opening: Promise<Connection> | null;
  /** The next attempt to connect waits until then. Monotonic. */
  retryAtMs: number;
}

export interface PoolSettings extends ConnectionSettings {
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
  }

  /** Returns the connection if it is open, otherwise null. */
  open(address: Address, purpose: ConnectionPurpose): Connection | null {
    const slot = this.#slots.get(keyOf(address, purpose));
    return slot?.connection?.isOpen ? slot.connection : null;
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
      slot = { address, purpose, backoff, connection: null, opening: null, retryAtMs: 0 };
      this.#slots.set(key, slot);
    }
    if (slot.connection?.isOpen) return Promise.resolve(slot.connection);
    slot.opening ??= this.#openSlot(slot);
    return slot.opening;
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

  close(): void {
    for (const slot of this.#slots.values()) slot.connection?.close(closedError());
  }

  async #openSlot(slot: Slot): Promise<Connection> {
    try {
      const waitMs = slot.retryAtMs - this.#env.clock.monotonicMs();
      if (waitMs > 0) await this.#sleeper.sleep(waitMs);
      if (this.#sleeper.isClosed) throw closedError();
      const connection = await Connection.open(this.#env, slot.address, this.#settings);
      const admission = this.#observer?.admit(connection) ?? null;
      if (admission !== null) await this.#admitted(connection, admission);
      if (this.#sleeper.isClosed) {
        connection.close(closedError());
        throw closedError();
      }
      slot.backoff.reset();
      slot.connection = connection;
      this.#report(slot, "connected");
      connection.onClose = () => {
        slot.connection = null;
        this.#report(slot, "disconnected");
        this.#delayRetry(slot);
      };
      return connection;
    } catch (cause) {
      const error = this.#observer?.explain(slot.address, asError(cause)) ?? asError(cause);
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
    }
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
