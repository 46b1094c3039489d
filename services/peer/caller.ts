// adapter: calls and streams to other nodes over gRPC. Each peer has two connections: one for control and
// consensus, one with a large window for replicated records, so that records never delay a heartbeat.
//
// Calls fail at once while a peer is unreachable; callers retry themselves. When a connection turns out to
// lead to another node, it is closed and the name is resolved again.
import { type ChannelCredentials, type ChannelOptions, credentials, type ServiceError } from "@grpc/grpc-js";
import { limits } from "../../base/limits.ts";
import { hostText } from "../../base/text.ts";
import { type CallName, peerCodecs, unaryMethods } from "../../proto/peer/codec.ts";
import type { PeerAddress, PeerCaller, PeerStream, Peers } from "../../proto/peer/peer-api.ts";
import { PeerChannel } from "./channel.ts";
import { methodOf } from "./definitions.ts";
import {
  callerCodecs,
  clientStream,
  followerCodecs,
  isMisplaced,
  type StreamCodecs,
  targetMetadata,
} from "./stream.ts";
import type { PeerTls } from "./tls.ts";
import { PeerCredentials } from "./tls.ts";

const pullWindowBytes = 8 * 1024 * 1024;
const keepaliveMs = 2000;
const reconnectMinMs = 50;
const reconnectMaxMs = 1000;
const lookupIntervalMs = 500;

const channelOptions = {
  // Ottla does not read these statistics, and counting slows down each message.
  "grpc.enable_channelz": 0,
  // Channels with the same options would share one connection.
  "grpc.use_local_subchannel_pool": 1,
  "grpc.max_receive_message_length": limits.peerMessageBytesMax,
  "grpc.max_send_message_length": limits.peerMessageBytesMax,
  "grpc.keepalive_time_ms": keepaliveMs,
  "grpc.keepalive_timeout_ms": keepaliveMs,
  "grpc.initial_reconnect_backoff_ms": reconnectMinMs,
  "grpc.min_reconnect_backoff_ms": reconnectMinMs,
  "grpc.max_reconnect_backoff_ms": reconnectMaxMs,
  "grpc.dns_min_time_between_resolutions_ms": lookupIntervalMs,
  // Retries would keep a copy of all sent messages. The callers decide themselves what to retry.
  "grpc.enable_retries": 0,
  "grpc.enable_http_proxy": 0,
  "grpc.service_config_disable_resolution": 1,
};

/** Without `tls`, in plain text. A TLS handshake adds its own timeout to `connectTimeoutMs`. */
export function grpcPeers(tls: PeerTls | null = null, connectTimeoutMs = 10_000): Peers {
  const timeoutMs = connectTimeoutMs + (tls?.client ? tls.server.handshakeTimeoutMs : 0);
  const credentialsFor = ({ host, port }: PeerAddress): ChannelCredentials =>
    tls?.client ? new PeerCredentials({ host, port }, tls, tls.client) : credentials.createInsecure();
  return {
    connect: (address) => callerOver(new GrpcConnections(address, credentialsFor(address), timeoutMs)),
  };
}

function callerOver(connections: GrpcConnections): PeerCaller {
  const { SessionBeat, SessionAnswer, RaftMessage } = peerCodecs;
  return {
    ...unaryMethods((name, request, options) => connections.unary(name, request, options)),
    openSession: () => connections.stream("control", "Session", { out: SessionBeat, in: SessionAnswer }),
    openRaft: () => connections.stream("control", "Raft", { out: RaftMessage, in: RaftMessage }),
    openPull: () => connections.stream("pull", "Pull", followerCodecs),
    openCalls: () => connections.stream("control", "Exchange", callerCodecs),
    close: () => connections.close(),
  };
}

type ConnectionKind = "control" | "pull";

const optionsOf: Readonly<Record<ConnectionKind, ChannelOptions>> = {
  control: channelOptions,
  pull: {
    ...channelOptions,
    "grpc.max_receive_message_length": limits.peerRecordsBytesMax,
    "grpc-node.flow_control_window": pullWindowBytes,
  },
};

class GrpcConnections {
  private readonly channels = new Map<ConnectionKind, PeerChannel>();
  private readonly connectTimeoutMs: number;
  private readonly nodeId: number;
  private readonly target: string;
  private readonly credentials: ChannelCredentials;
  /** Each ends one running call or stream. */
  private readonly active = new Set<() => void>();
  private isClosed = false;

  constructor(
    { nodeId, host, port }: PeerAddress,
    channelCredentials: ChannelCredentials,
    connectTimeoutMs: number,
  ) {
    this.credentials = channelCredentials;
    this.nodeId = nodeId;
    this.target = `${hostText(host)}:${port}`;
    this.connectTimeoutMs = connectTimeoutMs;
  }

  private channel(kind: ConnectionKind): PeerChannel {
    if (this.isClosed) throw new Error(`the connection to ${this.target} was closed here`);
    const current = this.channels.get(kind);
    if (current?.isClosed === false) return current;
    const { target, credentials, connectTimeoutMs } = this;
    const channel = new PeerChannel({ target, credentials, connectTimeoutMs, grpc: optionsOf[kind] });
    this.channels.set(kind, channel);
    return channel;
  }

  close(): void {
    this.isClosed = true;
    for (const end of [...this.active]) end();
    for (const channel of this.channels.values()) channel.close();
  }

  unary(callName: CallName, request: object, options: { timeoutMs: number }): Promise<object> {
    const name = callName[0]!.toUpperCase() + callName.slice(1);
    const method = methodOf(name);
    const deadline = Date.now() + options.timeoutMs;
    const { path, requestSerialize, responseDeserialize } = method;
    return new Promise((resolve, reject) => {
      const channel = this.channel("control");
      const done = (error: ServiceError | null, response?: unknown): void => {
        this.active.delete(cancel);
        if (error !== null && isMisplaced(error)) channel.close();
        const reason = channel.failure?.message ?? (error?.details || error?.message);
        if (error === null) resolve(response as object);
        else reject(new Error(`${name} to ${this.target}: ${reason}`, { cause: error }));
      };
      const call = channel.client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        targetMetadata(this.nodeId),
        { deadline },
        done,
      );
      const cancel = (): void => call.cancel();
      this.active.add(cancel);
    });
  }

  stream<Out, In>(kind: ConnectionKind, name: string, codecs: StreamCodecs<Out, In>): PeerStream<Out, In> {
    const method = methodOf(name);
    const channel = this.channel(kind);
    const call = channel.client.makeBidiStreamRequest<Uint8Array, Uint8Array>(
      method.path,
      method.requestSerialize as (bytes: Uint8Array) => Buffer,
      method.responseDeserialize as (bytes: Buffer) => Uint8Array,
      targetMetadata(this.nodeId),
    );
    call.on("error", (error: ServiceError) => {
      if (isMisplaced(error)) channel.close();
      else if (channel.failure !== null) stream.over(channel.failure);
    });
    const stream = clientStream<Out, In>(call, codecs);
    const abort = (): void => stream.abort(`the connection to ${this.target} was closed here`);
    this.active.add(abort);
    stream.onOver = () => void this.active.delete(abort);
    return stream;
  }
}
