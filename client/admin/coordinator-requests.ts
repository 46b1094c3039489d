// shell: sends admin requests about groups and transactions to their coordinators, and retries when a
// coordinator has moved, is loading or is unreachable.
import { limits } from "../../base/limits.ts";
import { BrokerError, type ErrorName } from "../../proto/errors.ts";
import type { ApiDefinition } from "../../proto/kafka/apis.ts";
import type { Coordinator, CoordinatorKind } from "../cluster/coordinators.ts";
import type { RequestBody, RequestOptions } from "../connection/connection.ts";
import { asError, ClientError, isRetriable } from "../errors.ts";
import { quote } from "../options/read-options.ts";
import type { AdminCalls } from "./admin-calls.ts";

/** Older versions encode the length of a string in an int16. */
const idBytesMax = 32_767;

const idNames: Readonly<Record<CoordinatorKind, string>> = {
  group: "group id",
  transaction: "transactional id",
};

/** The coordinator is moving, loading or busy. Other retriable errors are final for these requests. */
const coordinatorErrors: ReadonlySet<ErrorName> = new Set<ErrorName>([
  "COORDINATOR_LOAD_IN_PROGRESS",
  "COORDINATOR_NOT_AVAILABLE",
  "NOT_COORDINATOR",
  "REQUEST_TIMED_OUT",
  "UNSTABLE_OFFSET_COMMIT",
  "CONCURRENT_TRANSACTIONS",
]);

/** One request to the coordinator of some groups or transactional ids. */
export interface CoordinatorRequest {
  readonly ids: readonly string[];
  readonly coordinator: Coordinator;
  /** Attempts before this one. */
  readonly retries: number;
  send<Req, Res>(
    api: ApiDefinition<Req, Res>,
    body: RequestBody<Req>,
    options?: RequestOptions,
  ): Promise<Res>;
}

/** By group id or transactional id. */
export type CoordinatorResults<T> = ReadonlyMap<string, T | Error>;

/** What a call asks the coordinators for. */
export interface CoordinatorQuery {
  readonly kind: CoordinatorKind;
  /** For messages, such as "describe groups". */
  readonly what: string;
  readonly ids: readonly string[];
}

/**
 * Calls `request` for the ids of each coordinator, and again for those whose coordinator moved or is not
 * ready. Returns each id's result or final error. Rejects with ClientError TIMED_OUT, or INVALID_OPTION for
 * an invalid id.
 */
export async function onCoordinators<T>(
  calls: AdminCalls,
  { kind, what, ids }: CoordinatorQuery,
  request: (request: CoordinatorRequest) => Promise<CoordinatorResults<T>>,
): Promise<Map<string, T | Error>> {
  for (const id of ids) checkId(kind, what, id);
  const coordinators = calls.coordinators[kind];
  const results = new Map<string, T | Error>();
  await calls.retry(what, async (retries) => {
    let retriable: Error | null = null;
    const settle = (id: string, result: T | Error): void => {
      if (result instanceof BrokerError && hasMoved(result)) coordinators.forget(id);
      if (result instanceof Error && isTransient(result)) retriable ??= result;
      else results.set(id, result);
    };
    const sendSome = async (coordinator: Coordinator, some: readonly string[]): Promise<void> => {
      const send: CoordinatorRequest["send"] = (api, body, options) =>
        coordinators.send(coordinator, some, api, body, options);
      try {
        const found = await request({ ids: some, coordinator, retries, send });
        for (const id of some) settle(id, found.has(id) ? (found.get(id) as T | Error) : leftOut(what, id));
      } catch (error) {
        for (const id of some) settle(id, asError(error));
      }
    };
    const missing = [...new Set(ids)].filter((id) => !results.has(id));
    const byCoordinator = new Map<number, { coordinator: Coordinator; ids: string[] }>();
    for (const [id, coordinator] of await coordinators.findAll(missing)) {
      if (coordinator instanceof Error) {
        settle(id, coordinator);
        continue;
      }
      const entry = byCoordinator.get(coordinator.id);
      if (entry === undefined) byCoordinator.set(coordinator.id, { coordinator, ids: [id] });
      else entry.ids.push(id);
    }
    const sending = [...byCoordinator.values()].map(async ({ coordinator, ids: coordinated }) => {
      for (let index = 0; index < coordinated.length; index += limits.groupsPerRequestMax)
        await sendSome(coordinator, coordinated.slice(index, index + limits.groupsPerRequestMax));
    });
    await Promise.all(sending);
    if (retriable !== null) throw retriable;
  });
  return results;
}

/** Like `onCoordinators`, for one id. Rejects with the final error. */
export async function onCoordinator<T>(
  calls: AdminCalls,
  { kind, what, id }: { readonly kind: CoordinatorKind; readonly what: string; readonly id: string },
  request: (request: CoordinatorRequest) => Promise<T | Error>,
): Promise<T> {
  const results = await onCoordinators(
    calls,
    { kind, what, ids: [id] },
    async (one) => new Map([[id, await request(one)]]),
  );
  const result = results.get(id)!;
  if (result instanceof Error) throw result;
  return result;
}

function isTransient(error: Error): boolean {
  return error instanceof BrokerError ? coordinatorErrors.has(error.errorName) : isRetriable(error);
}

function hasMoved({ errorName }: BrokerError): boolean {
  return ["NOT_COORDINATOR", "COORDINATOR_NOT_AVAILABLE", "REQUEST_TIMED_OUT"].includes(errorName);
}

function leftOut(what: string, id: string): ClientError {
  return new ClientError("MALFORMED_ANSWER", `${what}: the response omits ${id}`);
}

/** Throws ClientError INVALID_OPTION if this is not a valid group id or transactional id. */
export function checkId(kind: CoordinatorKind, what: string, id: unknown): void {
  if (typeof id !== "string" || id === "") {
    const text = `${what}: the ${idNames[kind]} is ${quote(id)}; it should be a name`;
    throw new ClientError("INVALID_OPTION", text);
  }
  const bytes = new TextEncoder().encode(id).length;
  if (bytes <= idBytesMax) return;
  const text = `${what}: the ${idNames[kind]} ${quote(id.slice(0, 40))}... has ${bytes} bytes`;
  throw new ClientError("INVALID_OPTION", `${text}; at most ${idBytesMax} are possible`);
}

/** Throws ClientError INVALID_OPTION if a filter contains an unknown name. */
export function checkFilter<T extends string>(
  what: string,
  filter: string,
  names: readonly T[] | undefined,
  known: readonly T[],
): void {
  const wrong = names?.find((name) => !known.includes(name));
  if (wrong === undefined) return;
  const text = `${what}: ${quote(wrong)} in ${filter} should be one of ${known.join(", ")}`;
  throw new ClientError("INVALID_OPTION", text);
}

/** Throws the first error, with the ids of the others that failed. */
export function throwFailures(results: ReadonlyMap<string, unknown>): void {
  const failed = [...results].filter(([, result]) => result instanceof Error);
  if (failed.length === 0) return;
  const first = failed[0]![1] as Error;
  const others = failed.slice(1).map(([id]) => id);
  if (others.length === 0 || !(first instanceof BrokerError)) throw first;
  throw new BrokerError(first.errorName, `${first.message}; ${others.join(", ")} failed too`);
}
