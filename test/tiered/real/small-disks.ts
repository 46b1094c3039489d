// test: small ext4 file systems on loop devices. A tmpfs would count against its writer's memory limit.
import { execFileSync } from "node:child_process";
import { mkdirSync, rmSync, statfsSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "../../process/running-cluster.ts";

export class SmallDisks implements Disposable {
  readonly #images = temporaryFolder("ottla-disks-");
  readonly #mounted = new Set<string>();
  readonly #bytes: number;
  #count = 0;

  constructor(bytes: number) {
    this.#bytes = bytes;
  }

  /** Why no disk can be mounted here; null if one can. */
  static missing(): string | null {
    try {
      using folder = temporaryFolder("ottla-mount-");
      using disks = new SmallDisks(2 ** 24);
      disks.mountNew(folder.path);
      return null;
    } catch (error) {
      return `mkfs.ext4, and the right to mount a loop device (${error})`;
    }
  }

  /** Mounts an empty disk, in place of the one that is there. */
  mountNew(path: string): void {
    if (this.#mounted.delete(path)) execFileSync("umount", [path]);
    const image = join(this.#images.path, `${this.#count++}.img`);
    writeFileSync(image, "");
    truncateSync(image, this.#bytes);
    mkdirSync(path, { recursive: true });
    execFileSync("mkfs.ext4", ["-q", "-m", "0", image], { stdio: "pipe" });
    execFileSync("mount", ["-o", "loop", image, path], { stdio: "pipe" });
    this.#mounted.add(path);
    // Its space is freed when it is unmounted.
    rmSync(image);
  }

  /** Of the fullest disk. */
  usedBytes(): number {
    const used = [...this.#mounted].map((path) => statfsSync(path));
    return Math.max(...used.map(({ blocks, bfree, bsize }) => (blocks - bfree) * bsize));
  }

  [Symbol.dispose](): void {
    for (const path of this.#mounted) execFileSync("umount", ["--lazy", path]);
    this.#images[Symbol.dispose]();
  }
}
