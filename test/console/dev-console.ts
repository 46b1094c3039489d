// test: `ottla dev` in a process of its own, and a client for the API of the console that it starts.
import { hc } from "hono/client";
import { expect } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import type { Api } from "../../tools/console/server/api.ts";
import { tokenHeader } from "../../tools/console/server/guard.ts";
import { type RunningCommand, runCommand } from "../process/command.ts";

export const pollOptions = { timeout: 90_000, interval: 200 };

export interface DevWithConsole extends RunningCommand {
  readonly port: number;
  readonly link: string;
  readonly api: ReturnType<typeof hc<Api>>;
}

export async function devWithConsole(args: readonly string[], firstPort?: number): Promise<DevWithConsole> {
  const port = firstPort ?? (await freeFirstPort("127.0.0.1", 3));
  const dev = runCommand(["dev", "--port", String(port), ...args]);
  const announced = /Open the console: ((\S+)\/#token=(\S+))\n/;
  try {
    await expect.poll(() => dev.output(), pollOptions).toMatch(announced);
  } catch (error) {
    await dev.stop();
    throw error;
  }
  const [, link, url, token] = announced.exec(dev.output())!;
  const headers = { [tokenHeader]: token!, "content-type": "application/json" };
  return { ...dev, port, link: link!, api: hc<Api>(`${url}/api`, { headers }) };
}
