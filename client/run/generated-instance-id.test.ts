// test: the instance id that a pipeline generates costs it nothing that a dynamic member has.
import { describe, expect, it } from "vitest";
import { ErrorCode } from "../../proto/errors.ts";
import { TransactionFixture } from "../../test/support/fakes/transaction-fixture.ts";
import { runPipeline } from "./pipeline.ts";
import type { PipelineOptions } from "./pipeline-options.ts";

function start(fixture: TransactionFixture, options: Partial<PipelineOptions>): Promise<Error | null> {
  return runPipeline(fixture.cluster.client, {
    bootstrap: fixture.cluster.bootstrap,
    groupId: "g",
    from: ["in"],
    transactionalId: "a",
    each: ({ value }, output) => output.send({ topic: "out", value }),
    ...options,
    consumer: { heartbeatIntervalMs: 200, sessionTimeoutMs: 45_000, ...options.consumer },
  }).then(
    () => null,
    (error: Error) => error,
  );
}

describe("a pipeline with a fixed transactional id", () => {
  it.each(["classic", "consumer"] as const)(
    "gives up its partitions when it exceeds maxPollIntervalMs: %s protocol",
    async (groupProtocol) => {
      const fixture = new TransactionFixture("newer", { groupProtocol, partitions: 1 });
      fixture.write("in", 0, ["v"]);
      const epochs = new Set<unknown>();
      fixture.cluster.fault = ({ api, body }) => {
        if (api === "ConsumerGroupHeartbeat") epochs.add(Reflect.get(body as object, "memberEpoch"));
        return null;
      };
      let isStuck = false;
      const hang = (): Promise<void> => {
        isStuck = true;
        return new Promise(() => {});
      };
      void start(fixture, { each: hang, consumer: { maxPollIntervalMs: 1_500, rebalanceTimeoutMs: 60_000 } });
      await fixture.until(() => isStuck);
      await fixture.world.runUntil(() => false, { withinMs: 2_500 });
      void start(fixture, { transactionalId: "b" });
      await fixture.until(() => fixture.committed().length === 1, 5_000);
      expect(fixture.committed()).toEqual(["v"]);
      expect(epochs, "the epoch of a static member that will come back").not.toContain(-2);
    },
  );

  it.each(["JoinGroup", "SyncGroup", "Heartbeat"] as const)(
    "joins again when a late join of its own has fenced its %s",
    async (api) => {
      const fixture = new TransactionFixture("newer");
      let isFenced = false;
      fixture.cluster.fault = (request) => {
        if (isFenced || request.api !== api) return null;
        isFenced = true;
        return { kind: "answer", body: { errorCode: ErrorCode.FENCED_INSTANCE_ID } };
      };
      void start(fixture, {});
      await fixture.until(() => isFenced);
      await fixture.world.runUntil(() => false, { withinMs: 1_000 });
      fixture.write("in", 0, ["v"]);
      await fixture.until(() => fixture.committed().length === 1);
      expect(fixture.committed()).toEqual(["v"]);
    },
  );
});
