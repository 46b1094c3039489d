// test: every command that only reads, while a broker is frozen or a partition is offline. It shows what the
// other brokers have, names what is missing, and ends at the first Ctrl-C.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { forEachAtOnce } from "../../base/for-each-at-once.ts";
import { Producer } from "../../client/index.ts";
import { commandTree } from "../../tools/cli/main.ts";
import { destructiveCommands } from "../../tools/cli/options/destructive.ts";
import { suiteFolder } from "../support/folders.ts";
import { until } from "../support/until.ts";
import { ottla, runCommand } from "./command.ts";
import { allInSync, createTopic, type RunningCluster, runCluster } from "./running-cluster.ts";

const folder = suiteFolder();
const schemaFile = join(folder, "order.avsc");
const sinkFile = join(folder, "sink.json");
const aclFile = join(folder, "acls.txt");
const fileSink = {
  "connector.class": "file-sink",
  file: join(folder, "out"),
  "value.converter": "StringConverter",
};
/** Below the client's timeouts of 30 and 60 s, which is what a command that waits in silence would take. */
const patienceMs = 25_000;
const groups = Array.from({ length: 12 }, (_, at) => `reader-${at}`);

interface Scene {
  readonly running: RunningCluster;
  readonly victim: number;
  /** The partition of `clicks` that only the victim has. */
  readonly lost: string;
  /** A group whose coordinator is not the victim. */
  readonly group: string;
}

/** A command line, and what its output must match. */
type Case = readonly [line: string, ...expected: RegExp[]];

function casesOf({ lost, group, victim }: Scene, isFenced: boolean): Case[] {
  const named = new RegExp(lost);
  const broker = isFenced ? /./ : new RegExp(`broker ${victim}\\b`);
  const cause = isFenced ? named : broker;
  // The registry answers only with current data, so it needs the leader of its topic.
  const unlessLeader = (pattern: RegExp): RegExp =>
    isFenced ? pattern : new RegExp(`${pattern.source}|broker ${victim}, which leads _schemas`);
  const other = [1, 2, 3].find((id) => id !== victim);
  return [
    ["topic list", /clicks/],
    ["topic describe clicks", named, / 0 +10 +\d/, isFenced ? /offline/ : /./],
    ["config describe --topic clicks --all", /retention\.ms/],
    [`config describe --broker ${victim}`, new RegExp(`broker ${victim}`)],
    ["consume clicks --from-beginning --to-end", named, /click-9/],
    ["consume clicks --from-time 1h --to-time 0s", named, /click-9/],
    ["consume clicks --from-beginning", named, /click-9/],
    ["consume clicks --last 3", named, /click-9/],
    ["consume clicks --from-offset -1 --to-end", named, /click-9/],
    ["consume clicks --to-end --in-order", named, /waits for them/],
    [`consume clicks --from-beginning --group ${group}-own`, named],
    ["schemas list", unlessLeader(/orders-value/)],
    ["schemas show orders-value", unlessLeader(/Order/)],
    ["schemas config", unlessLeader(/BACKWARD/)],
    [`schemas check orders-value ${schemaFile}`, /compatible|broker \d/],
    [`schemas export ${join(folder, "export.json")}`, /1 subject|broker \d/],
    ["schemas types orders-value", unlessLeader(/Order/)],
    ["group list", new RegExp(group), broker],
    ["group lag", named, new RegExp(`${group} .* at least 20`)],
    [`group lag ${group}`, named, /lag at least 20/],
    [`group lag ${group} --watch 1`, named, /lag at least 20/],
    [`group describe ${group}`, named, /clicks +\d +0 +0 +10 +10/],
    [`group reset ${group} --topic clicks --to-latest`, cause],
    ["transactions list", /payer|no transactions|so far/, broker],
    ["transactions describe payer", /payer/],
    ["transactions producers clicks", named, /clicks +\d+ +\d+/],
    ["transactions hanging", named, /no hanging/],
    [`streams describe ${group}`, named],
    [`streams top ${group}`, named],
    ["mirror describe", /no topic is mirrored|broker \d/],
    ["cluster status", new RegExp(`broker ${victim}`)],
    ["cluster quorum", /leader \d/],
    ["cluster features", new RegExp(`^ +${other} `, "m"), new RegExp(`broker ${victim}`)],
    ["cluster log-dirs", /works/, new RegExp(`broker ${victim}`)],
    [`connect preview ${sinkFile}`, named, /click-9/],
    ["user list", /user/],
    ["acl list", /ACL|principal|authorizer/],
    ["acl why ada read topic:clicks", /ada|authorizer/],
    [`acl plan ${aclFile}`, /./],
    ["quota list", /quota|entity/],
    ["security check", /TLS|broker \d/],
    ["whoami", /ANONYMOUS/],
    ["watch --once", /clicks/],
  ];
}

async function setUp(settings: Record<string, string>): Promise<Scene> {
  const running = await runCluster({ brokers: 3, settings, schemas: true });
  const { admin, cluster } = running;
  const { bootstrap } = cluster;
  for (const topic of ["clicks", "views"]) await createTopic(admin, topic, 3, 1);
  await using producer = new Producer({ bootstrap });
  for (let at = 0; at < 10; at++)
    await producer.sendBatch(
      [0, 1, 2].map((partition) => ({ topic: "clicks", partition, value: `click-${at}` })),
    );
  await using payer = new Producer({ bootstrap, transactionalId: "payer" });
  await payer.initTransactions();
  const offsets = [0, 1, 2].map((partition) => ({ topic: "clicks", partition, offset: 0 }));
  for (const id of groups) await admin.alterGroupOffsets(id, offsets);
  writeFileSync(schemaFile, JSON.stringify({ type: "record", name: "Order", fields: [] }));
  writeFileSync(aclFile, "");
  writeFileSync(sinkFile, JSON.stringify({ name: "sink", config: { ...fileSink, topics: "views,clicks" } }));
  const registered = await ottla([
    "schemas",
    "register",
    "orders-value",
    schemaFile,
    "--bootstrap",
    bootstrap,
  ]);
  expect(registered.code, registered.err).toBe(0);
  await allInSync(admin);
  const { leaderId } = await admin.describeQuorum();
  const { partitions } = (await admin.describeTopics(["clicks"]))[0]!;
  const { leader: victim, partition } = partitions.find(({ leader }) => leader !== leaderId)!;
  const group = (await admin.listGroups()).find(({ coordinatorId }) => coordinatorId !== victim)!.groupId;
  return { running, victim, lost: `clicks-${partition}`, group };
}

/** Returns what is wrong, or null. */
async function problemOf([line, ...expected]: Case, bootstrap: string): Promise<string | null> {
  await using command = runCommand([...line.split(" "), "--bootstrap", bootstrap]);
  let hasEnded = false;
  void command.ended.then(() => (hasEnded = true));
  const text = (): string => command.texts.out + command.texts.err;
  const isShown = (): boolean => expected.every((pattern) => pattern.test(text()));
  const within = (isDone: () => boolean): Promise<unknown> =>
    until(line, isDone, { timeoutMs: patienceMs }).catch(() => {});
  await within(() => hasEnded || isShown());
  if (!isShown()) return `${line}: lacks ${expected.filter((one) => !one.test(text()))} in:\n${text()}`;
  if (!hasEnded) process.kill(command.pid, "SIGINT");
  await within(() => hasEnded);
  return hasEnded ? null : `${line}: Ctrl-C did not end it:\n${text()}`;
}

async function problemsOf(scene: Scene, isFenced: boolean): Promise<string[]> {
  const problems: string[] = [];
  await forEachAtOnce(casesOf(scene, isFenced), 5, async (one) => {
    const problem = await problemOf(one, scene.running.cluster.bootstrap);
    if (problem !== null) problems.push(problem);
  });
  return problems;
}

describe("with a frozen broker that is not replaced", { timeout: 400_000 }, () => {
  it("reading commands show what they can", async () => {
    const scene = await setUp({
      "broker.session.timeout.ms": "600000",
      "ottla.session.disconnect.grace.ms": "600000",
    });
    await using running = scene.running;
    running.cluster.pause(scene.victim);
    try {
      expect(await problemsOf(scene, false)).toEqual([]);
    } finally {
      running.cluster.resume(scene.victim);
    }
  });
});

describe("with an offline partition", { timeout: 400_000 }, () => {
  let scene: Scene;
  const run = (line: string) =>
    runCommand([...line.split(" "), "--bootstrap", scene.running.cluster.bootstrap]);

  beforeAll(async () => {
    scene = await setUp({});
    const { cluster, admin } = scene.running;
    cluster.pause(scene.victim);
    await until("the victim is fenced", async () => (await admin.describeCluster()).brokers.length === 2);
  });

  afterAll(async () => {
    scene.running.cluster.resume(scene.victim);
    await scene.running[Symbol.asyncDispose]();
  });

  it("reading commands show what they can", async () => {
    expect(await problemsOf(scene, true)).toEqual([]);
  });

  it("the cases cover every command that only reads", async () => {
    const leavesOf = (command: Command, path: string[]): string[] => {
      if (command.commands.length > 0)
        return command.commands.flatMap((one) => leavesOf(one, [...path, one.name()]));
      const flags = command.options.map(({ long }) => long);
      return flags.includes("--wait") && !flags.includes("--execute") ? [path.join(" ")] : [];
    };
    const covered = casesOf(scene, true).map(([line]) => `${line} `);
    const others = leavesOf(await commandTree(), []).filter(
      (name) => !destructiveCommands.includes(name) && !covered.some((line) => line.startsWith(`${name} `)),
    );
    // These write, except that `mirror plan` and `mirror verify` need a second cluster.
    expect(others.sort()).toEqual([
      ...["acl add", "backup run", "broker join", "cluster add-voter", "mirror plan", "mirror run"],
      ...["mirror verify", "produce", "schemas register", "topic create", "user add"],
    ]);
  });

  it("JSON marks the gap, and commands that wait finish in full once the partition is back", async () => {
    const { cluster, admin } = scene.running;
    const unavailable = [{ topic: "clicks", partition: Number(scene.lost.at(-1)) }];
    expect(await admin.groupLag(scene.group)).toMatchObject({ lag: 20, unavailable });
    expect(JSON.parse((await run(`group lag ${scene.group} --json`).ended).out)).toMatchObject([
      { unavailable },
    ]);
    expect((await run("consume clicks --last 3").ended).code).toBe(1);
    await using bounded = run("consume clicks --from-beginning --to-end");
    await using ordered = run("consume clicks --to-end --in-order");
    await using endless = run("consume clicks --from-beginning --max 30");
    await using producers = run("transactions producers clicks --json");
    const all = [bounded, ordered, endless, producers];
    await until("all have named the gap", () => all.every(({ texts }) => texts.err.includes(scene.lost)));
    expect([ordered.texts.out, producers.texts.out]).toEqual(["", ""]);
    cluster.resume(scene.victim);
    const ends = await Promise.all(all.map(({ ended }) => ended));
    expect(ends.map(({ code }) => code)).toEqual([0, 0, 0, 0]);
    for (const { out } of ends.slice(0, 3)) {
      const places = out.match(/^\d+:\d+/gm)!;
      expect([places.length, new Set(places).size]).toEqual([30, 30]);
    }
    expect(JSON.parse(ends[3]!.out)).toHaveLength(3);
    expect(await admin.groupLag(scene.group)).not.toHaveProperty("unavailable");
  });
});

it("an outage gives no lag of 0 in JSON, and no gap in a live consume", { timeout: 200_000 }, async () => {
  await using running = await runCluster({ brokers: 3 });
  const { admin, cluster } = running;
  const run = (line: string) => runCommand([...line.split(" "), "--bootstrap", cluster.bootstrap]);
  await createTopic(admin, "clicks", 3, 1);
  await using producer = new Producer({ bootstrap: cluster.bootstrap });
  const { leaderId } = await admin.describeQuorum();
  const { partitions } = (await admin.describeTopics(["clicks"]))[0]!;
  const { leader: victim, partition } = partitions.find(({ leader }) => leader !== leaderId)!;
  await producer.send({ topic: "clicks", partition, value: "before" });
  await admin.alterGroupOffsets("billing", [{ topic: "clicks", partition, offset: 0 }]);
  await allInSync(admin);
  cluster.pause(victim);
  await until("the victim is fenced", async () => (await admin.describeCluster()).brokers.length === 2);
  await using follower = run("consume clicks --raw --max 1");
  try {
    for (const name of ["lag", "describe"])
      expect(JSON.parse((await run(`group ${name} billing --json`).ended).out)).toMatchObject([
        { lag: null },
      ]);
    await until("consume has named the gap", () => follower.texts.err.includes(`clicks-${partition}`));
    // The command is paused, so that it learns of the partition's return only after the write.
    process.kill(follower.pid, "SIGSTOP");
  } finally {
    cluster.resume(victim);
  }
  try {
    await producer.send({ topic: "clicks", partition, value: "during" });
  } finally {
    process.kill(follower.pid, "SIGCONT");
  }
  expect(await follower.ended).toMatchObject({ code: 0, out: "during\n" });
});

it("a preview of many topics waits only once for a frozen broker", { timeout: 200_000 }, async () => {
  await using running = await runCluster({ brokers: 3 });
  const { admin, cluster } = running;
  // These are so many that a wait for every few dozen of them would exceed `patienceMs`.
  const names = Array.from({ length: 600 }, (_, at) => `wide-${at}`);
  await admin.createTopics(names.map((name) => ({ name, partitions: 1, replicationFactor: 1 })));
  await allInSync(admin);
  const { leaderId } = await admin.describeQuorum();
  const topics = await admin.describeTopics(names);
  const victim = topics.map(({ partitions }) => partitions[0]!.leader).find((id) => id !== leaderId)!;
  const healthy = topics.filter(({ partitions }) => partitions[0]!.leader !== victim);
  await using producer = new Producer({ bootstrap: cluster.bootstrap });
  await producer.send({ topic: healthy.at(-1)!.name, value: "the last one" });
  const file = join(folder, "wide.json");
  writeFileSync(file, JSON.stringify({ name: "wide", ...fileSink, "topics.regex": "wide-.*" }));
  const missing = new RegExp(`no leader responds: wide-.* and ${names.length - healthy.length - 5} more`);
  const lostFile = join(folder, "lost.json");
  const lost = topics.find((topic) => !healthy.includes(topic))!.name;
  writeFileSync(lostFile, JSON.stringify({ name: "lost", ...fileSink, topics: lost }));
  cluster.pause(victim);
  try {
    const unread: Case = [
      `connect preview ${lostFile}`,
      /No records were found in the partitions that respond/,
    ];
    expect(await problemOf(unread, cluster.bootstrap)).toBe(null);
    expect(await problemOf([`connect preview ${file}`, missing, /the last one/], cluster.bootstrap)).toBe(
      null,
    );
  } finally {
    cluster.resume(victim);
  }
});
