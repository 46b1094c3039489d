// The clients that quotas are delaying, from the brokers' metrics.
import { HttpAccessError } from "../../../../base/real/http-client.ts";
import { labelsOf, seriesOf } from "../../../operations/status/node-metrics.ts";
import { HttpListeners } from "../cluster/http-listeners.ts";
import type { ConsoleContext } from "../context.ts";

export interface ThrottledClient {
  readonly principal: string;
  /** Empty if all clients of the principal share the quota. */
  readonly clientId: string;
  readonly quota: string;
  /** The longest of the brokers' latest delays. */
  readonly delayMs: number;
}

export interface Throttled {
  /** The longest delay comes first. Null if no broker has the metric, as on Apache Kafka. */
  readonly clients: readonly ThrottledClient[] | null;
  /** The HTTP addresses of the brokers whose clients are missing. */
  readonly silent: readonly string[];
}

const metric = "ottla_quota_delay_seconds";

export async function readThrottled(context: ConsoleContext): Promise<Throttled> {
  const listeners = context.shared(HttpListeners);
  const addresses = await listeners.addresses();
  const results = await Promise.allSettled(addresses.map((address) => listeners.text(address, "/metrics")));
  const clients = new Map<string, ThrottledClient>();
  const silent: string[] = [];
  for (const [at, result] of results.entries()) {
    if (result.status === "rejected" && result.reason instanceof HttpAccessError) throw result.reason;
    const text = result.status === "fulfilled" ? result.value : "";
    if (!text.includes(`# TYPE ${metric} `)) silent.push(addresses[at]!);
    for (const [series, seconds] of seriesOf(text, [metric]).get(metric) ?? []) {
      const { principal = "", client_id: clientId = "", quota = "" } = labelsOf(series);
      const delayMs = Math.max(clients.get(series)?.delayMs ?? 0, seconds * 1000);
      clients.set(series, { principal, clientId, quota, delayMs });
    }
  }
  if (silent.length === addresses.length) return { clients: null, silent };
  return { clients: [...clients.values()].sort((one, other) => other.delayMs - one.delayMs), silent };
}
