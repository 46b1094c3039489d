// Reads and changes the connectors of the worker. Nothing leaves this file unmasked.
import { createHmac, randomBytes } from "node:crypto";
import { readersRedactor } from "../../../../connect/config/masking.ts";
import type { Redact } from "../../../../connect/config/secrets.ts";
import { jsonText } from "../../../../connect/data/json-text.ts";
import { remediesOf } from "../../../../connect/flags.ts";
import type { Config } from "../../../../connect/options.ts";
import type { Control } from "../../commands/connect.ts";
import type { BuiltIns } from "../options.ts";
import { ProblemError, problemOf } from "../problem.ts";
import { type Change, type Finding, refusalsOf, type Setting, settingsOf, withChanges } from "./masking.ts";
import { Plugins } from "./plugins.ts";
import { fieldsOf, itemsOf, numberOf, pathOf, textOf, textsOf, type Worker } from "./worker.ts";

/** The connector's own instance, or one of its tasks. */
export interface Work {
  /** Null until the worker reports one. */
  readonly state: string | null;
  readonly worker: string | null;
  readonly trace: string | null;
  readonly warnings: readonly string[];
}

/** The figures are known only for tasks on the Ottla worker that the console calls. */
export interface TaskRow extends Work {
  readonly id: number;
  readonly records: number | null;
  readonly lag: number | null;
  readonly skipped: number | null;
  /** Why a running task makes no progress. */
  readonly trouble: string | null;
  /** Known for the tasks of every Ottla worker. */
  readonly lastProgressMs: number | null;
}

/** A problem with the data that the connector has continued past. */
export interface FlagRow {
  readonly id: string;
  readonly problem: string;
  /** The command that repairs it, or empty if there is none. */
  readonly repair: string;
  readonly dismiss: string;
  readonly sinceMs: number | null;
}

export interface ConnectorRow extends Work {
  readonly name: string;
  readonly type: string | null;
  readonly className: string;
  /** The name of a built-in connector in the manual; otherwise the class. */
  readonly plugin: string;
  readonly tasks: readonly TaskRow[];
  readonly flags: readonly FlagRow[];
}

export interface ConnectorView extends ConnectorRow {
  /** Its Connect cluster, in words. */
  readonly cluster: string;
  readonly settings: readonly Setting[];
  /** Changes with the configuration. */
  readonly revision: string;
  /** Null if the worker does not track them. */
  readonly topics: readonly string[] | null;
}

export interface LogLine {
  readonly id: number;
  readonly time: string;
  readonly level: string;
  readonly task: number | null;
  readonly message: string;
}

export interface Draft {
  readonly name: string;
  readonly isNew: boolean;
  readonly changes: readonly Change[];
  /** The revision to which the changes were made. */
  readonly revision?: string | undefined;
}

export interface Verdict {
  readonly findings: readonly Finding[];
  /** The whole configuration, if nothing in it is masked. */
  readonly open: readonly Setting[] | null;
}

export const controls = {
  pause: ["PUT", "/pause"],
  resume: ["PUT", "/resume"],
  stop: ["PUT", "/stop"],
  restart: ["POST", "/restart?includeTasks=true"],
  delete: ["DELETE", ""],
} as const;

const traceMax = 20_000;
const summaryMax = 300;
const linesMax = 500;
const offsetsMax = 2_000;

function configOf(value: unknown): Config {
  const entries = Object.entries(fieldsOf(value)).filter(([, item]) => item !== null);
  return Object.fromEntries(entries.map(([name, item]) => [name, textOf(item) ?? jsonText(item)]));
}

/** For a part that a worker may lack, refuse, or not have yet. */
function absent(error: unknown): null {
  if (problemOf(error).kind === "unavailable") throw error;
  return null;
}

type Reports = ReadonlyMap<string, Readonly<Record<string, unknown>>>;

interface WorkerFacts {
  readonly reports: Reports;
  readonly nameOf: (config: Config) => string;
}

function rowOf(
  name: string,
  config: Config,
  status: unknown,
  facts: WorkerFacts,
  shown: Redact,
): ConnectorRow {
  const { reports, nameOf } = facts;
  const safe = (value: unknown): string | null => (typeof value === "string" ? shown(value) : null);
  const workOf = ({ state, worker_id, trace, warnings }: Readonly<Record<string, unknown>>): Work => ({
    state: textOf(state),
    worker: textOf(worker_id),
    trace: safe(trace),
    warnings: textsOf(warnings).map(shown),
  });
  const { type, connector, tasks, flags } = fieldsOf(status);
  return {
    name,
    type: textOf(type),
    className: config["connector.class"] ?? "",
    plugin: nameOf(config),
    ...workOf(fieldsOf(connector)),
    flags: itemsOf(flags)
      .map(fieldsOf)
      .map(({ id, problem, repair, dismiss, since }) => ({
        id: safe(id) ?? "",
        problem: safe(problem) ?? "",
        ...remediesOf(name, {
          id: safe(id) ?? "",
          repair: safe(repair) ?? "",
          ...(dismiss !== undefined && { dismiss: safe(dismiss) ?? "" }),
        }),
        sinceMs: Date.parse(textOf(since) ?? "") || null,
      })),
    tasks: itemsOf(tasks)
      .map(fieldsOf)
      .map((task, at) => {
        const id = numberOf(task.id) ?? at;
        const { recordsWritten, lag, skipped, trouble } = reports.get(`${name}-${id}`) ?? {};
        const figures = { records: numberOf(recordsWritten), lag: numberOf(lag), skipped: numberOf(skipped) };
        const lastProgressMs = Date.parse(textOf(task.last_progress) ?? "") || null;
        return { id, ...workOf(task), ...figures, trouble: safe(trouble), lastProgressMs };
      }),
  };
}

export class Connectors {
  readonly plugins: Plugins;
  readonly cluster: string;
  readonly #worker: Worker;
  /** Without it, a revision would let a visitor test guesses of a secret. */
  readonly #revisionKey = randomBytes(32);

  constructor(worker: Worker, builtIns: BuiltIns, cluster: string) {
    this.cluster = cluster;
    this.#worker = worker;
    this.plugins = new Plugins(worker, builtIns);
  }

  /** Kafka Connect has no such reports. */
  async #reports(): Promise<Reports> {
    const all = itemsOf(await this.#worker.request("/ottla/tasks").catch(() => null)).map(fieldsOf);
    return new Map(all.map((report) => [`${textOf(report.connector)}-${numberOf(report.task)}`, report]));
  }

  async #facts(): Promise<WorkerFacts> {
    const [reports, nameOf] = await Promise.all([this.#reports(), this.plugins.naming()]);
    return { reports, nameOf };
  }

  async #stored(name: string) {
    const path = pathOf("connectors", name);
    const { body, etag } = await this.#worker.exchange(`${path}/config`);
    const given = fieldsOf(body);
    const revision = createHmac("sha256", this.#revisionKey)
      .update(jsonText([etag, given]))
      .digest("hex");
    const config = configOf(given);
    // In Kafka Connect, null overrides an option's default.
    const nulls = Object.entries(given).filter(([, value]) => value === null);
    const types = await this.plugins.typesOf(config);
    return { path, config, etag, revision, nulls, types, redact: readersRedactor(types, config) };
  }

  /** Of each error, only the first line. */
  async list(): Promise<ConnectorRow[]> {
    const [all, facts] = await Promise.all([
      this.#worker.request("/connectors?expand=status&expand=info"),
      this.#facts(),
    ]);
    const rows = Object.entries(fieldsOf(all)).map(async ([name, parts]) => {
      const { info, status } = fieldsOf(parts);
      const config = configOf(fieldsOf(info).config);
      // Most connectors have no error, and need no redactor.
      let hasText = false;
      const row = rowOf(name, config, status, facts, () => {
        hasText = true;
        return "";
      });
      if (!hasText || info === undefined) return row;
      const redact = readersRedactor(await this.plugins.typesOf(config), config);
      return rowOf(name, config, status, facts, (text) =>
        redact(text).split("\n", 1)[0]!.slice(0, summaryMax),
      );
    });
    return await Promise.all(rows);
  }

  async describe(name: string): Promise<ConnectorView> {
    const { path, config, revision, types, redact } = await this.#stored(name);
    const [status, tracked, facts] = await Promise.all([
      this.#worker.request(`${path}/status`, { redact }).catch(absent),
      this.#worker.request(`${path}/topics`, { redact }).catch(() => null),
      this.#facts(),
    ]);
    return {
      ...rowOf(name, config, status, facts, (text) => redact(text).slice(0, traceMax)),
      cluster: this.cluster,
      revision,
      settings: settingsOf(types, config).sort((one, other) => one.name.localeCompare(other.name, "en")),
      topics: tracked === null ? null : textsOf(fieldsOf(Object.values(fieldsOf(tracked))[0]).topics).sort(),
    };
  }

  /** As JSON text, so that long numbers stay exact. */
  async offsets(name: string): Promise<{ total: number; rows: { partition: string; offset: string }[] }> {
    const { path, redact } = await this.#stored(name);
    const all = itemsOf(fieldsOf(await this.#worker.request(`${path}/offsets`, { redact })).offsets);
    const shown = (value: unknown): string => redact(jsonText(value ?? null)).slice(0, traceMax);
    const rows = all.slice(0, offsetsMax).map(fieldsOf);
    return {
      total: all.length,
      rows: rows.map(({ partition, offset }) => ({ partition: shown(partition), offset: shown(offset) })),
    };
  }

  /** Newest first. Null if the worker does not serve its log. */
  async logs(name: string): Promise<LogLine[] | null> {
    const { redact } = await this.#stored(name);
    const path = `/ottla/logs?connector=${encodeURIComponent(name)}`;
    const all = await this.#worker.request(path, { redact }).catch((error: unknown) => {
      if (problemOf(error).kind !== "missing") throw error;
      return null;
    });
    if (all === null) return null;
    const lines = itemsOf(all).slice(-linesMax).map(fieldsOf);
    return lines.reverse().map((line, at) => ({
      id: numberOf(line.id) ?? at,
      time: textOf(line.time) ?? "",
      level: textOf(line.level) ?? "",
      task: numberOf(line.task),
      message: redact(textOf(line.message) ?? "").slice(0, traceMax),
    }));
  }

  async control(name: string, control: Control): Promise<void> {
    const { path, redact } = await this.#stored(name);
    const [method, route] = controls[control];
    await this.#worker.request(path + route, { method, redact });
  }

  /** A draft has only changes, so a mask never travels back. Saves nothing if there is an error. */
  async submit({ name, isNew, changes, revision }: Draft, isSaved: boolean): Promise<Verdict> {
    const path = pathOf("connectors", name);
    if (name !== name.trim()) throw new ProblemError("invalid", "A name cannot begin or end with a space.");
    const stored = isNew
      ? { config: {}, etag: null, revision, nulls: [], types: new Map<string, string>(), redact: String }
      : await this.#stored(name);
    const requireRevision = (latest: string | undefined): void => {
      if (latest === (revision ?? stored.revision)) return;
      throw new ProblemError("conflict", `${name} has been changed in the meantime. Open the editor again.`);
    };
    requireRevision(stored.revision);
    const refusals = refusalsOf(stored.types, stored.config, changes);
    if (refusals.length > 0) return { findings: refusals, open: null };
    const config: Config = { ...withChanges(stored.config, changes), name };
    const types = await this.plugins.typesOf(config);
    const ofNew = readersRedactor(types, config);
    const redact: Redact = (text) => ofNew(stored.redact(text));
    const nulls = stored.nulls.filter(([key]) => !changes.some((change) => change.name === key));
    const body = { ...Object.fromEntries(nulls), ...config };
    const findings = await this.#validate(config["connector.class"] ?? "", body, redact);
    if (isSaved && !findings.some(({ isError }) => isError)) {
      if (isNew)
        await this.#worker.request("/connectors", { method: "POST", body: { name, config }, redact });
      else {
        // Kafka Connect has no conditional requests.
        if (stored.etag === null) requireRevision((await this.#stored(name)).revision);
        await this.#worker.request(`${path}/config`, {
          method: "PUT",
          body,
          redact,
          ifMatch: stored.etag ?? undefined,
        });
      }
    }
    const settings = settingsOf(types, config);
    const isOpen = ![...settings, ...settingsOf(stored.types, stored.config)].some(
      ({ isMasked }) => isMasked,
    );
    return { findings, open: isOpen && nulls.length === 0 ? settings : null };
  }

  async #validate(plugin: string, body: object, redact: Redact): Promise<Finding[]> {
    const path = `${pathOf("connector-plugins", plugin.trim())}/config/validate`;
    const response = fieldsOf(await this.#worker.request(path, { method: "PUT", body, redact }));
    return itemsOf(response.configs).flatMap((entry) => {
      const { name, errors, warnings } = fieldsOf(fieldsOf(entry).value);
      const findings = (messages: unknown, isError: boolean): Finding[] =>
        [...new Set(textsOf(messages))].map((message) => ({
          name: textOf(name) ?? "",
          message: redact(message).slice(0, traceMax),
          isError,
        }));
      return [...findings(errors, true), ...findings(warnings, false)];
    });
  }
}
