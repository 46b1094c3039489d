// shell: queries over all instances. The group's assignment only suggests which instance to query: a task
// counts as read when an instance reports that it has read it, and the query retries until that is true of
// every task. While another version of the application has the tasks, its instances are queried.

import type { Clock } from "../../base/ports/clock.ts";
import { hasClientCode } from "../../client/core.ts";
import { codecFor } from "../dsl/codec-types.ts";
import { toTagged } from "../dsl/tagged-json.ts";
import { StreamsError } from "../errors.ts";
import { otherVersionText } from "../runtime/group/member-data.ts";
import { Position } from "./key-order.ts";
import { type LocalQueries, type Lookup, type QueriedInstance, unavailable } from "./local-queries.ts";
import {
  decodeValue,
  fromBase64,
  type QueryDeps,
  type QueryResponse,
  readLookupResponse,
  readScanResponse,
  toBase64,
  writeMessage,
} from "./query-protocol.ts";
import type { QueryRoute } from "./query-routes.ts";
import { encodeKey, type QueryTarget, type TargetId } from "./query-target.ts";
import type { RangeQuery } from "./range-query.ts";
import { mergeScans, type ScannedEntry } from "./task-scan.ts";

export interface ClusterQueriesDeps {
  readonly clock: Clock;
  readonly instance: Pick<QueriedInstance, "assignmentInfo" | "isAssigned">;
  readonly local: LocalQueries;
  /** Null: other instances cannot be reached. */
  readonly transport: QueryDeps | null;
  readonly ownAddress: string | null;
  readonly topology: string;
  readonly signatures: ReadonlyMap<TargetId, string>;
}

/** A target in the version of the application that has the tasks. */
interface Route extends QueryRoute {
  readonly target: QueryTarget;
  readonly topology: string;
}

/** A request gets at least this long, even if the query has less time left. */
const requestMinMs = 1_000;
/** A lookup is quick, so an unresponsive instance times out early: its tasks may have moved. */
const lookupMaxMs = 5_000;
/** How long the assignment must stay the same before a miss from version 0.1 is trusted. */
const settleMs = 250;
const unassignedText = "the instance is waiting for its task assignment";

export class ClusterQueries {
  readonly #deps: ClusterQueriesDeps;

  constructor(deps: ClusterQueriesDeps) {
    this.#deps = deps;
  }

  // ---- One key ----

  async find(target: QueryTarget, key: unknown, timeoutMs: number): Promise<unknown> {
    const deadline = this.#deps.clock.monotonicMs() + timeoutMs;
    const covered = new Set<number>();
    for (;;) {
      try {
        return await this.#findOnce(target, key, covered, deadline);
      } catch (error) {
        await this.#pauseOrThrow(error, deadline, timeoutMs);
      }
    }
  }

  /** Adds the partitions that lack the key to `covered`. Returns null only if all are then covered. */
  async #findOnce(
    target: QueryTarget,
    key: unknown,
    covered: Set<number>,
    deadline: number,
  ): Promise<unknown> {
    const own = this.#deps.local.lookUp(target, key);
    if (own.value !== null || target.operator === null) return own.value;
    for (const partition of own.covered) covered.add(partition);
    const route = this.#routeOf(target);
    const missing = (): number[] => partitionsOf(route).filter((each) => !covered.has(each));
    const owners = Map.groupBy(missing(), (partition) => this.#addressOf(route, partition));
    const failures = new Map<number, unknown>();
    const found = Promise.withResolvers<unknown>();
    const requests = [...owners].map(async ([address, partitions]) => {
      if (address === null) return;
      try {
        const result = await this.#lookUpAt(address, route, key, partitions, deadline);
        // A slow or dead instance must not delay the result if another one has the key.
        if (result.value !== null) found.resolve(result.value);
        for (const partition of result.covered) covered.add(partition);
      } catch (error) {
        for (const partition of partitions) failures.set(partition, error);
      }
    });
    const value = await Promise.race([found.promise, Promise.all(requests).then(() => null)]);
    const left = missing();
    if (value !== null || left.length === 0) return value;
    const errors = left.map((partition) => failures.get(partition) ?? this.#unreachable(route, partition));
    throw errors.find((error) => !isTransient(error)) ?? errors[0];
  }

  async #lookUpAt(
    address: string,
    route: Route,
    key: unknown,
    partitions: readonly number[],
    deadline: number,
  ): Promise<Lookup> {
    const { target } = route;
    const bytes = encodeKey("find", target.label, target.key, key);
    const request = writeMessage({ kind: "lookup", target: route.id, key: toBase64(bytes) });
    const until = Math.min(deadline, this.#deps.clock.monotonicMs() + lookupMaxMs);
    const response = await this.#send(address, route, "/query", request, until);
    if (response.status === 404 && typeof target.id === "number")
      return this.#lookUpLegacy(address, route, bytes, partitions, until);
    const { value, covered } = readResponse(address, response, readLookupResponse);
    return { value: value === null ? null : decodeValue(target, value), covered };
  }

  /**
   * Queries an instance of version 0.1, which also reports a miss for tasks that it has not received yet or
   * has just given up. So a miss counts only if it is repeated later, under the same assignment.
   */
  async #lookUpLegacy(
    address: string,
    route: Route,
    key: Uint8Array,
    partitions: readonly number[],
    deadline: number,
  ): Promise<Lookup> {
    const { instance, local } = this.#deps;
    const { target } = route;
    const { endpoints } = instance.assignmentInfo!;
    for (const delayMs of [0, settleMs]) {
      if (delayMs > 0) await local.pause(delayMs);
      const response = await this.#send(address, route, `/rows/${route.id}`, key, deadline);
      if (response.status === 204) continue;
      const codec = codecFor(target.value, "value", target.label);
      return { value: readResponse(address, response, (body) => codec.decode(body)), covered: [] };
    }
    const isSettled = instance.isAssigned && instance.assignmentInfo?.endpoints === endpoints;
    const covered = partitions.filter((each) => isSettled && this.#addressOf(route, each) === address);
    return { value: null, covered };
  }

  // ---- Ranges ----

  async *range(query: RangeQuery, timeoutMs: number): AsyncGenerator<[unknown, unknown]> {
    const { clock, local } = this.#deps;
    const deadline = clock.monotonicMs() + timeoutMs;
    while (local.isStarting)
      await this.#pauseOrThrow(unavailable("the instance is still starting"), deadline, timeoutMs);
    if (query.target.operator === null) return yield* local.range(query);
    const route = await this.#awaitRoute(query.target, deadline, timeoutMs);
    const scans = partitionsOf(route).map((each) => this.#scan(query, each, timeoutMs));
    yield* mergeScans(query, scans);
  }

  /** The number of tasks depends on the version that has them, which the first assignment reveals. */
  async #awaitRoute(target: QueryTarget, deadline: number, timeoutMs: number): Promise<Route> {
    for (;;) {
      try {
        const route = this.#routeOf(target);
        if (this.#deps.instance.assignmentInfo === null) throw unavailable(unassignedText);
        return route;
      } catch (error) {
        await this.#pauseOrThrow(error, deadline, timeoutMs);
      }
    }
  }

  /** Follows a task from owner to owner, and continues after the last key that it has returned. */
  async *#scan(query: RangeQuery, partition: number, timeoutMs: number): AsyncGenerator<ScannedEntry> {
    const { clock, local } = this.#deps;
    let after: Position | null = null;
    let deadline = clock.monotonicMs() + timeoutMs;
    for (;;) {
      try {
        const page: Page = local.owns(query.target, partition)
          ? { entries: local.scan(query, partition, after), isLast: true }
          : await this.#fetchPage(query, partition, after, deadline);
        for await (const entry of page.entries) {
          after = entry.position;
          yield entry;
          deadline = clock.monotonicMs() + timeoutMs;
        }
        if (page.isLast) return;
      } catch (error) {
        await this.#pauseOrThrow(error, deadline, timeoutMs);
      }
    }
  }

  async #fetchPage(
    query: RangeQuery,
    partition: number,
    after: Position | null,
    deadline: number,
  ): Promise<Page> {
    const { target, onlyKey } = query;
    const route = this.#routeOf(target);
    // A version with fewer tasks has taken over during the query.
    if (partition >= route.partitions) return { entries: [], isLast: true };
    const address = this.#addressOf(route, partition);
    if (address === null) throw this.#unreachable(route, partition);
    const options = Object.entries(query.bounds).filter(([name, value]) => name !== "key" && value !== null);
    const request = writeMessage({
      kind: "scan",
      target: route.id,
      partition,
      options: toTagged(Object.fromEntries(options)),
      key: onlyKey === null ? null : toBase64(onlyKey),
      after: after === null ? null : [toBase64(after.bytes), after.start, after.end],
    });
    const response = await this.#send(address, route, "/query", request, deadline);
    const { entries, isLast } = readResponse(address, response, readScanResponse);
    const codec = target.plainKey;
    const decoded = entries.map(([[key, start, end], value]) => ({
      position: new Position(codec, codec.decode(fromBase64(key)), start, end),
      value: decodeValue(target, value),
    }));
    return { entries: decoded, isLast };
  }

  // ---- Reaching a task ----

  /** Throws STORE_UNAVAILABLE while the tasks belong to a version without this target. */
  #routeOf(target: QueryTarget): Route {
    const { instance, local, topology, signatures } = this.#deps;
    const { number, partitions } = local.subTopologyOf(target);
    const { topology: leaders = topology, routes = null } = instance.assignmentInfo ?? {};
    if (leaders === topology) return { target, topology, id: target.id, subTopology: number, partitions };
    const route = routes?.[signatures.get(target.id) ?? ""];
    if (route !== undefined) return { ...route, target, topology: leaders };
    const problem = routes === null ? "query one of those" : `it has no table that matches "${target.label}"`;
    throw unavailable(`${otherVersionText}; ${problem}`);
  }

  /** Null if no other instance is known to serve the task. */
  #addressOf(route: Route, partition: number): string | null {
    const { instance, transport, ownAddress } = this.#deps;
    const address = instance.assignmentInfo?.endpoints[taskOf(route, partition)] ?? null;
    return transport === null || address === ownAddress ? null : address;
  }

  /** Explains why no instance has responded for a task. */
  #unreachable(route: Route, partition: number): StreamsError {
    const { instance, local } = this.#deps;
    const task = taskOf(route, partition);
    const subject = `task ${task} of "${route.target.label}"`;
    if (local.owns(route.target, partition)) return unavailable(`${subject} is still restoring its state`);
    if (!instance.isAssigned) return unavailable(unassignedText);
    if (instance.assignmentInfo?.endpoints[task] !== undefined)
      return unavailable(`${subject} is moving between instances or restoring its state`);
    const remedy = "give all instances the option queryAddress";
    return unavailable(`${subject} belongs to an instance that does not answer queries; ${remedy}`);
  }

  #send(
    address: string,
    { topology }: Route,
    path: string,
    body: Uint8Array,
    deadline: number,
  ): Promise<QueryResponse> {
    const { clock, transport } = this.#deps;
    const timeoutMs = Math.max(requestMinMs, Math.min(2 ** 31 - 1, deadline - clock.monotonicMs()));
    return transport!.send(address, { path: `${path}?topology=${topology}`, body }, timeoutMs);
  }

  async #pauseOrThrow(error: unknown, deadline: number, timeoutMs: number): Promise<void> {
    if (!isTransient(error)) throw error;
    if (this.#deps.clock.monotonicMs() < deadline) return this.#deps.local.pause();
    throw new StreamsError("STORE_UNAVAILABLE", `no answer within ${timeoutMs} ms: ${error.message}`, error);
  }
}

interface Page {
  readonly entries: Iterable<ScannedEntry> | AsyncIterable<ScannedEntry>;
  readonly isLast: boolean;
}

function partitionsOf({ partitions }: Route): number[] {
  return Array.from({ length: partitions }, (_, each) => each);
}

function taskOf({ subTopology }: Route, partition: number): string {
  return `${subTopology}_${partition}`;
}

function isTransient(error: unknown): error is Error {
  // An instance of a newer version may respond with a schema that this one still has to fetch.
  if (hasClientCode(error, "REGISTRY_UNAVAILABLE")) return true;
  return error instanceof StreamsError && error.code === "STORE_UNAVAILABLE";
}

function readResponse<T>(address: string, response: QueryResponse, read: (body: Uint8Array) => T | null): T {
  const { status, body } = response;
  const message = status === 200 ? read(body) : null;
  if (message !== null) return message;
  const subject = `the instance at ${address}`;
  if (status === 200) throw unavailable(`${subject} sent a malformed response`);
  if (status === 404) throw unavailable(`${subject} does not support this query; upgrade Ottla there`);
  if (status === 401) {
    const remedy = "give all instances the same queryToken";
    throw new StreamsError("INVALID_OPTION", `${subject} has refused the query; ${remedy}`);
  }
  const text = `${subject} cannot answer: ${Buffer.from(body.subarray(0, 1_000)).toString().trim()}`;
  if (status === 422) throw new StreamsError("STEP_FAILED", text);
  throw status === 400 || status === 413 ? new StreamsError("INVALID_OPTION", text) : unavailable(text);
}
