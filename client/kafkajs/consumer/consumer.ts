// kafkajs' consumer: its methods, and its subscriptions.
import type { Consumer, ConsumerConfig } from "kafkajs";
import { describeGroups } from "../admin/describe-groups.ts";
import { KafkaJSNonRetriableError, type KafkaJSProtocolError } from "../errors.ts";
import { Instrumentation } from "../instrumentation.ts";
import { ClusterLink, type KafkaContext } from "../link/cluster-link.ts";
import { pickRunOptions } from "../option-names.ts";
import { checkPauseTargets, readCommit, readSeek, subscribedTopics } from "./arguments.ts";
import { assignerCluster } from "./assigner-cluster.ts";
import { PartitionAssigners } from "./assigners.ts";
import { consumerEvents } from "./events.ts";
import { Lifecycle } from "./lifecycle.ts";

export function createConsumer(kafka: KafkaContext, options: ConsumerConfig): Consumer {
  const { groupId, partitionAssigners = [PartitionAssigners.roundRobin] } = options;
  checkOptions(options);
  const logger = kafka.logger.namespace("Consumer");
  const events = new Instrumentation("consumer", consumerEvents, logger);
  const link = new ClusterLink(kafka, options, events);
  const cluster = assignerCluster(link, options);
  const assigners = partitionAssigners.map((create) => create({ groupId, logger, cluster }));
  const subscriptions = new Map<string, boolean>();
  const lifecycle = new Lifecycle({ kafka, options, link, events, logger, assigners, subscriptions });
  return {
    connect: async () => {
      await link.connect();
      events.emit("CONNECT");
    },
    disconnect: () => lifecycle.disconnect(),
    subscribe: async (given) => {
      if (lifecycle.current !== null)
        throw new KafkaJSNonRetriableError("Cannot subscribe to topic while consumer is running");
      const wanted = subscribedTopics(given);
      const hasPattern = wanted.some((one) => typeof one !== "string");
      // Names count at once, for programs that call `run` without awaiting this.
      const existing = hasPattern ? (await cluster.metadata()).topicMetadata.map(({ topic }) => topic) : [];
      const names = wanted.flatMap((one) =>
        typeof one === "string" ? [one] : existing.filter((name) => name.search(one) >= 0),
      );
      const added = names.filter((name) => !subscriptions.has(name));
      for (const name of names) subscriptions.set(name, Boolean(given.fromBeginning));
      await link.createdTopics(names).catch((error: KafkaJSProtocolError) => {
        // A program that catches this can still read its other topics.
        if (error.type === "TOPIC_AUTHORIZATION_FAILED") for (const name of added) subscriptions.delete(name);
        throw error;
      });
    },
    stop: () => lifecycle.stop(),
    run: async (config = {}) => await lifecycle.run(pickRunOptions(config)),
    commitOffsets: async (offsets = []) => {
      const entries = offsets.map(readCommit);
      await lifecycle.requireRun().commitOffsets(entries);
    },
    seek: (given) => {
      const target = readSeek(given);
      lifecycle.requireRun().seek(target);
    },
    describeGroup: async () => (await describeGroups(link, [groupId], options.retry)).groups[0]!,
    pause: (targets = []) => {
      checkPauseTargets(targets, "pause");
      lifecycle.requireRun().pause(targets);
    },
    paused: () => lifecycle.current?.paused() ?? [],
    resume: (targets = []) => {
      checkPauseTargets(targets, "resume");
      lifecycle.requireRun().resume(targets);
    },
    on: events.on,
    events: events.names as Consumer["events"],
    logger: () => logger,
  };
}

function checkOptions({ groupId, heartbeatInterval = 3_000, sessionTimeout = 30_000 }: ConsumerConfig): void {
  if (!groupId) throw new KafkaJSNonRetriableError("Consumer groupId must be a non-empty string.");
  if (!(Number(heartbeatInterval) >= Number(sessionTimeout))) return;
  throw new KafkaJSNonRetriableError(
    `Consumer heartbeatInterval (${heartbeatInterval}) must be lower than sessionTimeout ` +
      `(${sessionTimeout}). It is recommended to set heartbeatInterval to approximately a third of the ` +
      "sessionTimeout.",
  );
}
