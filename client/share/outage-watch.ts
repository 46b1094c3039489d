// core: tells an outage from a bad job, for the default failure policy. While several different jobs fail and
// none succeeds, their failures are spared: each job is delayed, but spends no attempt, for up to an hour.
import { outageRecordsMin } from "../../proto/share.ts";
import type { ShareJob } from "./share-job.ts";

const sparedMsMax = 3_600_000;
const delayMs = { min: 1_000, max: 30_000, jitter: 0.2 };

export class OutageWatch {
  /** The places of the first few jobs that have failed since one last succeeded. */
  readonly #failing = new Set<string>();
  readonly #isOutdone: () => boolean;

  /** `isOutdone`: other workers succeed, so a job need only wait until one of them can take it. */
  constructor(isOutdone: () => boolean) {
    this.#isOutdone = isOutdone;
  }

  succeeded(): void {
    if (this.#failing.size > 0) this.#failing.clear();
  }

  /** Returns the job's delay, or null if its failure counts. `draw` is uniform in [0, 1). */
  failed(job: ShareJob, wallMs: number, draw: number): number | null {
    const { grant, place } = job.held;
    if (grant === null) return null;
    if (this.#failing.size < outageRecordsMin) this.#failing.add(place);
    // The leader's count covers a worker that has just started, or that is one of many.
    if (Math.max(this.#failing.size, grant.failingRecords) < outageRecordsMin) return null;
    job.sparedSinceMs ||= Math.floor(wallMs);
    const ageMs = wallMs - job.sparedSinceMs;
    if (ageMs >= sparedMsMax) return null;
    const wantedMs = this.#isOutdone() ? 0 : ageMs / 2;
    return Math.min(delayMs.max, Math.max(delayMs.min, wantedMs)) * (1 - delayMs.jitter * draw);
  }
}
