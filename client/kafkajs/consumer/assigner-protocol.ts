// `AssignerProtocol`: the subscriptions and assignments that assigners exchange. The layout is always that of
// the consumer protocol's version 0, whichever version number an assigner puts in front.
import { asBuffer } from "../../../base/as-buffer.ts";

interface Versioned {
  version: number;
  userData?: Buffer | null | undefined;
}

function int16(value: number): Buffer {
  const bytes = Buffer.alloc(2);
  bytes.writeInt16BE(value);
  return bytes;
}

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}

function text(value: string): Buffer[] {
  return [int16(Buffer.byteLength(value)), Buffer.from(value)];
}

function list<T>(items: readonly T[], encode: (item: T) => Buffer[]): Buffer[] {
  return [int32(items.length), ...items.flatMap(encode)];
}

function envelope({ version, userData = Buffer.alloc(0) }: Versioned, body: Buffer[]): Buffer {
  const data = userData === null ? null : Buffer.from(userData);
  return Buffer.concat([int16(version), ...body, int32(data?.length ?? -1), data ?? Buffer.alloc(0)]);
}

/** Reads the same layout. */
class Fields {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = asBuffer(bytes);
  }

  int16(): number {
    return this.#take(2).readInt16BE();
  }

  int32(): number {
    return this.#take(4).readInt32BE();
  }

  text(): string {
    return this.#take(this.int16()).toString();
  }

  data(): Buffer | null {
    const length = this.int32();
    return length < 0 ? null : this.#take(length);
  }

  list<T>(read: () => T): T[] {
    const items: T[] = [];
    for (let count = this.int32(); count > 0; count--) items.push(read());
    return items;
  }

  #take(length: number): Buffer {
    return this.#bytes.subarray(this.#at, (this.#at += Math.max(0, length)));
  }
}

export const AssignerProtocol = {
  MemberMetadata: {
    encode: (metadata: Versioned & { topics: readonly string[] }): Buffer =>
      envelope(metadata, list(metadata.topics, text)),
    decode(bytes: Buffer): Versioned & { topics: string[] } {
      const fields = new Fields(bytes);
      return { version: fields.int16(), topics: fields.list(() => fields.text()), userData: fields.data() };
    },
  },
  MemberAssignment: {
    encode(given: Versioned & { assignment: Record<string, number[]> }): Buffer {
      const ofTopic = ([topic, partitions]: [string, number[]]): Buffer[] => [
        ...text(topic),
        ...list(partitions, (partition) => [int32(partition)]),
      ];
      return envelope(given, list(Object.entries(given.assignment), ofTopic));
    },
    /** Null for a member that was assigned nothing. */
    decode(bytes: Buffer): (Versioned & { assignment: Record<string, number[]> }) | null {
      if (bytes.length < 2) return null;
      const fields = new Fields(bytes);
      const version = fields.int16();
      const topics = fields.list(() => [fields.text(), fields.list(() => fields.int32())]);
      return { version, assignment: Object.fromEntries(topics), userData: fields.data() };
    },
  },
};
