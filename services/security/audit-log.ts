// shell: the audit log of a broker: one JSON line per event, in a file or in the node's log.
//
// Clients decide how many events there are, so everything is bounded. The first occurrence of an event is
// written in the same turn; its repeats are counted, and written as one line when the interval ends. Each
// kind has its own budget of distinct events per interval, so failed logins cannot crowd out denials. Changes
// are always written. The file is not synced: a power cut may lose its last lines.
import type { Timer } from "../../base/ports/clock.ts";
import type { DiskFile } from "../../base/ports/disk.ts";
import type { Env } from "../../base/ports/env.ts";
import type { Log } from "../../base/ports/log.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { ConfigError } from "../config/setting-types.ts";
import type { Audit, AuditEvent } from "./audit-event.ts";

const intervalMs = 10_000;
const distinctPerKindMax = 2_000;
const textLengthMax = 1_000;

type Kind = AuditEvent["kind"];
type Entry = (AuditEvent | { readonly kind: "dropped"; readonly of: Kind }) & { readonly count: number };

interface AuditLogOptions {
  readonly env: Pick<Env, "clock" | "disk" | "log">;
  readonly nodeId: number;
  /** Null: the node's log. */
  readonly path: string | null;
  readonly fileBytesMax: number;
}

/** The events of one kind in the current interval. */
interface Tally {
  readonly seen: Map<string, { readonly event: AuditEvent; repeats: number }>;
  dropped: number;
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
  readonly #tallies = new Map<Kind, Tally>();
  #unwritten: Entry[] = [];
  #file: DiskFile | null = null;
  #timer: Timer | null = null;
  #hasFailed = false;
  #isClosed = false;

  /** Throws ConfigError if the file cannot be opened. */
  constructor(options: AuditLogOptions) {
    const { env, path } = options;
    this.#options = options;
    this.#log = env.log.child({ component: "audit" });
    try {
      if (path !== null) this.#file = env.disk.open(path, { create: true });
    } catch (error) {
      throw new ConfigError(
        `ottla.audit.log.file: ${path} cannot be opened (${(error as Error).message}); ` +
          "its folder must exist and be writable",
      );
    }
  }

  add(given: AuditEvent): void {
    if (this.#isClosed) return;
    const event = shortened(given);
    if (event.kind === "change") {
      this.#write({ ...event, count: 1 });
      return;
    }
    const tally = this.#tallies.get(event.kind) ?? { seen: new Map(), dropped: 0 };
    this.#tallies.set(event.kind, tally);
    this.#timer ??= this.#options.env.clock.after(intervalMs, () => this.#endInterval());
    const key = JSON.stringify(event);
    const earlier = tally.seen.get(key);
    if (earlier !== undefined) earlier.repeats++;
    else if (tally.seen.size >= distinctPerKindMax) tally.dropped++;
    else {
      tally.seen.set(key, { event, repeats: 0 });
      this.#write({ ...event, count: 1 });
    }
  }

  /** Writes the repeats that were counted so far. */
  close(): void {
    if (this.#isClosed) return;
    this.#endInterval();
    this.#flush();
    this.#isClosed = true;
    this.#closeFile();
  }

  #endInterval(): void {
    this.#timer?.cancel();
    this.#timer = null;
    for (const [kind, { seen, dropped }] of this.#tallies) {
      for (const { event, repeats } of seen.values())
        if (repeats > 0) this.#write({ ...event, count: repeats });
      if (dropped > 0) this.#write({ kind: "dropped", of: kind, count: dropped });
    }
    this.#tallies.clear();
  }

  #write(entry: Entry): void {
    if (this.#options.path === null) this.#log.info({ ...entry }, "audit");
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
      // A failed write may have left half a line.
      this.#append(path, Buffer.from((this.#hasFailed ? "\n" : "") + lines.join("")));
      this.#hasFailed = false;
    } catch (error) {
      if (!this.#hasFailed)
        this.#log.error({ path, error: String(error) }, "cannot write the audit log; its events follow here");
      this.#hasFailed = true;
      this.#closeFile();
      for (const entry of entries) this.#log.info({ ...entry }, "audit");
    }
  }

  #append(path: string, bytes: Uint8Array): void {
    const { env, fileBytesMax } = this.#options;
    this.#file ??= env.disk.open(path, { create: true });
    if (this.#file.size() > 0 && this.#file.size() + bytes.length > fileBytesMax) {
      this.#closeFile();
      env.disk.rename(path, `${path}.1`);
      this.#file = env.disk.open(path, { create: true });
    }
    this.#file.writeAt([bytes], this.#file.size());
  }

  #closeFile(): void {
    const file = this.#file;
    this.#file = null;
    try {
      file?.close();
    } catch (error) {
      this.#log.warn({ error: String(error) }, "cannot close the audit log");
    }
  }
}

/** Names and client ids come from clients, and may have 32 KiB each. */
function shortened(event: AuditEvent): AuditEvent {
  let result = event;
  for (const [field, value] of Object.entries(event)) {
    if (typeof value === "string" && value.length > textLengthMax)
      result = { ...result, [field]: `${value.slice(0, textLengthMax)}…` };
  }
  return result;
}
