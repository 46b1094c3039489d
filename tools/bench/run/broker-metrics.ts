// Reads the metrics of a broker: how long the main thread of Ottla was busy without a break, and the
// CPU time and memory of the process.

export interface HeldReading {
  /** Longest time within the last minute. */
  longestMs: number;
  /** Number of delays up to each length in ms; Infinity has the number of all. */
  counts: ReadonlyMap<number, number>;
}

/** Null if the broker has no such metrics. */
export function readHeld(text: string): HeldReading | null {
  const longest = /^ottla_main_thread_held_max_ms ([0-9.e+]+)$/m.exec(text)?.[1];
  if (longest === undefined) return null;
  const counts = new Map<number, number>();
  for (const line of text.matchAll(/^ottla_main_thread_held_ms_bucket\{(.*)\} ([0-9.e+]+)$/gm)) {
    const end = /le="([^"]+)"/.exec(line[1]!)?.[1];
    const at = end === "+Inf" ? Number.POSITIVE_INFINITY : Number(end);
    counts.set(at, (counts.get(at) ?? 0) + Number(line[2]));
  }
  return { longestMs: Number(longest), counts };
}

/**
 * `during` needs a reading at least every minute. The first of them may still contain a delay from before;
 * then the counts give an upper limit.
 */
export function longestHeldMs(before: HeldReading, during: readonly HeldReading[]): number {
  const last = during.at(-1) ?? before;
  const more = (at: number): number => (last.counts.get(at) ?? 0) - (before.counts.get(at) ?? 0);
  const all = more(Number.POSITIVE_INFINITY);
  if (all === 0) return 0;
  const ends = [...last.counts.keys()].sort((a, b) => a - b);
  const within = ends.find((at) => more(at) === all) ?? Number.POSITIVE_INFINITY;
  return Math.min(within, Math.max(...during.map(({ longestMs }) => longestMs)));
}

/** Null if one of the two metrics is missing. */
export function readProcessMetrics(text: string): { cpuSeconds: number; mebibytes: number } | null {
  const numberOf = (name: string): number | null => {
    const found = new RegExp(`^${name}(?:\\{[^}]*\\})? ([0-9.eE+-]+)`, "m").exec(text)?.[1];
    return found === undefined ? null : Number(found);
  };
  const cpuSeconds = numberOf("process_cpu_seconds_total");
  const bytes = numberOf("process_resident_memory_bytes");
  return cpuSeconds === null || bytes === null ? null : { cpuSeconds, mebibytes: bytes / 2 ** 20 };
}
