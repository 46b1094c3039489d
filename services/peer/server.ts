// adapter: offers PeerApi over gRPC, with the standard health service.
import {
  logVerbosity,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type ServerUnaryCall,
  type sendUnaryData,
  setLogVerbosity,
  status,
  type UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { InvariantError } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { Host } from "../../base/ports/env.ts";
import type { Log } from "../../base/ports/log.ts";
import type { Address } from "../../base/ports/network.ts";
import { hostText } from "../../base/text.ts";
import { type CallName, callNames, peerCodecs } from "../../proto/peer/codec.ts";
import type { PeerApi } from "../../proto/peer/peer-api.ts";
import { peerDefinitions } from "./definitions.ts";
import { HealthService } from "./health.ts";
import { calleeCodecs, leaderCodecs, refuseOtherTarget, serverStream } from "./stream.ts";
import type { PeerTls } from "./tls.ts";
import { listenWithTls } from "./tls.ts";

interface PeerServerOptions {
  readonly api: PeerApi;
  /** The id of this node. Calls for another node are refused. */
  readonly nodeId: number;
  readonly host: string;
  /** 0: any free port. */
  readonly port: number;
  /** Default: plain text. */
  readonly tls?: PeerTls | null;
  readonly log: Log;
  readonly process: Host;
  /** The status for the health service. */
  readonly isServing: () => boolean;
}

export interface PeerServer {
  /** Has the real port when `port` was 0. */
  readonly address: Address;
  /** To be called when the result of `isServing` may have changed. */
  healthChanged(): void;
  /** Stops listening and aborts all streams and calls. */
  close(): Promise<void>;
}

type BytesCall = ServerDuplexStream<Uint8Array, Uint8Array>;

const keepaliveMs = 5000;
const codecs = peerCodecs;

/** Rejects with an Error whose `code` is EADDRINUSE or similar when it cannot listen. */
export async function startPeerServer(options: PeerServerOptions): Promise<PeerServer> {
  // Errors are reported through promises and streams; grpc-js would also write them to stderr.
  setLogVerbosity(logVerbosity.NONE);
  // channelz stays enabled: without it, grpc-js ends the streams late when the server shuts down.
  const server = new Server({
    "grpc.max_receive_message_length": limits.peerMessageBytesMax,
    "grpc.max_send_message_length": limits.peerRecordsBytesMax,
    "grpc.keepalive_time_ms": keepaliveMs,
    "grpc.keepalive_timeout_ms": keepaliveMs,
  });
  const { api, nodeId } = options;
  const streams =
    (open: (call: BytesCall) => void) =>
    (call: BytesCall): void => {
      const refusal = refuseOtherTarget(call, nodeId);
      if (refusal === null) open(call);
      else call.emit("error", refusal);
    };
  const { services, health: healthDefinition } = peerDefinitions();
  const health = new HealthService({ isServing: options.isServing, services: [...services.keys()] });
  const handlers = {
    ...unaryHandlers(options),
    session: streams((call) =>
      api.session(serverStream(call, { out: codecs.SessionAnswer, in: codecs.SessionBeat })),
    ),
    exchange: streams((call) => api.calls(serverStream(call, calleeCodecs))),
    raft: streams((call) =>
      api.raft(serverStream(call, { out: codecs.RaftMessage, in: codecs.RaftMessage })),
    ),
    pull: streams((call) => api.pull(serverStream(call, leaderCodecs))),
  };
  // Each service takes the handlers of its own methods, and ignores the others.
  for (const service of services.values()) server.addService(service, handlers);
  server.addService(healthDefinition, health.implementation);
  const secure = options.tls ? await listenWithTls(server, options, options.tls) : null;
  const port = secure?.port ?? (await bind(server, options));
  return {
    address: { host: options.host, port },
    healthChanged: () => health.changed(),
    close: async () => {
      secure?.close();
      server.forceShutdown();
    },
  };
}

function bind(server: Server, { host, port }: { host: string; port: number }): Promise<number> {
  const at = `${hostText(host)}:${port}`;
  return new Promise((resolve, reject) => {
    server.bindAsync(at, ServerCredentials.createInsecure(), (error, bound) => {
      if (error === null) return resolve(bound);
      const code = /\b(E[A-Z]{4,})\b/.exec(error.message)?.[1] ?? "UNKNOWN";
      const about = { code, address: host, port };
      reject(Object.assign(new Error(`listen for peers on ${at}: ${error.message}`), about));
    });
  });
}

function unaryHandlers({ api, nodeId, log, process }: PeerServerOptions): UntypedServiceImplementation {
  const unary =
    (name: CallName) =>
    (call: ServerUnaryCall<unknown, object>, respond: sendUnaryData<object>): void => {
      const fail = (error: unknown): void => {
        if (error instanceof InvariantError) process.halt(`${name}: ${error.message}`);
        log.warn({ method: name, error: String(error) }, "a call from a peer failed");
        respond({ code: status.INTERNAL, details: String(error) });
      };
      const refusal = refuseOtherTarget(call, nodeId);
      if (refusal !== null) {
        respond(refusal);
        return;
      }
      try {
        api[name](call.request as never).then((response) => respond(null, response), fail);
      } catch (error) {
        fail(error);
      }
    };
  return Object.fromEntries(callNames.map((name) => [name, unary(name)]));
}
