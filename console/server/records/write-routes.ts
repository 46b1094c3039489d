// adapter: the API that downloads, writes and copies whole records.
import { Hono } from "hono";
import { contentOfLine, type RecordContent, recordLine } from "../../../base/formats/record-line.ts";
import type { ConsoleContext } from "../context.ts";
import { body, flag, list, object, optional, refuse, type Shape, text, whole } from "../input.ts";
import { ProblemError } from "../problem.ts";
import { isMasked } from "./config-records.ts";
import { Readings } from "./reading.ts";
import {
  partition,
  recordAt,
  recordsAt,
  topic,
  topicId,
  wholeRecords,
  writeRecord,
} from "./whole-records.ts";

/** In the form of `ottla produce --records`. */
const recordShape: Shape<object> = (value, place) =>
  typeof value === "object" && value !== null ? value : refuse(place, "a JSON object");

const decodingFields = {
  isDecoded: optional(flag),
  keyDecoder: optional(text()),
  valueDecoder: optional(text()),
};

const attachment = {
  "content-type": "application/octet-stream",
  "content-disposition": 'attachment; filename="records.jsonl"',
};

export function writeRoutes(context: ConsoleContext) {
  const readings = context.shared(Readings);
  const places = list(object({ partition, offset: whole() }), 10_000);
  const target = object({ topic, partition: optional(partition) });
  return new Hono()
    .post("/read/records/download", body({ topic, topicId, places, ...decodingFields }), async (c) => {
      const given = c.req.valid("json");
      if (given.places.length === 0) refuse("places", "a list of at least one record");
      const stream = await readings.stream<object>(wholeRecords, c.req.raw, async (send, signal) => {
        const log = await readings.open(given, signal);
        for (const [number, group] of Map.groupBy(given.places, (place) => place.partition)) {
          const offsets = group.map(({ offset }) => offset);
          for await (const record of recordsAt(log, number, offsets))
            await send(recordLine(log.name, number, record));
        }
      });
      return c.body(stream, 200, attachment);
    })
    .post("/records/write", body({ to: target, record: recordShape }), async (c) => {
      const { to, record } = c.req.valid("json");
      const content = checkedContent(record);
      return c.json(await readings.run(wholeRecords, c.req.raw, () => writeRecord(context, to, content)));
    })
    .post("/records/copy", body({ topic, topicId, partition, offset: whole(), to: target }), async (c) => {
      const given = c.req.valid("json");
      const written = await readings.run(wholeRecords, c.req.raw, async (signal) => {
        const record = await recordAt(await readings.open(given, signal), given.partition, given.offset);
        if (isMasked(record))
          throw new ProblemError(
            "denied",
            "A connector's configuration can hold secrets, so it is not copied.",
          );
        // The client decodes the names of headers, and replaces bytes that are not UTF-8.
        if (record.headers.some(({ key }) => key.includes("\uFFFD")))
          throw new ProblemError("conflict", "A header's name is not UTF-8, so a copy would not be exact.");
        return await writeRecord(context, given.to, record);
      });
      return c.json(written);
    });
}

function checkedContent(record: object): RecordContent {
  try {
    return contentOfLine(record);
  } catch (error) {
    throw new ProblemError("invalid", `The record cannot be written: ${(error as Error).message}.`);
  }
}
