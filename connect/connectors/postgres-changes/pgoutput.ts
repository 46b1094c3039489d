// Decodes PostgreSQL's streaming replication protocol and version 1 of pgoutput's messages.

/** Microseconds from 1970 to PostgreSQL's epoch, the year 2000. */
const epochMicros = 946_684_800_000_000n;

/** Column values as text. `undefined` is an unchanged TOAST value, which the server does not send. */
export type Tuple = readonly (string | null | undefined)[];

/** Default (the primary key), nothing, full or index. */
export type ReplicaIdentity = "d" | "n" | "f" | "i";

export interface RelationColumn {
  readonly name: string;
  readonly typeOid: number;
  readonly typeModifier: number;
  /** Whether updates and deletes report the column's old value. */
  readonly isIdentity: boolean;
}

/** A table as it was when the changes that follow were made. */
export interface Relation {
  readonly oid: number;
  readonly schema: string;
  readonly name: string;
  readonly identity: ReplicaIdentity;
  readonly columns: readonly RelationColumn[];
}

export interface Begin {
  readonly tag: "begin";
  readonly commitLsn: bigint;
  readonly commitMicros: bigint;
  readonly xid: number;
}

export interface RowMessage {
  readonly tag: "row";
  readonly lsn: bigint;
  readonly oid: number;
  readonly operation: "c" | "u" | "d";
  /** Columns outside the replica identity are null. An update has none unless the identity changed. */
  readonly before: Tuple | null;
  readonly after: Tuple | null;
}

export type Message =
  | Begin
  | RowMessage
  | { readonly tag: "commit"; readonly endLsn: bigint }
  | { readonly tag: "relation"; readonly relation: Relation }
  | { readonly tag: "truncate"; readonly lsn: bigint; readonly oids: readonly number[] }
  /** Every transaction that committed before `lsn` has been sent. */
  | { readonly tag: "keepalive"; readonly lsn: bigint; readonly needsReply: boolean };

class Reader {
  readonly #buffer: Buffer;
  #at = 0;

  constructor(buffer: Buffer) {
    this.#buffer = buffer;
  }

  /** Returns the position before the skipped bytes. */
  skip(length: number): number {
    this.#at += length;
    return this.#at - length;
  }

  byte(): number {
    return this.#buffer.readUInt8(this.skip(1));
  }

  letter(): string {
    return String.fromCharCode(this.byte());
  }

  uint16(): number {
    return this.#buffer.readUInt16BE(this.skip(2));
  }

  uint32(): number {
    return this.#buffer.readUInt32BE(this.skip(4));
  }

  uint64(): bigint {
    return this.#buffer.readBigUInt64BE(this.skip(8));
  }

  text(length: number): string {
    return this.#buffer.toString("utf8", this.skip(length), this.#at);
  }

  name(): string {
    const name = this.text(this.#buffer.indexOf(0, this.#at) - this.#at);
    this.skip(1);
    return name;
  }

  tuple(): Tuple {
    const values: Tuple[number][] = [];
    for (let left = this.uint16(); left > 0; left--) {
      const kind = this.letter();
      values.push(kind === "t" ? this.text(this.uint32()) : kind === "n" ? null : undefined);
    }
    return values;
  }
}

function readRelation(reader: Reader): Relation {
  return {
    oid: reader.uint32(),
    schema: reader.name(),
    name: reader.name(),
    identity: reader.letter() as ReplicaIdentity,
    columns: Array.from({ length: reader.uint16() }, () => ({
      isIdentity: (reader.byte() & 1) === 1,
      name: reader.name(),
      typeOid: reader.uint32(),
      typeModifier: reader.uint32() | 0,
    })),
  };
}

function readRow(reader: Reader, lsn: bigint, operation: RowMessage["operation"]): RowMessage {
  const oid = reader.uint32();
  const before = reader.letter() === "N" ? null : reader.tuple();
  if (operation === "u" && before !== null) reader.skip(1);
  return { tag: "row", lsn, oid, operation, before, after: operation === "d" ? null : reader.tuple() };
}

/** Decodes one CopyData message. Returns null for origins and types, which the connector does not need. */
export function decodeMessage(buffer: Buffer): Message | null {
  const reader = new Reader(buffer);
  const isKeepalive = reader.letter() === "k";
  const lsn = reader.uint64();
  reader.skip(isKeepalive ? 8 : 16);
  if (isKeepalive) return { tag: "keepalive", lsn, needsReply: reader.byte() === 1 };
  const tag = reader.letter();
  switch (tag) {
    case "B":
      return {
        tag: "begin",
        commitLsn: reader.uint64(),
        commitMicros: BigInt.asIntN(64, reader.uint64()) + epochMicros,
        xid: reader.uint32(),
      };
    case "C":
      reader.skip(9);
      return { tag: "commit", endLsn: reader.uint64() };
    case "R":
      return { tag: "relation", relation: readRelation(reader) };
    case "I":
      return readRow(reader, lsn, "c");
    case "U":
      return readRow(reader, lsn, "u");
    case "D":
      return readRow(reader, lsn, "d");
    case "T": {
      const length = reader.uint32();
      reader.skip(1);
      return { tag: "truncate", lsn, oids: Array.from({ length }, () => reader.uint32()) };
    }
    case "O":
    case "Y":
      return null;
    default:
      throw new Error(`unknown pgoutput message ${JSON.stringify(tag)} at ${lsnText(lsn)}`);
  }
}

/**
 * A standby status update. The server never again sends a transaction whose commit record starts before
 * `lsn`. The next commit record can start exactly at `lsn`, so nothing may be added to it.
 */
export function encodeStatus(lsn: bigint, nowMs: number, wantsReply: boolean): Buffer {
  const buffer = Buffer.alloc(34);
  buffer.write("r");
  for (const at of [1, 9, 17]) buffer.writeBigUInt64BE(lsn, at);
  buffer.writeBigInt64BE(BigInt(nowMs) * 1_000n - epochMicros, 25);
  buffer.writeUInt8(wantsReply ? 1 : 0, 33);
  return buffer;
}

export function parseLsn(text: string): bigint {
  const [high = "0", low = "0"] = text.split("/");
  return (BigInt(`0x${high}`) << 32n) + BigInt(`0x${low}`);
}

export function lsnText(lsn: bigint): string {
  return `${(lsn >> 32n).toString(16)}/${(lsn & 0xffff_ffffn).toString(16)}`.toUpperCase();
}
