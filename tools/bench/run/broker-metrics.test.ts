// test: the longest delay of a main thread between two readings, whatever happened before them.
import { describe, expect, it } from "vitest";
import { longestHeldMs, readHeld } from "./broker-metrics.ts";

/** `counts` are the delays up to 100 ms, up to 500 ms, and all; half of them have another cause. */
function metrics(longestMs: number, counts: readonly [number, number, number]): string {
  const buckets = ["100", "500", "+Inf"].flatMap((le, at) =>
    ["gc", "unknown"].map(
      (cause) => `ottla_main_thread_held_ms_bucket{le="${le}",cause="${cause}"} ${counts[at]! / 2}`,
    ),
  );
  return ["# TYPE x gauge", `ottla_main_thread_held_max_ms ${longestMs}`, ...buckets, ""].join("\n");
}

describe("hold-ups of a main thread", () => {
  const read = (...of: Parameters<typeof metrics>) => readHeld(metrics(...of))!;
  const before = read(900, [4, 6, 8]);

  it("are 0 if nothing was counted since", () => {
    expect(longestHeldMs(before, [before])).toBe(0);
    expect(longestHeldMs(before, [])).toBe(0);
  });

  it("are as long as the longest of any minute, and no longer than was counted", () => {
    expect(longestHeldMs(before, [read(900, [4, 6, 8]), read(340, [4, 8, 10]), read(20, [6, 10, 12])])).toBe(
      500,
    );
    expect(longestHeldMs(before, [read(340, [4, 8, 10]), read(20, [6, 10, 12])])).toBe(340);
    expect(longestHeldMs(before, [read(1_700, [4, 6, 10])])).toBe(1_700);
  });

  it("are unknown for a broker without these metrics", () => {
    expect(readHeld("process_cpu_seconds_total 1\n")).toBeNull();
  });
});
