// core: decides where a task starts in a partition, from the group's offset and the position of the state.
//
//     the group's offset is            the task starts at
//     committed by Streams             that offset, or the position if that is later
//     gone                             the position
//     moved, in a repartition topic    the position
//     moved forward, in a source       that offset, with the stream times of the position
//     moved back, in a source          that offset, unless a store would get records twice
import type { TopicPartition } from "../../../client/core.ts";
import { StreamsError } from "../../errors.ts";
import { type Position, shortId } from "../../plan/positions.ts";
import { committedOffsetOf, isOwnOffset, type OffsetWithMetadata } from "../commit/commit-metadata.ts";

export interface InputFacts extends TopicPartition {
  readonly application: string;
  readonly isInternal: boolean;
  readonly committed: OffsetWithMetadata | null;
  readonly position: Position | null;
  /** The position is of an earlier topic with this name. */
  readonly isRecreated: boolean;
  /** The state may have advanced without the position, because an earlier release has run since. */
  readonly isOutdated: boolean;
  readonly logStart: number;
  readonly logEnd: number;
  /** The stores that must not get a record twice. A store that has no changelog yet has no id. */
  readonly stores: readonly { readonly name: string; readonly changelogId: string | undefined }[];
}

export interface InputStart extends OffsetWithMetadata {
  readonly warnings: readonly string[];
  /** The new stores that are filled from records that were processed before. */
  readonly backfilled?: readonly string[];
}

type StatePosition = OffsetWithMetadata & Partial<Pick<Position, "state">>;

/** Null if nothing says where to start. Throws StreamsError STATE_UNUSABLE. */
export function decideStart(facts: InputFacts): InputStart | null {
  const start = compare(facts);
  const { topic, partition, logStart } = facts;
  if (start === null || start.offset >= logStart) return start;
  const text = `the offsets ${start.offset} to ${logStart - 1} of ${topic}-${partition} were deleted`;
  const effect = `so the results lack their records; continuing at offset ${logStart}`;
  const warnings = [...start.warnings, `${text} before they were processed, ${effect}`];
  return { ...start, offset: logStart, warnings };
}

/**
 * For a topic that was restored from a backup of the one that the position is of. `copiedEnd` is where the
 * backup ended; null while it is being copied.
 */
export function startInRestored(facts: InputFacts, copiedEnd: number | null): InputStart | null {
  const { topic, partition, committed, logEnd } = facts;
  const { offset } = facts.position!;
  if (copiedEnd === null && offset > logEnd)
    throw new StreamsError("WRONG_TOPIC", `${topic} is being restored; start again once it is promoted`);
  const end = Math.min(offset, copiedEnd ?? offset);
  // The mirror has lowered such an offset, which would look as if someone had moved it.
  const isLowered = (committedOffsetOf(committed?.metadata ?? "") ?? -1) > end && committed!.offset <= end;
  const position = { ...facts.position!, offset: end };
  const start = decideStart({
    ...facts,
    position,
    isRecreated: false,
    committed: isLowered ? null : committed,
  });
  if (start === null || end === offset) return start;
  const text = `${topic}-${partition} was restored without the offsets ${end} to ${offset - 1}`;
  return { ...start, warnings: [...start.warnings, `${text}, whose records the state still reflects`] };
}

function compare(facts: InputFacts): InputStart | null {
  const { committed, position, isRecreated, logStart } = facts;
  const name = `${facts.topic}-${facts.partition}`;
  if (committed === null) {
    if (position === null) return null;
    if (isRecreated) {
      const text = `${facts.topic} was deleted and created again; reading ${name} from its beginning`;
      return startAt({ ...position, offset: logStart }, `${text}, and keeping the state`);
    }
    const text = `the group has no offset for ${name}; continuing at offset ${position.offset}`;
    return startAt(position, `${text}, up to which the state reflects it`);
  }
  const state = statePositionOf(facts, committed);
  if (state === null) return startAt(committed);
  if (!isOwnOffset(committed)) return afterMove(facts, committed, state);
  const mayRepeat = !facts.isInternal && affectedStores(facts, state).length === 0;
  if (committed.offset >= state.offset || mayRepeat) return startAt(committed);
  const text = `the group's offset ${committed.offset} for ${name} is from an earlier commit than the state`;
  return startAt(state, `${text}; continuing at offset ${state.offset}`);
}

/** Metadata that was moved along with the offset shows where it came from. */
function statePositionOf(
  { position, isRecreated }: InputFacts,
  committed: OffsetWithMetadata,
): StatePosition | null {
  const stored = isRecreated ? null : position;
  const offset = committedOffsetOf(committed.metadata);
  return offset !== null && offset > (stored?.offset ?? -1) ? { ...committed, offset } : stored;
}

/** Stores that were added since the position was written have not seen its records. */
function affectedStores({ stores }: InputFacts, { state }: StatePosition): string[] {
  return stores
    .filter(({ changelogId }) => changelogId !== undefined && state?.includes(shortId(changelogId)) !== false)
    .map(({ name }) => name);
}

function afterMove(facts: InputFacts, { offset }: OffsetWithMetadata, state: StatePosition): InputStart {
  const { application, topic, partition, isInternal, isOutdated, logEnd } = facts;
  const affected = affectedStores(facts, state);
  // New stores that are filled from old records start without stream times, or those records would be late.
  const metadata = facts.stores.length > 0 && affected.length === 0 ? "" : state.metadata;
  const moved = `the offset of ${topic}-${partition} was moved from ${state.offset} to ${offset}`;
  if (offset === state.offset || (isOutdated && offset > state.offset)) return startAt({ offset, metadata });
  if (isInternal) {
    const text = `${moved}; that is ignored, because it would lose or repeat repartitioned records`;
    return startAt({ offset: state.offset, metadata }, text);
  }
  const seek = `ottla group seek ${application} ${topic}:${partition} ${state.offset} --execute`;
  const undo = `undo that with: ${seek}`;
  if (offset > logEnd && affected.length > 0)
    throw new StreamsError("STATE_UNUSABLE", `${moved}, but the partition ends at ${logEnd}; ${undo}`);
  if (offset > state.offset)
    return startAt({ offset, metadata }, `${moved}; skipping the offsets ${state.offset} to ${offset - 1}`);
  // If the log was truncated, the records from there on are new.
  if (affected.length === 0 || state.offset > logEnd) {
    const backfilled = affected.length === 0 ? facts.stores.map(({ name }) => name) : [];
    return { ...startAt({ offset, metadata }, `${moved}; processing those records again`), backfilled };
  }
  const text = `${moved}, but the store ${affected[0]} already reflects the records in between; ${undo}`;
  const reset = `ottla streams reset ${application} --from-time TIME --execute`;
  throw new StreamsError("STATE_UNUSABLE", `${text}; to reprocess them, discard the state with: ${reset}`);
}

function startAt({ offset, metadata }: OffsetWithMetadata, ...warnings: string[]): InputStart {
  return { offset, metadata, warnings };
}
