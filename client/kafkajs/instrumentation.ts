// The events of one producer, consumer or admin client: `events`, `on`, and their delivery.
import type { InstrumentationEvent, Logger } from "kafkajs";
import { asError } from "../errors.ts";
import { KafkaJSNonRetriableError } from "./errors.ts";

/** The events of all clients, without the prefix that names the kind of client. */
export const clientEvents = {
  CONNECT: "connect",
  DISCONNECT: "disconnect",
  REQUEST: "network.request",
  REQUEST_TIMEOUT: "network.request_timeout",
  REQUEST_QUEUE_SIZE: "network.request_queue_size",
} as const;

export type ClientEventKey = keyof typeof clientEvents;

// biome-ignore lint/suspicious/noExplicitAny: kafkajs declares a payload for each name, in overloads of `on`
type Listener = (event: InstrumentationEvent<any>) => unknown;

let nextId = 0;

export class Instrumentation<Key extends string = ClientEventKey> {
  /** The client's `events`. */
  readonly names: Readonly<Record<Key, string>>;
  readonly #kind: string;
  readonly #logger: Logger;
  /** By name. A list is replaced rather than changed, so listeners may add and remove listeners. */
  readonly #listeners = new Map<string, readonly { readonly listener: Listener }[]>();

  constructor(
    kind: "producer" | "consumer" | "admin",
    events: Readonly<Record<Key, string>>,
    logger: Logger,
  ) {
    const entries = Object.entries(events).map(([key, name]) => [key, `${kind}.${name}`]);
    this.names = Object.fromEntries(entries);
    this.#kind = kind;
    this.#logger = logger;
    for (const name of Object.values<string>(this.names)) this.#listeners.set(name, []);
  }

  /** The client's `on`. */
  readonly on = (name: string, listener: Listener): (() => void) => {
    const listeners = this.#listeners.get(name);
    if (listeners === undefined) {
      const keys = Object.keys(this.names).map((key) => `${this.#kind}.events.${key}`);
      throw new KafkaJSNonRetriableError(`Event name should be one of ${keys.join(", ")}`);
    }
    const entry = { listener };
    this.#listeners.set(name, [...listeners, entry]);
    return () => {
      this.#listeners.set(
        name,
        this.#listeners.get(name)!.filter((other) => other !== entry),
      );
    };
  };

  /** Lets callers skip building a payload that nobody would see. */
  hasListener(key: Key): boolean {
    return this.#listeners.get(this.names[key])!.length > 0;
  }

  /** Errors of listeners are logged. */
  emit(key: Key, payload?: object): void {
    const type = this.names[key];
    const listeners = this.#listeners.get(type)!;
    if (listeners.length === 0) return;
    const event = { id: nextId++, type, timestamp: Date.now(), payload };
    for (const { listener } of listeners) void this.#call(listener, event as never);
  }

  async #call(listener: Listener, event: InstrumentationEvent<unknown>): Promise<void> {
    try {
      await listener(event);
    } catch (error) {
      const { message, stack } = asError(error);
      this.#logger.error(`Failed to execute listener: ${message}`, { eventName: event.type, stack });
    }
  }
}
