// test: deploy/compose.backup.yaml backs up the three nodes, and restores them on new volumes.
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { freePort } from "../../base/real/free-ports.ts";
import { skipWhen } from "../parts/missing.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { findCompose, findDocker, type Ran, run } from "./docker.ts";

const found = await findDocker();
const compose = findCompose();

describe("deploy/compose.backup.yaml", {
  ...skipWhen(found.missing ?? compose.missing),
  timeout: 240_000,
}, () => {
  it("brings back records and a group's position after `down -v`", async () => {
    using scratch = temporaryFolder("ottla-compose-backup-");
    const name = `ottla${randomUUID().slice(0, 8)}`;
    // These replace what the shell has exported, which may name a real backup.
    const variables = [
      `OTTLA_IMAGE=${found.image}`,
      `OTTLA_NAME=${name}`,
      `OTTLA_BACKUP_FOLDER=${join(scratch.path, "backup")}`,
      "OTTLA_BACKUP_URL=/backup",
      "OTTLA_HOST=127.0.0.1",
    ];
    for (const port of ["PORT_1", "PORT_2", "PORT_3", "HTTP_1", "HTTP_2", "HTTP_3"])
      variables.push(`OTTLA_${port}=${await freePort("127.0.0.1")}`);
    const files = ["-f", "deploy/compose.yaml", "-f", "deploy/compose.backup.yaml"];
    const project = [...variables, ...compose.command, "-p", name, ...files];
    const attempt = (words: string, ...more: string[]): Ran =>
      run("env", [...project, ...words.split(" "), ...more], { timeoutMs: 120_000 });
    const must = (words: string, ...more: string[]): string => {
      const { status, output } = attempt(words, ...more);
      expect(status, `${words}: ${output}`).toBe(0);
      return output;
    };
    const inNode = (line: string): string => must("exec -T ottla-1 sh -c", line);
    const startNodes = (): void => {
      must("up -d ottla-1 ottla-2 ottla-3");
      inNode("ottla cluster status --wait 60");
    };
    using cleanUp = new DisposableStack();
    cleanUp.defer(() => {
      attempt("stop --timeout 0");
      // The files belong to the container's user, and this process may not be able to delete them.
      attempt("run --rm --entrypoint", "find /backup -mindepth 1 -delete", "backup-folder");
      attempt("down -v --timeout 0");
    });

    startNodes();
    inNode(
      "ottla topic create orders --partitions 1 && printf 'tea\\ncoffee\\ncocoa\\n' | ottla produce orders",
    );
    expect(inNode("ottla consume orders --group billing --from-beginning --max 1")).toContain("tea");
    must("up -d");
    await expect.poll(() => must("logs --no-color backup"), { timeout: 60_000 }).toContain("checkpoint 1");

    must("down -v --timeout 0");
    startNodes();
    expect(inNode("ottla topic list")).not.toContain("orders");
    expect(must("run --rm -T backup restore /backup --execute")).toContain("orders");
    expect(inNode("ottla consume orders --group billing --max 2")).toMatch(/^0:1 .*coffee\n0:2 .*cocoa$/m);
  });
});
