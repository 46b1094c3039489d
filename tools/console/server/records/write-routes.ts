// The API that downloads, writes and copies whole records. Each write has a preview that only reads.
import { Hono } from "hono";
import { contentLine } from "../../../../base/formats/record-line.ts";
import { isObject } from "../../../../base/objects.ts";
import { RegistryError } from "../../../../client/core.ts";
import { schemaKeyOf } from "../../../../proto/schemas/framing.ts";
import { jsonTemplate } from "../../../../registry/tools/json-template.ts";
import { RecordEncoder } from "../../../../registry/tools/record-encoder.ts";
import type { ConsoleContext } from "../context.ts";
import { body, flag, list, object, optional, query, refuse, type Shape, type ValueOf } from "../input.ts";
import { ProblemError } from "../problem.ts";
import { downloadLine } from "./download.ts";
import { changed, contentOf, type Draft, draftFields, draftOf } from "./drafts.ts";
import { decoderFields } from "./filter.ts";
import { Readings } from "./reading.ts";
import { choiceShape, type SchemaChoice, TopicSchemas } from "./topic-schemas.ts";
import {
  partition,
  placeFields,
  recordAt,
  recordsAt,
  topic,
  topicId,
  wholeRecords,
  writeRecord,
} from "./whole-records.ts";

const lineShape: Shape<Record<string, unknown>> = (value, place) =>
  isObject(value) ? (value as Record<string, unknown>) : refuse(place, "a JSON object");

const to = object({ topic, partition: optional(partition) });
const writeFields = { to, record: lineShape, ...draftFields };
const copyFields = { topic, topicId, ...placeFields, to, changes: optional(lineShape), ...draftFields };
const places = list(object(placeFields), 10_000);

export type WriteRequest = ValueOf<ReturnType<typeof object<typeof writeFields>>>;
export type CopyRequest = ValueOf<ReturnType<typeof object<typeof copyFields>>>;

const attachment = {
  "content-type": "application/octet-stream",
  "content-disposition": 'attachment; filename="records.jsonl"',
};

export function writeRoutes(context: ConsoleContext) {
  const readings = context.shared(Readings);
  const withSchemas = <T>(
    name: string,
    request: Request,
    work: (schemas: TopicSchemas, signal: AbortSignal) => Promise<T>,
  ): Promise<T> =>
    readings.run(wholeRecords, request, (signal) =>
      work(new TopicSchemas(context, name, () => readings.open({ topic: name }, signal)), signal).catch(
        explain,
      ),
    );
  const draft = async (given: WriteRequest | CopyRequest, schemas: TopicSchemas, signal: AbortSignal) => {
    if ("record" in given) return await draftOf(contentOf(given.record), given, schemas, null);
    const original = await recordAt(await readings.open(given, signal), given);
    const isInPlace = given.topic === given.to.topic;
    return await draftOf(changed(original, given.changes ?? {}), given, schemas, original, isInPlace);
  };
  const preview = (given: WriteRequest | CopyRequest, request: Request) =>
    withSchemas(given.to.topic, request, async (...access) => {
      const { record, doubts } = await draft(given, ...access);
      const named = schemaKeyOf(record.value, "value", record.headers);
      const schemaId = typeof named === "number" ? named : null;
      const isCopy = !("record" in given) && given.changes === undefined;
      return { record: isCopy ? null : contentLine(record), schemaId, doubts };
    });
  const write = (given: WriteRequest | CopyRequest, request: Request) =>
    withSchemas(given.to.topic, request, async (schemas, signal) => {
      const record = confirmed(await draft(given, schemas, signal), given.isConfirmed);
      return await writeRecord(context, given.to, record);
    });
  const downloadFields = { topic, topicId, places, isDecoded: optional(flag), ...decoderFields };
  return new Hono()
    .post("/read/records/download", body(downloadFields), async (c) => {
      const given = c.req.valid("json");
      if (given.places.length === 0) refuse("places", "a list of at least one record");
      const stream = await readings.stream<string>(wholeRecords, c.req.raw, async (send, signal) => {
        const log = await readings.open(given, signal);
        const decoding = given.isDecoded ? readings.decoding(signal, given) : null;
        for (const [number, group] of Map.groupBy(given.places, (place) => place.partition))
          for await (const record of recordsAt(log, number, group))
            await send(await downloadLine(log.name, number, record, decoding));
      });
      return c.body(stream, 200, attachment);
    })
    .get("/records/schemas", query({ topic }), async (c) => {
      const found = await withSchemas(c.req.valid("query").topic, c.req.raw, async (schemas) => {
        const [key, value] = await Promise.all([schemas.expectation("key"), schemas.expectation("value")]);
        const isAway = key.kind === "unknown" || value.kind === "unknown";
        return { key, value, subjects: isAway ? [] : await schemas.client.subjects().catch(() => []) };
      });
      return c.json(found);
    })
    .post("/read/records/template", body({ topic, schema: choiceShape }), async (c) => {
      const given = c.req.valid("json");
      return c.json(
        await withSchemas(given.topic, c.req.raw, (schemas) => templateOf(given.schema, schemas)),
      );
    })
    .post("/read/records/write", body(writeFields), async (c) =>
      c.json(await preview(c.req.valid("json"), c.req.raw)),
    )
    .post("/read/records/copy", body(copyFields), async (c) =>
      c.json(await preview(c.req.valid("json"), c.req.raw)),
    )
    .post("/records/write", body(writeFields), async (c) =>
      c.json(await write(c.req.valid("json"), c.req.raw)),
    )
    .post("/records/copy", body(copyFields), async (c) =>
      c.json(await write(c.req.valid("json"), c.req.raw)),
    );
}

function confirmed({ record, doubts }: Draft, isConfirmed = false): Draft["record"] {
  if (doubts.length === 0 || isConfirmed) return record;
  const remedy =
    "Nothing was written. Give the topic's keySchema or valueSchema, or confirm it with isConfirmed.";
  throw new ProblemError("conflict", `${doubts.join("\n")}\n${remedy}`);
}

/** If the schema lacks the chosen message, as another version can, the result has its first one. */
async function templateOf(choice: SchemaChoice, schemas: TopicSchemas) {
  const { key, stored, text } = await schemas.chosen(choice);
  const versions = choice.subject === undefined ? [] : await schemas.client.versions(choice.subject);
  try {
    const messages = new RecordEncoder(text).dynamic.messages?.() ?? [];
    const message = messages.find((name) => name === choice.message) ?? messages[0];
    const template = jsonTemplate(text, message);
    return { key, type: text.type, version: stored.version, versions, messages, message, template };
  } catch (error) {
    throw new ProblemError("unsupported", `Schema ${key} cannot be used: ${(error as Error).message}.`);
  }
}

function explain(error: unknown): never {
  if (!(error instanceof RegistryError)) throw error;
  throw new ProblemError(String(error.errorCode).startsWith("404") ? "missing" : "invalid", error.reason);
}
