// shell: serves the registry's REST requests on one broker. A schema that it knows by id or version is served
// from memory. For everything else it first catches up with the leader, and if it cannot, the response is
// 503, never 404. A request that changes something is forwarded to the leader, which decides it again.

import { InvariantError } from "../../base/assert.ts";
import { sleep, waitForChange, withTimeout } from "../../base/with-timeout.ts";
import { findMirror, type MetadataImage } from "../../cluster/metadata/image.ts";
import { schemasTopic } from "../../cluster/metadata/schema-registry.ts";
import { BrokerError } from "../../proto/errors.ts";
import { generationOf, perGeneration } from "../../proto/peer/generations.ts";
import type { SchemaWriteRequest } from "../../proto/peer/peer-api.ts";
import { referredSubjects } from "../../registry/core/bodies.ts";
import { registryApi as api, describeChange } from "../../registry/core/changes.ts";
import type { RegistryRequest, RegistryResponse } from "../../registry/core/exchange.ts";
import { errorCodes, errorResponse } from "../../registry/core/responses.ts";
import { classify, readCall } from "../../registry/core/routes.ts";
import { emptyState, type RegistryState } from "../../registry/core/state.ts";
import { SlicedDecisions } from "../../registry/decisions/sliced-decisions.ts";
import { expectedError } from "../broker/lookups.ts";
import { registryListenerName } from "../config/schema-settings.ts";
import { Decisions } from "../security/gate/decisions.ts";
import { denialRecorder } from "../security/gate/gate.ts";
import { RecordCheck, type Verdict } from "./record-check.ts";
import type { RegistryCaller, SchemaDeps } from "./schema-deps.ts";
import { SchemaLeader } from "./schema-leader.ts";
import { retryMs, SchemaView } from "./schema-view.ts";
import { callLeader, createSchemasTopic, leaderOf, usableTopic } from "./schemas-topic.ts";
import { type RegistryAcls, SubjectRights } from "./subject-rights.ts";
import type { PartRule } from "./validation-rules.ts";

/** Long enough for most changes of leader, and shorter than the timeouts of clients. */
const requestTimeoutMs = 5_000;
/** For the leader's response to arrive. */
const forwardMarginMs = 500;
const forbidden = 40301;
const idsPerMove = 10_000;

/** Producers that keep running still use the ids that a recovery or a failover has lost. */
function highestLostId(image: MetadataImage, highestKnown: number): number {
  const { schemaIds } = perGeneration;
  const start = schemaIds * Math.max(generationOf(image.end), Math.floor(highestKnown / schemaIds));
  const mirror = findMirror(image, schemasTopic);
  const moves = mirror?.origins.length ?? 0;
  // Any move before the last one may have been a failover.
  return moves > 1 || mirror?.state === "FAILED_OVER" ? start + ((moves * idsPerMove) % schemaIds) : start;
}

export class RegistryService {
  readonly view: SchemaView;
  readonly leader: SchemaLeader;
  readonly decisions: SlicedDecisions;
  readonly #deps: SchemaDeps;
  readonly #recordCheck: RecordCheck;
  /** Null without an authorizer. */
  readonly #acls: RegistryAcls | null;

  constructor(deps: SchemaDeps) {
    const { env, config, metadata, directories } = deps;
    this.#deps = deps;
    this.#recordCheck = new RecordCheck(env.codecs);
    const decisions = new SlicedDecisions(env, {
      md5: (data) => env.hashes.hash("md5", data),
      clusterId: () => directories.clusterId,
      highestLostId: (highestKnown) => highestLostId(metadata.image, highestKnown),
    });
    this.decisions = decisions;
    const view = new SchemaView({ ...deps, decisions }, (request) => this.leader.read(request));
    this.view = view;
    this.leader = new SchemaLeader({ ...deps, view, decisions });
    this.#acls = config.values.need("authorizer.class.name")
      ? { decisions: new Decisions(config, metadata, env.clock), record: denialRecorder(deps) }
      : null;
    const observe = (name: string, help: string, value: () => number): void =>
      env.metrics.observed(name, help, [], () => [{ labels: {}, value: value() }]);
    const subjects = (): number => view.state.subjects.entries().reduce((count) => count + 1, 0);
    observe("ottla_schemas_subjects", "Subjects that this broker knows, deleted ones included", subjects);
    observe("ottla_schemas_offset", "How far this broker has read _schemas", () => view.position.offset);
    const skipped = (): number => view.state.skipped;
    observe("ottla_schemas_skipped_records", "Records of _schemas that could not be applied", skipped);
  }

  async handle(request: RegistryRequest, caller: RegistryCaller): Promise<RegistryResponse> {
    try {
      return await this.#handle(request, caller);
    } catch (error) {
      if (error instanceof InvariantError) this.#deps.env.host.halt(`schema registry: ${error.message}`);
      const text = `The registry on broker ${this.#deps.config.nodeId} is not available`;
      return errorResponse(errorCodes.behind, `${text}: ${expectedError(error).message}.`, request);
    }
  }

  /** Against what this broker knows now. Null if the batch is acceptable. */
  checkBatch(bytes: Uint8Array, rules: readonly PartRule[], isBrief: boolean): Verdict | null {
    return this.#recordCheck.checkBatch(bytes, rules, this.view.state, isBrief);
  }

  stop(): void {
    this.view.stop();
    this.decisions.stop();
  }

  async #handle(request: RegistryRequest, caller: RegistryCaller): Promise<RegistryResponse> {
    const { view } = this;
    const sliced = this.decisions;
    const { kind } = classify(request);
    const deadlineMs = this.#deps.env.clock.monotonicMs() + requestTimeoutMs;
    if (kind === "fixed") return (await sliced.decide(() => emptyState, request, deadlineMs)).response;
    const rights = await this.#rightsOf(request, caller);
    const denied = (reason: string) => errorResponse(forbidden, `${reason}.`, request);
    /** Checking rights can take as long as a decision, since it goes through a schema's subjects. */
    const checked = async <Result>(check: (rights: SubjectRights) => Result): Promise<Result | null> =>
      rights === null ? null : await sliced.enqueue(() => check(rights));
    const decide = (state: RegistryState) =>
      sliced.decide(() => rights?.visible(state) ?? state, request, deadlineMs);
    const denial =
      rights === null
        ? null
        : (rights.denial() ??
          rights.referenceDenial(await sliced.run(() => referredSubjects(readCall(request)), deadlineMs)));
    if (denial !== null) return denied(denial);
    const known = view.state;
    if (kind === "memory" && (await checked((own) => own.isHidden(known))) !== true) {
      // Only audit mode has something to record here.
      await checked((own) => own.schemaDenial(known));
      const startMs = this.#deps.env.clock.monotonicMs();
      const { response } = await decide(known);
      if (response.status === 200) return response;
      await view.catchUp(deadlineMs + this.#deps.env.clock.monotonicMs() - startMs);
      if (view.state === known) return response;
    } else await view.catchUp(deadlineMs);
    const caughtUpMs = this.#deps.env.clock.monotonicMs();
    const latest = view.state;
    const schemaDenial = await checked((own) => own.schemaDenial(latest));
    if (schemaDenial !== null) return denied(schemaDenial);
    if (await checked((own) => own.isIncomplete(latest)))
      return errorResponse(errorCodes.incomplete, "The ACLs hide some subjects or contexts.", request);
    const { records, response } = await decide(latest);
    if (records.length === 0) return response;
    // The leader has to do the same work again.
    const decidingMs = this.#deps.env.clock.monotonicMs() - caughtUpMs;
    const written = await this.#forward(request, deadlineMs + decidingMs, (outcome) => {
      const change = describeChange(request, outcome);
      this.#deps.audit.add({ kind: "change", listener: registryListenerName, ...caller, api, ...change });
    });
    if (written.status !== 200) return written;
    // So that this broker stops serving from memory what it has just deleted.
    const applied = view.catchUpOnce().catch(() => {});
    await withTimeout(this.#deps.env.clock, forwardMarginMs, applied);
    return written;
  }

  /** Null without an authorizer. Clients take a denial as final, so the ACLs have to be current. */
  async #rightsOf(request: RegistryRequest, caller: RegistryCaller): Promise<SubjectRights | null> {
    const { metadata, env } = this.#deps;
    if (this.#acls === null || this.#acls.decisions.isSuperUser(caller.principal)) return null;
    const isCurrent = (): boolean => metadata.isCurrent;
    if (!isCurrent() && !(await waitForChange(env.clock, requestTimeoutMs, [metadata], isCurrent)))
      throw new BrokerError("BROKER_NOT_AVAILABLE", "it has not read the latest ACLs");
    return new SubjectRights(this.#acls, caller, readCall(request));
  }

  /** `record` gets the response to a change, or null if the change may have been stored. */
  async #forward(
    request: RegistryRequest,
    deadlineMs: number,
    record: (outcome: RegistryResponse | null) => void,
  ): Promise<RegistryResponse> {
    const { env, metadata, config, connect } = this.#deps;
    const { method, path, query, body, headers } = request;
    const leftMs = (): number => Math.max(0, Math.ceil(deadlineMs - env.clock.monotonicMs()));
    const types = { contentType: headers["content-type"] ?? null, accept: headers.accept ?? null };
    let mayBeWritten = false;
    for (;;) {
      let isSent = false;
      try {
        const topic = usableTopic(metadata.image) ?? (await createSchemasTopic(this.#deps, leftMs()));
        const leader = leaderOf(topic);
        const write: SchemaWriteRequest = { method, path, query, body, ...types, timeoutMs: leftMs() };
        isSent = true;
        const response = await callLeader(leader, () =>
          leader === config.nodeId
            ? this.leader.write(write)
            : connect(leader).writeSchemas(write, { timeoutMs: write.timeoutMs + forwardMarginMs }),
        );
        const { status, contentType, body: text } = response;
        const result = { status, headers: { "content-type": contentType }, body: text };
        if (status === 200 || mayBeWritten) record(status === 200 ? result : null);
        return result;
      } catch (error) {
        const { errorName, message } = expectedError(error);
        mayBeWritten ||= isSent && (errorName === "REQUEST_TIMED_OUT" || errorName === "NETWORK_EXCEPTION");
        // Only a registration gives the same response twice. A repeated DELETE could remove a second version.
        if (leftMs() <= retryMs || errorName === "INVALID_CONFIG" || (mayBeWritten && method !== "POST")) {
          if (mayBeWritten) record(null);
          const outcome = mayBeWritten ? "the change may still take effect" : "nothing was changed";
          throw new BrokerError(errorName, `${message}; ${outcome}`);
        }
        await sleep(env.clock, retryMs);
      }
    }
  }
}
