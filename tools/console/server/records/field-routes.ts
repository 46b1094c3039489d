// The API for fields as columns. A list has only the start of each key and value and no headers, so
// the page asks here for the fields that it cannot find itself.
import { Hono } from "hono";
import { asBuffer } from "../../../../base/as-buffer.ts";
import { isJson, JsonText, stepsOf, textAt } from "../../../../base/json-text.ts";
import type { ReadRecord } from "../../../../proto/batch/read.ts";
import type { ConsoleContext } from "../context.ts";
import { body, list, object, oneOf, refuse, text, type ValueOf } from "../input.ts";
import { ProblemError } from "../problem.ts";
import type { Decoding } from "./decoding.ts";
import { decoderFields } from "./filter.ts";
import { Readings, TimeSlice } from "./reading.ts";
import { type Part, sizeOf } from "./rows.ts";
import { placeFields, recordsAt, topic, topicId, wholeRecords } from "./whole-records.ts";

const fieldShape = object({
  part: oneOf(["value", "key", "header"]),
  /** The path, or the header's name. */
  name: text(1_000),
});

export type RecordField = ValueOf<typeof fieldShape>;

/** Null if the record has no such field. A header may repeat, and so has a list of values. */
export type Cell =
  | { readonly json: string }
  | { readonly headers: readonly (Part | null)[] }
  | { readonly problem: string }
  | null;

export interface FieldsLine {
  readonly partition: number;
  readonly offset: number;
  readonly cells: readonly Cell[];
}

const cellLength = 300;
const repeatsMax = 10;

export function fieldRoutes(context: ConsoleContext) {
  const readings = context.shared(Readings);
  const places = list(object(placeFields), 200);
  const requestBody = body({ topic, topicId, places, fields: list(fieldShape, 20), ...decoderFields });
  return new Hono().post("/read/records/fields", requestBody, async (c) => {
    const given = c.req.valid("json");
    for (const { part, name } of given.fields)
      if (part !== "header" && stepsOf(name) === null) refuse(`The path "${name}"`, "like items[0].id");
    const lines: FieldsLine[] = [];
    await readings.run(wholeRecords, c.req.raw, async (signal) => {
      const log = await readings.open(given, signal);
      const decoding = readings.decoding(signal, given);
      const slice = new TimeSlice(signal);
      for (const [partition, group] of Map.groupBy(given.places, (place) => place.partition)) {
        const left = [...new Map(group.map((one) => [one.offset, one])).values()].sort(
          (a, b) => a.offset - b.offset,
        );
        while (left.length > 0) {
          try {
            for await (const record of recordsAt(log, partition, left)) {
              const cells = await cellsOf(record, given.fields, decoding);
              lines.push({ partition, offset: left.shift()!.offset, cells });
              if (slice.isOverAfter(sizeOf(record))) await slice.yield();
            }
          } catch (error) {
            if (!(error instanceof ProblemError) || error.kind !== "missing") throw error;
            const cells = given.fields.map(() => ({ problem: error.message }));
            lines.push({ partition, offset: left.shift()!.offset, cells });
          }
        }
      }
    });
    return c.json(lines);
  });
}

async function cellsOf(
  record: ReadRecord,
  fields: readonly RecordField[],
  decoding: Decoding,
): Promise<Cell[]> {
  const jsonOf = async (part: "key" | "value"): Promise<JsonText | { problem: string } | null> => {
    const bytes = record[part];
    if (bytes === null || !fields.some((field) => field.part === part)) return null;
    const decoded = await decoding.decode(record, part);
    if (decoded !== null && "json" in decoded) return new JsonText(decoded.json);
    const stored = asBuffer(bytes).toString();
    if (isJson(stored)) return new JsonText(stored);
    return decoded !== null && "problem" in decoded && !decoded.isBinary
      ? { problem: decoded.problem }
      : null;
  };
  const parts = { key: await jsonOf("key"), value: await jsonOf("value") };
  return fields.map(({ part, name }): Cell => {
    if (part === "header") {
      const headers = record.headers
        .filter(({ key }) => key === name)
        .slice(-repeatsMax)
        .map(
          ({ value }) =>
            value && { size: value.length, base64: asBuffer(value).toString("base64", 0, cellLength) },
        );
      return headers.length > 0 ? { headers } : null;
    }
    const whole = parts[part];
    if (!(whole instanceof JsonText)) return whole;
    const json = textAt(whole, name, cellLength);
    // A slice would keep the whole value in memory.
    return json === null ? null : { json: structuredClone(json) };
  });
}
