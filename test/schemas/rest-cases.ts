// test: runs the recorded `rest-*`, `compat-*` and `store-*` cases against a registry, over any transport.
import { expect } from "vitest";
import type { RegistryRecord, RegistryRequest, RegistryResponse } from "../../registry/core/exchange.ts";
import { jsonRequest } from "../../registry/core/memory-registry.ts";
import { casesNamed } from "./cases.ts";

export type Send = (request: RegistryRequest) => RegistryResponse | Promise<RegistryResponse>;

interface Step {
  readonly method: string;
  readonly path: string;
  readonly headers?: Record<string, string>;
  readonly body?: unknown;
  readonly rawBody?: string;
  readonly status: number;
  readonly answer: unknown;
  readonly answerType?: string;
  readonly anyOrder?: boolean;
}

interface CompatCase {
  readonly input: { schemaType: string; config: object; versions: string[]; candidates: string[] };
  readonly expected: { results: { compatible: boolean; errorTypes: string[] }[] };
}

interface StoreCase {
  readonly steps: Step[];
  readonly records: { key: string; value: string | null }[];
  readonly then: Step[];
}

/** Sends requests to a registry's URL. */
export function overHttp(url: string, headers: Record<string, string> = {}): Send {
  return async ({ method, path, query, body, headers: own }) => {
    const response = await fetch(`${url}${path}${query === "" ? "" : `?${query}`}`, {
      method,
      headers: { ...headers, ...(own as Record<string, string>) },
      body: body === "" ? null : body,
    });
    return {
      status: response.status,
      headers: Object.fromEntries(response.headers),
      body: await response.text(),
    };
  };
}

/** What `$id1` and the like stand for. */
type Bindings = Map<string, unknown>;

/** `actual` with only the fields that `expected` has, and with names in place of their values. */
function projected(actual: unknown, expected: unknown, bindings: Bindings): unknown {
  if (typeof expected === "string" && /^\$(id|guid)\d+$/.test(expected)) {
    const isNew = !bindings.has(expected) && ![...bindings.values()].includes(actual);
    if (isNew && typeof actual === (expected.startsWith("$id") ? "number" : "string")) {
      bindings.set(expected, actual);
    }
    return actual !== undefined && bindings.get(expected) === actual ? expected : actual;
  }
  if (typeof actual !== "object" || actual === null || typeof expected !== "object" || expected === null) {
    return actual;
  }
  if (Array.isArray(actual)) return actual.map((item, at) => projected(item, (expected as [])[at], bindings));
  return Object.fromEntries(
    Object.entries(expected).map(([name, value]) => [
      name,
      projected((actual as Record<string, unknown>)[name], value, bindings),
    ]),
  );
}

function sorted(list: unknown): unknown {
  if (!Array.isArray(list)) return list;
  return list.toSorted((one, other) => (JSON.stringify(one) < JSON.stringify(other) ? -1 : 1));
}

async function runSteps(send: Send, steps: readonly Step[]): Promise<void> {
  const bindings: Bindings = new Map();
  for (const [at, step] of steps.entries()) {
    const target = step.path.replace(/\$(id|guid)\d+/g, (name) => String(bindings.get(name)));
    const plain = jsonRequest(step.method, target, step.body);
    const given = Object.entries(step.headers ?? {}).map(([name, value]) => [name.toLowerCase(), value]);
    const headers = { ...plain.headers, ...Object.fromEntries(given) };
    const response = await send({ ...plain, headers, body: step.rawBody ?? plain.body });
    const where = `step ${at + 1}, ${step.method} ${target}: ${response.body}`;
    expect(response.status, where).toBe(step.status);
    if (step.answerType !== undefined) expect(response.headers["content-type"], where).toBe(step.answerType);
    const answer = JSON.parse(response.body);
    if (step.status !== 200) expect(answer.message, where).toEqual(expect.any(String));
    if (Array.isArray(answer.messages)) {
      const words = answer.messages.map(
        (text: string) => /^\{errorType:'(\w+)', description:'/.exec(text)?.[1],
      );
      answer.errorTypes = [...new Set(words)].sort();
    }
    const [actual, expected] = step.anyOrder ? [sorted(answer), sorted(step.answer)] : [answer, step.answer];
    expect(projected(actual, expected, bindings), where).toEqual(expected);
  }
}

let runs = 0;

/** Fills in the placeholders, so that any number of cases can share one registry, one after another. */
function forNewRun(steps: readonly Step[]): Step[] {
  runs += 1;
  const free = runs * 10_000;
  const text = JSON.stringify(steps)
    .replaceAll("{run}", `r${runs}x`)
    .replaceAll('"{free}"', String(free))
    .replaceAll('"{free+1}"', String(free + 1));
  return JSON.parse(text);
}

function compatSteps({ input, expected }: CompatCase): Step[] {
  const { schemaType, config, versions, candidates } = input;
  const ok = { status: 200, answer: {} };
  return [
    { method: "PUT", path: "/config/{run}", body: { compatibility: "NONE" }, ...ok },
    ...versions.map((schema) => ({
      method: "POST",
      path: "/subjects/{run}/versions",
      body: { schemaType, schema },
      ...ok,
    })),
    { method: "PUT", path: "/config/{run}", body: config, ...ok },
    ...candidates.map((schema, at) => ({
      method: "POST",
      path: "/compatibility/subjects/{run}/versions?verbose=true",
      body: { schemaType, schema },
      status: 200,
      answer: {
        is_compatible: expected.results[at]!.compatible,
        errorTypes: expected.results[at]!.errorTypes,
      },
    })),
  ];
}

/** The `rest-*` and `compat-*` cases. They can share a registry whose global settings are the defaults. */
export function registryCases(): { readonly id: string; run(send: Send): Promise<void> }[] {
  return [
    ...casesNamed<{ steps: Step[] }>("rest-"),
    ...casesNamed<CompatCase>("compat-").map((each) => ({ id: each.id, steps: compatSteps(each) })),
  ].map(({ id, steps }) => ({ id, run: (send) => runSteps(send, forNewRun(steps)) }));
}

const store = casesNamed<StoreCase>("store-take-over")[0]!;

export const storeCase = {
  /** What Confluent's registry wrote to `_schemas`. */
  records: store.records.map(({ key, value }) => ({
    key: Buffer.from(key),
    value: value === null ? null : Buffer.from(value),
  })) satisfies RegistryRecord[],
  /** The requests that made it write them. Needs an empty registry. */
  runSteps: (send: Send): Promise<void> => runSteps(send, store.steps),
  /** Needs a registry that has read `records`, or has run the steps. */
  runThen: (send: Send): Promise<void> => runSteps(send, store.then),
};
