// test: deploy/compose.backup.yaml backs up the three nodes, and restores them on new volumes.
import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { freePort } from "../../base/real/free-ports.ts";
import { skipWhen } from "../parts/missing.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { findCompose, findDocker, run } from "./docker.ts";

const found = await findDocker();
const compose = findCompose();

describe("deploy/compose.backup.yaml", {
  ...skipWhen(found.missing ?? compose.missing),
  timeout: 240_000,
}, () => {
  it("brings back records and a group's position after `down -v`", async () => {
    using scratch = temporaryFolder("ottla-compose-backup-");
    const name = `ottla${randomUUID().slice(0, 8)}`;
    const variables = [
      `OTTLA_IMAGE=${found.image}`,
      `OTTLA_NAME=${name}`,
      `OTTLA_BACKUP_FOLDER=${join(scratch.path, "backup")}`,
    ];
    for (const port of ["PORT_1", "PORT_2", "PORT_3", "HTTP_1", "HTTP_2", "HTTP_3"])
      variables.push(`OTTLA_${port}=${await freePort("127.0.0.1")}`);
    const envFile = join(scratch.path, "variables.env");
    writeFileSync(envFile, variables.join("\n"));
    const [command, ...first] = compose.command;
    const files = ["-f", "deploy/compose.yaml", "-f", "deploy/compose.backup.yaml"];
    const project = [...first, "--env-file", envFile, "-p", name, ...files];
    const must = (words: string, ...more: string[]): string => {
      const { status, output } = run(command!, [...project, ...words.split(" "), ...more], {
        timeoutMs: 120_000,
      });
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
      // The files belong to the container's user, and this process may not be able to delete them.
      run(command!, [...project, "stop", "--timeout", "0"]);
      run(command!, [
        ...project,
        "run",
        "--rm",
        "--entrypoint",
        "find /backup -mindepth 1 -delete",
        "backup-folder",
      ]);
      run(command!, [...project, "down", "-v", "--timeout", "0"]);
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
