// test: the state folder of one simulated machine. It keeps a journal of all writes, so a process can start
// with any earlier state of the folder. Writes take time, so that a crash can fall between them.
import type { Clock } from "../../../../base/ports/clock.ts";
import type { SeededRandom } from "../../../../base/virtual/seeded-random.ts";
import { sleep } from "../../../../base/with-timeout.ts";
import type { StateDisk, StateDisks } from "../../../../streams/state/state-disk.ts";
import { memoryDisks } from "../../../support/memory-state-disks.ts";

type Write = (disk: StateDisk) => Promise<void>;

export class JournaledFolder {
  /** True while a write is in flight. */
  isWriting = false;
  readonly #random: SeededRandom;
  readonly #journal: Write[] = [];

  constructor(random: SeededRandom) {
    this.#random = random;
  }

  get writes(): number {
    return this.#journal.length;
  }

  /** Forgets all but the first `writes` writes. */
  rollBackTo(writes: number): void {
    this.#journal.length = Math.max(0, writes);
  }

  /** The folder as one process sees it. `clock` is that of the process, so its writes end with it. */
  mount(clock: Clock): StateDisks {
    this.isWriting = false;
    return { open: () => this.#open(clock) };
  }

  /** A copy of what has been written so far. */
  async contents(): Promise<StateDisk> {
    const disk = await memoryDisks().open("copy");
    for (const write of this.#journal) await write(disk);
    return disk;
  }

  async #open(clock: Clock): Promise<StateDisk> {
    const disk = await this.contents();
    let previous = Promise.resolve();
    const enqueue = (write: Write): Promise<void> => {
      previous = previous.then(async () => {
        this.isWriting = true;
        await sleep(clock, this.#random.between(0, 3));
        this.isWriting = false;
        this.#journal.push(write);
        await write(disk);
      });
      return previous;
    };
    return {
      get: (key) => disk.get(key),
      entries: (...range) => disk.entries(...range),
      write: (changes) => enqueue((to) => to.write(changes)),
      deleteRange: (from, end) => enqueue((to) => to.deleteRange(from, end)),
      close: () => previous.then(() => disk.close()),
    };
  }
}
