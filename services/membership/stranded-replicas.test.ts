// test: the warning about extra brokers that are registered, but that their node does not start.
import { expect, it } from "vitest";
import {
  type BrokerImage,
  emptyImage,
  type MetadataImage,
  type TopicImage,
} from "../../cluster/metadata/image.ts";
import { StrandedReplicas } from "./stranded-replicas.ts";

/** Each partition of the topic has its replica on one of `holders`. */
function imageOf(end: number, ids: number[], holders: number[]): MetadataImage {
  const brokers = ids.map((id) => ({ id, parentId: id < 1_000 ? null : id % 1_000 }) as BrokerImage);
  const partitions = holders.map((id, partition) => ({ partition, replicas: [id] }));
  const topic = { topicId: "id", name: "t", partitions } as unknown as TopicImage;
  const topics = new Map([[topic.topicId, topic]]);
  return { ...emptyImage, end, brokers: new Map(brokers.map((one) => [one.id, one])), topics };
}

it("warns about each change of the replicas on a broker that the node does not start", () => {
  const warnings: unknown[] = [];
  const stranded = new StrandedReplicas(1, [1001], { warn: (_, text) => void warnings.push(text) });
  const ids = [1, 2, 1001, 1002, 2001];
  expect(stranded.check(imageOf(1, ids, ids))).toBe(true);
  stranded.check(imageOf(2, ids, ids));
  stranded.check(imageOf(3, ids, Array(12).fill(2001)));
  stranded.check(imageOf(4, ids, [1]));
  expect(stranded.check(imageOf(5, [1, 2, 1001, 1002], [1]))).toBe(false);
  expect(warnings).toEqual([
    expect.stringMatching(/^broker 2001 .*ottla.brokers.per.node.* offline: t-4\. Raise .*remove 2001/),
    expect.stringContaining("t-9 and 2 more"),
    expect.stringContaining("no replicas; to retire it, run `ottla broker remove 2001`"),
  ]);
});
