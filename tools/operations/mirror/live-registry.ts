// shell: restoring single topics from a backup leaves the target's registry as it is. That is safe as long as
// each schema id of the source means the same here, which this file checks.
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { batch } from "../../../proto/batch/header.ts";
import { readRecords } from "../../../proto/batch/read.ts";
import { isReadOnly } from "../../../proto/mirror.ts";
import { type MirrorEnds, offsetsOf, someOf } from "./ends.ts";
import { LogCursor } from "./log-cursor.ts";
import { matcher, type Selection, schemasTopic } from "./selection.ts";
import { areRelated, type Survey, type SurveyedTopic } from "./survey.ts";

const partition = { topic: schemasTopic, partition: 0 };

export class LiveRegistry {
  #last: { readonly logEnds: string; readonly verdict: Pick<SurveyedTopic, "action" | "reason"> } | null =
    null;

  /** Replaces the conflict about the schemas, if these merely come along with the selected topics. */
  async spare(ends: MirrorEnds, survey: Survey, { topics: patterns }: Selection): Promise<Survey> {
    const schemas = survey.topics.find(({ name, action }) => name === schemasTopic && action === "conflict");
    if (schemas === undefined || patterns.length === 0 || matcher(patterns)(schemasTopic)) return survey;
    if (!areRelated(schemas, survey) || isReadOnly(schemas.target!.mirror)) return survey;
    const [sourceEnd] = await offsetsOf(ends.source, [partition], "end");
    const [targetEnd] = await offsetsOf(ends.target, [partition], "end");
    const logEnds = `${sourceEnd} ${targetEnd}`;
    if (this.#last?.logEnds !== logEnds) {
      const there = await schemasAt(ends.env, ends.source, sourceEnd!);
      this.#last = { logEnds, verdict: verdictOn(there, await schemasAt(ends.env, ends.target, targetEnd!)) };
    }
    const { verdict } = this.#last;
    return {
      ...survey,
      topics: survey.topics.map((one) => (one === schemas ? { ...one, ...verdict } : one)),
    };
  }
}

function verdictOn(
  there: ReadonlyMap<string, string>,
  here: ReadonlyMap<string, string>,
): Pick<SurveyedTopic, "action" | "reason"> {
  const differing = [...there.keys()].filter((id) => here.get(id) !== there.get(id));
  if (differing.length === 0) return { action: "own", reason: "" };
  const reason =
    `this cluster's registry lacks the source's schemas with the ids ${someOf(differing)}, or has others ` +
    "under these ids. If the selected topics use them, copy them with `ottla schemas export` and `import`; " +
    `if not, add --exclude-topics ${schemasTopic}`;
  return { action: "conflict", reason };
}

/** The schemas of a cluster whose topic ends at `end`, by id. */
export function schemasAt(env: ClientEnv, calls: AdminCalls, end: number): Promise<Map<string, string>> {
  async function* committed(): AsyncGenerator<Uint8Array> {
    const cursor = new LogCursor(calls, partition, 0, end);
    for (let one = await cursor.next(); one !== null; one = await cursor.next())
      if (one.outcome !== "aborted") yield one.bytes;
  }
  return schemasIn(env, committed());
}

/** Takes single batches. An id outside the default context has its context as a prefix. */
export async function schemasIn(
  env: ClientEnv,
  batches: AsyncIterable<Uint8Array>,
): Promise<Map<string, string>> {
  const textOf = (bytes: Uint8Array | null): string => Buffer.from(bytes ?? []).toString();
  const latest = new Map<string, string>();
  for await (const bytes of batches) {
    if (batch.isControl(bytes, 0) || batch.recordCount(bytes, 0) === 0) continue;
    for (const { key, value } of readRecords(bytes, 0, env.codecs)) latest.set(textOf(key), textOf(value));
  }
  return new Map(latest.values().flatMap(schemaIn));
}

/** Empty for other records, and for those that a registry would skip. */
function schemaIn(json: string): [id: string, schema: string][] {
  try {
    const { subject, id, schema } = JSON.parse(json);
    return typeof schema === "string" ? [[`${/^:\.[^:]*:/.exec(subject)?.[0] ?? ""}${id}`, schema]] : [];
  } catch {
    return [];
  }
}
