// Two loads that read only the headers of fetch responses. In the first, one connection fetches a
// partition from start to end again and again, one request at a time. The second writes records at a fixed
// rate and measures the time until each of them is read.
import { realCodecs } from "../../../base/real/codecs.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import {
  makeBatch,
  makeProduceFrame,
  produceVersions,
  readProduceResponse,
} from "../../operations/canary/produce-frame.ts";
import {
  fetchResponseHeadBytes,
  fetchVersions,
  makeFetchFrame,
  produceResponseHeadBytes,
  readFetchResponse,
  setFetchOffset,
} from "./frames.ts";
import { agreeOnVersion, leadersOf } from "./leaders.ts";
import type { EndToEndLoad, FetchLoad, LoadResult, LoadTarget } from "./load-spec.ts";
import { atRate, inFlightMax, Meter } from "./meter.ts";
import { RawConnection } from "./raw-connection.ts";
import { writtenOnce } from "./write-each.ts";

/** Fetches one partition until the measurement is over. `onResponse` returns the next offset to fetch. */
async function keepFetching(
  { connection, topic }: LoadTarget,
  meter: Meter,
  from: { address: string; partition: number; offset: number; bytesMax: number },
  onResponse: (response: ReturnType<typeof readFetchResponse>, offset: number, sentMs: number) => number,
): Promise<RawConnection> {
  const { address, partition, bytesMax } = from;
  const frame = makeFetchFrame({ topic, partition, bytesMax });
  let { offset } = from;
  let sentMs = 0;
  const send = (): void => {
    setFetchOffset(frame, offset);
    sentMs = performance.now();
    raw.send(frame.bytes);
  };
  const raw = await RawConnection.open({
    connection,
    address,
    headBytes: fetchResponseHeadBytes(topic),
    onFrame(head) {
      if (meter.isOver) return;
      const response = readFetchResponse(head);
      if (response.errorCode !== 0) meter.refused(response.errorCode);
      offset = onResponse(response, offset, sentMs);
      send();
    },
    onEnd: (reason) => meter.abort(`connection to ${address}: ${reason}`),
  });
  send();
  return raw;
}

export async function runFetchLoad(spec: FetchLoad): Promise<LoadResult> {
  const { connection, topic, batchBytes, recordsPerBatch, bytesMax } = spec;
  await agreeOnVersion(connection, apis.Fetch, fetchVersions);
  const from = { address: (await leadersOf(connection, topic))[0]!, partition: 0, offset: 0, bytesMax };
  const meter = new Meter(spec.serverPids);
  const raw = await keepFetching(spec, meter, from, (response, offset, sentMs) => {
    const { errorCode, highWatermark, recordsBytes } = response;
    // A batch that is cut off at the end of a response is of no use to a consumer.
    const batches = Math.floor(recordsBytes / batchBytes);
    if (batches > 0) meter.completed(performance.now() - sentMs, batches * batchBytes);
    else if (errorCode === 0) meter.failed(`no whole batch in ${recordsBytes} bytes at offset ${offset}`);
    const next = offset + batches * recordsPerBatch;
    return batches === 0 || next >= highWatermark ? 0 : next;
  });
  await meter.measure(spec);
  raw.close();
  return meter.result();
}

export async function runEndToEndLoad(spec: EndToEndLoad): Promise<LoadResult> {
  const { connection, topic, acks, valueBytes } = spec;
  const version = await agreeOnVersion(connection, apis.Produce, produceVersions);
  await agreeOnVersion(connection, apis.Fetch, fetchVersions);
  const batch = makeBatch({ records: 1, valueBytes }, realCodecs, Date.now());
  const starts = await writtenOnce(connection, topic);
  const meter = new Meter(spec.serverPids);
  let inFlight = 0;
  const open = async (address: string, partition: number) => {
    /** When each unread record was due, oldest first. */
    const unread: number[] = [];
    const writer = await RawConnection.open({
      connection,
      address,
      headBytes: produceResponseHeadBytes(topic),
      onFrame(head) {
        const { errorCode } = readProduceResponse(head);
        // The reader would wait for this record forever, or mistake the next one for it.
        if (errorCode !== 0) meter.abort(`a record was refused with error ${errorCode}`);
      },
      onEnd: (reason) => meter.abort(`connection to ${address}: ${reason}`),
    });
    const from = { address, partition, offset: starts[partition]!, bytesMax: 2 ** 20 };
    const reader = await keepFetching(spec, meter, from, ({ recordsBytes }, offset) => {
      const nowMs = performance.now();
      const records = Math.floor(recordsBytes / batch.length);
      for (const dueMs of unread.splice(0, records)) meter.completed(nowMs - dueMs, batch.length);
      inFlight -= records;
      return offset + records;
    });
    return { writer, reader, unread, frame: makeProduceFrame({ topic, partition, acks, version, batch }) };
  };
  const partitions = await Promise.all((await leadersOf(connection, topic)).map(open));
  const sending = atRate(spec.recordsPerSecond, meter, (n, dueMs) => {
    const { writer, frame, unread } = partitions[n % partitions.length]!;
    unread.push(dueMs);
    writer.send(frame);
    if (++inFlight > inFlightMax) meter.abort("the system cannot keep up with the rate");
  });
  await Promise.all([meter.measure(spec), sending]);
  for (const raw of partitions.flatMap(({ writer, reader }) => [writer, reader])) raw.close();
  return meter.result();
}
