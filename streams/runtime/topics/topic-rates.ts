// shell: measures how fast an instance reads each topic and how far behind it is, for `describe`.
import type { Clock } from "../../../base/ports/clock.ts";
import type { TopicFacts } from "../../plan/picture.ts";
import type { StreamsInstance } from "../instance.ts";

export class TopicRates {
  readonly #clock: Clock;
  #positions = new Map<string, number>();
  #atMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#atMs = clock.monotonicMs();
  }

  /** The rates since the previous call, by topic. */
  next({ tasks, consumer, plan }: StreamsInstance): Map<string, TopicFacts> {
    const nowMs = this.#clock.monotonicMs();
    const seconds = Math.max(0.001, (nowMs - this.#atMs) / 1_000);
    const positions = new Map<string, number>();
    const waiting = new Map<string, number>();
    const add = (to: Map<string, number>, topic: string, count: number): void =>
      void to.set(topic, (to.get(topic) ?? 0) + count);
    for (const { task } of tasks) {
      for (const { topic, position, size } of task?.queues ?? []) {
        add(positions, topic, Math.max(0, position));
        add(waiting, topic, size);
      }
    }
    for (const { topic, lag } of consumer.lag()) add(waiting, topic, lag ?? 0);
    const facts = [...positions].map(([topic, position]): [string, TopicFacts] => {
      const before = this.#positions.get(topic) ?? position;
      const recordsPerSecond = Math.max(0, position - before) / seconds;
      const prefix = `${plan.applicationId}-`;
      const name = topic.startsWith(prefix) ? topic.slice(prefix.length) : topic;
      return [name, { recordsPerSecond, lag: waiting.get(topic) ?? null }];
    });
    this.#positions = positions;
    this.#atMs = nowMs;
    return new Map(facts);
  }
}
