// The ports of a development cluster.
import { isPortFree } from "../../../base/real/free-ports.ts";
import { httpAboveKafka } from "../../operations/status/node-metrics.ts";

export interface ListenerPorts {
  kafka: number;
  peer: number;
  http: number;
}

export const devDefaults = { host: "127.0.0.1", firstPort: 9092, brokers: 3 } as const;

/**
 * Broker `id` (from 1) uses firstPort + 10 * (id - 1) for clients and the next two ports for brokers and
 * HTTP.
 */
export function portsOf(firstPort: number, id: number): ListenerPorts {
  const kafka = firstPort + 10 * (id - 1);
  return { kafka, peer: kafka + 1, http: kafka + httpAboveKafka };
}

/** Where the tools of the Kafka world expect a schema registry. */
const usualRegistryPort = 8081;

/**
 * The port of a broker's schema registry: the fifth of its ten, except that the first broker of a cluster on
 * the default ports prefers 8081. If those are taken, 0, which lets the broker choose.
 */
export async function registryPortOf(host: string, firstPort: number, id: number): Promise<number> {
  const own = portsOf(firstPort, id).kafka + 4;
  const wanted = id === 1 && firstPort === devDefaults.firstPort ? [usualRegistryPort, own] : [own];
  for (const port of wanted) if (port <= 65_535 && (await isPortFree(host, port))) return port;
  return 0;
}
