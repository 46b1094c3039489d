// test: small record batches with an id, and metrics that do nothing.
import type { Metrics } from "../../../base/ports/metrics.ts";
import { realCodecs } from "../../../base/real/codecs.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { batch } from "../../../proto/batch/header.ts";

/** The id is the timestamp of the records. */
export function namedBatch(id: number, count: number, valueBytes = 0): Uint8Array {
  const record = { key: null, value: new Uint8Array(valueBytes), timestamp: id };
  return buildBatch({ records: new Array(count).fill(record), codecs: realCodecs });
}

export function batchId(bytes: Uint8Array, at = 0): number {
  return batch.maxTimestamp(bytes, at);
}

const counter = { remove: () => {}, add: () => {}, set: () => {}, observe: () => {} };
export const noMetrics: Metrics = {
  counter: () => counter,
  gauge: () => counter,
  observed: () => {},
  histogram: () => counter,
  expose: async () => "",
};
