// adapter: calls and streams to other nodes over gRPC. Each peer has two connections: one for control and
// consensus, one with a large window for replicated records, so that records never delay a heartbeat.
//
// Calls fail at once while a peer is unreachable; callers retry themselves. When a connection turns out to
// lead to another node, it is closed and the name is resolved again.
import {
  type ChannelCredentials,
  type ChannelOptions,
  Client,
  credentials,
  type ServiceError,
} from "@grpc/grpc-js";
import { limits } from "../../base/limits.ts";
import { hostText } from "../../base/text.ts";
import { peerCodecs } from "../../proto/peer/codec.ts";
import type { PeerAddress, PeerCaller, PeerStream, Peers } from "../../proto/peer/peer-api.ts";
import { type AnyMethod, methodOf, peerDefinitions } from "./definitions.ts";
import type { PeerTls } from "./peer-tls.ts";
import { clientStream, followerCodecs, isMisplaced, type StreamCodecs, targetMetadata } from "./stream.ts";
import { PeerCredentials } from "./tls.ts";

const pullWindowBytes = 8 * 1024 * 1024;
const keepaliveMs = 2000;
const reconnectMinMs = 50;
const reconnectMaxMs = 1000;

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
  "grpc.dns_min_time_between_resolutions_ms": reconnectMaxMs,
  // Retries would keep a copy of all sent messages. The callers decide themselves what to retry.
  "grpc.enable_retries": 0,
  "grpc.enable_http_proxy": 0,
  "grpc.service_config_disable_resolution": 1,
};

/** Without `tls`, in plain text. */
export function grpcPeers(tls: PeerTls | null = null): Peers {
  const credentialsFor = ({ host, port }: PeerAddress): ChannelCredentials =>
    tls?.client ? new PeerCredentials({ host, port }, tls, tls.client) : credentials.createInsecure();
  return { connect: (address) => new GrpcCaller(address, credentialsFor(address)) };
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

class GrpcCaller implements PeerCaller {
  private readonly clients: Record<ConnectionKind, Client>;
  private readonly nodeId: number;
  private readonly target: string;
  private readonly credentials: ChannelCredentials;
  private readonly definitions = peerDefinitions();
  /** Each ends one running call or stream. */
  private readonly active = new Set<() => void>();
  private isClosed = false;

  constructor({ nodeId, host, port }: PeerAddress, channelCredentials: ChannelCredentials) {
    this.credentials = channelCredentials;
    this.nodeId = nodeId;
    this.target = `${hostText(host)}:${port}`;
    this.clients = { control: this.client("control"), pull: this.client("pull") };
  }

  private client(kind: ConnectionKind): Client {
    return new Client(this.target, this.credentials, optionsOf[kind]);
  }

  /** Replaces the client when it leads to the wrong node. */
  private onError(kind: ConnectionKind, client: Client, error: Pick<ServiceError, "code">): void {
    if (!isMisplaced(error) || this.isClosed || client !== this.clients[kind]) return;
    this.clients[kind] = this.client(kind);
    client.close();
  }

  forward: PeerCaller["forward"] = (request, options) => this.unary("Forward", request, options);

  registerBroker: PeerCaller["registerBroker"] = (request, options) =>
    this.unary("RegisterBroker", request, options);

  alterPartition: PeerCaller["alterPartition"] = (request, options) =>
    this.unary("AlterPartition", request, options);

  allocateProducerIds: PeerCaller["allocateProducerIds"] = (request, options) =>
    this.unary("AllocateProducerIds", request, options);

  addTxnPartitions: PeerCaller["addTxnPartitions"] = (request, options) =>
    this.unary("AddTxnPartitions", request, options, this.definitions.transactions);

  writeTxnMarkers: PeerCaller["writeTxnMarkers"] = (request, options) =>
    this.unary("WriteTxnMarkers", request, options, this.definitions.transactions);

  readSchemas: PeerCaller["readSchemas"] = (request, options) =>
    this.unary("ReadSchemas", request, options, this.definitions.schemas);

  writeSchemas: PeerCaller["writeSchemas"] = (request, options) =>
    this.unary("WriteSchemas", request, options, this.definitions.schemas);

  leaderEpochs: PeerCaller["leaderEpochs"] = (request, options) =>
    this.unary("LeaderEpochs", request, options, this.definitions.replication);

  openSession: PeerCaller["openSession"] = () => {
    const method = methodOf(this.definitions.control, "Session");
    return this.stream("control", method, { out: peerCodecs.SessionBeat, in: peerCodecs.SessionAnswer });
  };

  openRaft: PeerCaller["openRaft"] = () => {
    const method = methodOf(this.definitions.consensus, "Raft");
    return this.stream("control", method, { out: peerCodecs.RaftMessage, in: peerCodecs.RaftMessage });
  };

  openPull: PeerCaller["openPull"] = () => {
    const method = methodOf(this.definitions.replication, "Pull");
    return this.stream("pull", method, followerCodecs);
  };

  openCalls: PeerCaller["openCalls"] = () => {
    const method = methodOf(this.definitions.calls, "Exchange");
    return this.stream("control", method, { out: peerCodecs.CallRequests, in: peerCodecs.CallResponses });
  };

  close(): void {
    this.isClosed = true;
    for (const end of [...this.active]) end();
    this.clients.control.close();
    this.clients.pull.close();
  }

  private unary<Req, Res>(
    name: string,
    request: Req,
    options: { timeoutMs: number },
    service = this.definitions.control,
  ): Promise<Res> {
    const method = methodOf(service, name);
    const deadline = Date.now() + options.timeoutMs;
    const { path, requestSerialize, responseDeserialize } = method;
    const client = this.clients.control;
    return new Promise((resolve, reject) => {
      const done = (error: ServiceError | null, response?: unknown): void => {
        this.active.delete(cancel);
        if (error !== null) this.onError("control", client, error);
        const text = `${name} to ${this.target}: ${error?.details || error?.message}`;
        if (error === null) resolve(response as Res);
        else reject(new Error(text, { cause: error }));
      };
      const call = client.makeUnaryRequest(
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

  private stream<Out, In>(
    kind: ConnectionKind,
    method: AnyMethod,
    codecs: StreamCodecs<Out, In>,
  ): PeerStream<Out, In> {
    const client = this.clients[kind];
    const call = client.makeBidiStreamRequest<Uint8Array, Uint8Array>(
      method.path,
      method.requestSerialize as (bytes: Uint8Array) => Buffer,
      method.responseDeserialize as (bytes: Buffer) => Uint8Array,
      targetMetadata(this.nodeId),
    );
    call.on("error", (error: ServiceError) => this.onError(kind, client, error));
    const stream = clientStream<Out, In>(call, codecs);
    const abort = (): void => stream.abort(`the connection to ${this.target} was closed here`);
    this.active.add(abort);
    stream.onOver = () => void this.active.delete(abort);
    return stream;
  }
}
