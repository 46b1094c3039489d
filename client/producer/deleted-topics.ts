// core: decides when a topic that the producer knows counts as deleted. One response is not proof: a broker
// that lags behind may not know a new topic yet.

export class DeletedTopics {
  readonly #unknownTopicMs: number;
  /** By topic: since when no broker has shown that it exists (monotonic). */
  #unknownSinceMs = new Map<string, number>();

  constructor(unknownTopicMs: number) {
    this.#unknownTopicMs = unknownTopicMs;
  }

  /** A leader has answered in a way that shows that the topic exists. */
  exists(topic: string): void {
    this.#unknownSinceMs.delete(topic);
  }

  /**
   * Call it after each metadata refresh, with the topics that have undelivered records and that the broker
   * did not know. Returns those that have been unknown for `unknownTopicMs`.
   */
  afterRefresh(unknown: Iterable<string>, nowMs: number): string[] {
    const before = this.#unknownSinceMs;
    this.#unknownSinceMs = new Map();
    const deleted: string[] = [];
    for (const topic of unknown) {
      const sinceMs = before.get(topic) ?? nowMs;
      if (nowMs - sinceMs >= this.#unknownTopicMs) deleted.push(topic);
      else this.#unknownSinceMs.set(topic, sinceMs);
    }
    return deleted;
  }
}
