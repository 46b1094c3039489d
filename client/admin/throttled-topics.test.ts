// test: the admin client sends topics again that a mutation quota throttled.
import { expect, it } from "vitest";
import { ErrorCode } from "../../proto/errors.ts";
import { FakeCluster } from "../../test/support/fakes/fake-cluster.ts";
import { AdminClient } from "./admin.ts";

const throttleTimeMs = 3_000;
const rowFields: Record<string, string> = {
  CreateTopics: "topics",
  DeleteTopics: "responses",
  CreatePartitions: "results",
};

/** Each request admits one topic and throttles the others. `codes` has the errors of admitted topics. */
function setUp(api: string, codes: Record<string, number> = {}, apiTimeoutMs = 20_000) {
  const cluster = new FakeCluster({ more: { CreatePartitions: () => null } });
  const sent: { names: string; atMs: number }[] = [];
  cluster.fault = (request) => {
    if (request.api !== api) return null;
    const names: string[] = request.body.topics.map(({ name }: { name: string }) => name);
    sent.push({ names: names.join(""), atMs: cluster.world.scheduler.nowMs });
    const rows = names.map((name, index) => {
      return { name, errorCode: index > 0 ? ErrorCode.THROTTLING_QUOTA_EXCEEDED : (codes[name] ?? 0) };
    });
    const field = rowFields[api]!;
    return { kind: "answer", body: { throttleTimeMs: names.length > 1 ? throttleTimeMs : 0, [field]: rows } };
  };
  const admin = new AdminClient(cluster.client, { bootstrap: cluster.bootstrap, apiTimeoutMs });
  const names = ["a", "b", "c"];
  const calls: Record<string, () => Promise<unknown>> = {
    CreateTopics: () => admin.createTopics(names.map((name) => ({ name }))),
    DeleteTopics: () => admin.deleteTopics(names),
    CreatePartitions: () => admin.createPartitions(names.map((topic) => ({ topic, partitions: 2 }))),
  };
  return { sent, run: () => cluster.world.run(calls[api]!()) };
}

it.each(["CreateTopics", "DeleteTopics", "CreatePartitions"])(
  "%s sends only the throttled topics again, after the throttle time",
  async (api) => {
    const { sent, run } = setUp(api);
    const result = await run();
    expect(sent.map(({ names }) => names)).toEqual(["abc", "bc", "c"]);
    expect(sent[1]!.atMs - sent[0]!.atMs).toBeGreaterThanOrEqual(throttleTimeMs);
    expect(sent[2]!.atMs - sent[0]!.atMs).toBeLessThan(2 * throttleTimeMs + 500);
    if (api === "CreateTopics") expect(result).toMatchObject([{ name: "a" }, { name: "b" }, { name: "c" }]);
  },
);

it("a failed topic is reported after the throttled ones, and not blamed on a lost response", async () => {
  const creation = setUp("CreateTopics", { a: ErrorCode.TOPIC_ALREADY_EXISTS });
  await expect(creation.run()).rejects.toThrow(/^create topic a: TOPIC_ALREADY_EXISTS: [^(]*$/);
  expect(creation.sent).toHaveLength(3);
  const deletion = setUp("DeleteTopics", { b: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION });
  await expect(deletion.run()).rejects.toThrow("delete topic b: the cluster has no such topic");
});

it("a throttle time beyond apiTimeoutMs fails the call without waiting", async () => {
  const { sent, run } = setUp("CreateTopics", {}, 2_000);
  await expect(run()).rejects.toThrow("topic b: THROTTLING_QUOTA_EXCEEDED: controller_mutation_rate allows");
  expect(sent).toHaveLength(1);
});
