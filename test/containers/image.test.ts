// test: the image alone: its user, its content, how it starts and stops, and its health check.
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, describe, expect, it } from "vitest";
import { skipWhen } from "../parts/missing.ts";
import { until } from "../support/until.ts";
import { docker, findDocker, run } from "./docker.ts";

const found = await findDocker();

describe("the image", { ...skipWhen(found.missing), timeout: 60_000 }, () => {
  const started: string[] = [];

  afterEach(() => {
    for (const name of started.splice(0)) docker("rm", "-f", "-v", name);
  });

  function start(...options: string[]): string {
    const name = `ottla-image-${randomBytes(4).toString("hex")}`;
    started.push(name);
    docker("run", "-d", "--name", name, ...options, found.image);
    return name;
  }

  const inspected = (name: string, format: string): string => docker("inspect", "--format", format, name);

  /** Docker kills the container after 30 s; then its exit code is not 0. */
  const stop = (name: string): string => docker("stop", "--time", "30", name);

  async function healthy(name: string): Promise<void> {
    const status = () => inspected(name, "{{.State.Status}} {{.State.Health.Status}}");
    await until(`${name} is healthy`, () => status() === "running healthy", {
      retriesErrors: true,
      state: () => `${status()}: ${docker("logs", name)}`,
    });
  }

  it("without settings is a healthy cluster of one node, and stops in order", async () => {
    const name = start();
    await healthy(name);
    expect(docker("exec", name, "id", "-u")).toBe("1000");
    expect(docker("exec", name, "ottla", "topic", "create", "flights")).toContain("created flights");
    stop(name);
    expect(inspected(name, "{{.State.ExitCode}}")).toBe("0");
    expect(docker("logs", name)).toContain('"msg":"stopped"');
    // Its data is on the volume.
    docker("start", name);
    await healthy(name);
    expect(docker("exec", name, "ottla", "topic", "list")).toContain("flights");
  });

  it("stops in order while it waits for missing controllers", async () => {
    const voters = "KAFKA_CONTROLLER_QUORUM_VOTERS=1@here:9093,2@nowhere:9093,3@nowhere:9094";
    const name = start("-h", "here", "-e", voters, "-e", "KAFKA_NODE_ID=1");
    await expect.poll(() => docker("logs", name)).toContain('"msg":"node started"');
    stop(name);
    expect(inspected(name, "{{.State.ExitCode}}")).toBe("0");
  });

  it("reads a mounted server.properties, and reports mistakes in it", async () => {
    const folder = mkdtempSync(join(tmpdir(), "ottla-mounted-"));
    try {
      const file = join(folder, "server.properties");
      writeFileSync(file, "num.partitions=7\n");
      const mount = `${file}:/mnt/shared/config/server.properties:ro`;
      const name = start("-v", mount);
      await healthy(name);
      docker("exec", name, "ottla", "topic", "create", "seven");
      expect(docker("exec", name, "ottla", "topic", "list")).toMatch(/seven +7/);
      writeFileSync(file, "num.partition=7\n");
      const wrong = run("docker", ["run", "--rm", "-v", mount, found.image]);
      expect(wrong.status).toBe(2);
      expect(wrong.output).toContain('"num.partition" is not a setting; the nearest one is num.partitions');
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  });

  it("is small, has no sources and tools, and does not run as root", () => {
    // dist/kafkajs is the replacement, not the library.
    const command = "ls -a . node_modules && ls -a -I kafkajs dist";
    const listed = run("docker", ["run", "--rm", "--entrypoint", "sh", found.image, "-c", command]);
    expect(listed.status).toBe(0);
    expect(listed.output).not.toMatch(/^(test|typescript|vitest|kafkajs|package-lock\.json|cli\.ts)$/m);
    expect(inspected(found.image, "{{.Config.User}}")).toBe("1000:1000");
    expect(inspected(found.image, "{{json .Config.Entrypoint}}")).toBe('["node","/opt/ottla/bin/ottla.mjs"]');
    // Its size without the base image.
    const size = sizeOf(found.image);
    const base = process.env.OTTLA_BASE_IMAGE;
    if (base) expect(size - sizeOf(base)).toBeLessThan(60_000_000);
  });

  function sizeOf(image: string): number {
    return Number(inspected(image, "{{.Size}}"));
  }
});
