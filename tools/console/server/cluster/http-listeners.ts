// The brokers' HTTP listeners, which serve metrics and timelines. Requests with the login for these
// listeners all go through `get`.
import { getFromNode } from "../../../../base/real/http-client.ts";
import { httpBeside } from "../../../operations/status/node-metrics.ts";
import type { ConsoleContext } from "../context.ts";
import { ClusterState } from "./cluster-state.ts";

const timeoutMs = 3_000;
const bodyBytesMax = 16 * 1024 * 1024;

export class HttpListeners {
  readonly #context: ConsoleContext;

  constructor(context: ConsoleContext) {
    this.#context = context;
  }

  /** HOST:PORT of each, also of dead brokers. Without `--http`, empty until a broker has answered. */
  async addresses(): Promise<readonly string[]> {
    const { http } = this.#context.options;
    if (http !== null) return http;
    const { brokers } = this.#context.shared(ClusterState);
    const reading = await brokers.read().catch(() => null);
    return reading?.data.brokers.map(httpBeside) ?? [];
  }

  /** `address` must come from `addresses`. Follows no redirect. Rejects with HttpAccessError if refused. */
  get(address: string, path: string, signal: AbortSignal): Promise<Response> {
    const { options, closing } = this.#context;
    return getFromNode(options.httpAccess, address, path, AbortSignal.any([signal, closing]));
  }

  /** Like `get`, for a body that is read whole and soon. Rejects unless the status is a success. */
  async text(address: string, path: string): Promise<string> {
    const response = await this.get(address, path, AbortSignal.timeout(timeoutMs));
    let text = "";
    for await (const part of response.body!.pipeThrough(new TextDecoderStream())) {
      text += part;
      if (text.length > bodyBytesMax) throw new Error("the response is too large");
    }
    if (!response.ok) throw new Error(`status ${response.status}`);
    return text;
  }
}
