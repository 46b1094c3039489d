// shell: the REST routes that show, alter and reset the offsets of a source or the committed offsets of a
// sink.

import { hasBrokerCode } from "../../client/core.ts";
import { AdminClient } from "../../client/shells.ts";
import { adminOptions, sinkGroupOf } from "../config/client-settings.ts";
import type { ConnectorSettings } from "../config/connector-settings.ts";
import { redactorForReaders } from "../config/masked-config.ts";
import { redactorOf, resolveConnector } from "../config/resolve-connector.ts";
import { redactTree } from "../config/secrets.ts";
import type { SourceOffset, SourcePartition } from "../connector.ts";
import { isObject } from "../data/schema.ts";
import { OffsetStore, type SendOffsets } from "../runtime/offset-store.ts";
import {
  mergeOffsets,
  type OwnOffsetsTopic,
  ownOffsetsTopic,
  ownStore,
  withOwnOffsets,
} from "../runtime/own-offsets.ts";
import { type ConnectorEntry, configRecords } from "../state/config-state.ts";
import { canonicalText, type OffsetTable, type StoredSourceOffset } from "../state/offset-table.ts";
import { ApiError, type ApiRequest, type ApiResponse, apiErrorOf, ok, type Routes } from "./api-error.ts";
import { type ApiDeps, requireEntry } from "./connectors-api.ts";

const stopWaitMs = 30_000;

interface GivenOffset {
  readonly partition: SourcePartition;
  /** Null deletes the offset. */
  readonly offset: SourceOffset | null;
}

function readOffsets(body: unknown): GivenOffset[] {
  const given = isObject(body) && Array.isArray(body.offsets) ? (body.offsets as unknown[]) : [];
  const isOffset = (item: unknown): item is GivenOffset =>
    isObject(item) && isObject(item.partition) && (item.offset === null || isObject(item.offset));
  if (given.length > 0 && given.every(isOffset)) return given;
  const text = "Partitions / offsets need to be provided for an alter offsets request";
  throw new ApiError(400, `${text}: {"offsets": [{"partition": {...}, "offset": {...}}]}`);
}

function readSinkOffset({ partition, offset }: GivenOffset) {
  const whole = (name: string, value: unknown): number => {
    if (/^\d{1,15}$/.test(String(value))) return Number(value);
    throw new ApiError(400, `${name} should be a whole number of 0 or more`);
  };
  const topic = partition.kafka_topic;
  if (typeof topic !== "string" || topic === "")
    throw new ApiError(400, "kafka_topic should be a topic name");
  return {
    topic,
    partition: whole("kafka_partition", partition.kafka_partition),
    offset: offset === null ? null : whole("kafka_offset", offset.kafka_offset),
  };
}

export class OffsetsApi {
  readonly #deps: ApiDeps;

  constructor(deps: ApiDeps) {
    this.#deps = deps;
  }

  /**
   * Offsets and the clients' errors can quote the connector's settings, with their variables resolved.
   * Writers get the offsets as they are, because they send them back to alter them.
   */
  redacted(handle: Routes[string]): Routes[string] {
    return async (request) => {
      const { config } = requireEntry(this.#deps, request.params.name!);
      const redact = (request.isReader ? redactorForReaders : redactorOf)(this.#deps.context, config);
      try {
        const response = await handle(request);
        return request.isReader ? { ...response, body: redactTree(response.body, redact) } : response;
      } catch (error) {
        const { status, message } = apiErrorOf(error);
        throw new ApiError(status, redact(message));
      }
    };
  }

  /** Returns null for a source that this worker does not have. */
  #settings({ config }: ConnectorEntry): ConnectorSettings | null {
    const { context } = this.#deps;
    if (context.types.of(config) === null) {
      if (config.topics === undefined && config["topics.regex"] === undefined) return null;
      throw new ApiError(400, `This worker does not have ${config["connector.class"]}. Ask one that does.`);
    }
    const { settings, problems } = resolveConnector(context, config);
    // Other problems do not matter here, but these leave it unclear where the offsets are.
    const unclear = [...problems].find(([key]) =>
      /^offsets\.storage|\.(bootstrap\.servers|group\.id)$/.test(key),
    );
    if (unclear !== undefined) throw new ApiError(400, unclear[1]);
    return settings;
  }

  #ownTopic(settings: ConnectorSettings | null): OwnOffsetsTopic | null {
    const { connection, config } = this.#deps.context;
    return settings === null ? null : ownOffsetsTopic(settings, connection, config);
  }

  async #withGroup<T>(
    name: string,
    { clients }: ConnectorSettings,
    use: (admin: AdminClient, group: string) => Promise<T>,
  ): Promise<T> {
    const { herder, context } = this.#deps;
    await using admin = new AdminClient(herder.env, adminOptions(clients, "consumer", context.connection));
    return await use(admin, sinkGroupOf(clients, name));
  }

  get = async ({ params }: ApiRequest): Promise<ApiResponse> => {
    const entry = requireEntry(this.#deps, params.name!);
    const settings = this.#settings(entry);
    if (settings?.type.connector.kind === "sink") {
      const committed = await this.#withGroup(entry.name, settings, (admin, group) =>
        admin.listGroupOffsets(group),
      );
      const offsets = committed.map(({ topic, partition, offset }) => ({
        partition: { kafka_topic: topic, kafka_partition: partition },
        offset: { kafka_offset: offset },
      }));
      return ok({ offsets });
    }
    const stored = await this.#sourceOffsets(entry.name, settings);
    return ok({ offsets: stored.map(({ key: _key, pieces: _pieces, ...shown }) => shown) });
  };

  async #sourceOffsets(name: string, settings: ConnectorSettings | null): Promise<StoredSourceOffset[]> {
    const { state, env } = this.#deps.herder;
    const shared = await state.reportedOffsetsOf(name);
    const own = this.#ownTopic(settings);
    const ofOwn = own === null ? [] : await withOwnOffsets(env, own, async ({ table }) => table.of(name));
    return mergeOffsets(shared, ofOwn);
  }

  /** Waits for the tasks, because their last commit would overwrite the change. */
  async #requireStopped(name: string): Promise<ConnectorEntry> {
    const isStopped = (): boolean => requireEntry(this.#deps, name).target === "STOPPED";
    if (isStopped() && !(await this.#deps.herder.untilStopped(name, stopWaitMs))) {
      throw new ApiError(409, `The tasks of ${name} are still stopping. Try again later.`);
    }
    if (isStopped()) return requireEntry(this.#deps, name);
    const text = "Connectors must be in the STOPPED state before their offsets can be modified.";
    const advice = "This can be done for the specified connector by issuing a 'PUT' request to the";
    throw new ApiError(400, `${text} ${advice} '/connectors/${name}/stop' endpoint`);
  }

  /**
   * Changes the worker's topic first: an offset that is deleted only from the connector's own topic would
   * come back from there.
   */
  async #changeSource(
    name: string,
    settings: ConnectorSettings | null,
    changesOf: (table: OffsetTable) => readonly GivenOffset[],
  ): Promise<void> {
    const { state, env } = this.#deps.herder;
    const { connection, offsetsTopic } = this.#deps.context;
    const write = (store: OffsetStore, table: OffsetTable, send: SendOffsets): Promise<void> => {
      const changes = changesOf(table).map(({ partition, offset }) => ({
        ...table.placeOf(name, partition),
        offset,
      }));
      store.prefersWhole = true;
      return store.write(changes, send);
    };
    const own = this.#ownTopic(settings);
    await state.offsetsOf(name);
    await write(new OffsetStore(env, connection, offsetsTopic, name), state.offsets, (all) =>
      state.writeOffsets(all),
    );
    if (own === null) return;
    await withOwnOffsets(env, own, async (topic) => {
      await topic.offsetsOf(name);
      await write(ownStore(env, own, name), topic.table, topic.write);
    });
  }

  /** A new leader does not wait for this change before it resumes the connector. */
  async #confirm({ name }: ConnectorEntry, verb: string): Promise<ApiResponse> {
    await this.#deps.herder.state.readConfigs();
    if (requireEntry(this.#deps, name).target !== "STOPPED")
      throw new ApiError(409, `${name} was resumed while its offsets were ${verb}. Stop it and try again.`);
    return ok({ message: `The offsets for this connector have been ${verb} successfully` });
  }

  alter = async ({ params, body }: ApiRequest): Promise<ApiResponse> => {
    const entry = await this.#requireStopped(params.name!);
    const offsets = readOffsets(body);
    const settings = this.#settings(entry);
    if (settings?.type.connector.kind === "sink") {
      const changes = offsets.map(readSinkOffset);
      const set = changes.flatMap(({ offset, ...place }) => (offset === null ? [] : [{ ...place, offset }]));
      const deleted = changes.filter(({ offset }) => offset === null);
      await this.#withGroup(entry.name, settings, async (admin, group) => {
        // 0 means the beginning. The task would stop at an offset whose records are deleted.
        for (const topic of new Set(set.filter(({ offset }) => offset === 0).map(({ topic }) => topic))) {
          const starts = await admin.listOffsets({ topic, at: "earliest" }).catch(() => []);
          for (const change of set.filter((it) => it.topic === topic && it.offset === 0))
            change.offset = starts.find(({ partition }) => partition === change.partition)?.offset ?? 0;
        }
        if (set.length > 0) await admin.alterGroupOffsets(group, set);
        if (deleted.length > 0) await admin.deleteGroupOffsets(group, deleted);
      });
    } else {
      await this.#changeSource(entry.name, settings, () => offsets);
    }
    return await this.#confirm(entry, "altered");
  };

  /** The request is kept in the offset, where it survives restarts, so the connector stops for a moment. */
  backfill = async ({ params, body }: ApiRequest): Promise<ApiResponse> => {
    const { state } = this.#deps.herder;
    const entry = requireEntry(this.#deps, params.name!);
    const { name } = entry;
    const table = isObject(body) ? body.table : undefined;
    if (typeof table !== "string") throw new ApiError(400, 'the body should be {"table": "SCHEMA.TABLE"}');
    const deletesStale = isObject(body) && body.delete_stale === true;
    const settings = this.#settings(entry);
    const source = settings?.type.connector.kind === "source" ? settings.type.connector.definition : null;
    if (source?.backfill === undefined) {
      const className = entry.config["connector.class"];
      throw new ApiError(400, `${className} cannot backfill a table; alter its offsets`);
    }
    const requested = async (): Promise<GivenOffset> => {
      const call = { options: settings!.options, signal: AbortSignal.timeout(stopWaitMs) };
      const [partition = {}] = (await source.partitions?.(call)) ?? [];
      const stored = await this.#sourceOffsets(name, settings);
      const own = stored.find((each) => canonicalText(each.partition) === canonicalText(partition));
      const offset = await source.backfill!({ ...call, table, deletesStale, offset: own?.offset ?? {} });
      return { partition, offset };
    };
    // A request that cannot work leaves the connector alone.
    await requested();
    // A pause or resume does not wait for this request.
    await state.readConfigs();
    const { target } = requireEntry(this.#deps, name);
    await state.writeConfigs([configRecords.target(name, "STOPPED")]);
    try {
      await this.#requireStopped(name);
      await state.offsetsOf(name);
      const change = await requested();
      await this.#changeSource(name, settings, () => [change]);
      await state.acknowledgeFlags(name);
    } finally {
      if (requireEntry(this.#deps, name).target === "STOPPED")
        await state.writeConfigs([configRecords.target(name, target)]);
    }
    return { status: 202 };
  };

  reset = async ({ params }: ApiRequest): Promise<ApiResponse> => {
    const entry = await this.#requireStopped(params.name!);
    const settings = this.#settings(entry);
    if (settings?.type.connector.kind === "sink") {
      const deleted = this.#withGroup(entry.name, settings, (admin, group) => admin.deleteGroups([group]));
      await deleted.catch((error) => {
        if (!hasBrokerCode(error, "GROUP_ID_NOT_FOUND")) throw error;
      });
    } else {
      await this.#changeSource(entry.name, settings, (table) =>
        table.of(entry.name).map(({ partition }) => ({ partition, offset: null })),
      );
    }
    await this.#deps.herder.state.changeFlags(entry.name, () => null);
    return await this.#confirm(entry, "reset");
  };
}
