// entry: the thread in which a registry parses, prints and compares schemas.
import { hash } from "node:crypto";
import { getHeapStatistics } from "node:v8";
import { parentPort } from "node:worker_threads";
import type { SchemaJob } from "../core/schema-jobs.ts";
import { SchemaParser } from "../core/schema-parser.ts";

/** A job returns after this time, so that the jobs of other requests can run. */
const jobMs = 50;
/** A parsed schema can take 150 times the memory of its text, and the cache may have half the heap. */
const heapPerCharacter = 300;

const port = parentPort!;
const cachedTextMax = getHeapStatistics().heap_size_limit / heapPerCharacter;
const parser = new SchemaParser((data) => hash("md5", data, "buffer"), cachedTextMax);

port.on("message", (job: SchemaJob) => {
  const endMs = performance.now() + jobMs;
  port.postMessage(parser.run(job, () => performance.now() > endMs));
});
