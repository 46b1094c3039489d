// test: this release opens the data of earlier ones, with every record, offset, setting and group.
// docs/operate/upgrade.md lists the commits, and make-stored-data.ts creates the archives.
import { spawnSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { Producer } from "../../client/index.ts";
import { readWithKafkajs } from "../conformance/kafkajs-reader.ts";
import { inSync, runCluster, temporaryFolder } from "../process/running-cluster.ts";
import { type Contents, contentsOf, storedSettings } from "./contents.ts";

const here = fileURLToPath(new URL(".", import.meta.url));
const upgrades = readFileSync(join(here, "../../docs/operate/upgrade.md"), "utf8");
const numbers = globSync("formats-*.tar.gz", { cwd: here }).map((name) => /\d+/.exec(name)![0]);

it("has data of every commit that docs/operate/upgrade.md names", () => {
  const named = [...upgrades.matchAll(/^\| formats (\d+) \| [0-9a-f]{7,}/gm)].map(([, number]) => number);
  expect(named.length).toBeGreaterThan(0);
  expect(numbers.sort()).toEqual(named.sort());
});

describe.each(numbers)("data of formats %s", (number) => {
  it("is complete, and accepts new records", { timeout: 120_000 }, async () => {
    using folder = temporaryFolder("ottla-stored-");
    const { path } = folder;
    const unpacked = spawnSync("tar", ["-xzf", join(here, `formats-${number}.tar.gz`), "-C", path]);
    expect(String(unpacked.stderr)).toBe("");
    const written = JSON.parse(readFileSync(join(path, "contents.json"), "utf8")) as Contents;
    await using running = await runCluster({ brokers: 3, path, settings: storedSettings(Number(number)) });
    const { cluster, admin } = running;
    // One broker was killed before the others wrote their last records, so it must copy these.
    for (const { name } of written.topics) await inSync(admin, name, 3);
    expect(await contentsOf(cluster.bootstrap, Number(number))).toEqual(written);
    // kafkajs advances only with records, and compaction has left empty batches.
    const compacted = written.topics.find(({ name }) => name === "compacted")!;
    const { offset: last, value } = compacted.records.at(-1)!;
    const values = await readWithKafkajs({ bootstrap: cluster.bootstrap, topic: compacted.name, last });
    expect(values.get(last)).toBe(value);
    await using producer = new Producer({ bootstrap: cluster.bootstrap });
    for (const { name, records } of written.topics) {
      const last = records.filter(({ partition }) => partition === 0).at(-1)!;
      const { offset } = await producer.send({ topic: name, partition: 0, key: "new", value: "more" });
      expect(offset).toBeGreaterThan(last.offset);
    }
  });
});
