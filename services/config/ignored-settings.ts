// core: warnings about settings that are set while the cluster runs, but have no effect.
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { whyWithoutEffect } from "./setting-types.ts";
import { topicSettingWithoutEffect } from "./topic-settings.ts";
import { allSettings } from "./values.ts";

type Configs = MetadataImage["configs"];

export function ignoredSettingWarning(
  scope: "topic" | "broker",
  name: string,
  value: string,
): string | undefined {
  const reason =
    scope === "topic"
      ? topicSettingWithoutEffect(name, value)
      : whyWithoutEffect(
          allSettings.find((one) => one.name === name),
          value,
        );
  return reason && `${name} has no effect in Ottla: ${reason}`;
}

/** Each warning once, with the topics and brokers that have a new value, since there can be thousands. */
export function newlyIgnoredSettings(before: Configs | null, after: Configs): Map<string, string[]> {
  const found = new Map<string, string[]>();
  for (const [key, values] of after) {
    const earlier = before?.get(key);
    if (earlier === values) continue;
    for (const [name, value] of values) {
      // Every throttled reassignment sets these, also `ottla cluster rebalance`.
      if (earlier?.get(name) === value || name.includes(".replication.throttled.")) continue;
      const warning = ignoredSettingWarning(key.startsWith("topic:") ? "topic" : "broker", name, value);
      if (warning === undefined) continue;
      if (!found.has(warning)) found.set(warning, []);
      found.get(warning)!.push(key);
    }
  }
  return found;
}
