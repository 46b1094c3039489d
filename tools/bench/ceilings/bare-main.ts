// A bare program that does only the input and output of a broker: it receives frames over TCP, appends them
// to a file unchanged, sends them to the followers, and responds once all of them have written it. It has no
// checksums, offsets, indexes or epochs. Its rate is the most that a broker could reach on this machine.
import { openSync, writeSync } from "node:fs";
import { join } from "node:path";
import type { Socket } from "../../../base/ports/network.ts";
import { realNetwork } from "../../../base/real/network.ts";
import {
  type BareCommand,
  type BareEvent,
  type BareMember,
  type BareSpec,
  isProduce,
  otherResponse,
  packFrames,
  partitionOf,
  produceResponse,
} from "./bare-frames.ts";
import { type BareLinks, type Follower, framePool, grpcLinks, splitting, tcpLinks } from "./bare-links.ts";

const host = "127.0.0.1";

/** A frame that some followers have not written yet. */
interface Waiting {
  socket: Socket;
  response: Uint8Array;
}

class BareBroker {
  readonly #spec: BareSpec;
  readonly #links: BareLinks;
  readonly #log: BareLog;
  readonly #pool = framePool();
  readonly #responses: Uint8Array[];
  readonly #waiting: Waiting[] = [];
  /** Number of frames acknowledged so far, and number written by each follower. */
  #acknowledged = 0;
  readonly #written = new Map<Follower, number>();
  #outgoing: Buffer[] = [];
  #members: readonly BareMember[] = [];
  readonly #onReady: () => void;
  #following = 0;

  constructor(spec: BareSpec, onReady: () => void) {
    this.#spec = spec;
    this.#onReady = onReady;
    this.#links = spec.transport === "tcp" ? tcpLinks : grpcLinks;
    this.#log = new BareLog(spec.folder);
    this.#responses = Array.from({ length: spec.partitions }, (_, at) => produceResponse(spec.topic, at));
  }

  async listen(): Promise<BareMember> {
    const onConnection = (socket: Socket): void => this.#accept(socket);
    const { address } = await realNetwork().listen({ host, port: 0, onConnection });
    const peerPort = await this.#links.listen({
      onFollower: (follower) => {
        this.#written.set(follower, 0);
        this.#checkReady();
      },
      onWritten: (follower, frames) => {
        this.#written.set(follower, frames);
        this.#acknowledgeWritten();
      },
    });
    return { clientPort: address.port, peerPort };
  }

  async join(members: readonly BareMember[]): Promise<void> {
    this.#members = members;
    for (const [place, { peerPort }] of members.entries()) {
      if (place === this.#spec.place) continue;
      await this.#links.follow(peerPort, (frame) => this.#log.append(partitionOf(frame), frame));
      this.#following++;
    }
    this.#checkReady();
  }

  #checkReady(): void {
    const others = this.#spec.processes - 1;
    if (this.#written.size === others && this.#following === others && this.#members.length > 0) {
      this.#onReady();
    }
  }

  #accept(socket: Socket): void {
    let responses: Uint8Array[] = [];
    let passedOn: Uint8Array[] = [];
    const isAlone = this.#spec.processes === 1;
    const splitChunk = splitting((frame) => {
      if (!isProduce(frame)) {
        responses.push(otherResponse(frame, this.#spec, this.#members));
        return;
      }
      const partition = partitionOf(frame);
      this.#log.append(partition, frame);
      const response = this.#responses[partition]!;
      if (isAlone) {
        responses.push(response);
      } else {
        // Packed before the callback returns, because a frame is valid only until then.
        passedOn.push(packFrames([frame]));
        this.#waiting.push({ socket, response });
      }
    }, this.#pool);
    const onData = (chunk: Uint8Array): void => {
      splitChunk(chunk);
      if (responses.length > 0) socket.write(responses);
      if (passedOn.length > 0) this.#passOn(passedOn as Buffer[]);
      responses = [];
      passedOn = [];
    };
    socket.start({ onData, onDrain() {}, onClose() {} });
  }

  /** Called at most once in each turn of the event loop. */
  #passOn(packed: Buffer[]): void {
    if (this.#outgoing.length === 0) setImmediate(() => this.#send());
    this.#outgoing.push(...packed);
  }

  #send(): void {
    const packed = this.#outgoing;
    this.#outgoing = [];
    for (const follower of this.#written.keys()) follower.send(packed);
  }

  #acknowledgeWritten(): void {
    const written = Math.min(...this.#written.values());
    for (; this.#acknowledged < written; this.#acknowledged++) {
      const { socket, response } = this.#waiting.shift()!;
      socket.write([response]);
    }
  }
}

class BareLog {
  readonly #folder: string;
  readonly #files = new Map<number, number>();

  constructor(folder: string) {
    this.#folder = folder;
  }

  append(partition: number, bytes: Uint8Array): void {
    let file = this.#files.get(partition);
    if (file === undefined) {
      file = openSync(join(this.#folder, `partition-${partition}.log`), "a");
      this.#files.set(partition, file);
    }
    writeSync(file, bytes);
  }
}

let broker: BareBroker | null = null;
const send = (message: BareEvent): void => void process.send?.(message);

async function handle(message: BareCommand): Promise<void> {
  if ("spec" in message) {
    broker = new BareBroker(message.spec, () => send({ isReady: true }));
    send({ listening: await broker.listen() });
  } else {
    await broker?.join(message.members);
  }
}

process.once("disconnect", () => process.exit(0));
process.on("message", (message) => {
  handle(message as BareCommand).catch((error: unknown) => {
    process.stderr.write(`${String(error)}\n`);
    process.exit(1);
  });
});
