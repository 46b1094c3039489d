// The console's calls to a Connect worker. It follows no redirect, and bounds the time and size of
// each response. Responses are read without trusting their shape.
import { TlsError } from "../../../../base/tls-error.ts";
import { type Redact, redactorFor } from "../../../../connect/config/secrets.ts";
import { parseJson } from "../../../../connect/data/json-text.ts";
import {
  callWorker,
  pathSegment,
  refusalOf,
  type WorkerTarget,
} from "../../../../connect/rest/worker-client.ts";
import { ProblemError, type ProblemKind } from "../problem.ts";

const readMs = 8_000;
/** A change is validated first, for which a connector contacts its external system. */
const changeMs = 30_000;
const bytesMax = 8 * 1024 * 1024;
const messageMax = 2_000;

const kinds = new Map<number, ProblemKind>([
  [400, "invalid"],
  [401, "denied"],
  [403, "denied"],
  [404, "missing"],
  [405, "unsupported"],
  [409, "conflict"],
]);

export const fieldsOf = (value: unknown): Readonly<Record<string, unknown>> =>
  typeof value === "object" && value !== null ? (value as Record<string, unknown>) : {};
export const itemsOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);
export const textOf = (value: unknown): string | null => (typeof value === "string" ? value : null);
export const textsOf = (value: unknown): string[] => itemsOf(value).flatMap((item) => textOf(item) ?? []);
export const numberOf = (value: unknown): number | null => (typeof value === "number" ? value : null);

/** The path of a connector or a plugin. */
export function pathOf(collection: "connectors" | "connector-plugins", name: string): string {
  const segment = pathSegment(name);
  if (segment === null) throw new ProblemError("invalid", `"${name}" cannot be used as a name.`);
  return `/${collection}/${segment}`;
}

interface Call {
  readonly method?: string;
  readonly body?: unknown;
  readonly ifMatch?: string | undefined;
  readonly timeoutMs?: number;
  /** For the worker's reason if it refuses. */
  readonly redact?: Redact;
}

export class Worker {
  readonly #target: WorkerTarget;
  readonly #closing: AbortSignal;

  constructor(target: WorkerTarget, closing: AbortSignal) {
    this.#target = target;
    this.#closing = closing;
  }

  /** Resolves with null if the response has no body. Rejects only with ProblemError. */
  async request(path: string, call: Call = {}): Promise<unknown> {
    return (await this.exchange(path, call)).body;
  }

  async exchange(
    path: string,
    { method = "GET", body, ifMatch, timeoutMs, redact = redactorFor({}, {}) }: Call = {},
  ): Promise<{ body: unknown; etag: string | null }> {
    const worker = `The worker at ${this.#target.url}`;
    const timeout = AbortSignal.timeout(timeoutMs ?? (method === "GET" ? readMs : changeMs));
    const signal = AbortSignal.any([this.#closing, timeout]);
    const request = { method, path, body, ifMatch, signal, bytesMax, redirect: "error" } as const;
    const response = await callWorker(this.#target, request).catch((error: Error) => {
      const reason = timeout.aborted ? "it took too long" : ((error.cause ?? error) as Error).message;
      const kind = error instanceof TlsError ? "denied" : "unavailable";
      throw new ProblemError(kind, `${worker} gave no usable response: ${reason}.`);
    });
    if (response.status === 401)
      throw new ProblemError("denied", `${worker} requires a login, or has refused the console's.`);
    if (!response.ok) {
      const reason = redact(refusalOf(response)).slice(0, messageMax);
      const message = reason || `${worker} responded with status ${response.status}.`;
      throw new ProblemError(kinds.get(response.status) ?? "unavailable", message);
    }
    try {
      return { body: response.text === "" ? null : parseJson(response.text), etag: response.etag };
    } catch {
      // The parser's message would quote the text.
      throw new ProblemError("unavailable", `${worker} did not respond with JSON. Is it a Connect worker?`);
    }
  }
}
