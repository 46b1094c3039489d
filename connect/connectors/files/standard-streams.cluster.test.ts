// test: file-source and file-sink reach the worker's standard input and output from their threads.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { temporaryFolder } from "../../../test/support/folders.ts";
import { Cluster } from "../../../testing/index.ts";

const ottla = fileURLToPath(new URL("../../../bin/ottla.mjs", import.meta.url));

it("lines go from standard input through a topic to standard output", { timeout: 120_000 }, async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await cluster.createTopic("lines", { partitions: 1 });
  const folder = temporaryFolder();
  writeFileSync(join(folder, "in.properties"), "name=in\nconnector.class=FileStreamSource\ntopic=lines");
  writeFileSync(join(folder, "out.properties"), "name=out\nconnector.class=FileStreamSink\ntopics=lines");
  const flags = ["--bootstrap", cluster.bootstrap, "--listen", "127.0.0.1:0"];
  const worker = spawn(process.execPath, [ottla, "connect", "run", ...flags, folder], {
    stdio: ["pipe", "pipe", "ignore"],
  });
  const exited = once(worker, "exit");
  let output = "";
  worker.stdout.setEncoding("utf8").on("data", (text: string) => {
    output += text;
  });
  try {
    worker.stdin.write("first line\r\nsecond line: ä\n");
    await expect.poll(() => output, { timeout: 60_000 }).toContain("first line\nsecond line: ä\n");
  } finally {
    // Standard input is still open, and must not keep the worker alive.
    worker.kill("SIGTERM");
    await exited;
  }
});
