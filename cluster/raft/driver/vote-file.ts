// shell: the term and the vote of this node on disk.
//
//   0 "OTVF" | 4 version u16 = 1 | 6 CRC-32C u32 of the rest | 10 term i64 | 18 voted id i32 (-1: none)
//   22 voted directory 16 | 38 own id i32 | 42 own directory 16 | 58
//
// A damaged file is refused, because a node that has lost its vote could vote twice. The file names its node,
// so that it is refused in the folder of another one. Source: Raft paper, figure 2 (persistent state).
import { isDiskFull } from "../../../base/disk-error.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Codecs } from "../../../base/ports/codecs.ts";
import type { Disk } from "../../../base/ports/disk.ts";
import { type Uuid, uuidFromBytes, uuidToBytes } from "../../../base/uuid.ts";
import {
  readInt16,
  readInt32,
  readInt64,
  writeInt16,
  writeInt32,
  writeInt64,
} from "../../../proto/batch/header.ts";
import { readWholeFile, replaceFile, retryWhileDiskFull } from "../../log/durability/atomic-file.ts";
import type { HardState } from "../core/events.ts";

const fileName = "vote";
const magic = 0x4f545646;
const version = 1;
const fileBytes = 58;
const checkedFrom = 10;

interface VoteFileOptions {
  readonly disk: Disk;
  readonly codecs: Codecs;
  readonly folder: string;
  readonly nodeId: number;
  readonly directoryId: Uuid;
}

export class VoteFile {
  private readonly options: VoteFileOptions;
  private readonly path: string;

  constructor(options: VoteFileOptions) {
    this.options = options;
    this.path = `${options.folder}/${fileName}`;
  }

  /** Null when there is none. Throws an Error when the file is damaged, or of another node. */
  read(): HardState | null {
    const bytes = readWholeFile(this.options.disk, this.path);
    return bytes === null ? null : this.decode(bytes);
  }

  /**
   * Must be called after `read`, before the node votes: the last process may have crashed between the rename
   * of the file and the sync of its folder.
   */
  syncFolder(): Promise<void> {
    return this.options.disk.syncDirectory(this.options.folder);
  }

  /** On stable storage when this resolves. One call at a time. */
  async write(state: HardState): Promise<void> {
    const { disk, folder } = this.options;
    await replaceFile(disk, folder, fileName, this.encode(state));
  }

  private encode({ term, vote }: HardState): Uint8Array {
    const { codecs, nodeId, directoryId } = this.options;
    const bytes = new Uint8Array(fileBytes);
    writeInt32(bytes, 0, magic);
    writeInt16(bytes, 4, version);
    writeInt64(bytes, 10, term);
    writeInt32(bytes, 18, vote?.id ?? -1);
    const voted = vote === null ? null : uuidToBytes(vote.directoryId);
    if (voted !== null) bytes.set(voted, 22);
    writeInt32(bytes, 38, nodeId);
    const own = uuidToBytes(directoryId);
    if (own !== null) bytes.set(own, 42);
    writeInt32(bytes, 6, codecs.crc32c(bytes.subarray(checkedFrom)) | 0);
    return bytes;
  }

  private decode(bytes: Uint8Array): HardState {
    const { codecs, nodeId, directoryId } = this.options;
    if (bytes.length < 6 || readInt32(bytes, 0) !== magic) throw this.refusal("it is not a vote file");
    const found = readInt16(bytes, 4);
    if (found !== version) {
      throw this.refusal(`its format has version ${found}; this release reads version ${version}`);
    }
    if (bytes.length !== fileBytes) throw this.refusal(`it has ${bytes.length} bytes, not ${fileBytes}`);
    if (readInt32(bytes, 6) >>> 0 !== codecs.crc32c(bytes.subarray(checkedFrom))) {
      throw this.refusal("it is damaged: its checksum is wrong");
    }
    const owner = `${readInt32(bytes, 38)}/${uuidFromBytes(bytes.subarray(42))}`;
    if (owner !== `${nodeId}/${directoryId}`) {
      throw this.refusal(`it belongs to node/directory ${owner}, this is ${nodeId}/${directoryId}`);
    }
    const votedId = readInt32(bytes, 18);
    const vote = votedId < 0 ? null : { id: votedId, directoryId: uuidFromBytes(bytes.subarray(22)) };
    return { term: readInt64(bytes, 10), vote };
  }

  private refusal(why: string): Error {
    return new Error(
      `reading the vote file "${this.path}": ${why}. Without its vote this node could vote twice in a ` +
        "term; remove it from the voters and add it again with an empty folder",
    );
  }
}

interface NumberedState {
  readonly number: number;
  readonly hardState: HardState;
}

/**
 * Writes hard states one at a time. If several wait, only the last one is written: it replaces the others.
 */
export class VoteWriter {
  private readonly file: VoteFile;
  private readonly clock: Clock;
  private readonly onWritten: (number: number) => void;
  private readonly onFailed: (error: unknown) => void;
  private latest: NumberedState | null = null;
  private running: Promise<void> | null = null;
  private isClosed = false;

  constructor(options: {
    file: VoteFile;
    clock: Clock;
    onWritten: (number: number) => void;
    onFailed: (error: unknown) => void;
  }) {
    this.file = options.file;
    this.clock = options.clock;
    this.onWritten = options.onWritten;
    this.onFailed = options.onFailed;
  }

  write(number: number, hardState: HardState): void {
    this.latest = { number, hardState };
    this.running ??= this.run();
  }

  /** Resolves when no write is running. A write that a full disk has refused is abandoned. */
  async idle(): Promise<void> {
    this.isClosed = true;
    await this.running;
  }

  private async run(): Promise<void> {
    try {
      while (this.latest !== null) {
        const written = await retryWhileDiskFull(
          this.clock,
          () => this.writeLatest(),
          () => this.isClosed,
        );
        if (this.latest === written) this.latest = null;
        this.onWritten(written.number);
      }
    } catch (error) {
      if (!isDiskFull(error)) this.onFailed(error);
    } finally {
      this.running = null;
    }
  }

  private async writeLatest(): Promise<NumberedState> {
    const latest = this.latest!;
    await this.file.write(latest.hardState);
    return latest;
  }
}
