// test: the last steps of docs/tutorial.md: the shop on an image that is built from the installed package,
// with a killed broker. Only names and ports are changed, so that a reader's own shop is left alone.
import { expect, it, vi } from "vitest";
import { freePort } from "../../base/real/free-ports.ts";
import { missingPostgres } from "../connect/servers/postgres.ts";
import type { Block } from "../manual/pages.ts";
import { blocksBetween, startShop } from "../manual/tutorial-fixture.ts";
import { skipWhen } from "../parts/missing.ts";
import { findCompose, findDocker, run } from "./docker.ts";

const compose = findCompose();
const missing = (await findDocker()).missing ?? compose.missing ?? missingPostgres;
const name = `shop${process.pid}`;
const base = process.env.OTTLA_BASE_IMAGE;

function adapted(block: Block): Block {
  const text = block.text
    .replace(/(?<=COMPOSE_PROJECT_NAME=|ottla:)shop/g, name)
    .replaceAll("ottla-2", `${name}-2`)
    .replaceAll("docker compose", compose.command.join(" "))
    .replace("docker build", base ? `$& --build-arg BASE_IMAGE=${base}` : "$&");
  return { ...block, text };
}

it("the tutorial's shop survives a killed container", {
  ...skipWhen(missing),
  timeout: 500_000,
}, async (test) => {
  // deploy/ci/image.sh sets this if containers cannot reach a registry.
  const isOffline = process.env.OTTLA_PACKAGE === "context";
  if (isOffline) vi.stubEnv("OTTLA_PACKAGE", "");
  const ports = new Map([[8084, await freePort()]]);
  const env: Record<string, string> = { OTTLA_NAME: name };
  for (const [index, port] of [9092, 9192, 9292].entries()) {
    ports.set(port, await freePort());
    env[`OTTLA_PORT_${index + 1}`] = String(ports.get(port));
    env[`OTTLA_HTTP_${index + 1}`] = String(await freePort());
  }
  await using stack = new AsyncDisposableStack();
  const { runner, folder } = await startShop(stack, test, { ports, env });
  const bash = (commands: string): void => {
    const args = ["--norc", "-ec", `cd "${folder}"\n${commands}`];
    const { status, output } = run("bash", args, { timeoutMs: 200_000 });
    expect.soft(status, `${commands}\n${output}`).toBe(0);
  };
  if (isOffline)
    bash("cd node_modules/ottla && npm pkg delete devDependencies && npm install --ignore-scripts");

  const steps = blocksBetween("6.", "Clean up").map(adapted);
  const [cleanUp] = blocksBetween("Clean up", "Where").map(adapted);
  stack.defer(() => bash(`${/^export .*/m.exec(steps[0]!.text)![0]} OTTLA_NAME=${name}\n${cleanUp!.text}`));
  const files = blocksBetween("2.", "5.").filter(({ title }) => title !== null);
  await runner.follow([...blocksBetween("1.", "2."), ...files, ...steps]);
});
