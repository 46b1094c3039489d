// test: locks of folders between processes.
import { execFileSync, spawn } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { temporaryFolder } from "../../test/support/folders.ts";
import { lockFolder } from "./folder-lock.ts";
import { bootId } from "./host.ts";

const source = fileURLToPath(new URL("./folder-lock.ts", import.meta.url));
let folder = "";

beforeEach(() => {
  folder = temporaryFolder();
});

function script(body: string): string[] {
  const start =
    `import { lockFolder } from ${JSON.stringify(source)}; ` + `const folder = ${JSON.stringify(folder)};`;
  return ["--expose-gc", "--input-type=module", "-e", `${start}${body}`];
}

describe("lockFolder", () => {
  it("is refused while another process has the lock, and works once that was killed", async () => {
    const child = spawn(
      process.execPath,
      script("lockFolder(folder); gc(); console.log('held'); setInterval(() => {}, 1000);"),
      { stdio: ["ignore", "pipe", "inherit"] },
    );
    onTestFinished(() => void child.kill("SIGKILL"));
    const over = new Promise((resolve) => child.once("exit", resolve));
    await new Promise((resolve) => child.stdout.once("data", resolve));
    expect(() => lockFolder(folder)).toThrow(expect.objectContaining({ code: "ELOCKED" }));
    // To a process in another container, the process that the file names seems to have ended.
    const unseen = `1 99999999999 ${bootId()}\n`;
    writeFileSync(join(folder, ".lock"), unseen);
    expect(() => lockFolder(folder)).toThrow(expect.objectContaining({ code: "ELOCKED" }));
    expect(readFileSync(join(folder, ".lock"), "utf8")).toBe(unseen);
    child.kill("SIGKILL");
    await over;
    const lock = lockFolder(folder);
    expect(readFileSync(join(folder, ".lock"), "utf8")).toContain(`${process.pid} `);
    lock.release();
    expect(readdirSync(folder)).toEqual([".kernel-lock"]);
  });

  it("takes over a lock from another boot, or whose process id was reused", () => {
    // Process 1 exists on every machine, but did not start at this tick.
    writeFileSync(join(folder, ".lock"), `1 99999999999 ${bootId()}\n`);
    lockFolder(folder).release();
    writeFileSync(join(folder, ".lock"), `${process.pid} - another-boot\n`);
    lockFolder(folder).release();
    writeFileSync(join(folder, ".lock"), "not what we write");
    lockFolder(folder).release();
    expect(readdirSync(folder)).toEqual([".kernel-lock"]);
  });

  it("works after a process ended without releasing the lock", () => {
    execFileSync(process.execPath, script("lockFolder(folder);"));
    expect(readdirSync(folder)).toEqual([".kernel-lock", ".lock"]);
    lockFolder(folder).release();
  });
});
