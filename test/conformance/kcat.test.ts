// test: kcat (librdkafka) lists topics, writes and reads keys and headers, and finds offsets by timestamp.
// Skipped, with a message, if it is not installed.
import { spawnSync } from "node:child_process";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { skipWhen } from "../parts/missing.ts";
import { createTopic, type RunningCluster, runCluster } from "../process/running-cluster.ts";
import { kcat as kcatClient } from "./clients/kcat-client.ts";

describe("kcat", skipWhen(kcatClient.missing), () => {
  let running: RunningCluster;

  beforeAll(async () => {
    running = await runCluster({ brokers: 3 });
    await createTopic(running.admin, "cats", 3, 3);
  }, 90_000);

  afterAll(async () => {
    await running[Symbol.asyncDispose]();
  }, 60_000);

  function kcat(args: string[], input = ""): string {
    const run = spawnSync("kcat", ["-b", running.cluster.bootstrap, ...args], {
      input,
      encoding: "utf8",
      timeout: 30_000,
    });
    if (run.status !== 0) throw new Error(`kcat ${args.join(" ")} ended with ${run.status}: ${run.stderr}`);
    return run.stdout;
  }

  it("lists brokers, topics and partitions", () => {
    const listing = JSON.parse(kcat(["-L", "-J"])) as {
      brokers: { id: number }[];
      topics: { topic: string; partitions: { leader: number; isrs: unknown[] }[] }[];
    };
    expect(listing.brokers.map((broker) => broker.id).sort()).toEqual([1, 2, 3]);
    const cats = listing.topics.find((topic) => topic.topic === "cats");
    expect(cats?.partitions).toHaveLength(3);
    expect(cats?.partitions.every((partition) => partition.isrs.length === 3)).toBe(true);
  });

  it.each(["none", "gzip", "snappy", "lz4", "zstd"])(
    "produces and consumes keys and headers, %s",
    (codec) => {
      const lines = Array.from({ length: 200 }, (_, n) => `${codec}-${n % 10}:value ${n} of ${codec}`);
      const args = [
        "-P",
        "-t",
        "cats",
        "-K",
        ":",
        "-H",
        `codec=${codec}`,
        "-X",
        "acks=all",
        "-X",
        "enable.idempotence=true",
      ];
      kcat([...args, ...(codec === "none" ? [] : ["-z", codec])], `${lines.join("\n")}\n`);
      const read = kcat(["-C", "-t", "cats", "-o", "beginning", "-e", "-q", "-f", "%k:%s|%h\n"])
        .split("\n")
        .filter((line) => line.startsWith(`${codec}-`));
      expect(read.map((line) => line.split("|")[0]).sort()).toEqual([...lines].sort());
      expect(read.every((line) => line.endsWith(`|codec=${codec}`))).toBe(true);
    },
  );

  it("finds offsets by timestamp", async () => {
    await createTopic(running.admin, "moments", 1, 3);
    kcat(["-P", "-t", "moments", "-p", "0"], "before\n");
    const between = Date.now() + 20;
    while (Date.now() < between + 20) await new Promise((resolve) => setTimeout(resolve, 5));
    kcat(["-P", "-t", "moments", "-p", "0"], "after\n");
    expect(kcat(["-Q", "-t", `moments:0:${between}`])).toMatch(/offset 1\b/);
    expect(kcat(["-Q", "-t", "moments:0:0"])).toMatch(/offset 0\b/);
  });
});
