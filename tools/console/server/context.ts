// What all routes share: the options, one admin client, and the end of the server.
import { realClientEnv } from "../../../base/real/client-env.ts";
import { Admin } from "../../../client/index.ts";
import { RegistryClient } from "../../../client/shells.ts";
import type { ConsoleOptions } from "./options.ts";

/** A page shows a failure after these times, instead of the minute that a program would wait. */
export const timeouts = { connectTimeoutMs: 3_000, requestTimeoutMs: 5_000 } as const;
export const adminTimeouts = { ...timeouts, apiTimeoutMs: 8_000 } as const;

export class ConsoleContext {
  readonly options: ConsoleOptions;
  readonly admin: Admin;
  readonly #closing = new AbortController();
  readonly #services = new Map<unknown, unknown>();
  readonly #closers: (() => unknown)[] = [];

  constructor(options: ConsoleOptions) {
    this.options = options;
    this.admin = this.newAdmin();
  }

  /** Aborted when the console stops. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /**
   * A client with connections of its own, closed with the console. A broker answers each connection in order,
   * so requests that can wait for a controller should not share one with those that a page polls.
   */
  newAdmin(): Admin {
    const admin = new Admin({ ...this.options.connection, ...adminTimeouts });
    this.onClose(() => admin.close());
    return admin;
  }

  /** A client of the schema registry, closed with the console. It does not retry if the registry is down. */
  newRegistryClient(): RegistryClient {
    const registry = new RegistryClient(realClientEnv(), { ...this.options.connection, ...timeouts });
    this.onClose(() => registry.close());
    return registry;
  }

  /** The one instance of a class that several groups of routes use. It is created at first use. */
  shared<T>(service: new (context: ConsoleContext) => T): T {
    if (!this.#services.has(service)) this.#services.set(service, new service(this));
    return this.#services.get(service) as T;
  }

  /** Closers run in reverse order, so each can still use what existed before it. */
  onClose(close: () => unknown): void {
    this.#closers.push(close);
  }

  async close(): Promise<void> {
    this.#closing.abort();
    for (let close = this.#closers.pop(); close !== undefined; close = this.#closers.pop()) {
      try {
        await close();
      } catch (error) {
        this.options.onBug(error);
      }
    }
  }
}
