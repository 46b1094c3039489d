// core: reads what a route needs from the body of a request. Two megabytes of JSON can take half a second and
// a hundred megabytes, so a large body is a job for the parser. What is left of it is small, or text.
import { limits } from "../../base/limits.ts";
import { isObject } from "../../base/objects.ts";
import type { RegistryRequest } from "./exchange.ts";
import { runJob } from "./job-steps.ts";
import { canonicalFields, jsonOfFields } from "./kept-json.ts";
import { checkSize } from "./records.ts";
import { bareMediaType, mediaTypes, quoted, Refusal, requestBytesMax } from "./responses.ts";
import type { Call } from "./route-context.ts";
import { readContent } from "./schema-content.ts";
import type { Bodies, JobResult, Refused, Steps } from "./schema-jobs.ts";
import type { JsonObject } from "./state.ts";

const smallBodyMax = 32 * 1024;
/** The check of a request's references and its decision read the same body. */
const largeBodies = new WeakMap<RegistryRequest, JobResult<"read">>();

/** For a field that must be neither an object nor a list. It is enough for the message. */
const shallow = (value: unknown): unknown => (Array.isArray(value) ? [] : isObject(value) ? {} : value);

function orRefused<Result>(read: () => Result): Result | Refused {
  try {
    return read();
  } catch (error) {
    if (error instanceof Refusal) return { refused: error.kind, message: error.message };
    throw error;
  }
}

/** Throws Refusal. */
export function accepted<Result extends object>(result: Result | Refused): Result {
  if ("refused" in result) throw new Refusal(result.refused, result.message);
  return result;
}

const readers: { readonly [Kind in keyof Bodies]: (body: JsonObject) => Bodies[Kind] } = {
  schema: (body) => ({
    content: orRefused(() => {
      const content = readContent(body);
      return { ...content, references: content.references.slice(0, limits.schemaReferencesMax + 1) };
    }),
    mentions: { metadata: (body.metadata ?? null) !== null, ruleSet: (body.ruleSet ?? null) !== null },
    id: shallow(body.id),
    version: shallow(body.version),
  }),
  config(body) {
    const fields = canonicalFields(body);
    checkSize(jsonOfFields(fields).length);
    return { fields };
  },
  mode: (body) => ({ mode: shallow(body.mode) }),
};

export function readBodyText<Kind extends keyof Bodies>(kind: Kind, text: string): Bodies[Kind] | Refused {
  return orRefused(() => {
    let body: unknown;
    try {
      body = JSON.parse(text);
    } catch (error) {
      throw new Refusal("badRequest", `The body is not JSON: ${(error as Error).message}`);
    }
    if (!isObject(body)) throw new Refusal("badRequest", `The body is ${quoted(body)}, not a JSON object.`);
    return readers[kind](body);
  });
}

/** Throws Refusal. */
export function* readBody<Kind extends keyof Bodies>({ request }: Call, kind: Kind): Steps<Bodies[Kind]> {
  const { headers, body } = request;
  // A web page can send a request without a type to any address, so a missing type is refused too.
  const type = bareMediaType(headers["content-type"] ?? "");
  if (!mediaTypes.includes(type) && type !== "application/octet-stream") {
    throw new Refusal("wrongMediaType", `The Content-Type is ${quoted(type)}. Use ${mediaTypes[0]}.`);
  }
  if (body.length > requestBytesMax) {
    throw new Refusal("tooLarge", `The request is larger than the limit of ${requestBytesMax} bytes.`);
  }
  if (body.length <= smallBodyMax) return accepted(readBodyText(kind, body));
  const read = largeBodies.get(request) ?? (yield* runJob("read", { as: kind, body }));
  largeBodies.set(request, read);
  return accepted(read as Bodies[Kind] | Refused);
}

/** The subjects, as they are spelt, that a request's schema refers to. None if it will be refused anyway. */
export function* referredSubjects(call: Call): Steps<string[]> {
  if (call.request.method !== "POST") return [];
  try {
    return accepted((yield* readBody(call, "schema")).content).references.map(({ subject }) => subject);
  } catch (error) {
    if (error instanceof Refusal) return [];
    throw error;
  }
}
