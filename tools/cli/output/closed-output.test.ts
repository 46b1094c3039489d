// test: a command whose output nobody reads any more.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";

const launcher = fileURLToPath(new URL("../../../bin/ottla.mjs", import.meta.url));

it("ends the help quietly if its reader has gone", { timeout: 30_000 }, async () => {
  const child = spawn(process.execPath, [launcher, "start", "--help"], { stdio: ["ignore", "pipe", "pipe"] });
  child.stdout.destroy();
  const [errors, [code]] = await Promise.all([text(child.stderr), once(child, "close")]);
  expect({ errors, code }).toEqual({ errors: "", code: 0 });
});
