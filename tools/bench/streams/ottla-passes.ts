// Ottla Streams for `ottla bench streams`, as KafkaStreamsPasses.java: BOOTSTRAP INPUT OUTPUT STATE-FOLDER.
import { join } from "node:path";
import { createInterface } from "node:readline";

// Load the built package if asked to, and otherwise the sources.
const isSource = import.meta.url.endsWith(".ts");
const isBuilt = process.env.OTTLA_BUILT === "1" || !isSource;
const root = isBuilt && isSource ? "../../../dist" : "../../..";
const client = `${root}/client/index.${isBuilt ? "js" : "ts"}`;
const streams = `${root}/streams/index.${isBuilt ? "js" : "ts"}`;
const { int64, string, topic } = (await import(client)) as typeof import("../../../client/index.ts");
const { Streams } = (await import(streams)) as typeof import("../../../streams/index.ts");

const [bootstrap, inputName, outputName, stateFolder] = process.argv.slice(2) as [
  string,
  string,
  string,
  string,
];
const input = topic(inputName, { key: string(), value: string() });

async function pass(kind: string, id: string, records: number): Promise<number> {
  const app = new Streams(id);
  const done = Promise.withResolvers<number>();
  let count = 0;
  let firstMs = 0;
  const counted = app.stream(input).peek(() => {
    count++;
    if (count === 1) firstMs = performance.now();
    if (count === records) done.resolve(performance.now() - firstMs);
  });
  if (kind === "map") {
    const output = topic(outputName, { key: string(), value: string() });
    counted.mapValues((value) => `${value}!`).to(output);
  } else {
    const output = topic(outputName, { key: string(), value: int64() });
    counted.groupByKey().count("counts").to(output);
  }
  await using running = await app.start({ bootstrap, stateFolder: join(stateFolder, id) });
  running.ended.catch(done.reject);
  return await done.promise;
}

for await (const line of createInterface({ input: process.stdin })) {
  const [kind, id, records] = line.split(" ") as [string, string, string];
  process.stdout.write(`${Math.round(await pass(kind, id, Number(records)))}\n`);
}
