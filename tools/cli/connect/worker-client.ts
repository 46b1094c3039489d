// Calls the REST API of an Ottla or Kafka Connect worker.

import {
  callWorker,
  pathSegment,
  refusalOf,
  type WorkerResponse,
  type WorkerTarget,
} from "../../../connect/rest/worker-client.ts";
import {
  accessProblem,
  type HttpFlags,
  httpAccessOf,
  type LoginPrefix,
  loginAdvice,
} from "../options/http-access.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";

const requestTimeoutMs = 95_000;

export interface UrlOptions extends HttpFlags {
  url: string;
  json?: boolean;
}

/** The worker has refused the caller, so other requests would fail too. */
export class AccessFailure extends ClusterFailure {}

/** Throws UsageError. */
export async function workerOf(options: UrlOptions, prefix: LoginPrefix = "http"): Promise<WorkerTarget> {
  const base = URL.parse(options.url);
  if (base === null || !/^https?:$/.test(base.protocol) || base.username + base.password !== "") {
    const flag = prefix === "http" ? "--url" : "--connect";
    throw new UsageError(`${flag} should look like http://127.0.0.1:8083, without a user or password`);
  }
  const access = await httpAccessOf(options, prefix);
  if (access.tls === null || base.protocol === "https:") return { url: options.url, access };
  return { url: options.url.replace(/^http:/i, "https:"), access };
}

/** The worker itself, and the others of its group by their ids. */
export function withPeers(worker: WorkerTarget, ids: readonly string[]): WorkerTarget[] {
  const { protocol } = new URL(worker.url);
  const urls = new Set([worker.url, ...ids.map((id) => `${protocol}//${id}`)]);
  return [...urls].map((url) => ({ ...worker, url }));
}

export function connectorPath(name: string): string {
  const segment = pathSegment(name);
  if (segment === null) throw new UsageError(`"${name}" is not the name of a connector`);
  return `/connectors/${segment}`;
}

/** Resolves with undefined if the response has no body. Throws ClusterFailure with the worker's message. */
export async function requestWorker<T>(
  { url, access }: WorkerTarget,
  method: string,
  path: string,
  body?: unknown,
): Promise<T> {
  let response: WorkerResponse;
  try {
    response = await callWorker(
      { url, access },
      { method, path, body, signal: AbortSignal.timeout(requestTimeoutMs) },
    );
  } catch (error) {
    const problem = accessProblem(error);
    if (problem !== null) throw new AccessFailure(problem);
    const reason = (error as Error).cause ?? error;
    if (/CERT|SIGNATURE/.test(String((reason as NodeJS.ErrnoException).code))) {
      const text = `the certificate of ${url} is not accepted (${(reason as Error).message})`;
      throw new AccessFailure(`${text}; name its CA with --http-ca`);
    }
    const start = `start one with: ${ottlaCommand("connect run FILE")}`;
    const text = `no worker is responding at ${url} (${(reason as Error).message})`;
    throw new ClusterFailure(`${text}; ${start}, or specify another with --url`);
  }
  const { text } = response;
  if (response.ok) return (text === "" ? undefined : JSON.parse(text)) as T;
  const message = refusalOf(response);
  if (response.status === 401) {
    const reason = access.authorization === null ? "requires a login" : "has refused the password or token";
    throw new AccessFailure(`the worker at ${url} ${reason}; ${loginAdvice}`);
  }
  if (response.status === 400 && message.includes("requires TLS"))
    throw new AccessFailure(
      `the worker at ${url} requires TLS; use https:// in --url, and --http-ca for its CA`,
    );
  if (response.status === 403 && message !== "") throw new AccessFailure(message);
  throw new ClusterFailure(message === "" ? `${url} responded with status ${response.status}` : message);
}
