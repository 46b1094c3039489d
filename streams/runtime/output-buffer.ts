// core: what tasks have written and the producer has not got yet. If a record fails, what it has written is
// taken back.
import { StepError } from "../errors.ts";
import type { OutputRecord, OutputTopic } from "../topology/operator.ts";

/** What a topic accepts. The cluster would refuse everything else, and the records beside it. */
export interface TopicLimits {
  readonly recordBytesMax: number;
  /** It is compacted. */
  readonly needsKey: boolean;
}

interface TopicOutput {
  readonly topic: string;
  readonly records: OutputRecord[];
  readonly limits: TopicLimits;
  /** Records that were there before the record in work. */
  mark: number;
  /** The record for which the mark was set. */
  turn: number;
}

/** What a record needs beside its key and value, roughly. */
const overheadBytes = 100;

export class OutputBuffer {
  readonly #topics = new Map<string, TopicOutput>();
  readonly #nameOf: (to: OutputTopic) => string;
  readonly #limitsOf: (topic: string) => TopicLimits;
  #turn = 0;

  constructor(ports: { nameOf(to: OutputTopic): string; limitsOf(topic: string): TopicLimits }) {
    this.#nameOf = (to) => ports.nameOf(to);
    this.#limitsOf = (topic) => ports.limitsOf(topic);
  }

  writer(to: OutputTopic): (record: OutputRecord) => void {
    const output = this.#outputFor(this.#nameOf(to));
    return (record) => {
      if (output.turn !== this.#turn) {
        output.turn = this.#turn;
        output.mark = output.records.length;
      }
      checkRecord(output, record);
      output.records.push(record);
    };
  }

  #outputFor(topic: string): TopicOutput {
    let output = this.#topics.get(topic);
    if (output === undefined) {
      output = { topic, records: [], limits: this.#limitsOf(topic), mark: 0, turn: -1 };
      this.#topics.set(topic, output);
    }
    return output;
  }

  mark(): void {
    this.#turn++;
  }

  /** Takes back what was written since `mark`. */
  drop(): void {
    for (const output of this.#topics.values())
      if (output.turn === this.#turn) output.records.length = output.mark;
  }

  get size(): number {
    let size = 0;
    for (const { records } of this.#topics.values()) size += records.length;
    return size;
  }

  /** What is to be written, by topic. */
  take(): { readonly topic: string; readonly records: readonly OutputRecord[] }[] {
    const taken: { topic: string; records: OutputRecord[] }[] = [];
    for (const { topic, records } of this.#topics.values()) {
      if (records.length > 0) taken.push({ topic, records: records.splice(0) });
    }
    this.#turn++;
    return taken;
  }

  clear(): void {
    for (const { records } of this.#topics.values()) records.length = 0;
    this.#turn++;
  }
}

function checkRecord({ topic, limits }: TopicOutput, { key, value, timestamp }: OutputRecord): void {
  const refuse = (text: string): never => {
    throw new StepError(`write to ${topic}`, new Error(text));
  };
  if (key === null && limits.needsKey) refuse("the topic is compacted, and the record has no key");
  if (!(timestamp >= 0)) refuse(`the record has the time ${timestamp}`);
  const bytes = (key?.length ?? 0) + (value?.length ?? 0) + overheadBytes;
  if (bytes <= limits.recordBytesMax) return;
  refuse(
    `the record has ${bytes} bytes, the topic takes ${limits.recordBytesMax}; see its max.message.bytes`,
  );
}
