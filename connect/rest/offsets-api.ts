// shell: the part of the REST API that shows and changes how far a connector is: offsets of a source, or the
// committed offsets of a sink's group.
import { isObject } from "../data/schema.ts";
import type { Herder } from "../runtime/herder.ts";
import type { ConnectorEntry } from "../state/config-state.ts";
import { type ApiAnswer, ApiError, type ApiRequest, notFound, ok } from "./api-error.ts";
import type { ApiParts } from "./connectors-api.ts";

interface GivenOffset {
  readonly partition: Readonly<Record<string, unknown>>;
  readonly offset: Readonly<Record<string, unknown>> | null;
}

function readOffsets(body: unknown): GivenOffset[] {
  const given = isObject(body) && Array.isArray(body.offsets) ? (body.offsets as unknown[]) : [];
  const isOffset = (item: unknown): item is GivenOffset =>
    isObject(item) && isObject(item.partition) && (item.offset === null || isObject(item.offset));
  if (given.length > 0 && given.every(isOffset)) return given;
  const text = "Partitions / offsets need to be provided for an alter offsets request";
  throw new ApiError(400, `${text}: {"offsets": [{"partition": {...}, "offset": {...}}]}`);
}

export class OffsetsApi {
  readonly #parts: ApiParts;

  constructor(parts: ApiParts) {
    this.#parts = parts;
  }

  get #herder(): Herder {
    return this.#parts.herder;
  }

  #entry(name: string): ConnectorEntry {
    const entry = this.#herder.state.configs.get(name);
    if (entry === null) throw notFound(`Connector ${name} not found`);
    return entry;
  }

  #isSink({ config }: ConnectorEntry): boolean {
    return this.#parts.facts.types.find(config["connector.class"] ?? "", config)?.connector.kind === "sink";
  }

  #groupOf({ name, config }: ConnectorEntry): string {
    return config["consumer.override.group.id"] ?? `connect-${name}`;
  }

  get = async ({ params }: ApiRequest): Promise<ApiAnswer> => {
    const entry = this.#entry(params.name!);
    const { state } = this.#herder;
    if (!this.#isSink(entry)) return ok({ offsets: await state.reportedOffsetsOf(entry.name) });
    const committed = await state.admin.listGroupOffsets(this.#groupOf(entry));
    const offsets = committed.map(({ topic, partition, offset }) => ({
      partition: { kafka_topic: topic, kafka_partition: partition },
      offset: { kafka_offset: offset },
    }));
    return ok({ offsets });
  };

  #needStopped(name: string): ConnectorEntry {
    const entry = this.#entry(name);
    if (entry.target === "STOPPED" && entry.tasks.length === 0) return entry;
    const text = "Connectors must be in the STOPPED state before their offsets can be modified.";
    const advice = "This can be done for the specified connector by issuing a 'PUT' request to the";
    throw new ApiError(400, `${text} ${advice} '/connectors/${name}/stop' endpoint`);
  }

  alter = async ({ params, body }: ApiRequest): Promise<ApiAnswer> => {
    const entry = this.#needStopped(params.name!);
    const offsets = readOffsets(body);
    const { state } = this.#herder;
    if (this.#isSink(entry)) {
      const group = this.#groupOf(entry);
      const places = offsets.map(({ partition, offset }) => ({
        topic: String(partition.kafka_topic),
        partition: Number(partition.kafka_partition),
        offset: offset === null ? null : Number(offset.kafka_offset),
      }));
      const set = places.flatMap(({ offset, ...place }) => (offset === null ? [] : [{ ...place, offset }]));
      const deleted = places.filter(({ offset }) => offset === null);
      if (set.length > 0) await state.admin.alterGroupOffsets(group, set);
      if (deleted.length > 0) await state.admin.deleteGroupOffsets(group, deleted);
    } else {
      await state.writeOffsets(
        offsets.map(({ partition, offset }) => state.offsets.record(entry.name, partition, offset)),
      );
    }
    return ok({ message: "The offsets for this connector have been altered successfully" });
  };

  reset = async ({ params }: ApiRequest): Promise<ApiAnswer> => {
    const entry = this.#needStopped(params.name!);
    const { state } = this.#herder;
    if (this.#isSink(entry)) await state.admin.deleteGroups([this.#groupOf(entry)]);
    else {
      const stored = await state.offsetsOf(entry.name);
      await state.writeOffsets(
        stored.map(({ partition }) => state.offsets.record(entry.name, partition, null)),
      );
    }
    return ok({ message: "The offsets for this connector have been reset successfully" });
  };
}
