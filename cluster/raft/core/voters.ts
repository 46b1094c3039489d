// core: who votes. The voter set is that of the latest voters record in the log, committed or not; else that
// of the snapshot; else the configured one. A record that is truncated from the log takes its set with it.
//
// A voter is identified by id and directory id. If a voter is configured without directory id, the first
// leader that knows the directories of all voters writes a voters record, after it has committed an entry of
// its own term. Until a node has that record, it accepts any directory for a voter's id, and a voter whose
// disk was wiped could vote twice. Configured directory ids avoid that. Changes of the set: voter-changes.ts.
// Source: Raft dissertation 4.1 (a set is in use as soon as it is in the log); KIP-853.
import { assert } from "../../../base/assert.ts";
import type { Codecs } from "../../../base/ports/codecs.ts";
import type { Uuid } from "../../../base/uuid.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { controlType } from "../../../proto/batch/control.ts";
import { batch, readInt16, writeInt16 } from "../../../proto/batch/header.ts";
import { readRecords } from "../../../proto/batch/read.ts";
import { ProtocolError } from "../../../proto/errors.ts";
import { decodeMessage, encodeMessage } from "../../../proto/kafka/codec.ts";
import { recordSchemas } from "../../../proto/kafka/record-schemas.ts";
import type { Voter } from "./events.ts";

export class VoterSet {
  readonly voters: readonly Voter[];

  constructor(voters: readonly Voter[]) {
    const ids = new Set(voters.map((voter) => voter.id));
    assert(ids.size === voters.length, `voters ${voters.map((voter) => voter.id)} should have distinct ids`);
    this.voters = [...voters].sort((a, b) => a.id - b.id);
  }

  get ids(): number[] {
    return this.voters.map((voter) => voter.id);
  }

  get majority(): number {
    return Math.floor(this.voters.length / 2) + 1;
  }

  get(id: number): Voter | null {
    return this.voters.find((voter) => voter.id === id) ?? null;
  }

  /** The id must be new. */
  with(voter: Voter): VoterSet {
    return new VoterSet([...this.voters, voter]);
  }

  without(id: number): VoterSet {
    return new VoterSet(this.voters.filter((voter) => voter.id !== id));
  }

  has(id: number, directoryId: Uuid): boolean {
    const voter = this.get(id);
    return voter !== null && (voter.directoryId === null || voter.directoryId === directoryId);
  }
}

interface RecordedVoters {
  /** The offset of the voters record. */
  readonly offset: number;
  readonly set: VoterSet;
}

export class VoterHistory {
  private base: VoterSet;
  private baseIsRecorded: boolean;
  private records: RecordedVoters[] = [];

  /** `isRecorded`: the set comes from a voters record in a snapshot, not from the configuration. */
  constructor(base: VoterSet, isRecorded: boolean) {
    this.base = base;
    this.baseIsRecorded = isRecorded;
  }

  get latest(): VoterSet {
    return this.records.at(-1)?.set ?? this.base;
  }

  /** True if no voter change is uncommitted. */
  isCommitted(commitEnd: number): boolean {
    return (this.records.at(-1)?.offset ?? -1) < commitEnd;
  }

  /** The latest committed set. */
  committed(commitEnd: number): VoterSet {
    return this.records.findLast((one) => one.offset < commitEnd)?.set ?? this.base;
  }

  /**
   * Offset of the latest committed voters record with this voter that is not in a snapshot; -1 if there is
   * none.
   */
  lastOffsetWith(id: number, directoryId: Uuid, commitEnd: number): number {
    const record = this.records.findLast(({ offset, set }) => offset < commitEnd && set.has(id, directoryId));
    return record?.offset ?? -1;
  }

  /** True if there is a voters record, which overrides the configuration. */
  get isRecorded(): boolean {
    return this.baseIsRecorded || this.records.length > 0;
  }

  /** True if the set is known to be the one that the log began with. */
  get isOriginal(): boolean {
    return !this.baseIsRecorded && this.records.length <= 1;
  }

  /** The set in the last voters record below `end`, for a snapshot; null if there is none. */
  recordedAt(end: number): VoterSet | null {
    const record = this.records.findLast((one) => one.offset < end);
    return record?.set ?? (this.baseIsRecorded ? this.base : null);
  }

  add(offset: number, set: VoterSet): void {
    const last = this.records.at(-1);
    assert(last === undefined || last.offset < offset, `a Voters record at ${offset} after ${last?.offset}`);
    this.records.push({ offset, set });
  }

  /** The log was truncated to `end`. */
  truncate(end: number): void {
    while (this.records.length > 0 && this.records.at(-1)!.offset >= end) this.records.pop();
  }

  /** A snapshot covers everything below `end`, which can never be truncated. */
  fold(end: number): void {
    while (this.records.length > 0 && this.records[0]!.offset < end) {
      this.base = this.records.shift()!.set;
      this.baseIsRecorded = true;
    }
  }

  /**
   * Called when a snapshot has replaced the log and the state. If `voters` is null, it has no voters record
   * and the old base stays.
   */
  replace(voters: readonly Voter[] | null): void {
    this.records = [];
    if (voters === null) return;
    this.base = new VoterSet(voters);
    this.baseIsRecorded = true;
  }
}

const endpointName = "PEER";

/** All voters need a directory id. */
export function encodeVoters(voters: readonly Voter[]): Uint8Array {
  return encodeMessage(recordSchemas.VotersRecord, 0, {
    version: 0,
    voters: voters.map(({ id, directoryId, host, port }) => ({
      voterId: id,
      voterDirectoryId: directoryId!,
      endpoints: [{ name: endpointName, host, port }],
      kRaftVersionFeature: { minSupportedVersion: 0, maxSupportedVersion: 1 },
    })),
  });
}

/** Throws ProtocolError. */
export function decodeVoters(bytes: Uint8Array): Voter[] {
  return decodeMessage(recordSchemas.VotersRecord, 0, bytes).voters.map((voter) => {
    const endpoint = voter.endpoints.find(({ name }) => name === endpointName) ?? voter.endpoints[0];
    if (endpoint === undefined) throw new ProtocolError(`voter ${voter.voterId} has no endpoint`);
    const { host, port } = endpoint;
    return { id: voter.voterId, directoryId: voter.voterDirectoryId, host, port };
  });
}

/** The leader sets offset and epoch. */
export function buildVotersBatch(options: {
  voters: readonly Voter[];
  codecs: Codecs;
  timestamp: number;
}): Uint8Array {
  const { voters, codecs, timestamp } = options;
  const key = new Uint8Array(4);
  writeInt16(key, 2, controlType.kraftVoters);
  return buildBatch({ codecs, isControl: true, records: [{ key, value: encodeVoters(voters), timestamp }] });
}

/** The voters in the batch at `at`; null when it has no voters record. */
export function votersInBatch(bytes: Uint8Array, at: number, codecs: Codecs): Voter[] | null {
  if (!batch.isControl(bytes, at)) return null;
  for (const { key, value } of readRecords(bytes, at, codecs)) {
    if (key === null || value === null || key.length < 4) continue;
    if (readInt16(key, 2) === controlType.kraftVoters) return decodeVoters(value);
  }
  return null;
}
