// An HdrHistogram of latencies, accurate to a microsecond or three significant digits. Node's own
// histogram will not do, because results travel from the load process to its parent as JSON.
import { build, decodeFromCompressedBase64, encodeIntoCompressedBase64 } from "hdr-histogram-js";

/** Longer latencies count as one day in quantiles. The maximum is always exact. */
const highestUs = 86_400_000_000;
const bitBucketSize = 64;

export interface WaitSummary {
  count: number;
  p50Ms: number;
  p95Ms: number;
  p99Ms: number;
  p999Ms: number;
  maxMs: number;
}

/** A histogram in a form that survives JSON. */
export interface WaitCounts {
  /** HdrHistogram's compressed base64 encoding. */
  encoded: string;
  maxMs: number;
}

export class WaitHistogram {
  readonly #microseconds = build({
    bitBucketSize,
    highestTrackableValue: highestUs,
    numberOfSignificantValueDigits: 3,
  });
  #maxMs = 0;

  get count(): number {
    return this.#microseconds.totalCount;
  }

  add(waitMs: number): void {
    // Latencies computed from a timestamp in whole milliseconds can be slightly negative.
    this.#microseconds.recordValue(Math.min(highestUs, Math.max(0, Math.ceil(waitMs * 1_000))));
    if (waitMs > this.#maxMs) this.#maxMs = waitMs;
  }

  /** Merges another histogram into this one. */
  addAll({ encoded, maxMs }: WaitCounts): void {
    this.#microseconds.add(decodeFromCompressedBase64(encoded, bitBucketSize));
    if (maxMs > this.#maxMs) this.#maxMs = maxMs;
  }

  counts(): WaitCounts {
    return { encoded: encodeIntoCompressedBase64(this.#microseconds), maxMs: this.#maxMs };
  }

  /** The latency in ms that `share` (0 to 1) of all values do not exceed; 0 if the histogram is empty. */
  quantileMs(share: number): number {
    return Math.min(this.#maxMs, this.#microseconds.getValueAtPercentile(share * 100) / 1_000);
  }

  summary(): WaitSummary {
    return {
      count: this.count,
      p50Ms: this.quantileMs(0.5),
      p95Ms: this.quantileMs(0.95),
      p99Ms: this.quantileMs(0.99),
      p999Ms: this.quantileMs(0.999),
      maxMs: this.#maxMs,
    };
  }
}
