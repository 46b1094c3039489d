// shell: the topics of an application in the cluster: checks those of the program, and creates and tidies up
// the internal ones.
import type { AdminClient } from "../../client/admin/admin.ts";
import { hasBrokerCode } from "../../client/errors.ts";
import type { StreamsDefinition } from "../dsl/definition.ts";
import { StreamsError } from "../errors.ts";
import { outsideTopics, type Plan, planFor } from "../plan/plan.ts";
import type { TopicLimits } from "./output-buffer.ts";

/**
 * Plans the application for this cluster. Throws StreamsError WRONG_TOPIC if topics of the program do not
 * fit.
 */
export async function planForCluster(admin: AdminClient, app: StreamsDefinition): Promise<Plan> {
  const topics = await admin.listTopics({ internal: true });
  const counts = new Map(topics.map(({ name, partitions }) => [name, partitions]));
  const plan = planFor(app, counts);
  const missing = outsideTopics(app).written.filter((name) => !counts.has(name));
  if (missing.length > 0) {
    const text = `${app.id} writes to ${missing.join(", ")}, which the cluster does not have`;
    throw new StreamsError("WRONG_TOPIC", `${text}; create it with: ottla topic create ${missing[0]}`);
  }
  for (const { name, partitions } of plan.internalTopics) {
    const count = counts.get(name);
    if (count === undefined || count === partitions) continue;
    const text = `the internal topic ${name} has ${count} partitions, not ${partitions} as needed`;
    const advice = "since its topics or operators have changed; begin anew with: ottla streams reset";
    throw new StreamsError("CHANGED_TOPOLOGY", `${text} ${advice} ${app.id}`);
  }
  return plan;
}

export async function createInternalTopics(
  admin: AdminClient,
  { internalTopics }: Plan,
  replicationFactor: number,
): Promise<void> {
  const known = new Set((await admin.listTopics({ internal: true })).map(({ name }) => name));
  const missing = internalTopics.filter(({ name }) => !known.has(name));
  await Promise.all(
    missing.map(async ({ name, partitions, configs }) => {
      try {
        await admin.createTopics([{ name, partitions, configs, replicationFactor }]);
      } catch (error) {
        // Another instance was faster.
        if (!hasBrokerCode(error, "TOPIC_ALREADY_EXISTS")) throw error;
      }
      await admin.waitForTopic(name);
    }),
  );
}

const defaults: TopicLimits = { recordBytesMax: 1_000_000, needsKey: false };

/** What the topics accept that it writes to. Where the cluster does not say it, Kafka's defaults. */
export async function findTopicLimits(
  admin: AdminClient,
  topics: readonly string[],
): Promise<(topic: string) => TopicLimits> {
  const found = new Map<string, TopicLimits>();
  await Promise.all(
    topics.map(async (name) => {
      const described = await admin.describeConfigs([{ type: "topic", name }]).catch(() => []);
      const configs = new Map(
        described.flatMap(({ configs: all }) => all.map((one) => [one.name, one.value])),
      );
      const bytes = Number(configs.get("max.message.bytes") ?? Number.NaN);
      found.set(name, {
        recordBytesMax: bytes > 0 ? Math.min(bytes, defaults.recordBytesMax) : defaults.recordBytesMax,
        needsKey: (configs.get("cleanup.policy") ?? "").includes("compact"),
      });
    }),
  );
  return (topic) => found.get(topic) ?? defaults;
}
