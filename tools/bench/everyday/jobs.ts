// The everyday load: its events, its kinds of work, and the settings of the two client libraries. Apart from
// the ones named here, the clients run with their defaults.
import { createHash } from "node:crypto";

export const works = ["plain", "lz4", "zstd", "gzip", "readers", "transactions", "commits"] as const;
export type Work = (typeof works)[number];
export type Library = "java" | "librdkafka";
type Settings = Readonly<Record<string, string>>;

/** A listener with TLS and SCRAM. */
export interface Login {
  bootstrap: string;
  caFile: string;
  username: string;
  password: string;
}

export interface Load {
  work: Work;
  /** 12 by default. */
  partitions?: number;
  /** Connects to this listener instead of the cluster's usual one. */
  login?: Login | undefined;
  /** Further settings of the producer. */
  producer?: Settings;
}

/** What a load program receives. */
export interface Job {
  kind: "produce" | "readers" | "transactions" | "commits";
  topic: string;
  partitions: number;
  producer: Settings;
  consumer: Settings;
}

export const usualPartitions = 12;
export const scramMechanism = "SCRAM-SHA-512";

export function jobOf(library: Library, load: Load, bootstrap: string, topic: string): Job {
  const { work, partitions = usualPartitions, login } = load;
  const isCompressed = work === "lz4" || work === "zstd" || work === "gzip";
  const listener = login ? loginSettings(library, login) : { "bootstrap.servers": bootstrap };
  // Kafka advertises localhost, and listens only on IPv4.
  const connection = { ...listener, ...(library === "librdkafka" && { "broker.address.family": "v4" }) };
  return {
    kind: isCompressed || work === "plain" ? "produce" : work,
    topic,
    partitions,
    producer: {
      ...connection,
      ...(isCompressed && { "compression.type": work }),
      ...(work === "transactions" && { "transactional.id": topic }),
      ...load.producer,
    },
    consumer: {
      ...connection,
      "auto.offset.reset": "earliest",
      // By default, librdkafka stops fetching for a whole second whenever its queue is full.
      ...(library === "librdkafka" && { "fetch.queue.backoff.ms": "10" }),
    },
  };
}

function loginSettings(library: Library, { bootstrap, caFile, username, password }: Login): Settings {
  const module = "org.apache.kafka.common.security.scram.ScramLoginModule";
  const own = {
    java: {
      "ssl.truststore.type": "PEM",
      "ssl.truststore.location": caFile,
      "sasl.jaas.config": `${module} required username="${username}" password="${password}";`,
    },
    librdkafka: { "ssl.ca.location": caFile, "sasl.username": username, "sasl.password": password },
  };
  const security = { "security.protocol": "SASL_SSL", "sasl.mechanism": scramMechanism };
  return { "bootstrap.servers": bootstrap, ...security, ...own[library] };
}

/** Orders of about 200 bytes, the same in every run. Random ids keep them from compressing too well. */
export function orderEvents(): string[] {
  return Array.from({ length: 4_096 }, (_, number) => {
    const noise = createHash("sha512").update(String(number)).digest();
    const below = (limit: number, field: number): number => noise.readUInt32BE(16 + 4 * field) % limit;
    return JSON.stringify({
      id: noise.toString("hex", 0, 16).replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-"),
      type: "order.created",
      customer: below(1_000_000, 0),
      currency: "EUR",
      total: below(50_000, 1) / 100,
      items: [{ sku: `A-${below(9_999, 2)}`, quantity: below(9, 3) }],
      channel: "web",
      createdAt: 1_800_000_000_000 + below(1_000_000, 4),
    });
  });
}
