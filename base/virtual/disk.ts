// adapter: the simulated disk of one machine. It outlives the crashes of the machine's processes; each life
// gets its own mount. It promises what base/ports/disk.ts says, and no more: unsynced changes can be lost.
import type { Disk } from "../ports/disk.ts";
import { type DiskFaults, MountedDisk } from "./disk-mount.ts";
import { type CutMode, cutModes, type FileContent } from "./file-content.ts";
import type { Life } from "./life.ts";
import { type FileHere, NameTree, normalPath, VirtualFolder } from "./name-tree.ts";
import type { VirtualScheduler } from "./scheduler.ts";
import type { SeededRandom } from "./seeded-random.ts";
import type { WorldStats } from "./stats.ts";

const nothing: readonly FileHere[] = [];

interface DiskDeps {
  name: string;
  scheduler: VirtualScheduler;
  random: SeededRandom;
  stats: WorldStats;
  /** The machine's wall clock. */
  wallMs: () => number;
}

export class VirtualDisk {
  readonly name: string;
  readonly names = new NameTree();
  readonly faults: DiskFaults = {
    syncMs: [0.2, 3],
    slowFactor: 1,
    writeErrorRate: 0,
    readErrorRate: 0,
    syncErrorRate: 0,
    capacityBytes: 2 ** 40,
    holdUpRate: 0,
    holdUpMs: [50, 2_000],
    holdUpsLeft: Number.POSITIVE_INFINITY,
    brokenPaths: new Set(),
    hungPaths: new Set(),
  };
  readonly locks = new Map<string, Life>();
  readonly scheduler: VirtualScheduler;
  readonly random: SeededRandom;
  readonly stats: WorldStats;
  readonly wallMs: () => number;
  usedBytes = 0;

  constructor(deps: DiskDeps) {
    this.name = deps.name;
    this.scheduler = deps.scheduler;
    this.random = deps.random;
    this.stats = deps.stats;
    this.wallMs = deps.wallMs;
  }

  /** The disk as one process sees it, until that process's life is over. */
  mount(life: Life): Disk {
    return new MountedDisk(this, life);
  }

  /** The process died, the machine did not: the page cache stays, except perhaps pages of a failed sync. */
  processCrash(): void {
    for (const { file } of this.names.files()) {
      if (file.hasLostPages && this.random.chance(0.5)) file.evictLostPages();
    }
    this.recount();
  }

  /** The machine lost power. Without a mode, one is drawn for the names and one for each file. */
  powerCut(mode: CutMode | null = null): void {
    const choose = (): CutMode => mode ?? this.random.pick(cutModes);
    const droppedNames = this.names.cutPower(choose(), this.random);
    let droppedBytes = 0;
    for (const { file } of this.names.files()) {
      const result = file.cutPower(choose(), this.random);
      droppedBytes += result.droppedBytes;
      if (result.torn) this.stats.tornWrites++;
    }
    this.stats.powerCuts++;
    if (droppedBytes + droppedNames > 0) this.stats.powerCutsThatDropped++;
    this.stats.droppedBytes += droppedBytes;
    this.stats.droppedNames += droppedNames;
    this.scheduler.trace.add("disk.powercut", this.name, droppedBytes, droppedNames);
    this.recount();
  }

  /** The disk was replaced by an empty one. No process may have it mounted. */
  lose(): void {
    this.names.clear();
    this.stats.lostDisks++;
    this.recount();
  }

  /** The disk mounted at that folder was replaced by an empty one. No process may have it mounted. */
  losePath(path: string): void {
    this.names.drop(path);
    this.stats.lostDisks++;
    this.recount();
  }

  /** Flips one bit of a stored file. Returns the position of its byte; null if there is no such byte. */
  rot(path: string, position: number | null = null): number | null {
    const file = this.file(path);
    if (file === null || file.current.length === 0) return null;
    const at = position ?? this.random.below(file.current.length);
    file.rot(at, this.random.below(8));
    this.stats.rottenBits++;
    this.scheduler.trace.add("disk.rot", normalPath(path), at, 0);
    return at;
  }

  /** For tests and checkers: all files with their bytes in the page cache, in order of path. */
  files(): { path: string; bytes: Uint8Array }[] {
    return this.names.files().map(({ path, file }) => ({ path, bytes: file.current.view().slice() }));
  }

  /** For tests: a file's bytes on stable storage, if the file is there. */
  durableBytes(path: string): Uint8Array | null {
    return this.file(path)?.durableBytes() ?? null;
  }

  /**
   * For checkers: the files directly in a folder, by name, as readers see them; empty when it is not there.
   * The same array as long as it is the same folder and none of its names changes.
   */
  filesIn(path: string): readonly FileHere[] {
    const entry = this.names.find(path);
    return entry instanceof VirtualFolder ? entry.files : nothing;
  }

  /** For checkers: the bytes that the path would have after a power cut now; null: it would not be there. */
  lastingBytes(path: string): Uint8Array | null {
    return this.names.findDurable(path)?.durableView() ?? null;
  }

  /** For tests: changes of all files that no sync has covered. */
  unsyncedChanges(): number {
    return this.names.files().reduce((sum, { file }) => sum + file.unsyncedChanges, 0);
  }

  /** True below a path that was broken on purpose. */
  isBroken(path: string): boolean {
    return isBelowAny(path, this.faults.brokenPaths);
  }

  isHung(path: string): boolean {
    return isBelowAny(path, this.faults.hungPaths);
  }

  private file(path: string): FileContent | null {
    const entry = this.names.find(path);
    return entry !== null && "current" in entry ? entry : null;
  }

  private recount(): void {
    this.usedBytes = this.names.files().reduce((sum, { file }) => sum + file.current.length, 0);
  }
}

function isBelowAny(path: string, folders: ReadonlySet<string>): boolean {
  if (folders.size === 0) return false;
  const normal = normalPath(path);
  for (const folder of folders) {
    const prefix = normalPath(folder);
    if (normal === prefix || normal.startsWith(prefix === "/" ? "/" : `${prefix}/`)) return true;
  }
  return false;
}
