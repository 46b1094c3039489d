// core: which topics have schema validation, from their settings.
import type { MetadataImage } from "../../cluster/metadata/image.ts";

export interface PartRule {
  readonly topic: string;
  readonly part: "key" | "value";
  /** The simple name of Confluent's class. */
  readonly strategy: string;
}

const prefix = "topic:";

/** By topic name. Topics without validation have no entry. */
export function validationRules(configs: MetadataImage["configs"]): Map<string, readonly PartRule[]> {
  const byTopic = new Map<string, PartRule[]>();
  for (const [resource, values] of configs) {
    for (const part of ["key", "value"] as const) {
      if (values.get(`confluent.${part}.schema.validation`)?.trim().toLowerCase() !== "true") continue;
      const topic = resource.slice(prefix.length);
      const name = values.get(`confluent.${part}.subject.name.strategy`)?.trim().toLowerCase() ?? "";
      const strategy =
        ["RecordNameStrategy", "TopicRecordNameStrategy"].find((one) =>
          name.endsWith(`.${one.toLowerCase()}`),
        ) ?? "TopicNameStrategy";
      byTopic.set(topic, [...(byTopic.get(topic) ?? []), { topic, part, strategy }]);
    }
  }
  return byTopic;
}
