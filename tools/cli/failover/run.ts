// Runs failovers under load, one after the other. Each round writes to a topic of its own from
// before the failure until the broker is in sync again. At the end all acknowledged records are read back.
// An ordinary application runs throughout. It alone measures a slow broker or a killed consumer.

import { randomBytes } from "node:crypto";
import { getFromNode, type HttpAccess, openAccess } from "../../../base/real/http-client.ts";
import { pause } from "../../../base/real/pause.ts";
import { Admin } from "../../../client/index.ts";
import {
  createTopic,
  gapOf,
  inSync,
  isDenied,
  placeTopic,
  steadyController,
  writes,
} from "../../operations/canary/failover.ts";
import { NumberedWrites, OneWriter } from "../../operations/canary/one-writer.ts";
import { PartitionWatch } from "../../operations/canary/partition-watch.ts";
import type { NodeEvent } from "../../operations/timeline/events.ts";
import { type FailedBroker, isComplete, marksOf, phasesOf } from "../../operations/timeline/phases.ts";
import { type NodeFetch, TimelineReader } from "../../operations/timeline/timeline-watch.ts";
import { notReady } from "../launch/broker-process.ts";
import type { CommandConnection, ConnectionFlags } from "../options/connection.ts";
import { accessProblem } from "../options/http-access.ts";
import { ClusterFailure } from "../usage-error.ts";
import { Application } from "./application.ts";
import { startMember } from "./group-member.ts";
import {
  type ConsumerRound,
  delayLine,
  distributionsOf,
  type FailoverReport,
  type FailoverRound,
  type FailureKind,
  isSlowKind,
  type Round,
  roundLine,
  type SlowKind,
  type SlowRound,
  type TopicVerdict,
} from "./report.ts";
import {
  type BrokerChoice,
  checkBrokerCount,
  type FailoverPlan,
  type KillChoice,
  planFailover,
} from "./round.ts";
import { SteadyLoad, verifyTopic } from "./steady-load.ts";
import type { FailingBrokers } from "./target.ts";
import { isCorrect, type Verification } from "./verify-records.ts";

export interface FailoverOptions {
  readonly connection: CommandConnection;
  /** What `connection` was made from, for a consumer in another process. */
  readonly flags: ConnectionFlags;
  /** For the brokers' timelines. */
  readonly httpAccess?: HttpAccess;
  readonly choice: KillChoice;
  readonly strike: FailureKind;
  readonly rounds: number;
  /** Records per second besides those of the steady writer; 0 for none. */
  readonly rate: number;
  readonly progress: (text: string) => void;
  /** When it is aborted, no further broker is stopped and the current one is restored. */
  readonly signal: AbortSignal;
  /** Called with the id of the broker that is down, and with null when it is restored. */
  readonly onBrokerDown: (id: number | null) => void;
}

/** Time limit for reading the timelines of a round. Phases that are missing then are unknown. */
const marksMs = 3_000;
/** A broker stays slow until it is set aside and delays are calm again, or for this long. */
const slowMsMax = 30_000;
const readyMs = 10_000;
const loadShape = { partitions: 6, replicas: 3 };
const loadKeys = 100;
/** Records of the background load that are acknowledged before the first failure. */
const loadBefore = 100;

interface Run {
  readonly target: FailingBrokers;
  readonly options: FailoverOptions;
  readonly admin: Admin;
  /** Topics to delete at the end, including one whose creation may have failed. */
  readonly topics: string[];
  /** By topic. */
  readonly written: Map<string, NumberedWrites>;
  load: SteadyLoad | null;
  application: Application | null;
}

/** If the run is interrupted, reports the finished rounds. */
export async function runFailovers(
  target: FailingBrokers,
  options: FailoverOptions,
): Promise<FailoverReport<Round>> {
  const { signal } = options;
  await using admin = new Admin(options.connection);
  const run: Run = { target, options, admin, topics: [], written: new Map(), load: null, application: null };
  const rounds: Round[] = [];
  try {
    try {
      checkBrokerCount(target.nodes.length);
      await allReady(target, signal);
      await runRounds(run, rounds);
    } catch (error) {
      if (!signal.aborted) throw error;
    }
    const verdicts = rounds.length === 0 ? [] : await verifyAll(run);
    return {
      target: target.name,
      kill: String(options.choice),
      strike: options.strike,
      backgroundRate: options.rate,
      rounds,
      verdicts,
      distributions: distributionsOf(rounds),
      held: verdicts.every(isCorrect),
    };
  } finally {
    run.load?.abandon();
    await run.application?.close();
    if (run.topics.length > 0) await admin.deleteTopics(run.topics).catch(() => undefined);
  }
}

/** Adds each finished round to `rounds`. */
async function runRounds(run: Run, rounds: Round[]): Promise<void> {
  const { options, admin, topics } = run;
  const { signal, rate } = options;
  const prefix = `ottla-failover-${randomBytes(3).toString("hex")}`;
  if (rate > 0) {
    const topic = `${prefix}-load`;
    topics.push(topic);
    await createTopic(admin, topic, loadShape);
    run.load = new SteadyLoad({ ...options.connection, topic, perSecond: rate, keys: loadKeys });
    await run.load.progress(Math.min(loadBefore, rate));
  }
  run.application = await startApplication(run, `${prefix}-app`);
  for (let number = 1; number <= options.rounds; number++) {
    const round = await oneRound(run, number, `${prefix}-${number}`);
    rounds.push(round);
    options.progress(roundLine(round));
    if (round.delay !== undefined) options.progress(delayLine(round.delay));
    if (run.load !== null) await inSync(admin, run.load.topic, loadShape, signal);
  }
}

/** Null if the login lacks the rights, and the rounds can be measured without it. */
async function startApplication(
  { target, options, admin, topics }: Run,
  topic: string,
): Promise<Application | null> {
  const { connection, signal } = options;
  await steadyController(admin, target.nodes.length, signal);
  topics.push(topic);
  try {
    return await Application.start({ connection, admin, topic, signal });
  } catch (error) {
    if (!isDenied(error) || options.choice === "consumer" || isSlowKind(options.strike)) throw error;
    options.progress(`the delay from send to consumer is not measured: ${error.message}`);
    return null;
  }
}

async function verifyAll({ options, written, load, application }: Run): Promise<TopicVerdict[]> {
  const verdicts: TopicVerdict[] = [];
  const add = (topic: string, acknowledged: number, found: Verification): void => {
    const { read, missing, duplicated, outOfOrder, foreign } = found;
    verdicts.push({ topic, acknowledged, read, missing, duplicated, outOfOrder, foreign });
  };
  for (const [topic, { acknowledgedCount: count }] of written)
    add(topic, count, await verifyTopic(options.connection, topic, count));
  if (load !== null) {
    await load.stop();
    add(load.topic, load.acknowledged.size, await load.verdict());
  }
  if (application !== null) {
    const found = await application.verdict();
    add(application.topic, application.acknowledged.size, found);
  }
  return verdicts;
}

/** If a broker is missing, stopping another one could break the quorum. */
async function allReady({ nodes }: FailingBrokers, signal: AbortSignal): Promise<void> {
  const deadline = performance.now() + readyMs;
  for (const { id, http } of nodes) {
    for (;;) {
      signal.throwIfAborted();
      const reason = await notReady(http);
      if (reason === null) break;
      if (performance.now() > deadline) {
        throw new ClusterFailure(
          `broker ${id} (http://${http}) is not ready: ${reason.trim()}; all brokers must be ready before ` +
            "a failover starts",
        );
      }
      await pause(100);
    }
  }
}

async function oneRound(run: Run, number: number, topic: string): Promise<Round> {
  const { choice, strike } = run.options;
  await run.application?.settle();
  if (choice === "consumer") return await consumerRound(run, number);
  const plan = await prepareRound(run, choice, number);
  return isSlowKind(strike) ? await slowRound(run, plan, strike) : await failoverRound(run, plan, topic);
}

interface RoundPlan extends FailoverPlan {
  readonly number: number;
  readonly wasController: boolean;
}

async function prepareRound(
  { target, options, admin }: Run,
  choice: BrokerChoice,
  number: number,
): Promise<RoundPlan> {
  const ids = target.nodes.map(({ id }) => id);
  const controller = await steadyController(admin, ids.length, options.signal);
  const plan = planFailover(choice, controller, ids, Math.random);
  await target.prepare?.(plan.victim);
  return { ...plan, number, wasController: plan.victim === controller };
}

async function consumerRound(run: Run, number: number): Promise<ConsumerRound> {
  const { flags, signal } = run.options;
  const application = run.application!;
  await using member = startMember({ flags, topic: application.topic }, (record) =>
    application.receive(record),
  );
  await member.joined(signal);
  const baseline = await application.baseline();
  member.kill();
  return { number, strike: "kill", consumerPid: member.pid, delay: await application.delaySince(baseline) };
}

async function slowRound(
  run: Run,
  { number, victim, wasController }: RoundPlan,
  strike: SlowKind,
): Promise<SlowRound> {
  const { target, options } = run;
  const application = run.application!;
  // A slow controller records the decision about itself.
  const readers = target.nodes.map((node) => new TimelineReader(node, askingWith(options)));
  for (const reader of readers) await reader.read();
  const failure = new BrokerFailure(target, victim, options);
  const baseline = await application.baseline();
  try {
    await failure.begin();
    const beganMs = performance.now();
    options.progress(`broker ${victim} ${strike === "slow" ? "runs 5% of the time" : "has a slow disk"}`);
    let setAsideMs: number | null = null;
    let calmAfterMs: number | null = null;
    while ((setAsideMs === null || calmAfterMs === null) && performance.now() - beganMs < slowMsMax) {
      await pause(250);
      options.signal.throwIfAborted();
      const events = await newEvents(readers);
      const found = events.find(
        ({ kind, detail }) => kind === "broker-set-aside" && detail.broker === victim,
      );
      if (found !== undefined) setAsideMs ??= Math.max(0, found.wallMs - failure.wallMs);
      calmAfterMs = application.calmAfterMs(baseline);
    }
    const slowMs = performance.now() - beganMs;
    const delay = await application.delaySince(baseline);
    const restoredMs = performance.now();
    await failure.repair();
    options.progress(`broker ${victim} has its full speed again; waiting until it is back in sync`);
    await application.settle();
    const healedMs = performance.now() - restoredMs;
    return { number, strike, victim, wasController, delay, slowMs, setAsideMs, calmAfterMs, healedMs };
  } finally {
    await failure.repair();
  }
}

async function failoverRound(run: Run, plan: RoundPlan, topic: string): Promise<FailoverRound> {
  const { target, options, admin, application } = run;
  const { number, victim, replicas, wasController } = plan;
  const { nodes } = target;
  const { connection, strike: kind, signal } = options;
  run.topics.push(topic);
  await placeTopic(admin, topic, replicas);
  const numbered = await NumberedWrites.begin(connection, topic);
  run.written.set(topic, numbered);
  const writer = new OneWriter(connection, topic, numbered);
  const watch = new PartitionWatch(connection, topic);
  const failure = new BrokerFailure(target, victim, options);
  try {
    const readers = nodes
      .filter(({ id }) => id !== victim)
      .map((node) => new TimelineReader(node, askingWith(options)));
    for (const reader of readers) await reader.read();
    const baseline = await application?.baseline();
    const wasLeader = victim === replicas[0];
    const gapMs = await gapOf({ writer, watch, victim, strike: () => failure.begin(), signal });
    const downBroker: FailedBroker = {
      victim,
      topic,
      partition: 0,
      wallMs: failure.wallMs,
      wasController,
      wasLeader,
    };
    const marks = await waitForMarks(downBroker, readers);
    const phases = phasesOf(downBroker, marks, gapMs);
    const delay = baseline && (await application?.delaySince(baseline));
    const beganMs = performance.now();
    await failure.repair();
    await inSync(admin, topic, { partitions: 1, replicas: replicas.length }, signal);
    const healedMs = performance.now() - beganMs;
    await writes(writer, 1, signal);
    return { number, strike: kind, victim, wasController, wasLeader, gapMs, phases, marks, healedMs, delay };
  } finally {
    await writer.stop();
    watch.close();
    // The following requests need all brokers.
    if (signal.aborted) await failure.repair();
  }
}

function askingWith({ httpAccess = openAccess }: FailoverOptions): NodeFetch {
  return (http, path, signal) =>
    getFromNode(httpAccess, http, path, signal).catch((error: unknown) => {
      const problem = accessProblem(error);
      throw problem === null ? error : new ClusterFailure(problem);
    });
}

async function newEvents(readers: readonly TimelineReader[]): Promise<NodeEvent[]> {
  return (await Promise.all(readers.map((reader) => reader.read().catch(() => [])))).flat();
}

async function waitForMarks(downBroker: FailedBroker, readers: readonly TimelineReader[]) {
  const events: NodeEvent[] = [];
  const deadline = performance.now() + marksMs;
  for (;;) {
    events.push(...(await newEvents(readers)));
    const marks = marksOf(downBroker, events);
    if (isComplete(downBroker, marks) || performance.now() > deadline) return marks;
    await pause(50);
  }
}

class BrokerFailure {
  /** Unix ms of the failure. */
  wallMs = 0;
  readonly #target: FailingBrokers;
  readonly #victim: number;
  readonly #options: FailoverOptions;
  #downBroker: Promise<void> | null = null;
  #repaired: Promise<void> | null = null;

  constructor(target: FailingBrokers, victim: number, options: FailoverOptions) {
    this.#target = target;
    this.#victim = victim;
    this.#options = options;
  }

  begin(): Promise<void> {
    this.#options.onBrokerDown(this.#victim);
    this.wallMs = Date.now();
    this.#downBroker = this.#target.fail(this.#victim, this.#options.strike);
    return this.#downBroker;
  }

  /** Resolves when the broker is ready again; at once if it was never stopped. */
  async repair(): Promise<void> {
    if (this.#downBroker === null) return;
    // A broker that is still shutting down could be mistaken for a running one.
    await this.#downBroker.catch(() => undefined);
    this.#repaired ??= this.#target.repair(this.#victim, this.#options.strike);
    await this.#repaired;
    this.#options.onBrokerDown(null);
  }
}
