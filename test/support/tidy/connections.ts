// test: lists the files that open connections, each with its connect timeout. Without one, a dead address is
// dialled for two minutes. A new entry must also pass the host's name, so each attempt resolves it again.
// Node's `fetch` needs no entry: it resolves the name for each connection, and gives up after 10 s.
import type { SourceFile } from "./source-tree.ts";

const patterns = [
  /import \{[^}]*\b(connect|createConnection|request|get)\b[^}]*\} from "node:(net|tls|https?|http2)"/,
  /import (\* as )?\w+ from "node:(net|tls|https?|http2)"/,
  /import\("node:(net|tls|https?|http2)"\);|nodeTls\(\)\.connect\(|openPlainSocket\(/,
  /new (\w+\.)?(Client|Pool|S3Client|Agent)\(|\bcreateConnection\(/,
];

/** The code that limits the attempt, including its handshakes. */
export const connectTimeouts: Readonly<Record<string, string>> = {
  "base/real/http-tls.ts": "socket.destroy(new Error(late)), handshakeMs)",
  "base/real/network.ts": "}, timeoutMs)",
  "base/real/s3-sdk.ts": "connectionTimeout: 10_000, socketTimeout:",
  "base/real/tls/connect.ts": "}, timeoutMs)",
  "tools/cli/launch/broker-process.ts": "AbortSignal.timeout(requestTimeoutMs)",
  "tools/cli/security/security-check.ts": "socket.setTimeout(handshakeMs",
  "connect/connectors/jdbc/mysql-database.ts": "connectTimeout: address.connectTimeoutMs",
  "connect/connectors/jdbc/postgres-database.ts": "connectionTimeoutMillis: defaultConnectTimeoutMs",
  "connect/connectors/storage/web-hdfs.ts": "timeout: idleTimeoutMs",
  "connect/worker.ts": "socket.setTimeout(refusalMs",
  "client/kafkajs/link/sockets.ts": "timeoutsOf(this.#config).socketMs",
  "tools/operations/canary/wire.ts": "ms`)), timeoutMs)",
  "services/peer/channel.ts": "this.#waitedMs < connectTimeoutMs",
};

/** Tests, benchmarks of local processes, and relays that end with the connection that they serve. */
const exempt =
  /\.test\.ts$|^(test|examples|tools\/bench\/(ceilings|everyday|work))\/|proxied-cluster|contract\/relay/;

export function opensConnections({ path, text }: SourceFile): boolean {
  return !exempt.test(path) && patterns.some((pattern) => pattern.test(text));
}
