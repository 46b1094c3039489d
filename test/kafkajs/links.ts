// test: links and admin clients that disconnect when the test ends, and what programs can see of an error.
import { createRequire } from "node:module";
import original, { type Admin, type KafkaConfig, type LogEntry } from "kafkajs";
import { onTestFinished } from "vitest";
import { clientEvents, Instrumentation } from "../../client/kafkajs/instrumentation.ts";
import { Kafka } from "../../client/kafkajs/kafka.ts";
import { ClusterLink, type KafkaContext, type LinkOptions } from "../../client/kafkajs/link/cluster-link.ts";
import { createLogger } from "../../client/kafkajs/logger.ts";

export const quickRetry = { retries: 2, initialRetryTime: 2, factor: 0 };

// biome-ignore lint/suspicious/noExplicitAny: the inner modules of kafkajs have no declarations
export function innerModule(path: string): any {
  return createRequire(import.meta.url)(`kafkajs/src/${path}`);
}

export function linkTo(config: KafkaConfig, options: LinkOptions = {}) {
  const log: LogEntry[] = [];
  const logger = createLogger(5, () => (entry) => void log.push(entry));
  const events = new Instrumentation("producer", clientEvents, logger);
  const context = { config: { retry: quickRetry, ...config }, logger } as KafkaContext;
  const link = new ClusterLink(context, options, events);
  onTestFinished(() => link.disconnect());
  return { link, events, log };
}

export function visible(error: unknown): object | undefined {
  if (error === undefined) return undefined;
  const { name, message, cause, constructor: type } = error as Error;
  return { ...(error as object), class: type.name, name, message, cause: visible(cause) };
}

/**
 * The outcomes of `call` on kafkajs and on the replacement. Each gets its own options, because kafkajs
 * changes `sasl`.
 */
export async function onBoth<T>(config: () => object, call: (admin: Admin) => Promise<T>) {
  const [theirs, ours] = await Promise.all(
    [original.Kafka, Kafka].map(async (Client) => {
      const options = { logLevel: 0, retry: quickRetry, connectionTimeout: 10_000, ...config() };
      const admin = new Client(options as KafkaConfig).admin();
      onTestFinished(() => admin.disconnect());
      return await call(admin).catch(visible);
    }),
  );
  return { theirs, ours };
}
