// test: checks that `ottla dev` of an installed package serves the console, and that it can run its children.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { expect } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { tokenHeader } from "../../tools/console/server/guard.ts";

const patiently = { timeout: 90_000, interval: 300 };

export async function expectConsoleIn(project: string): Promise<void> {
  const port = String(await freeFirstPort("127.0.0.1", 1));
  const args = ["node_modules/ottla/bin/ottla.mjs", "dev", "--brokers", "1", "--port", port];
  const dev = spawn(process.execPath, args, { cwd: project, stdio: ["ignore", "ignore", "pipe"] });
  const exited = once(dev, "exit");
  let output = "";
  dev.stderr.on("data", (text) => (output += text));
  try {
    const link = /Open the console: (\S+)#token=(\S+)\n/;
    await expect.poll(() => output, patiently).toMatch(link);
    expect(output).not.toContain("building");
    const [, url, token] = link.exec(output)!;
    const html = await (await fetch(url!)).text();
    const files = [...html.matchAll(/(?:src|href)="([^"]+)"/g)].map(([, file]) => file!);
    expect(files.join(" ")).toMatch(/\.js\b.*\.css\b|\.css\b.*\.js\b/);
    for (const file of files) expect((await fetch(new URL(file, url))).status, file).toBe(200);

    const headers = { [tokenHeader]: token!, "content-type": "application/json" };
    const get = async (path: string): Promise<string> =>
      await (await fetch(`${url}api/${path}`, { headers })).text();
    await fetch(`${url}api/samples/start`, { method: "POST", headers });
    await expect.poll(() => get("samples/data"), patiently).toContain('"sample-flight-delays"');
    await fetch(`${url}api/samples/stop`, { method: "POST", headers });
    const plan = { partitions: [1], seconds: 1, warmupSeconds: 0, recordBytes: 100, acks: "all" };
    await fetch(`${url}api/benchmark/start`, { method: "POST", headers, body: JSON.stringify(plan) });
    await expect.poll(() => get("benchmark/status"), patiently).toMatch(/"state":"done".*"failed":null/);
  } finally {
    dev.kill("SIGTERM");
    await exited;
  }
}
