// test: only a worker whose address has worked before counts as dead when it refuses connections.
import { expect, it } from "vitest";
import { PeerProbes } from "./peer-probes.ts";

const peer = { memberId: "a", url: "http://a:8083" };

function outcomes(...refusals: readonly boolean[]): string[] {
  const probes = new PeerProbes(2_500);
  return refusals.map((isRefused, second) => {
    const { dead, misconfigured } = probes.record([{ ...peer, isRefused }], second * 1_000);
    return dead.length > 0 ? "dead" : misconfigured.length > 0 ? "misconfigured" : "";
  });
}

it("a worker that was reachable is dead after two refusals in a row", () => {
  expect(outcomes(false, true, false, true, true)).toEqual(["", "", "", "", "dead"]);
});

it("a worker that was never reachable is reported once, after its session timeout", () => {
  expect(outcomes(true, true, true, true, true)).toEqual(["", "", "", "misconfigured", ""]);
});
