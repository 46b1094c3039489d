// test: a slow seed does not count as hanging, and a seed that hangs or dies is reported.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { suiteFolder } from "../support/folders.ts";
import { runSeeds } from "./runner.ts";

const folder = suiteFolder();

function childThat(name: string, code: string): string {
  const path = join(folder, `${name}.mjs`);
  writeFileSync(path, code);
  return path;
}

const passed = (seed: string): string =>
  JSON.stringify({ seed, failure: null, trace: "t", virtualMs: 1, counts: {}, checks: {} });

describe("runs of seeds", () => {
  it("continue while virtual time passes, however slowly", async () => {
    // In total longer than the limit for a second.
    const child = childThat(
      "slow",
      `for (let second = 0; second < 7; second++) {
         await new Promise((resolve) => setTimeout(resolve, 1_000));
         console.log("");
       }
       console.log(${JSON.stringify(passed("a"))});`,
    );
    const [slow] = await runSeeds({ seeds: ["a"], jobs: 1, child, secondTimeoutMs: 5_000 });
    expect(slow).toMatchObject({ seed: "a", failure: null, trace: "t" });
  });

  it("are stuck when virtual time stands still", async () => {
    const child = childThat("still", `console.log(""); for (;;);`);
    const [stuck] = await runSeeds({ seeds: ["a"], jobs: 1, child, secondTimeoutMs: 1_000 });
    expect(stuck?.failure).toMatchObject({ kind: "stuck", invariant: "node: no process ends by itself" });
  });

  it("report a process that died, and continue with the next seeds", async () => {
    const child = childThat(
      "dies",
      `if (process.argv[3] === "a") throw new Error("of a"); console.log(${JSON.stringify(passed("b"))});`,
    );
    const [died, next] = await runSeeds({ seeds: ["a", "b"], jobs: 1, child });
    expect(died?.failure?.kind).toBe("crash");
    expect(died?.failure?.message).toContain("of a");
    expect(next).toMatchObject({ seed: "b", failure: null });
  });
});
