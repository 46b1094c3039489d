// shell: the schema registry as `preview` uses it. It only reads: where a task would register a schema, this
// checks whether the registry would accept it.
import type { Clock } from "../../base/ports/clock.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import type { SchemaSource, WriterRequest } from "../../client/core.ts";
import type { SchemaCache } from "../../client/shells.ts";
import type { RegisteredSchema } from "../../proto/schemas/types.ts";

const registryMs = 8_000;

export function previewSchemas(cache: SchemaCache, warn: (message: string) => void): SchemaSource {
  const check = async (
    request: Extract<WriterRequest, { normalize: boolean }>,
  ): Promise<RegisteredSchema> => {
    const { subject, schema, normalize } = request;
    const unregistered = { ...schema, id: 0, version: null, hasRules: false };
    // The converters import only types that every registry knows, so no references are needed.
    const candidate = { type: schema.type, text: schema.text };
    const found = await cache.client.lookUp(subject, candidate, { normalize });
    if (found !== null) return { ...unregistered, id: found.id };
    const { isCompatible, messages } = await cache.client.checkCompatibility(subject, candidate, {
      normalize,
    });
    if (!isCompatible) throw new Error(`${subject} would refuse the schema: ${messages.join(" ")}`);
    warn(`The connector would register a new schema in ${subject}. Its records are shown with the id 0.`);
    return unregistered;
  };
  return {
    known: (key) => cache.known(key),
    load: (key) => cache.load(key),
    versionIn: (subject, schema) => cache.versionIn(subject, schema),
    writer: (request) => (request.kind === "register" ? check(request) : cache.writer(request)),
    get problem() {
      return cache.problem;
    },
  };
}

/** Repeats a converter's `ready` call. Unlike a task, it gives up. */
export async function untilReady(
  clock: Clock,
  caches: readonly SchemaCache[],
  ready: () => Promise<void> | undefined,
): Promise<void> {
  for (let pending = ready(); pending !== undefined; pending = ready()) {
    await withTimeout(clock, registryMs, pending, () => {
      const cause = caches.find(({ problem }) => problem !== null)?.problem;
      throw new Error(`the schema registry does not answer${cause ? `: ${cause.message}` : ""}`);
    });
  }
}
