// core: the settings of a worker that apply to the tasks of all its connectors.

import { type Config, type Findings, Report, readOptions } from "../options.ts";
import { readClientSettings } from "./client-settings.ts";
import { taskWorkerOptions } from "./framework-options.ts";

export interface TaskPolicy {
  /** Null means that each connector decides. */
  readonly exactlyOnce: "disabled" | "preparing" | "enabled" | null;
  readonly overridePolicy: string;
  /** The client settings that connectors may override. Null allows all. */
  readonly allowedOverrides: readonly string[] | null;
  readonly flushIntervalMs: number;
  readonly commitIntervalMs: number;
  /** How long a task may take to stop before its thread is terminated. */
  readonly stopTimeoutMs: number;
  readonly createsTopics: boolean;
  readonly tracksTopics: boolean;
  readonly allowsTrackingReset: boolean;
}

const policyClass =
  /^(?:org\.apache\.kafka\.connect\.connector\.policy\.)?(\w+?)(?:ConnectorClientConfigOverridePolicy)?$/;
const commitIntervalMaxMs = 1_000;
const principalSettings = ["security.protocol", "sasl.jaas.config", "sasl.mechanism"];

/** The findings include those of the worker's `producer.*`, `consumer.*` and `admin.*`. */
export function readTaskPolicy(worker: Config): Findings & { readonly policy: TaskPolicy } {
  const report = new Report();
  const { values } = report.add(readOptions(taskWorkerOptions, worker));
  report.add(readClientSettings(worker, null));
  const { problems, warnings } = report;
  const choose = <const T extends string>(key: string, given: string, choices: readonly T[]): T => {
    const found = choices.find((choice) => choice.toLowerCase() === given.trim().toLowerCase());
    if (found === undefined) report.invalid(key, given, `it should be one of ${choices.join(", ")}`);
    return found ?? choices[0]!;
  };
  const support = values["exactly.once.source.support"];
  const overridePolicy = choose(
    "connector.client.config.override.policy",
    values["connector.client.config.override.policy"].trim().replace(policyClass, "$1"),
    ["None", "All", "Principal", "Allowlist"],
  );
  const allowlist = values["connector.client.config.override.allowlist"];
  if (allowlist.length > 0 && overridePolicy !== "Allowlist") {
    const reason = "It needs connector.client.config.override.policy=Allowlist.";
    report.refuse("connector.client.config.override.allowlist", reason);
  }
  if (values["offset.flush.interval.ms"] > commitIntervalMaxMs) {
    const key = "offset.flush.interval.ms";
    const reason = "Otherwise offsets are committed every second, to limit duplicates after a crash.";
    warnings.set(key, `${key} applies only to transaction.boundary=interval. ${reason}`);
  }
  const allowed = { All: null, None: [], Principal: principalSettings, Allowlist: allowlist };
  const policy: TaskPolicy = {
    exactlyOnce:
      support === null
        ? null
        : choose("exactly.once.source.support", support, ["disabled", "preparing", "enabled"]),
    overridePolicy,
    allowedOverrides: allowed[overridePolicy],
    flushIntervalMs: values["offset.flush.interval.ms"],
    commitIntervalMs: Math.max(10, Math.min(values["offset.flush.interval.ms"], commitIntervalMaxMs)),
    stopTimeoutMs: values["task.shutdown.graceful.timeout.ms"],
    createsTopics: values["topic.creation.enable"],
    tracksTopics: values["topic.tracking.enable"],
    allowsTrackingReset: values["topic.tracking.allow.reset"],
  };
  return { policy, problems, warnings };
}
