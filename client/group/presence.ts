// shell: a member's presence connection, whose end tells an Ottla coordinator that the process has died.
// It is idle and outside the pool, so no slow request closes it, and the operating system keeps it open while
// the event loop is blocked. It is opened only when a coordinator asks for it, which Apache Kafka never does.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { Address } from "../../base/ports/network.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { Connection, type ConnectionSettings } from "../connection/connection.ts";
import { asError, isRetriable } from "../errors.ts";
import { addressText } from "../options/connection-options.ts";
import { Sleeper } from "../timers.ts";
import { WakeSignal } from "../wake-signal.ts";

/** Below the idle timeouts of common load balancers. */
const keepAliveMs = 25_000;
/** Longer than a usual session, because giving up closes the connection. */
const responseTimeoutMs = 120_000;
/** Independent of the client's backoff options, because it has to fit into the grace period. */
const reconnectMs = 100;
/** The pause after a grace period of failures, as at a broker's connection limit. */
const restMs = 5_000;

interface PresenceDeps {
  readonly env: ClientEnv;
  readonly settings: ConnectionSettings;
  readonly groupId: string;
  /** Resolves with the coordinator's address. */
  find(): Promise<Address>;
}

export class Presence {
  /** The grace period that the member asks for; 0 for none. */
  readonly graceMs: number;
  readonly #deps: PresenceDeps;
  #link: PresenceLink | null = null;
  #isClosed = false;

  constructor(deps: PresenceDeps, graceMs: number) {
    this.#deps = deps;
    this.graceMs = graceMs;
  }

  /** The coordinator has asked for the connection. After a failure, it asks again with the next heartbeat. */
  open(memberId: string): void {
    this.#deps.find().then(
      ({ host, port }) => this.#openAt({ host, port }, memberId),
      () => {},
    );
  }

  #openAt(address: Address, memberId: string): void {
    const { env, settings, groupId } = this.#deps;
    if (this.#isClosed) return;
    const link = this.#link;
    if (link?.isRunning && link.memberId === memberId && addressText(link.address) === addressText(address)) {
      link.announce();
      return;
    }
    link?.close();
    const member = { groupId, memberId, disconnectGraceMs: this.graceMs };
    this.#link = new PresenceLink(env, settings, address, member);
  }

  close(): void {
    this.#isClosed = true;
    this.#link?.close();
  }
}

interface PresentMember {
  readonly groupId: string;
  readonly memberId: string;
  readonly disconnectGraceMs: number;
}

/** Stays connected to one coordinator until that is unreachable, or no longer knows the member. */
class PresenceLink {
  readonly address: Address;
  readonly #env: ClientEnv;
  readonly #settings: ConnectionSettings;
  readonly #member: PresentMember;
  readonly #sleeper: Sleeper;
  readonly #due = new WakeSignal();
  #connection: Connection | null = null;

  constructor(env: ClientEnv, settings: ConnectionSettings, address: Address, member: PresentMember) {
    this.address = address;
    this.#env = env;
    this.#settings = settings;
    this.#member = member;
    this.#sleeper = new Sleeper(env.clock);
    // It rejects only if `close` interrupts a sleep.
    this.#run().catch(() => {});
  }

  get memberId(): string {
    return this.#member.memberId;
  }

  get isRunning(): boolean {
    return !this.#sleeper.isClosed;
  }

  announce(): void {
    this.#due.wake();
  }

  close(): void {
    this.#sleeper.close();
    this.#connection?.close();
    this.#due.wake();
  }

  async #run(): Promise<void> {
    const { clock, log } = this.#env;
    const body = { ...this.#member, generationId: -1, isPresence: true };
    let failures = 0;
    while (this.isRunning) {
      try {
        const connection = await this.#connect();
        const { errorCode } = await connection.request(apis.Heartbeat, body, {
          timeoutMs: responseTimeoutMs,
        });
        if (errorCode !== ErrorCode.NONE) break;
        failures = 0;
        await this.#due.waitAtMost(clock, keepAliveMs);
      } catch (cause) {
        const error = asError(cause);
        const retries = isRetriable(error) && ++failures * reconnectMs <= body.disconnectGraceMs;
        await this.#sleeper.sleep(retries ? reconnectMs : restMs);
        if (retries) continue;
        log.debug({ reason: error.message }, "could not open the presence connection to the coordinator");
        break;
      }
    }
    this.close();
  }

  async #connect(): Promise<Connection> {
    if (this.#connection?.isOpen) return this.#connection;
    return await Connection.open(this.#env, this.address, this.#settings, (connection) => {
      this.#connection = connection;
      connection.onClose = () => this.#due.wake();
      if (!this.isRunning) connection.close();
    });
  }
}
