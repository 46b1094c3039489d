// test: reads everything that users can see of a cluster's data: topics with settings and records, groups
// with committed offsets, broker settings, and ACLs, users and quotas.
import { type Acl, Admin, Consumer, type Quota, type UserDescription } from "../../client/index.ts";

export interface StoredRecord {
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
  readonly key: string | null;
  readonly value: string | null;
  readonly headers: readonly (readonly [key: string, value: string])[];
}

export interface StoredTopic {
  readonly name: string;
  readonly partitions: number;
  readonly settings: Readonly<Record<string, string | null>>;
  /** For a compacted topic only the last record of each key, since the others may be deleted at any time. */
  readonly records: readonly StoredRecord[];
  /** What readers of committed records get: partitions and offsets. Missing: all records. */
  readonly committed?: readonly string[];
}

export interface Contents {
  readonly topics: readonly StoredTopic[];
  readonly groups: readonly { id: string; type: string; offsets: readonly string[] }[];
  readonly brokerSettings: Readonly<Record<string, string | null>>;
  readonly security?: { acls: Acl[]; users: UserDescription[]; quotas: Quota[] };
}

/** The first data set with ACLs, users and quotas. */
export const firstWithSecurity = 3;

export async function contentsOf(bootstrap: string, dataSet: number): Promise<Contents> {
  await using admin = new Admin({ bootstrap });
  const names = (await admin.listTopics()).map(({ name }) => name).sort();
  const topics: StoredTopic[] = [];
  for (const name of names) {
    const settings = await settingsOf(admin, { type: "topic", name }, "topic");
    const { partitions } = (await admin.describeTopics([name]))[0]!;
    const all = await recordsOf(bootstrap, name);
    const records = settings["cleanup.policy"]?.includes("compact") ? lastOfEachKey(all) : all;
    const committed = (await recordsOf(bootstrap, name, "readCommitted")).map(placeOf);
    const some = committed.length === all.length ? {} : { committed };
    topics.push({ name, partitions: partitions.length, settings, records, ...some });
  }
  const groups = [];
  for (const { groupId: id, type } of await admin.listGroups()) {
    const offsets = (await admin.listGroupOffsets(id)).map(
      ({ topic, partition, offset, metadata }) => `${topic}-${partition} ${offset} ${metadata}`,
    );
    groups.push({ id, type, offsets: offsets.sort() });
  }
  return {
    topics,
    groups,
    brokerSettings: await settingsOf(admin, { type: "allBrokers" }, "dynamicDefault"),
    ...(dataSet >= firstWithSecurity && { security: await securityOf(admin) }),
  };
}

async function securityOf(admin: Admin) {
  const acls = await admin.describeAcls();
  const users = await admin.describeUsers();
  return { acls, users, quotas: await admin.describeQuotas() };
}

type Subject = Parameters<Admin["describeConfigs"]>[0][number];

async function settingsOf(admin: Admin, subject: Subject, source: string) {
  const { configs } = (await admin.describeConfigs([subject]))[0]!;
  const own = configs.filter((one) => one.source === source).map(({ name, value }) => [name, value] as const);
  return Object.fromEntries(own.sort(([a], [b]) => (a < b ? -1 : 1)));
}

async function recordsOf(
  bootstrap: string,
  topic: string,
  isolation: "readCommitted" | "readUncommitted" = "readUncommitted",
): Promise<StoredRecord[]> {
  await using consumer = new Consumer({ bootstrap, isolation });
  await consumer.assign([{ topic, from: "earliest" }]);
  const text = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString();
  const records: StoredRecord[] = [];
  for await (const { partition, offset, timestamp, key, value, headers } of consumer.readToEnd())
    records.push({
      partition,
      offset,
      timestamp,
      key: text(key),
      value: text(value),
      headers: headers.map((header) => [header.key, text(header.value) ?? ""]),
    });
  return records.sort((a, b) => a.partition - b.partition || a.offset - b.offset);
}

function placeOf({ partition, offset }: StoredRecord): string {
  return `${partition} ${offset}`;
}

function lastOfEachKey(records: readonly StoredRecord[]): StoredRecord[] {
  return [...new Map(records.map((record) => [`${record.partition} ${record.key}`, record])).values()];
}

export function storedSettings(dataSet: number): Readonly<Record<string, string>> {
  return {
    "offsets.topic.num.partitions": "2",
    "offsets.retention.minutes": "2147483647",
    "group.initial.rebalance.delay.ms": "100",
    ...(dataSet >= firstWithSecurity && {
      "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
      "super.users": "User:ANONYMOUS",
      // The data set has deleted this user, so it must not come back.
      "ottla.bootstrap.user": "first",
      "ottla.bootstrap.password": "first password",
    }),
  };
}
