// Measures what applications notice of a fault: the time from `send` to a member of a consumer group. All
// clients run at once, each with its own topic, and each broker is the victim in turn. Works only in a clone.
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { Admin } from "../../../client/index.ts";
import type { System } from "../both-systems.ts";
import { scratchFolder } from "../child.ts";
import { median } from "../measure/row.ts";
import { createTopic } from "../topics.ts";
import { Application, preparePrograms } from "./application.ts";
import { type Fault, faults, type Scene, slowDiskEnvironment } from "./faults.ts";

export interface DeliveryOptions {
  /** Only the first broker is a victim. */
  isQuick: boolean;
  progress(text: string): void;
  record(fault: string, client: string, delayMs: number): void;
}

const warmUpMs = 10_000;
/** The time in which a cluster may react to a slow broker before records count. */
const reactionMs = 15_000;
/** Long enough for a commit and a heartbeat of each consumer to meet the fault. */
const measureMs = 7_000;
/** Clients learn of a moved leader only with their next record for it. */
const settleMs = 2_000;
const giveUpMs = 300_000;
/** With `os` the topic gets no flush setting, so each system keeps its own policy. */
const shape = { partitions: 12, replicas: 3, flush: "os" };

export async function measureDelivery(system: System, options: DeliveryOptions): Promise<void> {
  await using owned = new AsyncDisposableStack();
  const folder = owned.use(scratchFolder(tmpdir(), "ottla-delivery-")).path;
  const programs = await preparePrograms(folder);
  options.progress(`${system.name} starts 3 brokers and ${programs.length} applications`);
  const cluster = owned.use(await system.start({ brokers: 3, environment: slowDiskEnvironment(folder) }));
  const admin = owned.use(new Admin({ ...cluster.connection, logLevel: "silent" }));
  for (const { name } of programs) await createTopic(admin, cluster.name, name, shape);
  const applications = programs.map((one) => owned.use(new Application(one, cluster.connection.bootstrap)));
  const scene = { cluster, applications, folder };
  for (const one of applications)
    await waitFor(scene, `both consumers of ${one.program.name} read`, () => one.areAllReading);
  await sleep(warmUpMs);
  const rounds = Object.entries(faults).flatMap(([key, fault]) =>
    (fault.hitsBroker && !options.isQuick ? [1, 2, 3] : [1]).map((id) => ({ key, fault, id })),
  );
  for (const [at, { key, fault, id }] of rounds.entries()) {
    const what = `${fault.label.toLowerCase()}${fault.hitsBroker ? ` (broker ${id})` : ""}`;
    options.progress(`${system.name}, ${at + 1} of ${rounds.length}: ${what}`);
    await settle(scene, admin);
    const figures = await measureRound(scene, fault, id);
    for (const [index, { name }] of programs.entries()) options.record(key, name, figures[index]!);
    const texts = programs.map(({ name }, index) => `${name} ${Math.round(figures[index]!)} ms`);
    options.progress(`  ${fault.figure}: ${texts.join(", ")}`);
  }
}

/** The fault lasts until all counted records have arrived. Returns the figure of each application. */
async function measureRound(scene: Scene, fault: Fault, id: number): Promise<number[]> {
  const isSudden = fault.figure === "longest";
  // A sudden failure also hits the records that are on their way.
  const beforeMs = performance.now() - 200;
  const repair = await fault.cause(scene, id);
  try {
    if (!isSudden && fault.hitsBroker) await sleep(reactionMs);
    const fromMs = isSudden ? beforeMs : performance.now();
    await sleep(measureMs);
    const delays = await delaysSince(scene, fromMs);
    // The second call covers a client that stalls again while it recovers.
    return isSudden ? (await delaysSince(scene, fromMs)).map((all) => Math.max(...all)) : delays.map(median);
  } finally {
    await repair?.();
  }
}

async function delaysSince(scene: Scene, fromMs: number): Promise<number[][]> {
  const toMs = performance.now();
  for (const one of scene.applications)
    await waitFor(
      scene,
      `all records of ${one.program.name} arrive`,
      () => one.delays(fromMs, toMs) !== null,
    );
  return scene.applications.map((one) => one.delays(fromMs, toMs)!);
}

/** Restores the preferred leaders, so that each group's coordinator is the victim once. */
async function settle(scene: Scene, admin: Admin): Promise<void> {
  const names = ["__consumer_offsets", ...scene.applications.map(({ program }) => program.name)];
  await waitFor(scene, "all replicas are in sync, with their preferred leaders", async () => {
    if (scene.cluster.pids().size < 3) throw new Error(`a broker of ${scene.cluster.name} has exited`);
    const partitions = (await admin.describeTopics(names).catch(() => [])).flatMap((one) => one.partitions);
    if (partitions.length === 0 || partitions.some(({ isr }) => isr.length < shape.replicas)) return false;
    if (partitions.every(({ leader, replicas }) => leader === replicas[0])) return true;
    await admin.electLeaders().catch(() => {});
    return false;
  });
  await sleep(settleMs);
  await delaysSince(scene, 0);
}

/** Unlike `until`, it fails as soon as a client has ended. */
async function waitFor(scene: Scene, what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  for (const endMs = performance.now() + giveUpMs; performance.now() < endMs; await sleep(250)) {
    for (const one of scene.applications) one.throwIfEnded();
    if (await holds()) return;
  }
  throw new Error(`not within ${giveUpMs / 1_000} s on ${scene.cluster.name}: ${what}`);
}
