// Processes orders: 32 at a time, in order for each customer, with retries and dead letters.
//
// - The key of an order is its customer. Orders with the same key are processed one after the other.
// - A failed order is retried twice after a short wait, in case a service was restarting.
// - If that fails, it moves to a retry topic and is tried again after 10 s, and then after one minute. The
//   next orders do not wait for it.
// - If that fails too, or a retry cannot help, it moves to the dead-letter topic, with the cause in its
//   headers: `ottla consume orders-dlq --from-beginning --json`.
//
// The consumer commits processed orders automatically. Start several instances to share the work.
import { type ClientEvent, Consumer, deadLetter, json, retry, retryTopics, string, topic } from "ottla";

export interface Order {
  readonly id: string;
  readonly cents: number;
}

/** The key is the customer. */
export const orders = topic("orders", { key: string(), value: json<Order>() });

/** Thrown for an order that no retry can complete. */
export class ImpossibleOrder extends Error {}

export interface Work {
  readonly bootstrap: string;
  readonly groupId?: string;
  readonly signal: AbortSignal;
  /**
   * Processes one order. After a crash it can be called again for the same order, and must not charge it
   * twice.
   */
  readonly processOrder: (order: Order, customer: string) => Promise<void>;
  /** Delays of the retry topics. The default is 10 s and one minute. */
  readonly delaysMs?: readonly number[];
  readonly onEvent?: (event: ClientEvent) => void;
}

/** Resolves after `signal` was aborted and the current orders are finished. */
export async function workOnOrders(work: Work): Promise<void> {
  const { bootstrap, groupId = "order-workers", signal, processOrder, delaysMs = [10_000, 60_000] } = work;
  await using consumer = new Consumer({
    bootstrap,
    groupId,
    topics: [orders],
    offsetReset: "earliest",
    ...(work.onEvent === undefined ? {} : { onEvent: work.onEvent }),
  });
  await consumer.subscribe();
  await consumer.run({
    eachRecord: async ({ key, value }) => await processOrder(value, key),
    order: "key",
    concurrency: 32,
    onError: retry({ attempts: 3 }).orElse(retryTopics({ delaysMs })).orElse(deadLetter()),
    shouldRetry: (error) => !(error instanceof ImpossibleOrder),
    signal,
  });
}

/** Prints what happens to failed orders. */
function printFailure(event: ClientEvent): void {
  if (event.kind === "recordRetried")
    console.log(`retry in ${Math.round(event.delayMs)} ms: ${event.error.message}`);
  if (event.kind === "recordMoved") console.log(`moved to ${event.to}: ${event.error.message}`);
}

if (import.meta.main) {
  const stop = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => stop.abort());
  const charge = async ({ id, cents }: Order, customer: string): Promise<void> => {
    if (!Number.isInteger(cents) || cents <= 0) throw new ImpossibleOrder(`order ${id} costs ${cents} cents`);
    if (Math.random() < 0.2) throw new Error("the payment service is restarting");
    console.log(`${customer} pays ${cents} cents for ${id}`);
  };
  const bootstrap = process.env.BOOTSTRAP ?? "127.0.0.1:9092";
  await workOnOrders({ bootstrap, signal: stop.signal, processOrder: charge, onEvent: printFailure });
}
