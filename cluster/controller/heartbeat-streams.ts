// shell: the streams on which brokers send heartbeats to the active controller. A broker's current stream is
// the one with its last heartbeat. When an older one ends, the broker is not disconnected.
import { limits } from "../../base/limits.ts";
import { ErrorCode } from "../../proto/errors.ts";
import type { PeerStream, SessionAnswer, SessionBeat } from "../../proto/peer/peer-api.ts";

export type HeartbeatStream = PeerStream<SessionAnswer, SessionBeat>;

interface HeartbeatHandler {
  isActive(): boolean;
  /**
   * Returns the first response. `respondAgain` sends a second one once the heartbeat has changed something.
   */
  handle(beat: SessionBeat, respondAgain: (response: SessionAnswer) => void): SessionAnswer;
  /** The broker's current stream ended. */
  disconnected(brokerId: number, brokerEpoch: number): void;
}

const notController: SessionAnswer = {
  errorCode: ErrorCode.NOT_CONTROLLER,
  fenced: true,
  shouldShutdown: false,
  slowBroker: null,
};

export class HeartbeatStreams {
  readonly #handler: HeartbeatHandler;
  readonly #open = new Set<HeartbeatStream>();
  /** The stream that carried the last heartbeat, by broker id. */
  readonly #present = new Map<number, HeartbeatStream>();

  constructor(handler: HeartbeatHandler) {
    this.#handler = handler;
  }

  accept(stream: HeartbeatStream): void {
    let last: SessionBeat | null = null;
    stream.start({
      onMessage: (beat) => {
        last = beat;
        this.#onHeartbeat(stream, beat);
      },
      onClose: () => {
        this.#open.delete(stream);
        if (last === null || this.#present.get(last.nodeId) !== stream) return;
        this.#present.delete(last.nodeId);
        this.#handler.disconnected(last.nodeId, last.brokerEpoch);
      },
    });
    this.#open.add(stream);
    // A broker that reconnects may briefly have two streams.
    if (!this.#handler.isActive() || this.#open.size > 2 * limits.brokersMax) this.#refuse(stream);
  }

  /** This controller is not active: brokers must look for the active one. */
  refuseAll(): void {
    for (const stream of [...this.#open]) this.#refuse(stream);
  }

  #refuse(stream: HeartbeatStream): void {
    this.#open.delete(stream);
    for (const [id, present] of this.#present) if (present === stream) this.#present.delete(id);
    stream.send(notController);
    stream.close();
  }

  #onHeartbeat(stream: HeartbeatStream, beat: SessionBeat): void {
    if (!this.#open.has(stream)) return;
    if (!this.#handler.isActive()) {
      this.#refuse(stream);
      return;
    }
    const response = this.#handler.handle(beat, (next) => {
      if (this.#open.has(stream)) stream.send(next);
    });
    if (response.errorCode === ErrorCode.NONE) this.#present.set(beat.nodeId, stream);
    stream.send(response);
  }
}
