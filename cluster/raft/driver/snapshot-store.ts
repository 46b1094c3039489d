// shell: snapshots of the metadata: their format, their storage in the key-value store, and their transfer.
// They are stored in the pieces in which they are sent:
//
//   snapshot/END-EPOCH/INDEX -> a piece        current -> "END-EPOCH pieces"
//
// The "current" entry is written after all pieces of a snapshot. The snapshot before it is kept for transfers
// that have begun.
//
// Invariants: the current snapshot is never replaced by one that covers less. That could happen, because both
// the node and its leader store snapshots here, and one that waits for a full disk can be overtaken by a
// newer one, for which the log was already trimmed.
import { isDiskFull } from "../../../base/disk-error.ts";
import { limits } from "../../../base/limits.ts";
import { Mailbox } from "../../../base/mailbox.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Codecs } from "../../../base/ports/codecs.ts";
import type { KeyValueStore } from "../../../base/ports/kv.ts";
import type { Log } from "../../../base/ports/log.ts";
import {
  readInt16,
  readInt32,
  readInt64,
  writeInt16,
  writeInt32,
  writeInt64,
} from "../../../proto/batch/header.ts";
import { ProtocolError } from "../../../proto/errors.ts";
import type { RaftMessage } from "../../../proto/peer/peer-api.ts";
import { retryWhileDiskFull } from "../../log/durability/atomic-file.ts";
import type { RaftEvent, SnapshotMark, Voter } from "../core/events.ts";
import { decodeVoters, encodeVoters } from "../core/voters.ts";

const currentKey = "current";
const keysPerRead = 16;
const pieceBytes = limits.raftSnapshotPieceBytes;

interface Kept {
  readonly name: string;
  readonly end: number;
  readonly pieces: number;
}

export class SnapshotStore {
  private readonly store: KeyValueStore;
  private readonly codecs: Codecs;
  /** At most two snapshots, the newer one first. */
  private kept: Kept[] = [];
  private readonly saves = new Mailbox({ name: "snapshot saves" });

  constructor(store: KeyValueStore, codecs: Codecs) {
    this.store = store;
    this.codecs = codecs;
  }

  /** Null when there is none. Rejects when it is damaged. */
  async load(): Promise<Snapshot | null> {
    const current = await this.store.get(currentKey);
    if (current === null) {
      await this.removeOthers();
      return null;
    }
    const [name, count] = Buffer.from(current).toString().split(" ");
    const pieces = Number(count);
    const parts: Uint8Array[] = [];
    for (let index = 0; index < pieces; index += 1) {
      const part = await this.store.get(keyOf(name!, index));
      if (part === null) throw new Error(`the metadata snapshot ${name} lacks piece ${index} of ${pieces}`);
      parts.push(part);
    }
    const snapshot = decodeSnapshot(Buffer.concat(parts), this.codecs);
    this.kept = [{ name: name!, end: snapshot.end, pieces }];
    await this.removeOthers();
    return snapshot;
  }

  /**
   * When it resolves, this snapshot or one that covers more is on stable storage. Calls run one at a time.
   */
  save(mark: SnapshotMark, bytes: Uint8Array): Promise<void> {
    return this.saves.post(() => this.write(mark, bytes));
  }

  /** Null if the snapshot no longer exists, or has no piece at this position. */
  async piece(mark: SnapshotMark, position: number): Promise<{ payload: Uint8Array; last: boolean } | null> {
    const found = this.kept.find(({ name }) => name === nameOf(mark));
    const index = position / pieceBytes;
    if (found === undefined || !Number.isInteger(index) || index >= found.pieces) return null;
    const payload = await this.store.get(keyOf(found.name, index));
    return payload === null ? null : { payload, last: index === found.pieces - 1 };
  }

  async close(): Promise<void> {
    await this.saves.idle();
    await this.store.close();
  }

  private async write(mark: SnapshotMark, bytes: Uint8Array): Promise<void> {
    const name = nameOf(mark);
    if (this.kept.some((one) => one.name === name)) return;
    const pieces = Math.ceil(bytes.length / pieceBytes);
    await this.writePieces(name, bytes, pieces);
    const [latest, ...others] = this.kept;
    const saved = { name, end: mark.end, pieces };
    const isLatest = latest === undefined || mark.end > latest.end;
    if (isLatest) await this.store.write([{ key: currentKey, value: Buffer.from(`${name} ${pieces}`) }]);
    const before = latest === undefined ? [] : [latest];
    const kept = isLatest ? [saved, ...before, ...others] : [...before, saved, ...others];
    this.kept = kept.slice(0, 2);
    for (const old of kept.slice(2)) await this.remove(keysOf(old));
  }

  private async writePieces(name: string, bytes: Uint8Array, pieces: number): Promise<void> {
    try {
      for (let index = 0; index < pieces; index += 1) {
        const value = bytes.slice(index * pieceBytes, (index + 1) * pieceBytes);
        await this.store.write([{ key: keyOf(name, index), value }]);
      }
    } catch (error) {
      // Otherwise these pieces would take up room until the next start, because the next snapshot has another
      // name.
      if (isDiskFull(error)) await this.remove(keysOf({ name, pieces }));
      throw error;
    }
  }

  /** False if the disk is too full even for deletions. The next start tries again. */
  private async remove(keys: readonly string[]): Promise<boolean> {
    try {
      await this.store.write(keys.map((key) => ({ key, value: null })));
      return true;
    } catch (error) {
      if (isDiskFull(error)) return false;
      throw error;
    }
  }

  /** At the start: removes older and incomplete snapshots. */
  private async removeOthers(): Promise<void> {
    const keep = this.kept.map(({ name }) => `snapshot/${name}/`);
    let from = "snapshot/";
    for (;;) {
      // Only a few at a time, because the range query also returns the values.
      const found = await this.store.range({ from, to: "snapshot0", limit: keysPerRead });
      const old = found.filter(({ key }) => !keep.some((prefix) => key.startsWith(prefix)));
      if (old.length > 0 && !(await this.remove(old.map(({ key }) => key)))) return;
      const last = found.at(-1);
      if (last === undefined || found.length < keysPerRead) return;
      from = `${last.key}\u0000`;
    }
  }
}

function nameOf({ end, epoch }: SnapshotMark): string {
  return `${String(end).padStart(16, "0")}-${epoch}`;
}

function keysOf({ name, pieces }: Pick<Kept, "name" | "pieces">): string[] {
  return Array.from({ length: pieces }, (_, index) => keyOf(name, index));
}

function keyOf(name: string, index: number): string {
  return `snapshot/${name}/${String(index).padStart(6, "0")}`;
}

// ---- The format ----
//
//   0 "OTSN" | 4 version u16 = 1 | 6 CRC-32C u32 of the rest | 10 end i64 | 18 epoch i32
//   22 bytes of voters i32 (-1: no voters record) | 26 voters (a VotersRecord) | state

const magic = 0x4f54534e;
const version = 1;
const headerBytes = 26;
const checkedFrom = 10;

export interface Snapshot {
  readonly end: number;
  readonly epoch: number;
  readonly voters: readonly Voter[] | null;
  readonly state: Uint8Array;
}

export function encodeSnapshot(snapshot: Snapshot, codecs: Codecs): Uint8Array {
  const { end, epoch, voters, state } = snapshot;
  const voterBytes = voters === null ? new Uint8Array(0) : encodeVoters(voters);
  const bytes = Buffer.allocUnsafe(headerBytes + voterBytes.length + state.length);
  writeInt32(bytes, 0, magic);
  writeInt16(bytes, 4, version);
  writeInt64(bytes, 10, end);
  writeInt32(bytes, 18, epoch);
  writeInt32(bytes, 22, voters === null ? -1 : voterBytes.length);
  bytes.set(voterBytes, headerBytes);
  bytes.set(state, headerBytes + voterBytes.length);
  writeInt32(bytes, 6, codecs.crc32c(bytes.subarray(checkedFrom)) | 0);
  return bytes;
}

/** Throws ProtocolError when the bytes are damaged or have a newer format. The state is a view of them. */
export function decodeSnapshot(bytes: Uint8Array, codecs: Codecs): Snapshot {
  if (bytes.length < headerBytes || readInt32(bytes, 0) !== magic) {
    throw new ProtocolError("these bytes are not a snapshot");
  }
  const found = readInt16(bytes, 4);
  if (found !== version) {
    throw new ProtocolError(`the snapshot's format has version ${found}; this release reads ${version}`);
  }
  if (readInt32(bytes, 6) >>> 0 !== codecs.crc32c(bytes.subarray(checkedFrom))) {
    throw new ProtocolError("the snapshot's checksum does not match: it is damaged");
  }
  const voterBytes = readInt32(bytes, 22);
  const stateAt = headerBytes + Math.max(0, voterBytes);
  if (voterBytes < -1 || stateAt > bytes.length)
    throw new ProtocolError("the snapshot's lengths are inconsistent");
  return {
    end: readInt64(bytes, 10),
    epoch: readInt32(bytes, 18),
    voters: voterBytes < 0 ? null : decodeVoters(bytes.subarray(headerBytes, stateAt)),
    state: bytes.subarray(stateAt),
  };
}

interface SnapshotExchangeOptions {
  readonly store: SnapshotStore;
  readonly codecs: Codecs;
  readonly log: Log;
  readonly clock: Clock;
  post(event: RaftEvent): void;
  send(message: RaftMessage): void;
  /** The store cannot be read or written. */
  onFailed(error: unknown): void;
}

/** Saves snapshots of this node, and sends and receives them in pieces. */
export class SnapshotExchange {
  private readonly options: SnapshotExchangeOptions;
  private pieces: Uint8Array[] = [];
  private bytes = 0;
  private received: Snapshot | null = null;
  private isSaving = false;
  private isClosed = false;

  constructor(options: SnapshotExchangeOptions) {
    this.options = options;
  }

  /** False if the disk is full, or another snapshot is being saved. */
  async save(snapshot: Snapshot): Promise<boolean> {
    if (this.isSaving) return false;
    this.isSaving = true;
    try {
      await this.options.store.save(snapshot, encodeSnapshot(snapshot, this.options.codecs));
      return true;
    } catch (error) {
      if (isDiskFull(error)) this.options.log.warn({}, "no room on the disk for a metadata snapshot");
      else this.options.onFailed(error);
      return false;
    } finally {
      this.isSaving = false;
    }
  }

  /** Sets the piece in the message, and sends it. */
  sendPiece(message: RaftMessage): void {
    const { store, send, post, onFailed } = this.options;
    const mark = { end: message.snapshotEnd, epoch: message.snapshotEpoch };
    store.piece(mark, message.piecePosition).then((piece) => {
      if (piece === null) post({ kind: "snapshotUnavailable", to: message.toId });
      else send({ ...message, payload: piece.payload, lastPiece: piece.last });
    }, onFailed);
  }

  storePiece(piece: SnapshotMark & { position: number; payload: Uint8Array; last: boolean }): void {
    const { end, epoch, position, payload, last } = piece;
    if (position === 0) this.forget();
    // Copied, because the message's buffer is reused.
    this.pieces.push(payload.slice());
    this.bytes += payload.length;
    if (this.bytes > limits.raftSnapshotBytesMax) {
      this.refuse({ end, epoch }, `it has more than ${limits.raftSnapshotBytesMax} bytes`);
    } else if (last) {
      this.finish({ end, epoch });
    }
  }

  /** The state in the snapshot that was received last. */
  takeReceived(mark: SnapshotMark): Uint8Array {
    const { received } = this;
    this.received = null;
    if (received?.end === mark.end && received.epoch === mark.epoch) return received.state;
    throw new Error(`the snapshot (${mark.end}, epoch ${mark.epoch}) should have been received`);
  }

  close(): Promise<void> {
    this.isClosed = true;
    return this.options.store.close();
  }

  private finish(mark: SnapshotMark): void {
    const { codecs, store, post, onFailed, clock } = this.options;
    const bytes = Buffer.concat(this.pieces);
    this.forget();
    let snapshot: Snapshot;
    try {
      snapshot = decodeSnapshot(bytes, codecs);
    } catch (error) {
      this.refuse(mark, String(error));
      return;
    }
    const { end, epoch, voters } = snapshot;
    if (end !== mark.end || epoch !== mark.epoch) {
      this.refuse(mark, `it covers (${end}, epoch ${epoch})`);
      return;
    }
    const save = (): Promise<void> => store.save(mark, bytes);
    // While the disk is full the leader gets no reply, and repeats the last piece.
    retryWhileDiskFull(clock, save, () => this.isClosed).then(() => {
      this.received = snapshot;
      post({ kind: "snapshotReceived", end, epoch, voters });
      // By now the snapshot has been consumed, or is no longer needed because the log has caught up.
      clock.endOfTurn(() => {
        if (this.received === snapshot) this.received = null;
      });
    }, onFailed);
  }

  private refuse(mark: SnapshotMark, why: string): void {
    this.forget();
    this.options.log.warn({ ...mark }, `discarding a received metadata snapshot: ${why}`);
    this.options.post({ kind: "snapshotDamaged", ...mark });
  }

  private forget(): void {
    this.pieces = [];
    this.bytes = 0;
    this.received = null;
  }
}
