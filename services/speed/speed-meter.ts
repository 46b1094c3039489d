// shell: measures once a second how slow this broker's disks, thread and network are. The probes do the same
// small job on every broker, so their times can be compared, and they continue while a broker is set aside.
//
// Only probes that succeed count. Other rules deal with a disk that hangs or fails, and with a broken link.
import { DiskError } from "../../base/disk-error.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Env } from "../../base/ports/env.ts";
import { isActive, type MetadataImage, machineOf } from "../../cluster/metadata/image.ts";
import type { BrokerSpeed, PeerCaller } from "../../proto/peer/peer-api.ts";
import { SpeedWindow } from "./speed-window.ts";

const tickMs = 50;
const sampleMs = 1_000;
const peersMax = 3;
const pingTimeoutMs = 5_000;
const content = new Uint8Array(64);

interface SpeedMeterOptions {
  readonly env: Pick<Env, "clock" | "disk" | "host" | "metrics">;
  readonly nodeId: number;
  /** Null while nothing is to be measured. */
  image(): MetadataImage | null;
  /** The paths of the log directories that work. */
  directories(): string[];
  connect(nodeId: number): Pick<PeerCaller, "leaderEpochs">;
  /** The bytes that clients have produced and fetched so far. */
  clientBytes(): number;
}

export class SpeedMeter {
  /** Null while nothing is measured. */
  speed: BrokerSpeed | null = null;
  readonly #options: SpeedMeterOptions;
  readonly #syncs: Probes<string>;
  readonly #pings: Probes<number>;
  #window = new SpeedWindow();
  #timer: Timer;
  /** When the current sample should end. */
  #dueMs = 0;

  constructor(options: SpeedMeterOptions) {
    const { clock, metrics } = options.env;
    this.#options = options;
    this.#syncs = new Probes(clock, (directory) => this.#sync(directory));
    this.#pings = new Probes(clock, (id) => this.#ping(id));
    this.#timer = clock.after(sampleMs, () => this.#beginSample());
    const help = "Median delay of this broker's disk, cpu or network in the last seconds, ms";
    metrics.observed("ottla_broker_delay_ms", help, ["part"], () =>
      (["disk", "cpu", "network"] as const).map((part) => ({
        labels: { part },
        value: Math.round(this.#window.usualMs(part)),
      })),
    );
  }

  stop(): void {
    this.#timer.cancel();
  }

  #beginSample(): void {
    const { env, nodeId, image, directories } = this.#options;
    const peers = peersOf(image(), nodeId);
    this.#pings.start(peers);
    this.#syncs.start(peers.length === 0 ? [] : directories());
    if (peers.length > 0) {
      const nowMs = env.clock.monotonicMs();
      // A thread that rarely wakes ends a sample late. A shorter next one makes up for that.
      this.#dueMs = Math.max(this.#dueMs + sampleMs, nowMs + sampleMs / 2);
      this.#countTicks(nowMs, 1);
      return;
    }
    this.#window = new SpeedWindow();
    this.speed = null;
    this.#timer = env.clock.after(sampleMs, () => this.#beginSample());
  }

  #countTicks(beganMs: number, ticks: number): void {
    const { clock } = this.#options.env;
    this.#timer = clock.after(tickMs, () => {
      const nowMs = clock.monotonicMs();
      if (nowMs < this.#dueMs) this.#countTicks(beganMs, ticks + 1);
      else this.#endSample(Math.max(0, (nowMs - beganMs) / ticks - tickMs));
    });
  }

  #endSample(lateMs: number): void {
    const { env, clientBytes } = this.#options;
    const roundTrips = this.#pings.times();
    this.#window.add({
      atMs: env.clock.monotonicMs(),
      cpu: lateMs,
      disk: Math.max(0, ...this.#syncs.times()),
      // One slow round trip may be the other end's fault.
      network: roundTrips.length < 2 ? 0 : Math.min(...roundTrips),
      ...(env.host.usage?.() ?? { cpuMs: 0, diskBytes: 0 }),
      clientBytes: clientBytes(),
    });
    this.speed = this.#window.summary();
    this.#beginSample();
  }

  /** Overwrites a file, as the sync journal does, so that the file system has no metadata to commit. */
  async #sync(directory: string): Promise<boolean> {
    try {
      const file = this.#options.env.disk.open(`${directory}/.speed`, { create: true });
      try {
        await file.writeInBackground([content], 0);
        await (file.syncData?.() ?? file.sync());
      } finally {
        file.close();
      }
      return true;
    } catch (error) {
      if (error instanceof DiskError) return false;
      throw error;
    }
  }

  #ping(id: number): Promise<boolean> {
    const call = this.#options.connect(id).leaderEpochs({ partitions: [] }, { timeoutMs: pingTimeoutMs });
    return call.then(
      () => true,
      () => false,
    );
  }
}

/** The first brokers of the next few nodes, in a ring, so that all are pinged equally often. */
function peersOf(image: MetadataImage | null, nodeId: number): number[] {
  if (image === null) return [];
  const own = machineOf(image, nodeId);
  return [...image.brokers.values()]
    .filter((one) => isActive(one) && one.parentId === null && one.id !== own)
    .map(({ id }) => id)
    .sort((one, other) => Number(one < own) - Number(other < own) || one - other)
    .slice(0, peersMax);
}

/** Keeps at most one probe of each target in flight, and remembers how long the last one took. */
class Probes<Target> {
  readonly #clock: Clock;
  readonly #probe: (target: Target) => Promise<boolean>;
  #states = new Map<Target, { isInFlight: boolean; tookMs: number | null }>();

  constructor(clock: Clock, probe: (target: Target) => Promise<boolean>) {
    this.#clock = clock;
    this.#probe = probe;
  }

  times(): number[] {
    return [...this.#states.values()].flatMap(({ tookMs }) => tookMs ?? []);
  }

  /** Forgets all other targets. */
  start(targets: readonly Target[]): void {
    const known = this.#states;
    this.#states = new Map(
      targets.map((one) => [one, known.get(one) ?? { isInFlight: false, tookMs: null }]),
    );
    for (const [target, state] of this.#states) {
      if (state.isInFlight) continue;
      state.isInFlight = true;
      const beganMs = this.#clock.monotonicMs();
      void this.#probe(target).then((isDone) => {
        state.isInFlight = false;
        state.tookMs = isDone ? this.#clock.monotonicMs() - beganMs : null;
      });
    }
  }
}
