// test: generated programs on simulated clusters with faults, compared with the reference model.
import { describe, expect, it } from "vitest";
import { testSeed } from "../../parts/seed.ts";
import { describeFailure } from "../generated/cluster/hunt.ts";
import { runOnCluster } from "../generated/cluster/run.ts";

/** Between them, these have every fault and check that is required below. */
const covering = [102, 104, 105, 109, 110, 112, 118, 128, 134, 137, 152];
/**
 * A pause must not count as the silence of a lagging partition, nor a join follow only one of its sides, nor
 * a lookup miss an update of a derived table.
 */
const regressions = [602_346_854, 1_863_878_013, 1_224];
const seeds = [
  ...covering,
  ...regressions,
  ...Array.from({ length: 18 }, (_, index) => testSeed + 200 + index),
];

/** The test proves little unless all of these happen. */
const required = [
  "changelog record removed by compaction",
  "checked: atLeastOnce pipeline equals the batch, but for repeats",
  "checked: atLeastOnce program equals the model",
  "checked: atLeastOnce program equals the model, but for repeats",
  "checked: exactlyOnce pipeline equals the batch",
  "checked: exactlyOnce program equals the model",
  "checked: standby replica has no expired entries",
  "close",
  "crash during a restore",
  "crash during a write to the state folder",
  "crash with an open transaction",
  "instance ended by a refused write",
  "lagging partition",
  "live input",
  "offsets lost",
  "offsets moved back",
  "offsets moved forward",
  "open transaction in the input",
  "pause beyond the session timeout",
  "slow function",
  "start refused after a rewind",
  "state folder lost",
  "state folder replaced by an earlier copy",
  "store restored from its changelog",
  "table record removed by compaction",
  "task moved",
  "write refused with NOT_ENOUGH_REPLICAS",
];

describe("generated programs", () => {
  it("agree with the model despite crashes, slowness, skew, lost state and moved offsets", {
    timeout: 600_000,
  }, async () => {
    const failures: string[] = [];
    const happened = new Set<string>();
    for (const seed of seeds) {
      const outcome = await runOnCluster(seed);
      if (outcome.problems.length > 0) failures.push(describeFailure(outcome));
      for (const what of outcome.happened.keys()) happened.add(what);
    }
    expect(failures).toEqual([]);
    expect(required.filter((what) => !happened.has(what))).toEqual([]);
  });
});
