// adapter: a bidirectional gRPC stream as a PeerStream, for both ends. grpc-js queues without limit when the
// other end does not read, so this counts the queued bytes and aborts the stream above a limit.
import {
  type ClientDuplexStream,
  Metadata,
  type ServerDuplexStream,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import { assert } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { clearTimeout, setImmediate, setTimeout } from "../../base/timers.ts";
import { type MessageCodec, peerCodecs } from "../../proto/peer/codec.ts";
import type {
  CallRequests,
  CallResponses,
  PeerStream,
  PeerStreamEvents,
  PullData,
  PullPositions,
} from "../../proto/peer/peer-api.ts";
import { type CallSide, DirectPath, unreadStreamOf } from "./direct-path.ts";
import { messageBuffers } from "./message-buffers.ts";
import { MessageSplitter, MessageTooLargeError, prefixBytes } from "./message-splitter.ts";

type AnyCall = ClientDuplexStream<Uint8Array, Uint8Array> | ServerDuplexStream<Uint8Array, Uint8Array>;

export interface StreamCodecs<Out, In> {
  readonly out: MessageCodec<Out>;
  readonly in: MessageCodec<In>;
  /**
   * For a stream on the direct path, where grpc-js neither frames the messages nor checks their size. The
   * byte strings of a received message are then valid only until `onMessage` returns.
   */
  readonly direct?: {
    readonly outBytesMax: number;
    readonly inBytesMax: number;
  };
}

export const followerCodecs: StreamCodecs<PullPositions, PullData> = {
  out: peerCodecs.PullPositions,
  in: peerCodecs.PullData,
  direct: {
    outBytesMax: limits.peerMessageBytesMax,
    inBytesMax: limits.peerRecordsBytesMax,
  },
};

export const leaderCodecs: StreamCodecs<PullData, PullPositions> = {
  out: peerCodecs.PullData,
  in: peerCodecs.PullPositions,
  direct: {
    outBytesMax: limits.peerRecordsBytesMax,
    inBytesMax: limits.peerMessageBytesMax,
  },
};

export const callerCodecs: StreamCodecs<CallRequests, CallResponses> = {
  out: peerCodecs.CallRequests,
  in: peerCodecs.CallResponses,
  direct: { outBytesMax: limits.peerMessageBytesMax, inBytesMax: limits.peerMessageBytesMax },
};

export const calleeCodecs: StreamCodecs<CallResponses, CallRequests> = {
  ...callerCodecs,
  out: callerCodecs.in,
  in: callerCodecs.out,
};

/** The difference between the two ends. */
interface StreamEnd {
  readonly side: CallSide;
  /** Ends the stream at once. Only a server can send the status. */
  cancel(reason: string, code: status): void;
}

/** How long to wait for the other end's half of the stream to end, before it is cancelled. */
const closeGraceMs = 1000;

const takeBuffer = (length: number): Buffer => messageBuffers.take(length);

/** For a stream that this end opened. */
export function clientStream<Out, In>(
  call: ClientDuplexStream<Uint8Array, Uint8Array>,
  codecs: StreamCodecs<Out, In>,
): GrpcStream<Out, In> {
  const stream = new GrpcStream(call, { side: "client", cancel: () => call.cancel() }, codecs);
  // The "status" event is ignored: messages may still be unread when it comes. "end" comes after them.
  call.on("error", (error) => stream.over(error));
  return stream;
}

/** For a stream that the other end opened. */
export function serverStream<Out, In>(
  call: ServerDuplexStream<Uint8Array, Uint8Array>,
  codecs: StreamCodecs<Out, In>,
): GrpcStream<Out, In> {
  const cancel = (details: string, code: status): void => void call.emit("error", { code, details });
  const stream = new GrpcStream(call, { side: "server", cancel }, codecs);
  // Until the client has received something from the server, grpc-js keeps all sent messages for a retry,
  // even when retries are disabled. On a stream in one direction that would be forever.
  call.sendMetadata(new Metadata());
  call.on("cancelled", () => stream.over(new Error("the connection or the stream was aborted")));
  call.on("error", (error) => stream.over(error));
  return stream;
}

class GrpcStream<Out, In> implements PeerStream<Out, In> {
  onOver: () => void = () => {};
  private readonly call: AnyCall;
  private readonly end: StreamEnd;
  private readonly codecs: StreamCodecs<Out, In>;
  private readonly path: DirectPath | null;
  private events: PeerStreamEvents<In> | null = null;
  private queuedBytes = 0;
  private isOver = false;
  private isClosing = false;

  constructor(call: AnyCall, end: StreamEnd, codecs: StreamCodecs<Out, In>) {
    this.call = call;
    this.end = end;
    this.codecs = codecs;
    this.path = codecs.direct === undefined ? null : new DirectPath(call);
    call.on("end", () => this.onRemoteEnd());
  }

  start(events: PeerStreamEvents<In>): void {
    assert(this.events === null, "a stream should be started once");
    this.events = events;
    this.call.on("data", (bytes: Uint8Array) => this.onData(bytes));
    if (this.path === null) return;
    // A client has its HTTP/2 stream once it is connected. The server's headers come before any message.
    if (this.end.side === "client") this.call.once("metadata", () => this.choosePath());
    else this.choosePath();
  }

  private choosePath(): void {
    if (this.isOver) return;
    const { inBytesMax } = this.codecs.direct!;
    const splitter = new MessageSplitter(inBytesMax, messageBuffers, (bytes) => this.onData(bytes));
    this.path!.choose(unreadStreamOf(this.call, this.end.side), (chunk) => {
      if (this.isOver) return;
      const error = splitter.push(chunk);
      if (error === null) return;
      this.fail(
        error,
        error instanceof MessageTooLargeError ? status.RESOURCE_EXHAUSTED : status.UNIMPLEMENTED,
      );
    });
  }

  send(message: Out): void {
    if (this.isOver || this.isClosing) return;
    const { direct, out } = this.codecs;
    const bytes = direct === undefined ? out.encode(message) : out.encode(message, prefixBytes, takeBuffer);
    if (direct !== undefined && bytes.length - prefixBytes > direct.outBytesMax) {
      const length = bytes.length - prefixBytes;
      const text = `cannot send a message of ${length} bytes; the limit is ${direct.outBytesMax}`;
      this.fail(new Error(text), status.RESOURCE_EXHAUSTED);
      return;
    }
    const counted = Math.min(bytes.length, limits.peerMessageBytesMax);
    this.queuedBytes += counted;
    if (this.queuedBytes > limits.peerStreamQueuedBytesMax) {
      const text = `${this.queuedBytes} bytes are queued on a stream to a peer that is not reading`;
      this.fail(new Error(text));
      return;
    }
    const onWritten = (): void => {
      this.queuedBytes -= counted;
    };
    if (this.path !== null) this.path.write(bytes, onWritten);
    else (this.call as ClientDuplexStream<Uint8Array, Uint8Array>).write(bytes, onWritten);
  }

  /** Sends queued messages, then ends the stream. */
  close(): void {
    if (this.isOver || this.isClosing) return;
    this.isClosing = true;
    // Messages that still wait for the server's headers go through the call.
    this.path?.choose(null, () => {});
    this.call.end();
    const timer = setTimeout(() => this.end.cancel("closed", status.ABORTED), closeGraceMs);
    timer.unref();
    this.call.once("close", () => clearTimeout(timer));
    setImmediate(() => this.over(null));
  }

  /** Ends the stream at once; queued messages may be lost. */
  abort(reason: string): void {
    this.fail(new Error(reason));
  }

  private onData(bytes: Uint8Array): void {
    if (this.isOver || this.isClosing) return;
    let message: In;
    try {
      message = this.codecs.in.decode(bytes);
    } catch (error) {
      this.fail(error as Error);
      return;
    }
    this.events!.onMessage(message);
  }

  private onRemoteEnd(): void {
    this.call.end();
    this.over(null);
  }

  private fail(error: Error, code = status.ABORTED): void {
    this.over(error);
    this.end.cancel(error.message, code);
  }

  over(error: Error | null): void {
    if (this.isOver) return;
    this.isOver = true;
    this.onOver();
    this.events?.onClose(this.isClosing ? null : error);
  }
}

/**
 * The header that names the node a call is for. The address of a node may have become that of another one, as
 * when containers restart. The other node then refuses the call, and the caller resolves the name again.
 */
const targetHeader = "ottla-to";

export function targetMetadata(nodeId: number): Metadata {
  const metadata = new Metadata();
  metadata.set(targetHeader, String(nodeId));
  return metadata;
}

/** Returns the error for a call that is for another node; null when the call names this node or none. */
export function refuseOtherTarget(
  { metadata }: { readonly metadata: Metadata },
  nodeId: number,
): { code: number; details: string } | null {
  const [meant] = metadata.get(targetHeader);
  if (meant === undefined || meant === String(nodeId)) return null;
  const details = `this is node ${nodeId}, the call is for node ${String(meant).slice(0, 20)}`;
  return { code: status.FAILED_PRECONDITION, details };
}

/** Whether another node refused the call. Servers use this code for nothing else. */
export function isMisplaced(error: Pick<ServiceError, "code">): boolean {
  return error.code === status.FAILED_PRECONDITION;
}
