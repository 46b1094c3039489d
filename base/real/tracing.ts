// adapter: publishes a client's operations on tracing channels of `node:diagnostics_channel`. Every operation
// has the events of a traced promise: `start`, `end`, `error` if it fails, `asyncStart` and `asyncEnd`.
import { type TracingChannel, tracingChannel } from "node:diagnostics_channel";
import type { TraceChannel, TraceMessage, Tracing } from "../ports/tracing.ts";

class RealTraceChannel<Message extends TraceMessage> implements TraceChannel<Message> {
  readonly #channel: TracingChannel<unknown, Message>;

  constructor(name: string) {
    this.#channel = tracingChannel<unknown, Message>(name);
  }

  get hasSubscribers(): boolean {
    return this.#channel.hasSubscribers;
  }

  start<Result>(message: Message, work: () => Result): Result {
    const { start, end } = this.#channel;
    return start.runStores(message, () => {
      try {
        return message.scope === null ? work() : message.scope(work);
      } finally {
        end.publish(message);
      }
    });
  }

  end(message: Message): void {
    const { error, asyncStart, asyncEnd } = this.#channel;
    if ("error" in message) error.publish(message);
    asyncStart.publish(message);
    asyncEnd.publish(message);
  }
}

export function realTracing(): Tracing {
  return {
    send: new RealTraceChannel("ottla:send"),
    receive: new RealTraceChannel("ottla:receive"),
    process: new RealTraceChannel("ottla:process"),
    commit: new RealTraceChannel("ottla:commit"),
  };
}
