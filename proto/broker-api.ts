// port: the requests that a client can send to a broker. The Kafka listeners call it in production
// (services/kafka); code in the same process may call it directly.
//
// There is one method for each API that brokers serve, with one request type and one response type: the codec
// hides the differences between versions. An error of one topic or partition is a code in the response; a
// call that fails as a whole throws BrokerError.
import type { MemoryBudget, MemoryShare } from "../base/memory-budget.ts";
import type { RequestError } from "./kafka/api.ts";
import type { ApiName, RequestOf, ResponseOf, ServedApiName } from "./kafka/apis.ts";
import type { AclOperation, ResourceType } from "./security/acl.ts";

export interface RequestContext {
  /** Who sent the request, such as "User:alice". "User:ANONYMOUS" without a login or client certificate. */
  readonly principal: string;
  /** The client's `client.id`, "" when it sent none. For logs and quotas only. */
  readonly clientId: string;
  /** "/" and the client's address, as brokers describe the members of a group. */
  readonly clientHost: string;
  /** The listener that received the request. Responses name brokers by their address on the same listener. */
  readonly listenerName: string;
  /** For the few APIs where a version changes the meaning of a field and not only the layout. */
  readonly apiVersion: number;
  /** Cancelled when the client no longer waits; a waiting operation may then end early. */
  readonly signal: CancelSignal;
  /** Undefined if the request did not come from a listener. */
  readonly connection?: ClientConnection;
  /** A Produce clears the flag once its records are in the logs, and need no more of the memory budget. */
  readonly request?: { holdsMemory: boolean };
  /** For byte strings of the response: allocating a buffer for each costs more than filling it. */
  readonly responseBuffers?: ResponseBuffers | undefined;
  /** Set by the gate of a broker that has an authorizer. */
  readonly rights?: Rights;
  /** Undefined if no quota applies to the client. */
  readonly quota?: QuotaMeter | undefined;
  /** Undefined if the caller does not mind how long the request holds the thread. */
  readonly turns?: RequestTurns;
}

/** For work whose cost the size of a request does not show, such as decompressing batches. */
export interface RequestTurns {
  /**
   * True if further work has to go to `mapLater`: the time budget of this turn is used up, or earlier work
   * waits there.
   */
  readonly isOver: boolean;
  /**
   * Calls `run` for each item in later turns of the event loop, after the connection's earlier work. The
   * connection starts no other request meanwhile.
   */
  mapLater<Item, Result>(items: readonly Item[], run: (item: Item) => Result): Promise<Result[]>;
}

/** Counts what one request uses against its client's quotas. */
export interface QuotaMeter {
  /** The longest delay that the counts so far call for. */
  readonly throttleTimeMs: number;
  /** The most that a Fetch should return at once. */
  readonly fetchBytesMax: number;
  produced(bytes: number): void;
  /** Time on the broker's thread, without waiting. */
  worked(ms: number): void;
  /** Counts the records of a Fetch. False: they exceed the quota and are not counted, so send none. */
  admitFetch(bytes: number): boolean;
}

export interface BrokerQuotas {
  /** Null if no quota applies. `connection` is only a key for caching. */
  meter(connection: object, principal: string, clientId: string): QuotaMeter | null;
  /** A response from the controller has a throttle time. */
  delayedByController(principal: string, clientId: string, delayMs: number): void;
  /** Decides on a new connection, before TLS and login. False: close it. */
  admit(listenerName: string, host: string): boolean | Promise<boolean>;
}

/** What the sender of a request may do. */
export interface Rights {
  /** For filtering what the client did not name. Records nothing; in audit mode it is always true. */
  allows(operation: AclOperation, type: ResourceType, name: string): boolean;
  /**
   * For what the client asked for: null if it may proceed, else the error. An access that the ACLs do not
   * allow is recorded, also in audit mode. `orOnCluster`: an operation on the cluster that suffices too.
   */
  denial(
    operation: AclOperation,
    type: ResourceType,
    name: string,
    orOnCluster?: AclOperation,
  ): RequestError | null;
  /** The bit field of the operations that `allows` accepts. */
  operations(type: ResourceType, name: string): number;
  /** What the ACLs say, also in audit mode. */
  mayWriteAnyTopic(): boolean;
}

export interface ResponseBuffers {
  /** The part of the memory budget that the response draws on. */
  readonly share: MemoryShare;
  /** Changes `share`, also for the connection's next responses. Returns the bytes that it holds. */
  moveToSlowReaders(): number;
  /** A buffer whose content is kept until the response was sent, or until `giveAllBack`. */
  lend(): Uint8Array;
  giveAllBack(): void;
  /** Counts other buffers of the response against the memory budget, for just as long. */
  count(bytes: number): void;
  /**
   * Calls `onFree` once the response was sent or dropped. Until then the response may use `own`, a buffer of
   * the handler whose records begin after `limits.responseMarginBytes`, and overwrite the rest of it.
   */
  hold(own: Uint8Array | null, onFree: () => void): void;
}

export interface CancelSignal {
  readonly cancelled: boolean;
  /**
   * Calls `run` when the signal is cancelled, at once if it is. The returned function removes the listener.
   */
  onCancel(run: () => void): () => void;
}

/** The same object for all requests of a connection. It is cancelled when the connection ends. */
export interface ClientConnection extends CancelSignal {
  /** True after an orderly close from the client's side; false after a reset, or a close by the broker. */
  readonly isClosedByClient: boolean;
  /** True if more than half of the connections that the broker, or this address, may have are open. */
  isCrowded(): boolean;
}

/** Whether this broker accepts records, from clients and from the leaders that it follows. */
export interface RecordIntake {
  /** True while the disk is far behind: new records have to wait. */
  readonly isClosed: boolean;
  /** Calls `run` each time the intake opens again. */
  onOpen(run: () => void): void;
}

type Operation<Name extends ApiName> = (
  request: RequestOf<Name>,
  context: RequestContext,
) => Promise<ResponseOf<Name>>;

/** `CreateTopics` is served by `createTopics`, and so on. */
type Operations = { [Name in ServedApiName as Uncapitalize<Name>]: Operation<Name> };

/**
 * Byte strings in the requests of `produce`, `joinGroup` and `syncGroup` belong to the caller again once the
 * promise settles. `produce` may change the batches in place.
 */
export interface BrokerApi extends Omit<Operations, "produce"> {
  /** Returns the response itself if it is known at once, which saves the promises of most requests. */
  produce(
    request: RequestOf<"Produce">,
    context: RequestContext,
  ): ResponseOf<"Produce"> | Promise<ResponseOf<"Produce">>;
  /** While it is closed, no Produce may be started. Absent: it is always open. */
  readonly intake?: RecordIntake;
  /** Absent: the listeners use a default budget of their own. */
  readonly memory?: MemoryBudget;
  /** Absent: clients are not limited. */
  readonly quotas?: BrokerQuotas | undefined;
}

declare const gated: unique symbol;

/** A broker whose requests are authorized. Only `createGate` makes one, and listeners accept nothing else. */
export interface GatedBroker extends BrokerApi {
  readonly [gated]: true;
}
