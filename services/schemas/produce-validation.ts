// shell: schema validation of Produce requests. A batch whose ids this broker knows is checked and appended
// in the same turn. Otherwise the broker first catches up with the registry, once. That request is held
// meanwhile, and so are those behind it on its connection, so that all are appended in their order. So is
// a request whose batches take too long to check in one turn.

import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { isRegistryOn } from "../../cluster/metadata/schema-registry.ts";
import { RecordsRefused } from "../../proto/batch/validate.ts";
import type { CancelSignal } from "../../proto/broker-api.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { RequestOf } from "../../proto/kafka/apis.ts";
import type { Refusals, ValidationPort } from "../broker/deps.ts";
import { expectedError } from "../broker/lookups.ts";
import type { BrokerSchemas } from "./broker-schemas.ts";
import type { SchemaDeps } from "./schema-deps.ts";
import { type PartRule, validationRules } from "./validation-rules.ts";

type Request = RequestOf<"Produce">;

/** Short, since the connection's later requests wait too. */
const catchUpMs = 1_500;
/** After this, a request is held, and checked in slices. */
const atOnceMs = 50;
/** Once the refusals of a request list this many records, each further one lists only its first. */
const listedRecordsMax = 10_000;

interface Checked {
  readonly refusals: Map<Uint8Array, BrokerError>;
  /** The topics with batches that a later state of the registry could accept. */
  readonly unsure: Set<string>;
}

interface Hold {
  /** Resolves once the last held request of the connection is appended. */
  last: Promise<unknown>;
  /** By topic, why a batch has to be sent again. The batches behind it must not overtake it. */
  readonly postponed: Map<string, BrokerError>;
}

export class ProduceValidation implements ValidationPort {
  readonly #deps: Pick<SchemaDeps, "metadata" | "env">;
  readonly #schemas: Pick<BrokerSchemas, "load" | "loaded">;
  readonly #holds = new Map<CancelSignal, Hold>();
  #configs: MetadataImage["configs"] | null = null;
  #rules: ReadonlyMap<string, readonly PartRule[]> = new Map();

  constructor(deps: Pick<SchemaDeps, "metadata" | "env">, schemas: Pick<BrokerSchemas, "load" | "loaded">) {
    this.#deps = deps;
    this.#schemas = schemas;
  }

  concerns(request: Request, connection: CancelSignal): boolean {
    const { configs } = this.#deps.metadata.image;
    if (configs !== this.#configs) {
      this.#configs = configs;
      this.#rules = validationRules(configs);
    }
    if (this.#holds.size > 0 && this.#holds.has(connection)) return true;
    if (this.#rules.size === 0) return false;
    for (const { name } of request.topicData) if (this.#rules.has(name)) return true;
    return false;
  }

  run<T>(
    request: Request,
    connection: CancelSignal,
    append: (refusals: Refusals) => T | Promise<T>,
  ): T | Promise<T> {
    const earlier = this.#holds.get(connection);
    const { clock } = this.#deps.env;
    const endMs = clock.monotonicMs() + atOnceMs;
    const first: Checked = { refusals: new Map(), unsure: new Set() };
    const isChecked = advance(this.#check(request, first), () => clock.monotonicMs() > endMs);
    if (earlier === undefined && isChecked && first.unsure.size === 0) return append(first.refusals);
    // The caller may reuse its buffer as soon as this returns.
    for (const { partitionData } of request.topicData)
      for (const data of partitionData) data.records &&= Buffer.from(data.records);
    const caughtUp = first.unsure.size === 0 ? null : this.#catchUp();
    const hold = earlier ?? { last: Promise.resolve(), postponed: new Map() };
    this.#holds.set(connection, hold);
    const appended = Promise.all([caughtUp, hold.last]).then(async ([firstFailure]) => {
      let failure = firstFailure;
      let checked = await this.#checkInSlices(request);
      if (caughtUp === null && checked.unsure.size > 0) {
        failure = await this.#catchUp();
        checked = await this.#checkInSlices(request);
      }
      const { refusals, unsure } = checked;
      for (const { name, partitionData } of request.topicData) {
        if (failure !== null && unsure.has(name)) hold.postponed.set(name, failure);
        const postponed = hold.postponed.get(name);
        if (postponed === undefined) continue;
        for (const { records } of partitionData) if (records !== null) refusals.set(records, postponed);
      }
      // Wrapped, because the next request waits for the appends and not for their acknowledgement.
      return { response: append(refusals) };
    });
    const release = (): void => {
      if (hold.last === last) this.#holds.delete(connection);
    };
    const last: Promise<void> = appended.then(release, release);
    hold.last = last;
    return appended.then(({ response }) => response);
  }

  async #checkInSlices(request: Request): Promise<Checked> {
    const checked: Checked = { refusals: new Map(), unsure: new Set() };
    const steps = this.#check(request, checked);
    const decisions = this.#schemas.loaded?.decisions;
    if (decisions === undefined) advance(steps, () => false);
    else while (!(await decisions.enqueue((isTimeUp) => advance(steps, isTimeUp))));
    return checked;
  }

  /** Yields between two batches, since a small one can take long to decompress. */
  *#check(request: Request, { refusals, unsure }: Checked): Generator<void> {
    const service = this.#schemas.loaded;
    let batches = 0;
    let listed = 0;
    for (const { name, partitionData } of request.topicData) {
      const rules = this.#rules.get(name);
      if (rules === undefined) continue;
      const isOn = isRegistryOn(this.#deps.metadata.image);
      for (const { records } of partitionData) {
        if (records === null) continue;
        if (batches++ > 0) yield;
        if (!isOn) {
          const text = `topic "${name}" has schema validation, but no broker has ottla.schemas.listener`;
          refusals.set(records, new BrokerError("INVALID_RECORD", text));
        } else if (service === null) {
          unsure.add(name);
          refusals.set(records, unavailable("it is being loaded"));
        } else {
          const verdict = service.checkBatch(records, rules, listed >= listedRecordsMax);
          if (verdict?.refusal instanceof RecordsRefused) listed += verdict.refusal.records.length;
          if (verdict !== null) refusals.set(records, verdict.refusal);
          if (verdict?.dependsOnState) unsure.add(name);
        }
      }
    }
  }

  /** Resolves with null, or with a retriable error. */
  async #catchUp(): Promise<BrokerError | null> {
    const { view } = await this.#schemas.load();
    try {
      await view.catchUp(this.#deps.env.clock.monotonicMs() + catchUpMs);
      return null;
    } catch (error) {
      return unavailable(expectedError(error).message);
    }
  }
}

/** True if the steps have ended. */
function advance(steps: Iterator<void>, isTimeUp: () => boolean): boolean {
  while (steps.next().done !== true) if (isTimeUp()) return false;
  return true;
}

/** After this error, producers try again without asking for new metadata first. */
function unavailable(reason: string): BrokerError {
  return new BrokerError("NOT_ENOUGH_REPLICAS", `schema validation cannot read the registry: ${reason}`);
}
