// core: tells an outage from a bad job, for the default failure policy. While several different jobs fail and
// none succeeds, their failures are spared: each job is delayed, but spends no attempt, for up to an hour.
import { FailingRecords, outageRecordsMin, suggestsOutage } from "../../proto/failing-records.ts";

const sparedMsMax = 3_600_000;
/** The delay grows with the job's age, and with the calls that the failing service has had to bear. */
const delayMs = { min: 1_000, max: 30_000, perFailure: 20, jitter: 0.2 };

interface WatchedJob {
  readonly held: { readonly place: string };
  readonly attempts: number;
  sparedSinceMs: number;
  sparedFailures: number;
}

export class OutageWatch {
  readonly #failing = new FailingRecords();
  readonly #isOutdone: () => boolean;
  #sparedCount = 0;

  /** `isOutdone`: other workers succeed, so a job need only wait until one of them can take it. */
  constructor(isOutdone: () => boolean) {
    this.#isOutdone = isOutdone;
  }

  succeeded(): void {
    this.#failing.succeeded();
    this.#sparedCount = 0;
  }

  /**
   * Returns the job's delay, or null if its failure counts. `leadersCount` is the failing records that the
   * topic's leaders know of, and `draw` is uniform in [0, 1).
   */
  failed(job: WatchedJob, leadersCount: number, wallMs: number, draw: number): number | null {
    if (suggestsOutage(job.attempts, job.sparedFailures)) this.#failing.failed(job.held.place, wallMs);
    if (Math.max(this.#failing.count(wallMs), leadersCount) < outageRecordsMin) return null;
    job.sparedSinceMs ||= Math.floor(wallMs);
    const ageMs = wallMs - job.sparedSinceMs;
    if (ageMs >= sparedMsMax) return null;
    job.sparedFailures++;
    const wantedMs = this.#isOutdone() ? 0 : Math.max(ageMs / 2, ++this.#sparedCount * delayMs.perFailure);
    return Math.min(delayMs.max, Math.max(delayMs.min, wantedMs)) * (1 - delayMs.jitter * draw);
  }
}
