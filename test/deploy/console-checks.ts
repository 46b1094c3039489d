// test: runs the console with the arguments of a container, and checks that it reaches the brokers.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { expect } from "vitest";
import { tokenHeader } from "../../tools/console/server/guard.ts";

const launcher = fileURLToPath(new URL("../../bin/ottla.mjs", import.meta.url));
const pollOptions = { timeout: 60_000, interval: 300 };

/** `args` have this machine's addresses and paths. Without `token`, the console must print one. */
export async function expectWorkingConsole(
  args: readonly string[],
  { env = {}, token, topic }: { env?: Record<string, string>; token?: string; topic: string },
): Promise<void> {
  const local = args.map((word) => word.replace("0.0.0.0:9095", "127.0.0.1:0"));
  const child = spawn(process.execPath, [launcher, ...local], { env });
  const exited = once(child, "exit");
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (output += text));
  try {
    const link = /^console (http:\S+?)\/(?:#token=(\S+))?\n/m;
    await expect.poll(() => output, pollOptions).toMatch(link);
    const [, url, printed] = link.exec(output)!;
    expect(printed === undefined).toBe(token !== undefined);
    const headers = { [tokenHeader]: token ?? printed! };
    const get = async (path: string): Promise<string> => await (await fetch(url + path, { headers })).text();
    expect(await get("/healthz")).toBe("ok\n");
    await expect.poll(() => get("/api/topics/list"), pollOptions).toContain(`"${topic}"`);
    // This needs the HTTP listeners of all brokers.
    await expect.poll(() => get("/api/cluster/traffic"), pollOptions).toContain('"origin":"metrics"');
  } finally {
    child.kill("SIGTERM");
  }
  expect(await exited, output).toEqual([0, null]);
}
