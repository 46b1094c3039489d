// test: renaming on Windows while another process uses the file.
import { describe, expect, it } from "vitest";
import { renaming } from "./disk.ts";

/** A system on which the first `held` attempts fail with `code`. */
function system(platform: string, held: number, code = "EPERM") {
  const state = { tries: 0 };
  const problem = (): Error | null =>
    state.tries++ < held ? Object.assign(new Error("held"), { code }) : null;
  return {
    state,
    platform,
    renameSync: () => {
      const error = problem();
      if (error !== null) throw error;
    },
    rename: (_from: string, _to: string, done: (error: Error | null) => void) => done(problem()),
  };
}

describe("renaming", () => {
  it("is retried on Windows while another process has the file open", async () => {
    const one = system("win32", 3);
    renaming(one).rename("a", "b");
    expect(one.state.tries).toBe(4);
    const other = system("win32", 3, "EBUSY");
    await renaming(other).replace("a", "b");
    expect(other.state.tries).toBe(4);
  });

  it("fails at once on other systems and for other errors", async () => {
    for (const [platform, code] of [
      ["linux", "EPERM"],
      ["win32", "ENOENT"],
    ] as const) {
      const one = system(platform, 1, code);
      expect(() => renaming(one).rename("a", "b")).toThrow("rename to b");
      expect(one.state.tries).toBe(1);
      const other = system(platform, 1, code);
      await expect(renaming(other).replace("a", "b")).rejects.toThrow("rename to b");
      expect(other.state.tries).toBe(1);
    }
  });

  it("gives up after a while", () => {
    const one = system("win32", Number.POSITIVE_INFINITY, "EACCES");
    expect(() => renaming(one).rename("a", "b")).toThrow("rename to b");
    expect(one.state.tries).toBe(200);
  });
});
