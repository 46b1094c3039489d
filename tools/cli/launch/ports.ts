// The ports of a development cluster.
import { createSocket } from "node:dgram";
import { isPortFree, portsInUse } from "../../../base/real/free-ports.ts";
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

/**
 * Outgoing connections use ports from here on (ip_local_port_range of Linux), so these can be taken at any
 * time.
 */
const ephemeralFrom = 32_768;

const claimMs = 300_000;

/**
 * A broker's ports look free while it starts or restarts. So whoever picks them binds the UDP port of the
 * same number for a while. False if another caller has done so.
 */
function claim(port: number): Promise<boolean> {
  const socket = createSocket("udp4").unref();
  return new Promise((resolve) => {
    socket.once("error", ({ code }: NodeJS.ErrnoException) => resolve(code !== "EADDRINUSE"));
    socket.bind({ address: devDefaults.host, port, exclusive: true }, () => resolve(true));
    setTimeout(() => socket.close(), claimMs).unref();
  });
}

/** Finds a first port for which the ports of all brokers are free. */
export async function freeFirstPort(host: string, brokers: number): Promise<number> {
  for (let attempt = 0; attempt < 200; attempt++) {
    const first = 20_000 + 10 * Math.floor(Math.random() * 1_270);
    if (first + 10 * brokers > ephemeralFrom) continue;
    const wanted = Array.from({ length: brokers }, (_, i) => portsOf(first, i + 1));
    if ((await portsInUse(host, wanted.flatMap(Object.values))).length > 0) continue;
    if ((await Promise.all(wanted.map(({ kafka }) => claim(kafka)))).every(Boolean)) return first;
  }
  throw new Error(`no ${brokers * 3} free ports found between 20000 and ${ephemeralFrom} on ${host}`);
}
