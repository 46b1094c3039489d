// core: the error that every disk adapter throws, real or virtual.
import type { DiskErrorCode } from "./ports/disk.ts";

export class DiskError extends Error {
  readonly code: DiskErrorCode;
  readonly path: string;
  readonly doing: string;

  /** `name`: what the system calls the error, if `code` stands for several. */
  constructor(options: { code: DiskErrorCode; name?: string; path: string; doing: string; cause?: unknown }) {
    super(`${options.doing} ${options.path}: ${options.name ?? options.code}`, { cause: options.cause });
    this.name = "DiskError";
    this.code = options.code;
    this.path = options.path;
    this.doing = options.doing;
  }
}

/** The longest file name, in bytes, of most file systems, and of the simulated disk and the one in memory. */
export const nameBytesMax = 255;

/** True if a write found no space: earlier writes are intact. A sync that finds none may have lost them. */
export function isDiskFull(error: unknown): error is DiskError {
  return error instanceof DiskError && error.code === "ENOSPC" && !error.doing.startsWith("sync");
}

/** True if the process (EMFILE) or the machine (ENFILE) has no file descriptor left. The disk is fine. */
export function isOutOfDescriptors(error: unknown): error is Error & { code: "EMFILE" | "ENFILE" } {
  return error instanceof Error && "code" in error && (error.code === "EMFILE" || error.code === "ENFILE");
}
