// port: ordered streams of whole messages between brokers that do not use gRPC: in the simulation, and in
// embedded clusters. Machines are addressed by name.
//
// An open link does not lose, repeat or reorder messages. It may break at any moment. The peer may then have
// processed some of the last messages.

export interface LinkEvents {
  /** The message belongs to the receiver. */
  onMessage(message: Uint8Array): void;
  onDrain?(): void;
  /** Called once, also when the link was never accepted. No other event follows. */
  onClose(error: Error | null): void;
}

export interface Link {
  /** The name of the other machine. */
  readonly remote: string;
  /** Must be called once, in the turn in which the link was received. */
  start(events: LinkEvents): void;
  /**
   * Queues a message, which then belongs to the link. If it returns false, wait for `onDrain` before the next
   * one.
   */
  send(message: Uint8Array): boolean;
  /** Sends the queued messages, then closes. */
  end(): void;
  destroy(): void;
}

export interface Links {
  /** Accepts links to `service` on this machine until the returned function is called. */
  listen(service: string, onLink: (link: Link) => void): () => void;
  /**
   * Opens a link. Messages can be sent at once. It closes with an error when it is refused, or not accepted
   * within `timeoutMs`.
   */
  open(to: string, service: string, options: { timeoutMs: number }): Link;
}
