// test: topic changes that are repeated after a lost response, and very large ones. Whole brokers in virtual
// time.
import { describe, expect, it, vi } from "vitest";
import { AdminClient } from "../../client/admin/admin.ts";
import { AdminCalls } from "../../client/admin/admin-calls.ts";
import { ClientError } from "../../client/errors.ts";
import { Controller } from "../../cluster/controller/controller.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { ImageSteps } from "../../services/membership/cluster-metadata.ts";
import { VirtualBrokers } from "../support/virtual-brokers.ts";

/** Runs in place of the next attempt, whose response is then lost. */
type Attempt = (carryOut: () => Promise<unknown>) => Promise<unknown>;

const losses = {
  broker(attempt: Attempt = (carryOut) => carryOut()): void {
    const spy = vi.spyOn(Controller.prototype, "forward");
    spy.mockImplementation(async function (this: Controller, request) {
      spy.mockRestore();
      await attempt(() => this.forward(request));
      return { errorCode: ErrorCode.NOT_CONTROLLER, body: new Uint8Array(0), metadataEnd: 0 };
    });
  },
  client(attempt: Attempt = (carryOut) => carryOut()): void {
    const { toController } = AdminCalls.prototype;
    const spy = vi.spyOn(AdminCalls.prototype, "toController");
    spy.mockImplementation(async function (this: AdminCalls, ...call) {
      if (call[0].key === apis.Metadata.key) return toController.apply(this, call);
      spy.mockRestore();
      await attempt(() => toController.apply(this, call));
      throw new ClientError("CONNECTION_LOST", "the connection was reset");
    });
  },
};

describe.each(["broker", "client"] as const)("when the %s repeats a request", (who) => {
  const lose = losses[who];
  const topic = { name: "t", partitions: 2, configs: { "retention.ms": 1_000 } };

  it("its own changes succeed", async () => {
    const cluster = await VirtualBrokers.start(1);
    const { admin } = cluster;
    lose();
    const created = await cluster.run(admin.createTopics([topic]));
    const topicId = cluster.node(1).running!.image.topicIdsByName.get("t");
    expect(created).toEqual([{ name: "t", topicId, partitions: 2, replicationFactor: 1 }]);
    lose();
    await cluster.run(admin.createPartitions([{ topic: "t", partitions: 3 }]));
    lose();
    await cluster.run(admin.deleteTopics(["t"]));
  });

  it("what was so before is still an error", async () => {
    const cluster = await VirtualBrokers.start(1);
    const { admin } = cluster;
    await cluster.run(admin.createTopics([topic]));
    lose();
    await expect(cluster.run(admin.createTopics([topic]))).rejects.toThrow("TOPIC_ALREADY_EXISTS");
    for (const partitions of [2, 1_000_000]) {
      lose();
      const growing = admin.createPartitions([{ topic: "t", partitions }]);
      await expect(cluster.run(growing)).rejects.toThrow("INVALID_PARTITIONS");
    }
    lose();
    await expect(cluster.run(admin.deleteTopics(["other"]))).rejects.toThrow("no such topic");
  });

  // Only a broker can tell its own topic from an identical one.
  const differences = who === "broker" ? [{}] : [{ partitions: 3 }, { configs: {} }];
  it.each(differences)("a topic that someone else created meanwhile exists: %j", async (difference) => {
    const cluster = await VirtualBrokers.start(1);
    const other = new AdminClient(cluster.env, { bootstrap: cluster.bootstrap });
    lose(() => other.createTopics([{ ...topic, ...difference }]));
    await expect(cluster.run(cluster.admin.createTopics([topic]))).rejects.toThrow("TOPIC_ALREADY_EXISTS");
  });
});

it("a topic that was deleted between two attempts gets a new id", async () => {
  const cluster = await VirtualBrokers.start(1);
  const other = new AdminClient(cluster.env, { bootstrap: cluster.bootstrap });
  losses.broker((carryOut) => carryOut().then(() => other.deleteTopics(["t"])));
  const [created] = await cluster.run(cluster.admin.createTopics([{ name: "t" }]));
  const { removedTopicIds } = cluster.node(1).running!.image;
  expect([removedTopicIds.size, removedTopicIds.has(created!.topicId)]).toEqual([1, false]);
});

it("a broker recognizes the partitions that it added before it has applied them", async () => {
  const cluster = await VirtualBrokers.start(1);
  await cluster.run(cluster.admin.createTopics([{ name: "t", partitions: 1 }]));
  const spy = vi.spyOn(ImageSteps.prototype, "add").mockImplementation(function (
    this: ImageSteps,
    ...change
  ) {
    spy.mockRestore();
    cluster.env.clock.after(1_000, () => this.add(...change));
  });
  losses.broker();
  await cluster.run(cluster.admin.createPartitions([{ topic: "t", partitions: 3 }]));
});

it("Admin splits what exceeds the limit of one request", async () => {
  const cluster = await VirtualBrokers.start(1);
  const topics = Array.from({ length: 120 }, (_, index) => ({ name: `t${index}`, partitions: 100 }));
  expect(await cluster.run(cluster.admin.createTopics(topics, { validateOnly: true }))).toMatchObject(topics);
});

it("a broker that is slow to apply a change responds before the client gives up", async () => {
  const cluster = await VirtualBrokers.start(1);
  using _ = vi.spyOn(ImageSteps.prototype, "add").mockImplementation(() => {});
  cluster.world.fabric.setDelay("n1", "client", [800, 800]);
  await cluster.run(cluster.admin.createTopics([{ name: "t" }]));
});
