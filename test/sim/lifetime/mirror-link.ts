// test: the commands of `ottla mirror` between two clusters of a lifetime run. They call what the command
// line calls, and every message goes to the remedies.
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { VirtualNode } from "../../../base/virtual/node.ts";
import { findMirror } from "../../../cluster/metadata/image.ts";
import { whyNotCopied } from "../../../services/config/topic-settings.ts";
import { connectEnd, type MirrorEnds } from "../../../tools/operations/mirror/ends.ts";
import { failOver, planFailover } from "../../../tools/operations/mirror/failover.ts";
import { Mirror } from "../../../tools/operations/mirror/mirror.ts";
import { type MirrorPlan, planMirror } from "../../../tools/operations/mirror/plan.ts";
import { Promotion } from "../../../tools/operations/mirror/promote.ts";
import { recoverTopic, type SaveRecords } from "../../../tools/operations/mirror/recover.ts";
import { beginRecovery } from "../../../tools/operations/mirror/recovery-guard.ts";
import { everything, type Selection } from "../../../tools/operations/mirror/selection.ts";
import { follow, persist, type RemedyContext } from "./remedies.ts";
import type { Shop } from "./shop.ts";
import type { Site } from "./site.ts";
import type { Stage } from "./stage.ts";

const refreshMs = 1_000;
/** A transaction is acknowledged before its markers are written, and a failover aborts it until then. */
const markersMs = 300;

export class MirrorLink {
  /** What `recover` has saved, as "TOPIC VALUE". */
  readonly saved = new Set<string>();
  readonly #stage: Stage;
  readonly #source: Site;
  readonly #target: Site;
  readonly #selection: Selection;
  readonly #context: RemedyContext;
  readonly #machine: VirtualNode;
  /** The operator reads the mirror's output only while waiting for it. */
  #unread: string[] = [];

  constructor(
    { stage, shop }: { stage: Stage; shop: Shop },
    source: Site,
    target: Site,
    topics: readonly string[] = [],
  ) {
    this.#stage = stage;
    this.#source = source;
    this.#target = target;
    this.#selection = { ...everything, topics };
    this.#context = { stage, shop, site: target, recover: (names) => this.recover(names) };
    this.#machine = stage.world.addNode(`mirror${stage.world.nodes.size}`);
  }

  #connect(env: ClientEnv): MirrorEnds {
    const [source, target] = [this.#source, this.#target].map((site) => connectEnd(env, site.as("mirror")));
    return { env, source: source!, target: target!, whyNotSetting: whyNotCopied };
  }

  async #command<T>(name: string, run: (ends: MirrorEnds) => Promise<T>): Promise<T> {
    this.#stage.note(`$ mirror ${name} --from ${this.#source.name} --bootstrap ${this.#target.name}`);
    const ends = this.#connect(this.#stage.env);
    return await run(ends).finally(() => {
      for (const { cluster } of [ends.source, ends.target]) cluster.close();
    });
  }

  /** Conflicts come first, because resolving them changes the rest of the plan. */
  async plan(): Promise<void> {
    const plan = (): Promise<MirrorPlan> =>
      this.#command("plan", (ends) => planMirror(ends, this.#selection));
    const first = await plan();
    for (const text of first.conflicts) await follow(this.#context, text);
    const { differences, leftBehind } = first.conflicts.length === 0 ? first : await plan();
    for (const text of [...differences, ...leftBehind]) await follow(this.#context, text);
  }

  async start(): Promise<void> {
    const stage = this.#stage;
    const onMessage = (_: string, text: string): void => {
      stage.note(`${this.#machine.name}: ${text}`);
      this.#unread.push(text);
    };
    this.#unread = [];
    await persist(this.#context, () => {
      this.stop();
      return Mirror.start(this.#connect(this.#machine.start()), {
        selection: this.#selection,
        refreshMs,
        onMessage,
      });
    });
  }

  /** Starts the mirror, and waits until it has copied all that the source has now. */
  async run(): Promise<void> {
    await this.start();
    await this.#catchUp();
    // Group offsets follow the records.
    await this.#stage.sleep(refreshMs);
    await this.#catchUp();
  }

  async #catchUp(): Promise<void> {
    const sinceMs = this.#target.nodes[0]!.machine.env.clock.wallMs();
    const { topics } = this.#selection;
    const names =
      topics.length > 0
        ? topics
        : [...this.#source.image.topicIdsByName.keys()].filter((name) => !name.startsWith("__"));
    for (const name of names)
      await this.#stage.until(`${name} has caught up`, async () => {
        for (const text of this.#unread.splice(0)) await follow(this.#context, text);
        const mirror = findMirror(this.#target.image, name);
        if (mirror?.state === "FAILED") await follow(this.#context, mirror.problem);
        return mirror?.state === "MIRRORING" && mirror.caughtUpMs > sinceMs;
      });
  }

  stop(): void {
    this.#machine.crash({ kind: "process" });
  }

  async promote(topics: readonly string[] = []): Promise<void> {
    const messages: string[] = [];
    const options = {
      topics,
      excludeGroups: [],
      quietMs: 2_000,
      timeoutMs: 2_500,
      onMessage: (text: string) => void messages.push(text),
    };
    await persist(this.#context, () =>
      this.#command(`promote ${topics}`, async (ends) => (await Promotion.prepare(ends, options)).run()),
    );
    for (const text of messages.filter((one) => !one.startsWith("waiting"))) {
      if (/share group mailer repeats/.test(text)) this.#context.shop.ledger.allowRepeats(["jobs"]);
      await follow(this.#context, text);
    }
  }

  /** Returns what the command prints for each topic: the time since which records may be missing. */
  failOver(topics: readonly string[] = [], isRehearsal = false): Promise<Map<string, number>> {
    return this.#command(`failover ${topics}`, async ({ target }) => {
      const plan = await planFailover(target, topics);
      const shiftMs = this.#stage.nowMs - plan.nowMs - markersMs;
      await failOver(target, plan, isRehearsal);
      return new Map(plan.topics.map(({ name, mirror }) => [name, mirror.caughtUpMs + shiftMs]));
    });
  }

  /** Returns the topics that it has left alone. */
  recover(topics: readonly string[] = []): Promise<readonly string[]> {
    const stage = this.#stage;
    const save: SaveRecords = async (batches) => {
      for await (const records of batches)
        for (const { topic, value } of records) this.saved.add(`${topic} ${Buffer.from(value ?? [])}`);
    };
    return this.#command(`recover ${topics}`, async (ends) => {
      const onMessage = (text: string): void => stage.note(text);
      const { survey, inUse } = await beginRecovery(ends, {
        topics,
        executes: true,
        force: false,
        onMessage,
      });
      for (const topic of survey.topics) {
        const ranges = await recoverTopic(ends, topic, survey, { save });
        stage.count(`lifetime: topics recovered ${ranges ? "from scratch" : "in place"}`);
      }
      const isLive = this.#target === this.#context.shop.site;
      const wrong = isLive ? survey.topics.filter(({ target }) => target).map(({ name }) => name) : inUse;
      stage.checks.hold(
        "lifetime: recover leaves alone exactly the topics in use",
        wrong.length === 0,
        () => `${wrong}`,
      );
      return inUse;
    });
  }
}
