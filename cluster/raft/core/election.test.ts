// test: the election of a single voter. Elections among several are in test/scenarios.
import { expect, it } from "vitest";
import { realCodecs as codecs } from "../../../base/real/codecs.ts";
import { PageCacheLog } from "../../../test/scenarios/page-cache-log.ts";
import { RaftCore } from "./step.ts";

it("a single voter becomes leader although writing its vote takes many ticks", () => {
  const directoryId = "AAAAAAAAAAAAAAAAAAAA1A";
  const core = new RaftCore({
    nodeId: 1,
    directoryId,
    clusterId: "c",
    ticks: { election: 10, heartbeat: 2, seek: 1 },
    log: new PageCacheLog(),
    codecs,
    random: () => 0,
    hardState: { term: 1, vote: null },
    configuredVoters: [{ id: 1, directoryId, host: "h1", port: 1 }],
    snapshot: { end: 0, epoch: -1 },
    snapshotVoters: null,
  });
  const effects = Array.from({ length: 50 }, () => core.step({ kind: "tick" })).flat();
  const writes = effects.filter((one) => one.kind === "persist");
  expect(writes).toHaveLength(1);
  core.step({ kind: "persisted", number: writes[0]!.number });
  expect([core.state.role, core.state.term]).toEqual(["leader", 2]);
});
