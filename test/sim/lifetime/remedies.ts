// test: does what a message says, as a tired operator would: it runs the first remedy that it recognizes,
// without weighing the conditions. A message that names any other command fails the run.
import { messageOf } from "../../../base/message-of.ts";
import type { AdminClient } from "../../../client/admin/admin.ts";
import { knownVersions } from "../../../cluster/metadata/metadata-version.ts";
import { aclLine } from "../../../proto/security/acl-text.ts";
import { adoptTopics, planAdoption } from "../../../streams/inspect/adopt.ts";
import { planApplicationReset, resetApplication } from "../../../streams/inspect/reset.ts";
import type { ClusterAccess } from "../../../streams/runtime/topics/topic-owners.ts";
import type { PlannedMove } from "../../../tools/operations/balance/plan.ts";
import { type ClusterSnapshot, clusterSnapshot } from "../../../tools/operations/balance/reassignment.ts";
import { planReplication } from "../../../tools/operations/balance/replication-plan.ts";
import { Violation } from "../invariants.ts";
import type { Shop } from "./shop.ts";
import type { Site } from "./site.ts";
import { type Stage, stuck } from "./stage.ts";

export interface RemedyContext {
  readonly stage: Stage;
  readonly shop: Shop;
  /** The cluster that the message is about. */
  readonly site: Site;
  /** Set for the messages of a mirror. */
  recover?(topics: readonly string[]): Promise<unknown>;
  onReset?(): void;
}

type Remedy = readonly [
  name: string,
  RegExp,
  (context: RemedyContext, ...words: string[]) => Promise<unknown>,
];

const remedies: readonly Remedy[] = [
  [
    "acl remove",
    /`ottla acl remove`, the denials last: (.*)/,
    ({ site }, lines) =>
      site.admin(async (admin) =>
        admin.deleteAcls(
          (await admin.describeAcls()).filter((acl) => lines.split("; ").includes(aclLine(acl))),
        ),
      ),
  ],
  [
    "topic delete",
    /^topic (\S+): this cluster has another topic .* delete it/,
    ({ site }, topic) => site.admin((admin) => admin.deleteTopics([topic])),
  ],
  ["mirror recover", /ottla mirror recover ([\w-]+)/, ({ recover }, topic) => recover!([topic])],
  [
    "user add",
    /^users (.*): create them with `ottla user add`/,
    ({ site }, names) => site.admin((admin) => addUsers(admin, names.split(", "))),
  ],
  [
    "cluster upgrade",
    /ottla cluster upgrade/,
    ({ site }) =>
      site.admin((admin) =>
        admin.updateFeatures([{ feature: "metadata.version", level: knownVersions.max }]),
      ),
  ],
  [
    "config set",
    /ottla config set --all-brokers (ottla\.remote\.delete\.enable)=(\w+)/,
    ({ site }, name, value) =>
      site.admin((admin) =>
        admin.alterConfigs([{ subject: { type: "allBrokers" }, set: { [name]: value } }]),
      ),
  ],
  ["cluster add-voter", /ottla cluster add-voter (\d+)/, ({ site }, id) => addVoter(site, Number(id))],
  [
    "topic alter",
    /ottla topic alter NAME --replication (\d)/,
    (context, factor) => replicateAll(context, Number(factor)),
  ],
  [
    "stop consumers",
    /still reading at the source: (.*?)\. Stop/,
    ({ shop }, groups) => shop.stop(({ user }) => groups.split(", ").includes(user)),
  ],
  [
    "stop consumers",
    /is not restored while these groups run here: (.*?)\. Stop/,
    ({ shop }, groups) => shop.stop(({ user }) => groups.split(", ").includes(user)),
  ],
  [
    "stop consumers",
    /group (\S+) .* members here\. Stop its/,
    ({ shop }, group) => shop.stop(({ user }) => user === group),
  ],
  [
    "stop consumers",
    /their offsets cannot be restored: (.*?)\. Stop/,
    ({ shop }, groups) => shop.stop(({ user }) => groups.split(", ").includes(user)),
  ],
  [
    "end transactions",
    /has an open transaction\. End it/,
    ({ shop }) => shop.stop(({ user }) => user === "cashier" || user === "refunds"),
  ],
  [
    "group delete-offsets",
    /ottla group delete-offsets (\S+) --topic ([\w-]+)/,
    ({ site }, group, topic) =>
      site.admin(async (admin) =>
        admin.deleteGroupOffsets(
          group,
          (await admin.listGroupOffsets(group))
            .filter((one) => one.topic === topic)
            .map(({ partition }) => ({ topic, partition })),
        ),
      ),
  ],
  [
    "streams adopt",
    /ottla streams adopt (\S+) --execute/,
    (context, id) =>
      onStopped(context, id, async (access) => adoptTopics(access, await planAdoption(access, id))),
  ],
  [
    "streams reset",
    /ottla streams reset (\S+) --execute/,
    async (context, id) => {
      await onStopped(context, id, async (access) =>
        resetApplication(access, await planApplicationReset(access, id)),
      );
      context.onReset?.();
    },
  ],
];

/** The operator has granted these rights in advance, and keeps the folders that were set aside. */
const done = /^the rights of (?:User:backup, )?[^ ]+ [^ ]+ on the cluster itself|-aside, .*`ottla log dump`/;

/** Returns whether the text had a remedy. If that fails, its own message is followed. */
export async function follow(context: RemedyContext, text: string, depth = 0): Promise<boolean> {
  const { stage, site } = context;
  if (done.test(text)) return false;
  stage.note(`${site.name}: ${text}`);
  const remedy = remedies.find(([, pattern]) => pattern.test(text));
  stage.checks.hold(
    "lifetime: a remedy can be followed",
    remedy !== undefined || !/\bottla [a-z]/.test(text),
    () => `this run knows no such command: ${text}`,
  );
  if (remedy === undefined) return false;
  const [name, pattern, run] = remedy;
  stage.count(`lifetime remedy: ${name}`);
  await run(context, ...pattern.exec(text)!.slice(1)).catch(async (error: unknown) => {
    if (error instanceof Violation) throw error;
    const isFollowed = depth < 2 && (await follow(context, messageOf(error), depth + 1));
    stage.checks.hold(
      "lifetime: a remedy can be followed",
      isFollowed,
      () => `${name}: ${(error as Error).stack}`,
    );
  });
  return true;
}

/** Runs a command, and again after each remedy that its failure names. */
export async function persist<T>(context: RemedyContext, command: () => Promise<T>): Promise<T> {
  for (let attempt = 0; attempt < 8; attempt++) {
    try {
      return await command();
    } catch (error) {
      if (error instanceof Violation || !(await follow(context, messageOf(error)))) throw error;
    }
  }
  throw stuck("a command keeps failing although its advice is followed");
}

export function addUsers(admin: AdminClient, names: readonly string[]): Promise<void> {
  return admin.alterUsers(
    names.map((name) => ({ name, password: `${name}-secret`, mechanisms: ["SCRAM-SHA-256"] })),
  );
}

export function addVoter(site: Site, id: number): Promise<void> {
  return site.admin(async (admin) => {
    const observer = (await admin.describeQuorum()).observers.find((one) => one.id === id);
    if (observer !== undefined) await admin.addVoter({ id, directoryId: observer.directoryId });
  });
}

export function replicateAll(context: Pick<RemedyContext, "stage" | "site">, factor: number): Promise<void> {
  return reassign(context, (layout) =>
    planReplication(layout, new Set(layout.partitions.map(({ topic }) => topic)), factor),
  );
}

export function reassign(
  { stage, site }: Pick<RemedyContext, "stage" | "site">,
  plan: (layout: ClusterSnapshot) => { readonly moves: readonly PlannedMove[] },
): Promise<void> {
  return site.admin(async (admin) => {
    await site.inSync();
    const { moves } = plan(await clusterSnapshot(admin));
    await admin.alterPartitionReassignments(
      moves.map(({ topic, partition, to }) => ({ topic, partition, replicas: to })),
    );
    await stage.until(
      "the partitions have moved",
      async () => (await admin.listPartitionReassignments()).length === 0,
    );
  });
}

function onStopped(
  { stage, site }: RemedyContext,
  id: string,
  run: (access: ClusterAccess) => Promise<void>,
): Promise<void> {
  return site.admin(async (admin) => {
    await stage.until(`${id} has stopped`, async () =>
      (await admin.listGroups()).every(({ groupId, state }) => groupId !== id || state === "Empty"),
    );
    await run({ env: stage.env, admin, connection: site.as("ops") });
  });
}
