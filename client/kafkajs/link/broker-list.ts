// The option `brokers`: a list of addresses, or a function that returns one.
import type { KafkaConfig } from "kafkajs";
import type { Address } from "../../../base/ports/network.ts";
import { addressText, parseBootstrap } from "../../options/connection-options.ts";
import { KafkaJSConnectionError, KafkaJSNonRetriableError } from "../errors.ts";

/** Rejects with KafkaJSConnectionError if the function throws, and otherwise like `checkedBrokers`. */
export async function listBrokers(brokers: KafkaConfig["brokers"]): Promise<string[]> {
  if (typeof brokers !== "function") return checkedBrokers(brokers);
  let list: unknown;
  try {
    list = await brokers();
  } catch (thrown) {
    const { message, stack } = Object(thrown) as Error;
    const error = new KafkaJSConnectionError(`Failed to connect: "config.brokers" threw: ${message}`);
    error.stack = `${error.name}\n  Caused by: ${stack}`;
    throw error;
  }
  return checkedBrokers(list);
}

/** Returns at least one address. Malformed ones are left out, because kafkajs moves on to the next one. */
export function checkedBrokers(given: unknown): string[] {
  const refusal = (problem: string): Error => new KafkaJSNonRetriableError(`Failed to connect: ${problem}`);
  if (!given) throw refusal("brokers should not be null");
  const list: unknown[] = Array.isArray(given) ? given : [given];
  if (list.length === 0) throw refusal("brokers array is empty");
  const invalid = list.findIndex((broker) => typeof broker !== "string" || broker === "");
  if (invalid >= 0) throw refusal(`broker at index ${invalid} is invalid "${typeof list[invalid]}"`);
  const addresses = (list as string[]).flatMap(addressesIn);
  if (addresses.length === 0) throw refusal("brokers should have the form host:port");
  return addresses.map(addressText);
}

function addressesIn(broker: string): Address[] {
  // kafkajs accepts no scheme.
  if (broker.includes("://")) return [];
  // kafkajs is content with anything that has a number after its first colon.
  const [host, port] = broker.split(":");
  for (const spelling of [broker, `${host || "localhost"}:${Number(port)}`]) {
    try {
      return parseBootstrap(spelling);
    } catch {
      // Try the next spelling.
    }
  }
  return [];
}
