// test: a broker whose handlers wait until the test responds, and a client that sends raw frames.

import { limits } from "../../base/limits.ts";
import { MemoryBudget } from "../../base/memory-budget.ts";
import type { Socket } from "../../base/ports/network.ts";
import type { GatedBroker, RequestContext } from "../../proto/broker-api.ts";
import { FrameSplitter } from "../../proto/kafka/frame-splitter.ts";
import { correlationIdOf } from "../../proto/kafka/frames.ts";
import { SwitchedIntake } from "./switched-intake.ts";

export interface Call {
  name: string;
  request: unknown;
  context: RequestContext;
  answer: PromiseWithResolvers<unknown>;
}

/** Each request waits until the test responds to it. */
export class FakeBroker {
  readonly calls: Call[] = [];
  readonly api: GatedBroker;
  readonly intake = new SwitchedIntake();
  memory = new MemoryBudget();
  quotas: GatedBroker["quotas"];
  /** Returns the response of requests that do not wait; undefined for those that do. */
  immediate: (name: string, request: unknown, context: RequestContext) => unknown = () => undefined;

  constructor() {
    this.api = new Proxy({} as GatedBroker, {
      get: (_, name: string) =>
        name === "intake" || name === "quotas" || name === "memory"
          ? this[name]
          : (request: unknown, context: RequestContext) => this.#call(name, request, context),
    });
  }

  #call(name: string, request: unknown, context: RequestContext): unknown {
    const now = this.immediate(name, request, context);
    if (now !== undefined) return name === "produce" ? now : Promise.resolve(now);
    const answer = Promise.withResolvers<unknown>();
    this.calls.push({ name, request, context, answer });
    return answer.promise;
  }
}

export class FrameClient {
  readonly frames: Uint8Array[] = [];
  readonly socket: Socket;
  isClosed = false;
  #splitter = new FrameSplitter({ frameBytesMax: limits.frameBytesMax, lend: false });

  constructor(socket: Socket) {
    this.socket = socket;
    socket.start({
      onData: (chunk) => void this.frames.push(...this.#splitter.push(chunk)),
      onDrain: () => {},
      onClose: () => {
        this.isClosed = true;
      },
    });
  }

  get correlationIds(): number[] {
    return this.frames.map(correlationIdOf);
  }

  send(...chunks: Uint8Array[]): void {
    this.socket.write(chunks);
  }
}
