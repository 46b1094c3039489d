// Sends the everyday load's keyed JSON events through Ottla's producer, as an application would. Unlike
// prepared requests, its batches depend on the number of partitions, and one request carries several of them.
import { setImmediate as nextTurn } from "node:timers/promises";
import { Producer } from "../../../client/index.ts";
import { orderEvents } from "../everyday/jobs.ts";
import type { LoadLink, LoadResult, ProduceLoad } from "./load-spec.ts";
import { Meter, sendSamples } from "./meter.ts";

const keyCount = 10_000;
/** While the buffer has room, the loop lets timers and sockets run after this many records. */
const recordsPerTurn = 500;

export async function runEventsLoad(spec: ProduceLoad, link: LoadLink): Promise<LoadResult> {
  const meter = new Meter(spec.serverPids);
  await using producer = new Producer(spec.connection);
  const sending = sendEvents(producer, spec.topic, meter);
  let stopSamples = sendSamples(meter, link);
  await Promise.race([sending, new Promise((resolve) => setTimeout(resolve, spec.warmupMs))]);
  stopSamples();
  meter.begin();
  stopSamples = sendSamples(meter, link);
  link.send({ event: "began" });
  await Promise.race([sending, new Promise((resolve) => setTimeout(resolve, spec.measureMs))]);
  meter.end();
  link.send({ event: "ended" });
  stopSamples();
  await sending;
  await producer.flush();
  return meter.result();
}

async function sendEvents(producer: Producer, topic: string, meter: Meter): Promise<void> {
  const values = orderEvents().map((event) => Buffer.from(event));
  const keys = Array.from({ length: keyCount }, (_, at) => Buffer.from(`k${at}`));
  for (let sent = 0; !meter.isOver; sent++) {
    const value = values[sent % values.length]!;
    const sentMs = performance.now();
    const room = producer.enqueue({ topic, key: keys[sent % keyCount]!, value }, (error) => {
      if (error === null) meter.completed(performance.now() - sentMs, value.length);
      else meter.failed(error.message);
    });
    if (room !== undefined) await room;
    else if (sent % recordsPerTurn === 0) await nextTurn();
  }
}
