// test: the picture of a run of failovers shows each phase of each round, with a title and a legend.
import { describe, expect, it } from "vitest";
import { failoverPicture } from "./picture.ts";
import { distributionsOf, type FailoverReport, type FailoverRound } from "./report.ts";

const rounds: FailoverRound[] = [200, null, 400].map((notice, at) => ({
  number: at + 1,
  strike: "pause",
  victim: at + 1,
  wasController: false,
  wasLeader: true,
  gapMs: 430 - at,
  phases: { notice, elect: 0, publish: 10, firstWrite: 5 },
  marks: { firstSign: 1, candidate: null, elected: null, givenUp: notice, published: 214, firstWrite: 219 },
  healedMs: 900,
}));

const report = (of: FailoverRound[]): FailoverReport => ({
  target: "own",
  kill: "leader",
  strike: "pause",
  backgroundRate: 0,
  verdicts: [],
  held: true,
  rounds: of,
  distributions: distributionsOf(of),
});

describe("the picture of failovers", () => {
  it("has a title, the phases of each round in order, and the gaps", () => {
    const svg = failoverPicture(report(rounds));
    expect(svg).toMatch(/^<svg xmlns="http:\/\/www.w3.org\/2000\/svg" viewBox="0 0 760 430"/);
    expect(svg).toContain("<title>pause of the leader, 3 rounds</title>");
    const titles = [...svg.matchAll(/<rect [^>]*><title>([^<]+)<\/title>/g)].map(([, text]) => text);
    expect(titles.slice(0, 4)).toEqual(["notice 200 ms", "elect 0 ms", "publish 10 ms", "first write 5 ms"]);
    expect(titles).toHaveLength(12);
    expect([...svg.matchAll(/<circle /g)]).toHaveLength(3);
    expect(svg).toContain(">median 429<");
    expect(svg).toContain(">worst 430<");
    for (const [, height] of svg.matchAll(/height="(-?[\d.]+)"/g))
      expect(Number(height)).toBeGreaterThanOrEqual(0);
  });

  it("can be made of no round at all", () => {
    expect(failoverPicture(report([]))).toContain("0 rounds");
  });
});
