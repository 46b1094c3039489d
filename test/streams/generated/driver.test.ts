// test: generated programs give the model's results in the test driver. main.ts hunts with fresh seeds.
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { checkInDriver } from "./driver-run.ts";
import { programOf, programs } from "./generator.ts";
import { runModel } from "./model.ts";
import { printProgram } from "./print.ts";

describe("generated programs agree with the model", () => {
  it.each([
    ["with a commit after each record", "none"],
    ["with commits at random points", "commits"],
    ["with backlogs, crashes and stops", "timing"],
  ] as const)(
    "%s",
    async (_title, freedom) => {
      const property = fc.asyncProperty(programs({ freedom }), async (program) => {
        const found = await checkInDriver(program);
        if (found.length > 0) throw new Error([printProgram(program), ...found].join("\n"));
      });
      await fc.assert(property, { numRuns: 120 });
    },
    30_000,
  );
});

it("the comparison notices a lost record", async () => {
  const candidates = Array.from({ length: 20 }, (_, seed) => programOf(seed, { freedom: "none" }));
  const program = candidates.find((one) => [...runModel(one).outputs.values()].flat().length > 20)!;
  const expected = runModel(program);
  const outputs = new Map([...expected.outputs].map(([name, records]) => [name, records.slice(0, -1)]));
  expect(await checkInDriver(program, expected)).toEqual([]);
  expect(await checkInDriver(program, { ...expected, outputs })).not.toEqual([]);
});
