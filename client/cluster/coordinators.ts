// shell: finds the brokers that coordinate groups or transactions, and sends requests to them. Coordinators
// are cached.
// Callers read the error codes of the responses, and call `forget` after NOT_COORDINATOR.
//
// Source: KIP-699 (FindCoordinator takes many keys from version 4 on)
import { limits } from "../../base/limits.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { type ApiDefinition, apis } from "../../proto/kafka/apis.ts";
import type { RequestBody, RequestOptions } from "../connection/connection.ts";
import { brokerError, ClientError, hasClientCode } from "../errors.ts";
import type { Cluster } from "./cluster.ts";

export interface Coordinator {
  /** Broker id. */
  readonly id: number;
  readonly host: string;
  readonly port: number;
}

/** What a coordinator is responsible for. Its key is the group id or the transactional id. */
export type CoordinatorKind = "group" | "transaction";

const keyTypes: Readonly<Record<CoordinatorKind, number>> = { group: 0, transaction: 1 };
/** Earlier versions support only group keys. */
const keyTypeSince = 1;
const manyKeysSince = 4;

const keyNames: Readonly<Record<CoordinatorKind, string>> = {
  group: "group",
  transaction: "transactional id",
};

/** The key with its kind, for messages. */
export function keyText(key: string, kind: CoordinatorKind): string {
  return `${keyNames[kind]} ${key}`;
}

/**
 * Looks up the coordinator of one group or transactional id. Rejects with ClientError if no broker is
 * reachable, and otherwise with BrokerError (COORDINATOR_NOT_AVAILABLE is retriable).
 */
export async function lookUpCoordinator(
  cluster: Cluster,
  key: string,
  kind: CoordinatorKind = "group",
): Promise<Coordinator> {
  const keyType = keyTypes[kind];
  const body = (version: number) => {
    if (version >= manyKeysSince) return { keyType, coordinatorKeys: [key] };
    return version === 0 ? { key } : { key, keyType };
  };
  const versions = kind === "group" ? {} : { min: keyTypeSince };
  cluster.noteCoordinatorLookUp(kind, key);
  const response = await cluster.toAny(apis.FindCoordinator, body, { versions });
  const found = readCoordinator(keyText(key, kind), response.coordinators[0] ?? response);
  if (found instanceof Error) throw found;
  return found;
}

function readCoordinator(
  name: string,
  row: { errorCode: number; errorMessage: string | null; nodeId: number; host: string; port: number },
): Coordinator | Error {
  const { errorCode, errorMessage, nodeId: id, host, port } = row;
  const what = `find the coordinator of ${name}`;
  if (errorCode !== ErrorCode.NONE) return brokerError(what, errorCode, errorMessage);
  if (id < 0 || host === "") return brokerError(what, ErrorCode.COORDINATOR_NOT_AVAILABLE);
  return { id, host, port };
}

export class Coordinators {
  readonly #cluster: Cluster;
  readonly #kind: CoordinatorKind;
  /** By key, the oldest entry first. */
  readonly #known = new Map<string, Coordinator>();
  /** Old brokers take only one key in a request. */
  #supportsBatching = true;

  constructor(cluster: Cluster, kind: CoordinatorKind = "group") {
    this.#cluster = cluster;
    this.#kind = kind;
  }

  /** The cached coordinator; null if unknown. */
  known(key: string): Coordinator | null {
    return this.#known.get(key) ?? null;
  }

  /** Drops the cached coordinator, so that the next lookup asks the cluster. */
  forget(key: string): void {
    this.#known.delete(key);
  }

  /** Returns each key's coordinator or error. Rejects with ClientError. */
  async findAll(keys: readonly string[]): Promise<Map<string, Coordinator | Error>> {
    const found = new Map<string, Coordinator | Error>();
    const missing: string[] = [];
    for (const id of new Set(keys)) {
      const known = this.#known.get(id);
      if (known === undefined) missing.push(id);
      else found.set(id, known);
    }
    for (let index = 0; index < missing.length; index += limits.coordinatorKeysPerRequestMax) {
      const some = missing.slice(index, index + limits.coordinatorKeysPerRequestMax);
      for (const [id, result] of await this.#lookUp(some)) {
        found.set(id, result);
        if (!(result instanceof Error)) this.#remember(id, result);
      }
    }
    return found;
  }

  /**
   * Sends to a coordinator that was found. Rejects with ClientError. A coordinator that cannot be reached is
   * forgotten for these keys.
   */
  async send<Req, Res>(
    coordinator: Coordinator,
    keys: readonly string[],
    api: ApiDefinition<Req, Res>,
    body: RequestBody<Req>,
    options: RequestOptions = {},
  ): Promise<Res> {
    try {
      const { host, port } = coordinator;
      const connection = await this.#cluster.connections.connect({ host, port }, "control");
      return await connection.request(api, body, options);
    } catch (error) {
      // An error that is not retriable is about the request, not about the broker.
      const isUnreachable = error instanceof ClientError && error.retriable;
      if (isUnreachable) for (const id of keys) if (this.known(id) === coordinator) this.forget(id);
      throw error;
    }
  }

  async #lookUp(keys: readonly string[]): Promise<Map<string, Coordinator | Error>> {
    if (this.#supportsBatching && keys.length > 1) {
      try {
        return await this.#lookUpMany(keys);
      } catch (error) {
        if (!hasClientCode(error, "UNSUPPORTED_BY_BROKER")) throw error;
        this.#supportsBatching = false;
      }
    }
    const found = new Map<string, Coordinator | Error>();
    for (const id of keys) {
      try {
        found.set(id, await lookUpCoordinator(this.#cluster, id, this.#kind));
      } catch (error) {
        if (!(error instanceof BrokerError)) throw error;
        found.set(id, error);
      }
    }
    return found;
  }

  async #lookUpMany(keys: readonly string[]): Promise<Map<string, Coordinator | Error>> {
    const body = { keyType: keyTypes[this.#kind], coordinatorKeys: keys };
    const versions = { min: manyKeysSince };
    const { coordinators } = await this.#cluster.toAny(apis.FindCoordinator, body, { versions });
    const rows = new Map(coordinators.map((row) => [row.key, row]));
    const found = new Map<string, Coordinator | Error>();
    for (const id of keys) {
      const row = rows.get(id);
      if (row === undefined) {
        const text = `find the coordinator of ${keyText(id, this.#kind)}: the response omits it`;
        found.set(id, new ClientError("MALFORMED_ANSWER", text));
      } else found.set(id, readCoordinator(keyText(id, this.#kind), row));
    }
    return found;
  }

  #remember(key: string, coordinator: Coordinator): void {
    this.#known.set(key, coordinator);
    if (this.#known.size > limits.coordinatorsKnownMax) this.forget(this.#known.keys().next().value!);
  }
}
