// test: a broker and instances of a Streams application. The registry is the real core behind a fake HTTP
// port, so that a test can switch it off.
import { expect, vi } from "vitest";
import type { ClientEnv } from "../../base/ports/env.ts";
import { realClientEnv } from "../../base/real/client-env.ts";
import { realHashes } from "../../base/real/hashes.ts";
import type { AnyTopic } from "../../client/core.ts";
import { skip } from "../../client/index.ts";
import { AdminClient, openSchemaCache } from "../../client/shells.ts";
import { MemoryRegistry } from "../../registry/core/memory-registry.ts";
import type { Streams, StreamsEvent, StreamsOptions } from "../../streams/index.ts";
import { planReport } from "../../streams/inspect/plan-report.ts";
import { readStreamsOptions } from "../../streams/runtime/run-options.ts";
import { RunningStreams } from "../../streams/runtime/running-streams.ts";
import { Fixture, pollOptions } from "../streams/cluster/runtime-fixture.ts";
import { memoryDisks } from "../support/memory-state-disks.ts";

export class StreamsFixture implements AsyncDisposable {
  readonly registry = new MemoryRegistry((data) => realHashes.hash("md5", data));
  readonly events: StreamsEvent[] = [];
  readonly fixture: Fixture;
  isAway = false;
  readonly #running: RunningStreams[] = [];

  constructor(fixture: Fixture) {
    this.fixture = fixture;
  }

  static async open(topics: readonly string[], partitions = 1): Promise<StreamsFixture> {
    const fixture = await Fixture.open();
    await Promise.all(topics.map((each) => fixture.topic(each, { "cleanup.policy": "compact" }, partitions)));
    return new StreamsFixture(fixture);
  }

  get connection(): { bootstrap: string; schemaRegistry: string } {
    return { bootstrap: this.fixture.cluster.bootstrap, schemaRegistry: "http://registry.invalid" };
  }

  /** The test's own clients always reach the registry. */
  env(canBeAway = true): ClientEnv {
    const env = realClientEnv();
    return {
      ...env,
      log: Object.assign(Object.create(env.log), { warn: () => {} }),
      http: {
        request: async ({ method, url, body }) => {
          if (canBeAway && this.isAway) throw new Error("connection refused");
          const { pathname: path, search } = new URL(url);
          const headers = { "content-type": "application/json" };
          return this.registry.handle({ method, path, query: search.slice(1), headers, body: body ?? "" });
        },
      },
    };
  }

  async send(to: AnyTopic, key: unknown, value: unknown): Promise<void> {
    using registry = openSchemaCache(this.env(false), this.connection);
    const encode = async (part: "key" | "value", given: unknown): Promise<Uint8Array | null> => {
      const bound = to[part].bind?.({ topic: to.name, part, registry });
      await bound?.readyToEncode();
      return (bound ?? to[part]).encode(given);
    };
    const record = { key: await encode("key", key), value: await encode("value", value) };
    await this.fixture.producer.send({ topic: to.name, ...record });
  }

  start(app: Streams, options: Partial<StreamsOptions> = {}, disks = memoryDisks()): RunningStreams {
    const onEvent = (event: StreamsEvent): void => void this.events.push(event);
    const settings = readStreamsOptions("start", {
      ...this.connection,
      onError: skip(),
      onEvent,
      ...options,
    });
    const running = new RunningStreams(this.env(), disks, app, settings);
    running.ended.catch(() => {});
    this.#running.push(running);
    return running;
  }

  async problems(app: Streams): Promise<readonly string[]> {
    const { connection } = this;
    await using admin = new AdminClient(this.env(), connection);
    return (await planReport({ env: this.env(), admin, connection }, app)).problems;
  }

  count(kind: StreamsEvent["kind"]): number {
    return this.events.filter((event) => event.kind === kind).length;
  }

  /** Until the application has made several more requests in vain. */
  async untilRetried(): Promise<void> {
    const before = this.count("registryUnavailable");
    await vi.waitFor(
      () => expect(this.count("registryUnavailable")).toBeGreaterThan(before + 2),
      pollOptions,
    );
  }

  get subjects(): string[] {
    return this.registry.call<string[]>("GET", "/subjects").json;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#running.map((running) => running.close()));
    await this.fixture[Symbol.asyncDispose]();
  }
}
