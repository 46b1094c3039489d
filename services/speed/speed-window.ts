// core: sums up a broker's last few seconds for its heartbeats: how long it makes others wait, which part is
// to blame, and how much work it does. A single stall of any length is one sample, so it has no effect.
import type { BrokerSpeed, SlowPart } from "../../proto/peer/peer-api.ts";

/** The delay of each part, in ms. */
export type Delays = Readonly<Record<SlowPart, number>>;

/** Totals since the process started. */
export interface Work {
  readonly cpuMs: number;
  readonly diskBytes: number;
  readonly clientBytes: number;
}

export interface SpeedSample extends Delays, Work {
  readonly atMs: number;
}

const samplesMax = 8;
/** A probe takes up to this many turns of the event loop, so a late thread delays it that many times. */
const turnsPerProbe = 5;
const uint32Max = 0xffff_ffff;

const whole = (value: number): number => Math.min(uint32Max, Math.max(0, Math.round(value)));

export class SpeedWindow {
  readonly #samples: SpeedSample[] = [];

  add(sample: SpeedSample): void {
    if (this.#samples.push(sample) > samplesMax) this.#samples.shift();
  }

  /** The median; 0 without samples. */
  usualMs(part: SlowPart): number {
    return this.#sorted((one) => one[part])[this.#samples.length >> 1] ?? 0;
  }

  /** Null without samples. */
  summary(): BrokerSpeed | null {
    const first = this.#samples[0];
    const last = this.#samples.at(-1);
    if (first === undefined || last === undefined) return null;
    const delays = this.#sorted(({ disk, cpu, network }) => Math.max(disk, cpu, network));
    const perSecond = (total: keyof Work): number =>
      (1_000 * (last[total] - first[total])) / Math.max(1, last.atMs - first.atMs);
    const probed = this.usualMs("disk") >= this.usualMs("network") ? "disk" : "network";
    return {
      part: turnsPerProbe * this.usualMs("cpu") >= this.usualMs(probed) ? "cpu" : probed,
      usualMs: whole(delays[delays.length >> 1]!),
      lastingMs: delays.length < samplesMax ? 0 : whole(delays[1]!),
      cpuPercent: whole(perSecond("cpuMs") / 10),
      diskKibPerSecond: whole(perSecond("diskBytes") / 1_024),
      clientKibPerSecond: whole(perSecond("clientBytes") / 1_024),
    };
  }

  #sorted(delayOf: (sample: SpeedSample) => number): number[] {
    return this.#samples.map(delayOf).sort((one, other) => one - other);
  }
}
