// adapter: calls the REST API of an Ottla or Kafka Connect worker.
import { ottlaCommand } from "../output/ottla-command.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";

const answerMs = 95_000;

export interface UrlOptions {
  url: string;
  json?: boolean;
}

export function connectorPath(name: string): string {
  // A URL would resolve these to another route.
  if (/^\.{0,2}$/.test(name)) throw new UsageError(`"${name}" is not the name of a connector`);
  return `/connectors/${encodeURIComponent(name.toWellFormed())}`;
}

/** Resolves with undefined if the response has no body. Throws ClusterFailure with the worker's message. */
export async function askWorker<T>(url: string, method: string, path: string, body?: unknown): Promise<T> {
  const base = URL.parse(url);
  if (base === null || !/^https?:$/.test(base.protocol) || base.username + base.password !== "") {
    throw new UsageError("--url should look like http://127.0.0.1:8083, without a user or password");
  }
  let response: Response;
  try {
    response = await fetch(new URL(base.pathname.replace(/\/+$/, "") + path, base), {
      method,
      headers: { "content-type": "application/json" },
      signal: AbortSignal.timeout(answerMs),
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
  } catch (error) {
    const reason = (error as Error).cause ?? error;
    const start = `start one with: ${ottlaCommand("connect run FILE")}`;
    const text = `no worker is responding at ${url} (${(reason as Error).message})`;
    throw new ClusterFailure(`${text}; ${start}, or specify another with --url`);
  }
  const text = await response.text();
  if (response.ok) return (text === "" ? undefined : JSON.parse(text)) as T;
  let message = text;
  try {
    message = (JSON.parse(text) as { message?: string }).message ?? text;
  } catch {
    // A proxy or another server responded.
  }
  throw new ClusterFailure(message === "" ? `${url} responded with status ${response.status}` : message);
}
