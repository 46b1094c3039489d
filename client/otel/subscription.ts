// Subscribes to the client's tracing channels, and pairs the start of each operation with its end.
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { diag } from "@opentelemetry/api";
import { type EndOperation, operations } from "./operations.ts";
import { Telemetry, type TelemetryOptions } from "./telemetry.ts";

type Listener = (message: unknown) => void;

const endChannels = Object.keys(operations).map((name) => `tracing:ottla:${name}:asyncEnd`);

export class Subscription {
  /** By the name of their channel. */
  readonly #startListeners = new Map<string, Listener>();
  /** By message: the operations in progress. */
  readonly #open = new WeakMap<object, EndOperation>();
  #openCount = 0;
  #isStarted = false;
  #awaitsEnds = false;

  constructor(options: TelemetryOptions) {
    const telemetry = new Telemetry(options);
    for (const [name, begin] of Object.entries(operations)) {
      const listener = guarded((message) => {
        this.#open.set(message as object, begin(telemetry, message as never));
        this.#openCount++;
      });
      this.#startListeners.set(`tracing:ottla:${name}:start`, listener);
    }
  }

  start(): void {
    if (this.#isStarted) return;
    this.#isStarted = true;
    for (const [name, listener] of this.#startListeners) subscribe(name, listener);
    if (!this.#awaitsEnds) for (const name of endChannels) subscribe(name, this.#onEnd);
    this.#awaitsEnds = true;
  }

  /** Keeps listening until the operations in progress have ended. */
  stop(): void {
    this.#isStarted = false;
    for (const [name, listener] of this.#startListeners) unsubscribe(name, listener);
    this.#leaveIfIdle();
  }

  readonly #onEnd = guarded((message) => {
    const end = this.#open.get(message as object);
    if (end === undefined) return;
    this.#open.delete(message as object);
    this.#openCount--;
    this.#leaveIfIdle();
    end();
  });

  #leaveIfIdle(): void {
    if (this.#isStarted || this.#openCount > 0) return;
    // Not during the event: in some versions of Node, the channel would skip its next subscriber.
    queueMicrotask(() => {
      if (this.#isStarted || this.#openCount > 0) return;
      this.#awaitsEnds = false;
      for (const name of endChannels) unsubscribe(name, this.#onEnd);
    });
  }
}

/** Node turns an error in a subscriber into an uncaught exception, which a faulty exporter must not cause. */
function guarded(listener: Listener): Listener {
  return (message) => {
    try {
      listener(message);
    } catch (error) {
      diag.error("ottla/otel could not record an operation", error);
    }
  };
}
