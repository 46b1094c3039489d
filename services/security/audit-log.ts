// shell: the audit log of a broker: one JSON line per event, in a file or in the node's log.
//
// Clients decide how many events there are, so everything is bounded. The first occurrence of an event is
// written in the same turn; its repeats are counted, and written as one line when the interval ends. Each
// kind has its own budget of distinct events per interval, so failed logins cannot crowd out denials. Changes
// are never dropped. Only routine ones are counted, with a budget for each principal.
//
// The file is opened for each turn's events, so it follows whatever renames, deletes or truncates it. It is
// synced after a change, but no request waits for that: a slow disk must not stop the revocation of an ACL.
import { logAudit, shortened } from "../../base/audit-line.ts";
import type { Timer } from "../../base/ports/clock.ts";
import type { DiskFile } from "../../base/ports/disk.ts";
import type { Env } from "../../base/ports/env.ts";
import type { Log } from "../../base/ports/log.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { ConfigError } from "../config/setting-types.ts";
import type { Audit, AuditEvent } from "./audit-event.ts";

const intervalMs = 10_000;
/** Long, so that consumers that commit every few seconds do not push other events out of the file. */
const routineIntervalMs = 600_000;
const distinctPerKindMax = 2_000;
const openOptions = { create: true, isShared: true };

type Kind = AuditEvent["kind"];
type Entry = (AuditEvent | { readonly kind: "dropped"; readonly of: Kind }) & { readonly count: number };

interface AuditLogOptions {
  readonly env: Pick<Env, "clock" | "disk" | "log">;
  readonly nodeId: number;
  /** Null: the node's log. */
  readonly path: string | null;
  readonly fileBytesMax: number;
}

/** The events of one kind, or the routine changes of one principal, in the current interval. */
interface Tally {
  readonly kind: Kind;
  readonly seen: Map<string, { readonly event: AuditEvent; repeats: number }>;
  dropped: number;
  readonly timer: Timer;
}

/** Records nothing on a node without security settings. Throws ConfigError. */
export function openAudit(
  { nodeId, values, isBroker, listeners }: NodeConfig,
  env: AuditLogOptions["env"],
): Audit & { close(): void } {
  const path = values.get("ottla.audit.log.file");
  const isSecured =
    values.need("authorizer.class.name") || listeners.some(({ protocol }) => protocol !== "PLAINTEXT");
  if (!isBroker || (path === null && !isSecured)) return { add: () => {}, close: () => {} };
  return new AuditLog({ env, nodeId, path, fileBytesMax: values.need("ottla.audit.log.max.bytes") });
}

export class AuditLog implements Audit {
  readonly #options: AuditLogOptions;
  readonly #log: Log;
  readonly #tallies = new Map<string, Tally>();
  #unwritten: Entry[] = [];
  #hasFailed = false;
  #isClosed = false;
  #isSyncing = false;
  /** The file that the next sync is for. */
  #unsynced: DiskFile | null = null;

  /** Throws ConfigError if the file cannot be opened. */
  constructor(options: AuditLogOptions) {
    const { env, path } = options;
    this.#options = options;
    this.#log = env.log.child({ component: "audit" });
    try {
      if (path !== null) env.disk.open(path, openOptions).close();
    } catch (error) {
      throw new ConfigError(
        `ottla.audit.log.file: ${path} cannot be opened (${(error as Error).message}); ` +
          "its folder must exist and be writable",
      );
    }
  }

  add(given: AuditEvent, isRoutine = false): void {
    if (this.#isClosed) return;
    const event = shortened(given);
    if (event.kind === "change" && !isRoutine) {
      this.#write({ ...event, count: 1 });
      return;
    }
    const name = event.kind === "change" ? `change ${event.principal}` : event.kind;
    const tally = this.#tallies.get(name) ?? this.#beginInterval(name, event.kind);
    const key = JSON.stringify(event);
    if (tally.seen.size < distinctPerKindMax || tally.seen.has(key)) this.#count(tally, key, event);
    else if (event.kind !== "change") tally.dropped++;
    else this.#count(tally, "", { ...event, what: "made more routine changes than can be listed" });
  }

  #count({ seen }: Tally, key: string, event: AuditEvent): void {
    const earlier = seen.get(key);
    if (earlier !== undefined) earlier.repeats++;
    else {
      seen.set(key, { event, repeats: 0 });
      this.#write({ ...event, count: 1 });
    }
  }

  /** Writes the repeats that were counted so far. */
  close(): void {
    if (this.#isClosed) return;
    for (const name of this.#tallies.keys()) this.#endInterval(name);
    this.#flush();
    this.#isClosed = true;
  }

  #beginInterval(name: string, kind: Kind): Tally {
    const ms = kind === "change" ? routineIntervalMs : intervalMs;
    const timer = this.#options.env.clock.after(ms, () => this.#endInterval(name));
    const tally: Tally = { kind, seen: new Map(), dropped: 0, timer };
    this.#tallies.set(name, tally);
    return tally;
  }

  #endInterval(name: string): void {
    const { kind, seen, dropped, timer } = this.#tallies.get(name)!;
    timer.cancel();
    this.#tallies.delete(name);
    for (const { event, repeats } of seen.values())
      if (repeats > 0) this.#write({ ...event, count: repeats });
    if (dropped > 0) this.#write({ kind: "dropped", of: kind, count: dropped });
  }

  #write(entry: Entry): void {
    if (this.#options.path === null) logAudit(this.#log, entry);
    else if (this.#unwritten.push(entry) === 1) this.#options.env.clock.endOfTurn(() => this.#flush());
  }

  #flush(): void {
    const { env, nodeId: node, path } = this.#options;
    const entries = this.#unwritten;
    if (path === null || entries.length === 0) return;
    this.#unwritten = [];
    const time = new Date(env.clock.wallMs()).toISOString();
    const lines = entries.map((entry) => `${JSON.stringify({ time, node, ...entry })}\n`);
    try {
      const file = this.#append(path, Buffer.from(lines.join("")));
      if (entries.some(({ kind }) => kind === "change")) this.#sync(file).catch(() => {});
      else file.close();
      if (this.#hasFailed) this.#log.warn({ path }, "the audit log can be written again");
      this.#hasFailed = false;
    } catch (error) {
      if (!this.#hasFailed)
        this.#log.error({ path, error: String(error) }, "cannot write the audit log; its events follow here");
      this.#hasFailed = true;
      for (const entry of entries) logAudit(this.#log, entry);
    }
  }

  /** Closes the file. One sync runs at a time, and one more covers all that was written meanwhile. */
  async #sync(written: DiskFile): Promise<void> {
    this.#unsynced?.close();
    this.#unsynced = written;
    if (this.#isSyncing) return;
    this.#isSyncing = true;
    while (this.#unsynced !== null) {
      const file: DiskFile = this.#unsynced;
      this.#unsynced = null;
      try {
        await file.sync().finally(() => file.close());
      } catch (error) {
        this.#log.warn({ path: this.#options.path, error: String(error) }, "cannot sync the audit log");
      }
    }
    this.#isSyncing = false;
  }

  /** Returns the file, which is still open. */
  #append(path: string, bytes: Uint8Array): DiskFile {
    const { env, fileBytesMax } = this.#options;
    const file = env.disk.open(path, openOptions);
    try {
      const size = file.size();
      if (size === 0 || size + bytes.length <= fileBytesMax) {
        // A failed write may have left half a line.
        file.writeAt(this.#hasFailed && size > 0 ? [Buffer.from("\n"), bytes] : [bytes], size);
        return file;
      }
    } catch (error) {
      file.close();
      throw error;
    }
    file.close();
    env.disk.rename(path, `${path}.1`);
    return this.#append(path, bytes);
  }
}
