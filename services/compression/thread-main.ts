// entry: the worker thread that applies the topics' compression to produced batches.
import { parentPort } from "node:worker_threads";
import { realCodecs } from "../../base/real/codecs.ts";
import { type Recompression, recompressSlice } from "./recompress.ts";

const port = parentPort!;
port.on("message", (jobs: Recompression[]) => port.postMessage(recompressSlice(jobs, realCodecs)));
