// test: the contract suite for file-source, folder-source and file-sink.
import {
  appendFileSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { csvRowsOf } from "../../../base/formats/csv.ts";
import { suiteFolder } from "../../../test/support/folders.ts";
import { Cluster } from "../../../testing/index.ts";
import { type ContractChange, checkSink, checkSource } from "../../index.ts";

const root = suiteFolder();
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
});

afterAll(() => cluster?.stop());

const exactlyOnce = { "exactly.once.support": "required" };

const jsonLines = (changes: readonly ContractChange[]): string =>
  changes.map((change) => `${JSON.stringify(change)}\n`).join("");

/** The connector reaches the folder at `mounted`, except during an outage. The test always does at `path`. */
function volume(topic: string) {
  const mounted = join(root, topic);
  const away = `${mounted}-away`;
  mkdirSync(mounted);
  return {
    mounted,
    path: (name: string): string => join(existsSync(away) ? away : mounted, name),
    outage: { begin: () => renameSync(mounted, away), end: () => renameSync(away, mounted) },
    options: { bootstrap: cluster.bootstrap, topic },
  };
}

describe.concurrent("the file connectors keep the contract", { timeout: 300_000 }, () => {
  it.each(["rename", "copytruncate"])("file-source, with a log that is rotated by %s", async (rotation) => {
    const { mounted, path, outage, options } = volume(`log-${rotation}`);
    let writes = 0;
    const report = await checkSource({
      ...options,
      outage,
      exactlyOnce: rotation === "copytruncate",
      config: {
        "connector.class": "file-source",
        file: join(mounted, "a.log"),
        "poll.interval.ms": 20,
        "value.converter": "StringConverter",
        ...(rotation === "copytruncate" ? exactlyOnce : {}),
      },
      write(changes) {
        appendFileSync(path("a.log"), jsonLines(changes));
        if (++writes < 4 || writes % 2 === 1) return;
        (rotation === "rename" ? renameSync : copyFileSync)(
          path("a.log"),
          path(`a.log-${20260000 + writes}`),
        );
        if (rotation === "copytruncate") truncateSync(path("a.log"));
      },
    });
    expect(report.changes).toBeGreaterThan(20);
  });

  it.each(["MOVE", "NONE"])("folder-source, with cleanup.policy=%s", async (policy) => {
    const { mounted, path, outage, options } = volume(`folder-${policy}`);
    const finished = join(root, `finished-${policy}`);
    const waiting = (): string[] => readdirSync(path("")).sort();
    let files = 0;
    const blocked = {
      begin: () => {
        mkdirSync(finished, { recursive: true });
        renameSync(finished, `${finished}-away`);
        writeFileSync(finished, "");
      },
      end: () => rmSync(finished),
    };
    const report = await checkSource({
      ...options,
      outage,
      ...(policy === "MOVE" ? { refusal: blocked } : { exactlyOnce: true, reset: true }),
      config: {
        "connector.class": "folder-source",
        "input.path": mounted,
        "finished.path": finished,
        "cleanup.policy": policy,
        "file.minimum.age.ms": 0,
        "poll.interval.ms": 20,
        "batch.size": 3,
        ...(policy === "NONE" ? exactlyOnce : {}),
      },
      write(changes) {
        // Names are used again as soon as the folder is empty.
        if (waiting().length === 0) files = 0;
        writeFileSync(path("next.tmp"), jsonLines(changes));
        renameSync(path("next.tmp"), path(`${String(files++).padStart(5, "0")}.jsonl`));
      },
    });
    expect(report.changes).toBeGreaterThan(20);
  });

  it("folder-source, with default settings and uploads that pause in the middle of a row", async () => {
    const { mounted, path, options } = volume("folder-slow");
    const uploads: Promise<void>[] = [];
    const upload = async (name: string, bytes: Buffer, pauseMs: number): Promise<void> => {
      await using file = await open(path(name), "w");
      await file.write(bytes.subarray(0, -3));
      await sleep(pauseMs);
      await file.write(bytes.subarray(-3));
    };
    const report = await checkSource({
      ...options,
      config: { "connector.class": "folder-source", "input.path": mounted },
      write(changes) {
        const pauseMs = uploads.length % 5 === 0 ? 2_500 : 0;
        uploads.push(upload(`${uploads.length}.jsonl`, Buffer.from(jsonLines(changes)), pauseMs));
      },
    });
    await Promise.all(uploads);
    expect(report.changes).toBeGreaterThan(20);
  });

  it.each(["text", "csv"])("file-sink, with format=%s and two tasks", async (format) => {
    const { mounted, path, outage, options } = volume(`sink-${format}`);
    const changesIn = (text: string): ContractChange[] =>
      format === "text"
        ? text
            .split("\n")
            .slice(0, -1)
            .map((line) => JSON.parse(line) as ContractChange)
        : csvRowsOf(text, { delimiter: ",", skipsSpace: false })
            .slice(1)
            .map(({ cells: [id, cell = ""] }) => ({ id: Number(id), text: cell }));
    const report = await checkSink({
      ...options,
      outage,
      config: {
        "connector.class": "file-sink",
        file: join(mounted, "out"),
        format,
        "tasks.max": 2,
        ...(format === "csv" ? { "csv.escape": "none" } : {}),
      },
      read: () => (existsSync(path("out")) ? changesIn(readFileSync(path("out"), "utf8")) : []),
    });
    expect(report.changes).toBeGreaterThan(20);
  });
});
