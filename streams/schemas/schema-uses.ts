// core: where a topology uses schema codecs: which of them write, under which subjects, and where the
// partition of a record depends on the schema id in its key.
import type { AnyTopic } from "../../client/core.ts";
import type { StreamsDefinition } from "../dsl/definition.ts";
import { changelogName, internalName } from "../plan/plan.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { AnyCodec, Operator, SourceSpec } from "../topology/operator.ts";
import { hasSchemas, type Part, parts, schemaCodecOf } from "./schema-codecs.ts";

export interface Place {
  readonly topic: string;
  readonly part: Part;
}

/** The maps are keyed by schema codecs, without their wrappers. */
export interface SchemaUses {
  /** The program's topic whose subject a codec uses in stores and internal topics too. */
  readonly homes: ReadonlyMap<AnyCodec, Place & { readonly isWritten: boolean }>;
  /** The first store or internal topic that a codec writes to. */
  readonly writers: ReadonlyMap<AnyCodec, Place>;
  /** The fixed output topics that have schemas. */
  readonly outputs: readonly AnyTopic[];
  /** By store: the sources with schema keys whose records reach it without changing their partition. */
  readonly keyedSources: ReadonlyMap<StoreSpec, ReadonlySet<SourceSpec>>;
}

/** Null if the application cannot need a registry. */
export function schemaUsesOf({ id, graph }: StreamsDefinition): SchemaUses | null {
  const { operators } = graph.topology;
  const homes = new Map<AnyCodec, Place & { readonly isWritten: boolean }>();
  const writers = new Map<AnyCodec, Place>();
  const add = <T>(to: Map<AnyCodec, T>, codec: AnyCodec, place: T): void => {
    const inner = schemaCodecOf(codec);
    if (inner !== null && !to.has(inner)) to.set(inner, place);
  };
  const outputs = operators.flatMap(({ output }) => (output !== null && hasSchemas(output) ? [output] : []));
  const sources = operators.flatMap(({ source }) => (source !== null && hasSchemas(source) ? [source] : []));
  const globals = graph.globalTables.filter(({ store }) => hasSchemas(store));
  const stores = [...new Set(operators.flatMap((operator) => operator.stores))].filter(hasSchemas);
  for (const part of parts) {
    for (const topic of outputs) add(homes, topic[part], { topic: topic.name, part, isWritten: true });
    for (const store of stores)
      if (part === "key" || store.holdsSourceBytes !== true)
        add(writers, store[part], { topic: changelogName(id, store), part });
    for (const source of sources) {
      const [topic] = source.topics;
      if (source.isInternal) add(writers, source[part], { topic: internalName(id, topic!), part });
      else if (topic !== undefined) add(homes, source[part], { topic, part, isWritten: false });
    }
    for (const { topic, store } of globals)
      add(homes, store[part], { topic: topic.name, part, isWritten: false });
  }
  for (const { store } of globals)
    add(writers, store.key, { topic: internalName(id, store.name), part: "key" });
  const keyedSources =
    sources.length === 0 ? new Map<StoreSpec, Set<SourceSpec>>() : keyedSourcesOf(operators);
  for (const [store, keyed] of keyedSources)
    for (const { key } of keyed) add(writers, key, { topic: changelogName(id, store), part: "key" });
  const choosesTopics = operators.some(({ sink }) => sink?.name === null);
  const count = outputs.length + sources.length + globals.length + stores.length;
  return count > 0 || choosesTopics ? { homes, writers, outputs, keyedSources } : null;
}

/** After these, the key that a record was read with no longer matters. */
const changesKey = new Set(["map", "flatMap", "selectKey", "mapAsync"]);

function keyedSourcesOf(operators: readonly Operator[]): Map<StoreSpec, Set<SourceSpec>> {
  const reaching = new Map<Operator, readonly SourceSpec[]>();
  const byStore = new Map<StoreSpec, Set<SourceSpec>>();
  // An operator is added after its inputs.
  for (const operator of operators) {
    const { kind, inputs, source, stores } = operator;
    const found = new Set(changesKey.has(kind) ? [] : inputs.flatMap((input) => reaching.get(input) ?? []));
    if (source !== null && schemaCodecOf(source.key) !== null) found.add(source);
    reaching.set(operator, [...found]);
    if (found.size > 0)
      for (const store of stores) byStore.set(store, found.union(byStore.get(store) ?? found));
  }
  return byStore;
}
