// test: a simulated machine that runs one instance of the application, and restarts it whenever it has
// crashed or closed.
import { RevokedError } from "../../../../base/virtual/life.ts";
import type { VirtualNode } from "../../../../base/virtual/node.ts";
import type { SeededRandom } from "../../../../base/virtual/seeded-random.ts";
import type { VirtualWorld } from "../../../../base/virtual/world.ts";
import { sleep } from "../../../../base/with-timeout.ts";
import { StreamsDefinition } from "../../../../streams/dsl/definition.ts";
import type { StreamsEvent } from "../../../../streams/runtime/events.ts";
import { readStreamsOptions, type StreamsOptions } from "../../../../streams/runtime/run-options.ts";
import { RunningStreams } from "../../../../streams/runtime/running-streams.ts";
import type { StoreSpec } from "../../../../streams/state/store-spec.ts";
import { JournaledFolder } from "./journaled-folder.ts";

export interface MachineOptions {
  readonly world: VirtualWorld;
  readonly name: string;
  readonly applicationId: string;
  /**
   * Called at each start; returns further options. `call` is the slow part of an async function, and `work`
   * that of a synchronous one, if there is a `workMs`.
   */
  define(app: StreamsDefinition, call: () => Promise<void>, work?: () => void): Partial<StreamsOptions>;
  readonly options: StreamsOptions;
  /** The longest duration of an async call. */
  readonly callMs: number;
  /** How long `work` blocks the process. */
  readonly workMs?: number;
  /** The chance that a restart finds its state folder lost or stale. */
  readonly folderFaults: number;
  count(fault: string): void;
  onEvent(event: StreamsEvent): void;
  /** The instance has ended although nobody closed it, or with an error. */
  onEnded(error: unknown, hasStarted: boolean): void;
}

export class Machine {
  readonly name: string;
  readonly folder: JournaledFolder;
  /** Null while no process runs. */
  running: RunningStreams | null = null;
  /** Those of the application that it has started last. */
  stores: readonly StoreSpec[] = [];
  isClosing = false;
  callsInFlight = 0;
  /** In virtual time. */
  pausedUntilMs = 0;
  /** What its processes have dropped, as "<operator>: <reason>". */
  readonly dropped = new Set<string>();
  readonly #options: MachineOptions;
  readonly #node: VirtualNode;
  readonly #random: SeededRandom;
  #isRetired = false;

  constructor(options: MachineOptions) {
    this.#options = options;
    this.name = options.name;
    this.#node = options.world.addNode(options.name);
    this.#random = options.world.random.fork(`machine ${options.name}`);
    this.folder = new JournaledFolder(this.#random.fork("folder"));
  }

  get isRestoring(): boolean {
    return this.running?.tasks().some(({ isRestoring }) => isRestoring) ?? false;
  }

  startAfter(delayMs: number): void {
    this.#isRetired = false;
    const run = (): void => {
      if (!this.#isRetired && this.running === null) this.#start();
    };
    this.#options.world.scheduler.after(delayMs, { label: "instance.start", life: null, run });
  }

  #start(): void {
    const { applicationId, define, options, callMs, workMs, onEvent, onEnded } = this.#options;
    const env = this.#node.start();
    const app = new StreamsDefinition(applicationId);
    const call = async (): Promise<void> => {
      this.callsInFlight++;
      await sleep(env.clock, this.#random.between(callMs / 2, callMs));
      this.callsInFlight--;
    };
    const work = (): void => {
      // The code of a process that has crashed may still run.
      if (this.running === running) this.#node.spend(workMs!);
    };
    const own = define(app, call, workMs === undefined ? undefined : work);
    this.stores = [...new Set(app.graph.topology.operators.flatMap(({ stores }) => stores))];
    const settings = readStreamsOptions("start", { ...options, ...own, onEvent });
    const running: RunningStreams = new RunningStreams(env, this.folder.mount(env.clock), app, settings);
    this.running = running;
    let hasStarted = false;
    const onStarted = (): void => {
      hasStarted = true;
    };
    running.started().then(onStarted, () => {});
    const end = (error: unknown): void => {
      if (this.running !== running || error instanceof RevokedError) return;
      if (error !== null || !this.isClosing) onEnded(error, hasStarted);
      this.#exit(false);
    };
    running.ended.then(() => end(null), end);
  }

  crash(losesPower = false): void {
    this.#exit(true, losesPower);
  }

  close(): void {
    this.isClosing = true;
    this.#node.runAfter(0, () => void this.running?.close());
  }

  /** Ends the instance until `startAfter` is called again. */
  retire(how: "close" | "crash" = "close"): void {
    this.#isRetired = true;
    if (this.running !== null) this[how]();
  }

  pause(durationMs: number): void {
    this.#node.pause(durationMs);
    this.pausedUntilMs = Math.max(this.pausedUntilMs, this.#options.world.scheduler.nowMs + durationMs);
  }

  #exit(isCrash: boolean, losesPower = false): void {
    for (const { step, reason } of this.running?.dropped() ?? []) this.dropped.add(`${step}: ${reason}`);
    // Losing power also loses the requests that are still on their way.
    this.#node.crash({ kind: losesPower ? "power" : "process" });
    this.running = null;
    this.isClosing = false;
    this.callsInFlight = 0;
    this.pausedUntilMs = 0;
    if (this.#isRetired) return;
    this.#damageFolder(isCrash);
    this.startAfter(this.#random.between(1, this.#random.pick([20, 400, 2_000])));
  }

  #damageFolder(isCrash: boolean): void {
    const { folder } = this;
    const random = this.#random;
    // The first write only identifies the instance.
    if (folder.writes < 2 || !random.chance(this.#options.folderFaults)) return;
    const [fault, writes] = random.pick<readonly [string, number]>([
      ["state folder lost", 0],
      ["state folder replaced by an earlier copy", 1 + random.below(folder.writes - 1)],
      isCrash
        ? ["last writes of a state folder lost", folder.writes - 1 - random.below(3)]
        : ["state folder lost", 0],
    ]);
    folder.rollBackTo(writes);
    this.#options.count(fault);
  }
}
