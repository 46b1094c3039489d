// adapter: asks a worker's REST API, of Ottla or of Kafka Connect.
import { ottlaCommand } from "../output/ottla-command.ts";
import { ClusterFailure } from "../usage-error.ts";

const answerMs = 95_000;

export interface ReportedStatus {
  readonly state: string;
  readonly worker_id: string;
  readonly trace?: string;
}

export interface ConnectorStatus {
  readonly name: string;
  readonly type: string;
  readonly connector: ReportedStatus;
  readonly tasks: readonly (ReportedStatus & { readonly id: number })[];
}

/** Undefined: the answer has no body. Throws ClusterFailure with what the worker says. */
export async function askWorker<T>(url: string, method: string, path: string, body?: unknown): Promise<T> {
  let response: Response;
  try {
    response = await fetch(new URL(path, url), {
      method,
      headers: { "content-type": "application/json" },
      signal: AbortSignal.timeout(answerMs),
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
  } catch (error) {
    const reason = (error as Error).cause ?? error;
    const start = `start one with: ${ottlaCommand("connect run FILE")}`;
    const text = `no worker answers at ${url} (${(reason as Error).message})`;
    throw new ClusterFailure(`${text}; ${start}, or name another with --url`);
  }
  const text = await response.text();
  if (response.ok) return (text === "" ? undefined : JSON.parse(text)) as T;
  let message = text;
  try {
    message = (JSON.parse(text) as { message: string }).message;
  } catch {
    // Not from a worker.
  }
  throw new ClusterFailure(message === "" ? `${url} answered ${response.status}` : message);
}
