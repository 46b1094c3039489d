// test: the world of a mirror run: two clusters, the mirror processes, the operator's commands, and faults.

import { messageOf } from "../../../base/message-of.ts";
import type { ClientEnv } from "../../../base/ports/env.ts";
import { RevokedError } from "../../../base/virtual/life.ts";
import type { VirtualNode } from "../../../base/virtual/node.ts";
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import type { TraceLine } from "../../../base/virtual/trace.ts";
import { createVirtualWorld, type VirtualWorld } from "../../../base/virtual/world.ts";
import { whyNotCopied } from "../../../services/config/topic-settings.ts";
import { connectEnd, type MirrorEnds } from "../../../tools/operations/mirror/ends.ts";
import { Mirror } from "../../../tools/operations/mirror/mirror.ts";
import { everything } from "../../../tools/operations/mirror/selection.ts";
import { Violation } from "../invariants.ts";
import { type Direction, Site } from "./site.ts";

const withinMs = 120_000;
const attemptsMax = 6;

function connect(env: ClientEnv, { source, target }: Direction): MirrorEnds {
  const end = ({ bootstrap }: Site) => connectEnd(env, { bootstrap, requestTimeoutMs: 5_000 });
  return { env, source: end(source), target: end(target), whyNotSetting: whyNotCopied };
}

export class Stage {
  readonly world: VirtualWorld;
  readonly sites: readonly [Site, Site];
  readonly counts: Record<string, number> = {};
  /** The steps, faults and messages so far. */
  readonly story: string[] = [];
  /** The first failure outside the script, which the next wait throws. */
  failure: unknown = null;
  hasFaults = false;
  readonly #random: SeededRandom;
  readonly #mirrors = new Map<VirtualNode, Direction>();
  readonly #terminal: VirtualNode;

  constructor(seed: string, onTrace: TraceLine | undefined) {
    this.world = createVirtualWorld({
      seed,
      logLevel: "info",
      logLinesMax: 400,
      ...(onTrace && { onTrace }),
    });
    this.#random = this.world.random.fork("faults");
    const site = (name: string) => new Site(this.world, name, ({ error }) => void (this.failure ??= error));
    this.sites = [site("a"), site("b")];
    this.#terminal = this.world.addNode("terminal");
    this.#keepDisturbing(this.#random.pick([1_000, 2_000, 4_000]));
  }

  note(text: string): void {
    this.story.push(`${Math.round(this.world.scheduler.nowMs)} ${text}`);
  }

  count(name: string, detail = ""): void {
    this.counts[`mirror: ${name}`] = (this.counts[`mirror: ${name}`] ?? 0) + 1;
    this.note(`${name} ${detail}`);
  }

  // ---- Time ----

  #after(delayMs: number, run: () => void): void {
    this.world.scheduler.after(delayMs, { label: "stage", life: null, run });
  }

  async runFor(ms: number): Promise<void> {
    await this.world.runFor(ms);
    const [halt] = this.sites.flatMap(({ nodes }) => nodes.flatMap(({ machine }) => machine.halts));
    if (halt !== undefined) throw new Error(`${halt.node} has halted: ${halt.reason}`);
    if (this.failure !== null) throw this.failure;
  }

  async until(what: string, holds: () => boolean | Promise<boolean>, stepMs = 100): Promise<void> {
    const { scheduler } = this.world;
    for (const endMs = scheduler.nowMs + withinMs; !(await holds()); await this.runFor(stepMs))
      if (scheduler.nowMs > endMs)
        throw new Violation(
          "stuck",
          "progress: the cluster recovers after the faults",
          `not in time: ${what}`,
        );
  }

  // ---- Processes ----

  /** Starts one mirror process or two, which are restarted when they end. */
  startMirrors(direction: Direction): void {
    for (let left = this.#random.pick([1, 1, 2]); left > 0; left--) {
      const machine = this.world.addNode(`mirror${this.world.nodes.size}`);
      this.#mirrors.set(machine, direction);
      machine.onCrash = () => this.#after(this.#duration(8_000), () => this.#startMirror(machine));
      this.#startMirror(machine);
    }
  }

  #startMirror(machine: VirtualNode): void {
    const direction = this.#mirrors.get(machine);
    if (direction === undefined) return;
    Mirror.start(connect(machine.start(), direction), {
      selection: everything,
      refreshMs: this.#random.pick([500, 1_500]),
      bytesPerSecond: this.#random.pick([undefined, undefined, 10_000]),
      onMessage: (_, text) => this.note(`${machine.name}: ${text}`),
    }).catch((error) => {
      if (error instanceof RevokedError) return;
      this.note(`${machine.name} cannot start: ${messageOf(error)}`);
      machine.crash({ kind: "process" });
    });
  }

  stopMirrors(): void {
    this.note("the mirrors stop");
    for (const machine of this.#mirrors.keys()) machine.crash({ kind: "process" });
    this.#mirrors.clear();
  }

  /** Runs a command in a new process until it succeeds. While there are faults, it may be killed. */
  async command<T>(name: string, direction: Direction, run: (ends: MirrorEnds) => Promise<T>): Promise<T> {
    const terminal = this.#terminal;
    for (let attempt = 1; attempt <= attemptsMax; attempt++) {
      if (attempt > attemptsMax / 2) this.hasFaults = false;
      const results: PromiseSettledResult<T>[] = [];
      // Counting events instead of time makes each step of the command equally likely to be its last.
      let eventsLeft = this.hasFaults && this.#random.chance(0.5) ? this.#random.below(250) : Infinity;
      const { afterEvent } = this.world.scheduler;
      afterEvent.push((who) => {
        if (who === terminal.name && eventsLeft-- === 0) terminal.crash({ kind: "process" });
      });
      void Promise.allSettled([run(connect(terminal.start(), direction))]).then((all) =>
        results.push(...all),
      );
      await this.until(`${name} ends`, () => results.length > 0 || !terminal.isUp, 20);
      afterEvent.pop();
      terminal.crash({ kind: "process" });
      const [result] = results;
      if (result?.status === "fulfilled") return result.value;
      if (result?.reason instanceof Violation || result?.reason instanceof TypeError) throw result.reason;
      this.count(`${name} ${result ? "failed" : "killed"}`, result && messageOf(result.reason));
      await this.runFor(this.#duration(2_000));
    }
    throw new Violation("stuck", "progress: the cluster recovers after the faults", `${name} keeps failing`);
  }

  // ---- Faults ----

  #duration(maxMs: number): number {
    return this.#random.between(20, this.#random.pick([500, maxMs]));
  }

  #keepDisturbing(everyMs: number): void {
    if (this.hasFaults) this.disturb();
    this.#after(this.#random.between(0, everyMs), () => this.#keepDisturbing(everyMs));
  }

  /** Injects one fault, which ends by itself. */
  disturb(): void {
    const random = this.#random;
    const { fabric } = this.world;
    const site = random.pick(this.sites);
    const node = random.pick(site.nodes);
    const mirrors = [...this.#mirrors.keys()].filter(({ isUp }) => isUp);
    const client = random.pick([...mirrors, this.#terminal]).name;
    const mirror = mirrors.length > 0 ? random.pick(mirrors) : null;
    const ms = this.#duration(4_000);
    const crash = (kind: "process" | "power", nodes: Site["nodes"]): void => {
      for (const one of nodes) one.crash({ kind });
      this.#after(ms, () => site.isOff || site.switchOn());
    };
    const cut = (from: string, to: string): void => {
      fabric.blackHole(from, to);
      this.#after(ms, () => fabric.heal(from, to));
    };
    const faults = {
      "broker crashes": () => crash("process", [node]),
      "power cuts": () => crash("power", random.chance(0.3) ? site.nodes : [node]),
      "brokers cut off": () => {
        for (const { name } of site.nodes.filter((one) => one !== node)) {
          cut(name, node.name);
          cut(node.name, name);
        }
      },
      "requests held": () => cut(client, node.name),
      "responses held": () => cut(node.name, client),
      "connections reset": () => fabric.reset(client, node.name),
      "processes killed": () => mirror?.crash({ kind: "process" }),
      "processes paused": () => mirror?.pause(2 * ms),
    };
    const [name, inject] = random.pick(Object.entries(faults));
    this.count(name, `(${node.name}, ${client}, ${mirror?.name}, ${Math.round(ms)} ms)`);
    inject();
  }
}
