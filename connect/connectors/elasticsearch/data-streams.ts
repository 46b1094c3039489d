// Data streams, which only append documents, and require a `@timestamp` in each.
import { jsonFormText } from "../../data/json-form.ts";
import { parseJson } from "../../data/json-text.ts";
import { getField } from "../../data/schema.ts";
import { ConfigError, DataError } from "../../errors.ts";
import type { ElasticsearchOptions } from "./options.ts";

/** The name in Elastic's naming scheme, unless index.name is set. Null for indexes. Throws ConfigError. */
export function dataStreamOf(options: ElasticsearchOptions): string | null {
  const { "data.stream.type": type, "data.stream.dataset": dataset, "index.name": index } = options;
  const isSet = (text: string): boolean => !/^(?:|none|false)$/i.test(text);
  if (!isSet(type) && !isSet(dataset)) return null;
  if (!isSet(type) || isSet(dataset) === (index !== "${topic}")) {
    const message = "a data stream needs data.stream.type, and either data.stream.dataset or index.name";
    throw new ConfigError(message, "data.stream.type");
  }
  const changes = options["write.method"] === "upsert" || options["behavior.on.null.values"] === "delete";
  if (changes || options["external.version.header"] !== null)
    throw new ConfigError("a data stream allows no upserts, deletes or versions", "data.stream.type");
  return isSet(dataset) ? `${type.toLowerCase()}-${dataset}-${options["data.stream.namespace"]}` : index;
}

/** Takes the time from the first of `fields` that has one, or else from the record. Throws DataError. */
export function withTimestamp(document: string, fields: readonly string[], recordMs: number | null): string {
  const json = parseJson(document) as Record<string, unknown>;
  const times = [...fields, "@timestamp"].map((name) => getField(json, name) ?? null);
  const time =
    times.find((it) => it !== null) ?? (recordMs === null ? null : new Date(recordMs).toISOString());
  if (time === null) throw new DataError("it has no timestamp, which a data stream requires");
  return jsonFormText({ ...json, "@timestamp": time });
}
