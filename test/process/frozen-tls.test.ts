// test: a program ends once its work is done, although a frozen server leaves its TLS handshake unanswered.
import { execFile } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { promisify } from "node:util";
import { expect, it } from "vitest";

const moduleAt = (path: string): string => JSON.stringify(new URL(`../../${path}`, import.meta.url));

it("a pending handshake does not keep a finished command alive", { timeout: 60_000 }, async () => {
  await using frozen = createServer((socket) => socket.resume().on("error", () => {})).listen(0, "127.0.0.1");
  await once(frozen, "listening");
  const { port } = frozen.address() as AddressInfo;
  const program = `
    import { realClientEnv } from ${moduleAt("base/real/client-env.ts")};
    import { openSocket } from ${moduleAt("client/connection/open-socket.ts")};
    import { main } from ${moduleAt("tools/cli/main.ts")};
    const settings = { ssl: true, connectTimeoutMs: 600_000 };
    openSocket(realClientEnv(), { host: "127.0.0.1", port: ${port} }, settings);
    await main(["--version"]);`;
  const args = ["--input-type=module", "--eval", program];
  const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 50_000 });
  expect(stdout).toMatch(/^\d+\.\d+/);
});
