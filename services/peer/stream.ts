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
import type { MessageCodec } from "../../proto/peer/codec.ts";
import type { PeerStream, PeerStreamEvents } from "../../proto/peer/peer-api.ts";

type AnyCall = ClientDuplexStream<Uint8Array, Uint8Array> | ServerDuplexStream<Uint8Array, Uint8Array>;

/** The difference between the two ends. */
interface StreamEnd {
  /** Ends the stream at once. */
  cancel(reason: string): void;
}

/** How long to wait for the other end's half of the stream to end, before it is cancelled. */
const closeGraceMs = 1000;

/** For a stream that this end opened. */
export function clientStream<Out, In>(
  call: ClientDuplexStream<Uint8Array, Uint8Array>,
  codecs: { out: MessageCodec<Out>; in: MessageCodec<In> },
): GrpcStream<Out, In> {
  const stream = new GrpcStream(call, { cancel: () => call.cancel() }, codecs);
  // The "status" event is ignored: messages may still be unread when it comes. "end" comes after them.
  call.on("error", (error) => stream.over(error));
  return stream;
}

/** For a stream that the other end opened. */
export function serverStream<Out, In>(
  call: ServerDuplexStream<Uint8Array, Uint8Array>,
  codecs: { out: MessageCodec<Out>; in: MessageCodec<In> },
): GrpcStream<Out, In> {
  const cancel = (reason: string): void => void call.emit("error", { code: status.ABORTED, details: reason });
  const stream = new GrpcStream(call, { cancel }, codecs);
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
  private readonly codecs: { out: MessageCodec<Out>; in: MessageCodec<In> };
  private events: PeerStreamEvents<In> | null = null;
  private queuedBytes = 0;
  private isOver = false;
  private isClosing = false;

  constructor(call: AnyCall, end: StreamEnd, codecs: { out: MessageCodec<Out>; in: MessageCodec<In> }) {
    this.call = call;
    this.end = end;
    this.codecs = codecs;
    call.on("end", () => this.onRemoteEnd());
  }

  start(events: PeerStreamEvents<In>): void {
    assert(this.events === null, "a stream should be started once");
    this.events = events;
    this.call.on("data", (bytes: Uint8Array) => this.onData(bytes));
  }

  send(message: Out): void {
    if (this.isOver || this.isClosing) return;
    const bytes = this.codecs.out.encode(message);
    const counted = Math.min(bytes.length, limits.peerMessageBytesMax);
    this.queuedBytes += counted;
    if (this.queuedBytes > limits.peerStreamQueuedBytesMax) {
      const text = `${this.queuedBytes} bytes are queued on a stream to a peer that is not reading`;
      this.fail(new Error(text));
      return;
    }
    (this.call as ClientDuplexStream<Uint8Array, Uint8Array>).write(bytes, () => {
      this.queuedBytes -= counted;
    });
  }

  /** Sends queued messages, then ends the stream. */
  close(): void {
    if (this.isOver || this.isClosing) return;
    this.isClosing = true;
    this.call.end();
    const timer = setTimeout(() => this.end.cancel("closed"), closeGraceMs);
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

  private fail(error: Error): void {
    this.over(error);
    this.end.cancel(error.message);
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
