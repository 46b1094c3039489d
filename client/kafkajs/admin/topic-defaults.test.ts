// test: both admin clients create topics without counts on brokers whose CreateTopics has no defaults.
import { describe, expect, it } from "vitest";
import { ErrorCode } from "../../../proto/errors.ts";
import { FakeCluster, type FakeOptions } from "../../../test/support/fakes/fake-cluster.ts";
import { AdminClient } from "../../admin/admin.ts";
import { readAdminOptions } from "../../admin/admin-calls.ts";
import { Cluster } from "../../cluster/cluster.ts";
import type { ClusterLink } from "../link/cluster-link.ts";
import { AdminCall } from "./admin-call.ts";
import { topicCalls } from "./topics.ts";

type Create = (fake: FakeCluster, partitions?: number) => Promise<unknown>;

const clients: Record<string, Create> = {
  native: ({ client, bootstrap }, partitions) =>
    new AdminClient(client, { bootstrap }).createTopics([
      { name: "orders", ...(partitions && { partitions }) },
    ]),
  kafkajs({ client: env, bootstrap }, numPartitions) {
    const cluster = new Cluster(env, readAdminOptions({ bootstrap }));
    const link = { env, cluster, clientOptions: () => ({ bootstrap }) } as unknown as ClusterLink;
    const topics = [{ topic: "orders", ...(numPartitions && { numPartitions }) }];
    return topicCalls(async () => new AdminCall(link, {}))
      .createTopics({ topics, waitForLeaders: false })
      .catch(({ errors }) => Promise.reject(errors[0]));
  },
};

const configs = [
  { name: "default.replication.factor", value: "2" },
  { name: "num.partitions", value: "5" },
];
const denied = { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED };

/** `settings` is its result of DescribeConfigs, and `errorCode` that of CreateTopics. */
function brokerWith(
  versions: NonNullable<FakeOptions["versions"]>,
  settings: object,
  errorCode = 0,
): FakeCluster {
  const fake = new FakeCluster({ versions });
  const bodies: Record<string, object> = {
    DescribeConfigs: { results: [{ resourceType: 4, resourceName: "1", ...settings }] },
    CreateTopics: { topics: [{ name: "orders", errorCode }] },
  };
  fake.fault = ({ api }) => (api in bodies ? { kind: "answer", body: bodies[api]! } : null);
  return fake;
}

describe.for(Object.entries(clients))("the %s client", ([, create]) => {
  it.for([
    { what: "both defaults", version: 3, settings: { configs }, sent: [5, 2] },
    { what: "the missing default", version: 2, settings: { configs }, partitions: 7, sent: [7, 2] },
    { what: "-1 if the defaults are denied", version: 3, settings: denied, partitions: 7, sent: [7, -1] },
    { what: "-1 to a newer broker", version: 4, settings: { configs }, sent: [-1, -1] },
  ])("sends $what", async ({ version, settings, partitions, sent: [numPartitions, replicationFactor] }) => {
    const fake = brokerWith({ CreateTopics: version }, settings);
    await fake.world.run(create(fake, partitions));
    const topics = fake.requests.flatMap(({ api, body }) => (api === "CreateTopics" ? body.topics : []));
    expect(topics).toMatchObject([{ numPartitions, replicationFactor }]);
  });

  it.for([
    { what: "denied", versions: {}, settings: denied },
    { what: "hidden", versions: {}, settings: { configs: [] } },
    { what: "not served", versions: { DescribeConfigs: -1 }, settings: { configs } },
  ])("names the remedy if the defaults are $what", async ({ versions, settings }) => {
    const fake = brokerWith({ CreateTopics: 3, ...versions }, settings, ErrorCode.INVALID_REPLICATION_FACTOR);
    await expect(fake.world.run(create(fake, 7))).rejects.toThrow(
      "pass the number of partitions and replicationFactor",
    );
  });
});
