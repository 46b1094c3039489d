// entry: the thread on which patterns.ts matches large values.
import { parentPort } from "node:worker_threads";
import { RE2JS } from "re2js";

const patterns = new Map<string, RE2JS>();

parentPort!.on("message", ({ source, bytes }: { source: string; bytes: Uint8Array }) => {
  if (!patterns.has(source)) patterns.set(source, RE2JS.compile(source));
  parentPort!.postMessage(patterns.get(source)!.test(Buffer.from(bytes.buffer).toString("utf8")));
});
