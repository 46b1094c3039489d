// shell: the routes for connectors and tasks. Configuration changes are forwarded to the leader, and the
// restart of a task to the worker that runs it.
import type { Clock } from "../../base/ports/clock.ts";
import { maskedConfig, redactorForReaders, withStoredSecrets } from "../config/masked-config.ts";
import { type InitialState, readConfigObject, readInitialState } from "../config/properties.ts";
import { allOptions, redactorOf } from "../config/resolve-connector.ts";
import { redactTree, shownValue } from "../config/secrets.ts";
import type { TaskPolicy } from "../config/task-policy.ts";
import { problemText } from "../config/validation.ts";
import { isObject } from "../data/schema.ts";
import { remediesOf } from "../flags.ts";
import type { Config } from "../options.ts";
import type { WorkerContext } from "../runtime/start-task.ts";
import {
  type ConfigTopicRecord,
  type ConnectorEntry,
  configRecords,
  type TargetState,
} from "../state/config-state.ts";
import { statusFields } from "../state/status-table.ts";
import { ApiError, type ApiRequest, type ApiResponse, flagOf, notFound, ok } from "./api-error.ts";
import { Changes, type ChangesDeps, conflict, forwarded } from "./changes.ts";
import { checkConfig, nameProblem } from "./check-config.ts";

/** How long a standalone worker waits for the tasks of a new connector, which it lists in its response. */
const tasksMs = 3_000;

export interface ApiDeps extends ChangesDeps {
  readonly context: WorkerContext;
  readonly clock: Clock;
  readonly isStandalone: boolean;
  /** "http" or "https", which the workers of a group have in common. */
  readonly scheme: string;
  /** Whether writers get masked configurations too. Readers always do. */
  readonly masksSecrets: boolean;
  readonly policy: TaskPolicy;
}

const targetOfState: Readonly<Record<InitialState, TargetState>> = {
  RUNNING: "STARTED",
  PAUSED: "PAUSED",
  STOPPED: "STOPPED",
};

type Caller = { readonly isReader?: boolean | undefined };

/** Fields that cannot quote a setting. */
const labels = new Set([
  "state",
  "worker_id",
  "version",
  "connector",
  "level",
  "time",
  "last_progress",
  "since",
]);

const etagOf = (entry: ConnectorEntry | null): string | null => entry && `"${entry.configVersion}"`;

export function requireEntry({ herder }: ApiDeps, name: string): ConnectorEntry {
  const entry = herder.state.configs.get(name);
  if (entry === null) throw notFound(`Connector ${name} not found`);
  return entry;
}

export class ConnectorsApi {
  readonly changes: Changes;
  readonly #deps: ApiDeps;

  constructor(deps: ApiDeps) {
    this.#deps = deps;
    this.changes = new Changes(deps);
  }

  #typeOf({ config }: ConnectorEntry): string {
    return this.#deps.context.types.of(config)?.connector.kind ?? "unknown";
  }

  #shownConfig({ config }: ConnectorEntry, isReader = false): Config {
    return this.#deps.masksSecrets || isReader ? maskedConfig(this.#deps.context, config) : config;
  }

  #info(entry: ConnectorEntry, isReader = false): object {
    const { name } = entry;
    const tasks = entry.tasks.map((_task, task) => ({ connector: name, task }));
    return { name, config: this.#shownConfig(entry, isReader), tasks, type: this.#typeOf(entry) };
  }

  /** For its own tasks, this worker has a newer time of progress than the status topic. */
  #taskStatus(caller: Caller, connector: string, id: number): object | null {
    const { herder } = this.#deps;
    const status = herder.statusOf({ connector, task: id });
    if (status === null) return null;
    const lastProgressMs =
      herder.jobs.get(`${connector}-${id}`)?.metrics?.lastProgressMs ?? status.lastProgressMs;
    return { id, ...this.#forCaller(caller, connector, statusFields({ ...status, lastProgressMs })) };
  }

  #status(entry: ConnectorEntry, caller: Caller = {}): object {
    const { flags } = this.#deps.herder.state;
    const own = this.#deps.herder.statusOf({ connector: entry.name, task: null });
    if (own === null) throw notFound(`No status found for connector ${entry.name}`);
    const tasks = entry.tasks.flatMap((_task, id) => this.#taskStatus(caller, entry.name, id) ?? []);
    const connector = this.#forCaller(caller, entry.name, statusFields(own));
    const raised = flags.of(entry.name).map((flag) => {
      const { id, problem, since } = flag;
      return this.#forCaller(caller, entry.name, { id, problem, ...remediesOf(entry.name, flag), since });
    });
    const type = this.#typeOf(entry);
    return { name: entry.name, connector, tasks, type, ...(raised.length > 0 && { flags: raised }) };
  }

  /** `before` is what the records were derived from. Throws 409 if that is not the latest configuration. */
  async #store(
    { ifMatch }: ApiRequest,
    name: string,
    before: ConnectorEntry | null,
    records: readonly ConfigTopicRecord[],
  ): Promise<void> {
    const { herder } = this.#deps;
    if (!herder.isLeader) throw new ApiError(409, conflict);
    const latest = etagOf(herder.state.configs.get(name));
    const isExpected = ifMatch === undefined || ifMatch === latest || (ifMatch === "*" && latest !== null);
    if (isExpected && etagOf(before) === latest && (await herder.state.changeConnector(name, records)))
      return;
    throw new ApiError(409, `Another request has changed connector ${name}. Read it again and retry.`);
  }

  /** Throws an error that lists all problems. */
  async #validate(config: Config): Promise<void> {
    const { problems } = await checkConfig(this.#deps.context, config, this.#deps.clock);
    if (problems.size > 0) throw new ApiError(400, problemText(problems));
  }

  /** Removes a connector's hidden values from the text of a status, report or log line. */
  #forCaller<T extends object>({ isReader }: Caller, name: string, fields: T): T {
    if (!isReader) return fields;
    const { context, herder } = this.#deps;
    const redact = redactorForReaders(context, herder.state.configs.get(name)?.config ?? {});
    const entries = Object.entries(fields).map(([key, value]) => [
      key,
      labels.has(key) ? value : redactTree(value, redact),
    ]);
    return Object.fromEntries(entries);
  }

  /** A reader gets nothing about a deleted connector, whose hidden values are unknown. */
  reports(request: ApiRequest, all: readonly { readonly connector: string | null }[]): ApiResponse {
    const { configs } = this.#deps.herder.state;
    const known = all.filter(
      ({ connector }) => !request.isReader || connector === null || configs.get(connector) !== null,
    );
    return ok(known.map((one) => this.#forCaller(request, one.connector ?? "", one)));
  }

  // ---- Reading ----

  list = async (request: ApiRequest): Promise<ApiResponse> => {
    const { query, isReader } = request;
    const { configs, statuses } = this.#deps.herder.state;
    const entries = configs.connectors;
    const expanded = query.getAll("expand");
    if (expanded.length === 0) return ok(entries.map(({ name }) => name));
    const pairs = entries.map((entry) => {
      const parts: Record<string, object> = {};
      if (expanded.includes("info")) parts.info = this.#info(entry, isReader);
      // A connector that was just created has no status yet.
      if (expanded.includes("status") && statuses.get({ connector: entry.name, task: null }) !== null) {
        parts.status = this.#status(entry, request);
      }
      return [entry.name, parts];
    });
    return ok(Object.fromEntries(pairs));
  };

  get = async ({ params, isReader }: ApiRequest): Promise<ApiResponse> =>
    ok(this.#info(requireEntry(this.#deps, params.name!), isReader));

  config = async ({ params, isReader }: ApiRequest): Promise<ApiResponse> => {
    const entry = requireEntry(this.#deps, params.name!);
    return { ...ok(this.#shownConfig(entry, isReader)), etag: etagOf(entry)! };
  };

  /** The keys in which the body differs from the stored configuration. Only writers may test guesses. */
  differences = async ({ params, body }: ApiRequest): Promise<ApiResponse> => {
    const { name, config: stored } = requireEntry(this.#deps, params.name!);
    const given = withStoredSecrets(this.#deps.context, readConfig(body, name), stored);
    return ok(Object.keys({ ...stored, ...given }).filter((key) => stored[key] !== given[key]));
  };

  status = async (request: ApiRequest): Promise<ApiResponse> => {
    const { params } = request;
    const entry = this.#deps.herder.state.configs.get(params.name!);
    if (entry === null) throw notFound(`No status found for connector ${params.name}`);
    return ok(this.#status(entry, request));
  };

  tasks = async ({ params, isReader }: ApiRequest): Promise<ApiResponse> => {
    const { context, masksSecrets } = this.#deps;
    const { name, config: own, tasks } = requireEntry(this.#deps, params.name!);
    const table = allOptions(context.types.of(own), own, context);
    const redact = redactorOf(context, own);
    const shown = (config: Config): Config =>
      masksSecrets || isReader
        ? maskedConfig(context, config)
        : Object.fromEntries(
            Object.entries(config).map(([key, value]) => [key, shownValue(table, key, value, redact)]),
          );
    return ok(tasks.map((config, task) => ({ id: { connector: name, task }, config: shown(config) })));
  };

  taskStatus = async ({ params, isReader }: ApiRequest): Promise<ApiResponse> => {
    const status = this.#taskStatus({ isReader }, params.name!, Number(params.task));
    if (status === null) throw notFound(`No status found for task ${params.name}-${params.task}`);
    return ok(status);
  };

  topics = async ({ params }: ApiRequest): Promise<ApiResponse> => {
    if (!this.#deps.policy.tracksTopics) throw new ApiError(403, "Topic tracking is disabled.");
    const { name } = requireEntry(this.#deps, params.name!);
    return ok({ [name]: { topics: this.#deps.herder.state.statuses.topicsOf(name) } });
  };

  resetTopics = async ({ params }: ApiRequest): Promise<ApiResponse> => {
    const { tracksTopics, allowsTrackingReset } = this.#deps.policy;
    if (!tracksTopics) throw new ApiError(403, "Topic tracking is disabled.");
    if (!allowsTrackingReset) throw new ApiError(403, "Topic tracking reset is disabled.");
    const { state } = this.#deps.herder;
    const { name } = requireEntry(this.#deps, params.name!);
    const records = state.statuses
      .topicsOf(name)
      .map((topic) => ({ key: `status-topic-${topic}:connector-${name}`, value: null }));
    await state.writeStatuses(records);
    return { status: 202 };
  };

  // ---- Changing ----

  create = (request: ApiRequest): Promise<ApiResponse> => {
    const { body } = request;
    const name = isObject(body) && typeof body.name === "string" ? body.name.trim() : "";
    return this.changes.run(request, name, async () => {
      if (!isObject(body)) throw new ApiError(400, "the body should be an object with name and config");
      const known = ["name", "config", "initial_state"];
      const strange = Object.keys(body).find((key) => !known.includes(key));
      if (strange !== undefined)
        throw new ApiError(400, `Unrecognized field "${strange}"; the known fields are ${known.join(", ")}`);
      if (name === "") throw new ApiError(400, "the connector needs a name");
      checkName(name);
      const { state } = this.#deps.herder;
      const stored = state.configs.get(name)?.config;
      const config = withStoredSecrets(this.#deps.context, readConfig(body.config, name), stored);
      const initial = readInitialState(body.initial_state);
      if (state.configs.get(name) === null) await this.#validate(config);
      if (state.configs.get(name) !== null) throw new ApiError(409, `Connector ${name} already exists`);
      const target = targetOfState[initial];
      await this.#store(request, name, null, [
        ...(target === "STARTED" ? [] : [configRecords.target(name, target)]),
        configRecords.connector(name, config),
      ]);
      return await this.#created(name);
    });
  };

  async #created(name: string): Promise<ApiResponse> {
    const { isStandalone, herder } = this.#deps;
    const isPlanned = (): boolean => {
      const entry = herder.state.configs.get(name);
      return entry === null || entry.target !== "STARTED" || entry.tasks.length > 0;
    };
    if (isStandalone) await herder.until(isPlanned, tasksMs);
    const entry = requireEntry(this.#deps, name);
    const shown = isStandalone ? entry : { ...entry, tasks: [] };
    return { status: 201, body: this.#info(shown), location: `/connectors/${encodeURIComponent(name)}` };
  }

  putConfig = (request: ApiRequest): Promise<ApiResponse> => {
    const name = request.params.name!.trim();
    return this.changes.run(request, name, () => this.#replaceConfig(request, name, request.body));
  };

  patchConfig = (request: ApiRequest): Promise<ApiResponse> =>
    this.changes.run(request, request.params.name!, async () => {
      const { name, config } = requireEntry(this.#deps, request.params.name!);
      if (!isObject(request.body))
        throw new ApiError(400, "the body should be an object of names and values");
      const merged = Object.entries({ ...config, ...request.body }).filter(([, value]) => value !== null);
      return await this.#replaceConfig(request, name, Object.fromEntries(merged));
    });

  async #replaceConfig(request: ApiRequest, name: string, given: unknown): Promise<ApiResponse> {
    const before = this.#deps.herder.state.configs.get(name);
    const config = withStoredSecrets(this.#deps.context, readConfig(given, name), before?.config);
    if (before === null) checkName(name);
    await this.#validate(config);
    await this.#store(request, name, before, [configRecords.connector(name, config)]);
    return before === null ? await this.#created(name) : ok(this.#info(requireEntry(this.#deps, name)));
  }

  delete = (request: ApiRequest): Promise<ApiResponse> =>
    this.changes.run(request, request.params.name!, async () => {
      const entry = requireEntry(this.#deps, request.params.name!);
      await this.#store(request, entry.name, entry, configRecords.deletion(entry.name));
      return { status: 204 };
    });

  async #setTarget(request: ApiRequest, target: TargetState, status: number): Promise<ApiResponse> {
    const { state } = this.#deps.herder;
    const name = request.params.name!;
    const change = async (): Promise<ApiResponse> => {
      if (requireEntry(this.#deps, name).target !== target)
        await state.writeConfigs([configRecords.target(name, target)]);
      return { status };
    };
    // Another worker may have just changed the state.
    await state.readReportedConfigs();
    // The leader may be changing the offsets of a stopped connector.
    const needsLeader = target === "STOPPED" || requireEntry(this.#deps, name).target === "STOPPED";
    return await (needsLeader ? this.changes.run(request, name, change) : change());
  }

  pause = (request: ApiRequest): Promise<ApiResponse> => this.#setTarget(request, "PAUSED", 202);
  resume = (request: ApiRequest): Promise<ApiResponse> => this.#setTarget(request, "STARTED", 202);
  stop = (request: ApiRequest): Promise<ApiResponse> => this.#setTarget(request, "STOPPED", 204);

  restart = async ({ params, query }: ApiRequest): Promise<ApiResponse> => {
    const entry = requireEntry(this.#deps, params.name!);
    const withTasks = flagOf(query, "includeTasks") === true;
    const onlyFailed = flagOf(query, "onlyFailed") === true;
    if (withTasks) await this.#deps.herder.state.acknowledgeFlags(entry.name);
    await this.#deps.herder.state.writeConfigs([configRecords.restart(entry.name, withTasks, onlyFailed)]);
    if (!withTasks && !onlyFailed) return { status: 204 };
    return { status: 202, body: this.#restarting(entry, withTasks, onlyFailed) };
  };

  #restarting(entry: ConnectorEntry, withTasks: boolean, onlyFailed: boolean): object {
    const status = this.#status(entry) as { connector: { state: string }; tasks: { state: string }[] };
    const mark = <T extends { state: string }>(item: T): T =>
      onlyFailed && item.state !== "FAILED" ? item : { ...item, state: "RESTARTING" };
    return {
      ...status,
      connector: mark(status.connector),
      tasks: withTasks ? status.tasks.map(mark) : status.tasks,
    };
  }

  restartTask = async (request: ApiRequest): Promise<ApiResponse> => {
    const { herder, send, scheme } = this.#deps;
    const { name, tasks } = requireEntry(this.#deps, request.params.name!);
    const task = Number(request.params.task);
    if (tasks[task] === undefined) throw notFound(`Unknown task: ${name}-${request.params.task}`);
    if (herder.owns({ connector: name, task })) {
      await herder.state.acknowledgeFlags(name);
      await herder.restartTask(name, task);
      return { status: 204 };
    }
    const owner = herder.state.statuses.get({ connector: name, task })?.workerId;
    if (owner === undefined || flagOf(request.query, "forward") === false) throw new ApiError(409, conflict);
    return await send(`${scheme}://${owner}`, forwarded(request, false));
  };

  dismissFlag = async ({ params, body }: ApiRequest): Promise<ApiResponse> => {
    const { state } = this.#deps.herder;
    const entry = requireEntry(this.#deps, params.name!);
    const { name } = entry;
    const id = isObject(body) ? body.flag : undefined;
    if (typeof id !== "string") throw new ApiError(400, 'the body should be {"flag": "ID"}');
    const flag = (await state.flagsOf(name)).find((each) => each.id === id);
    if (flag === undefined) throw notFound(`Connector ${name} has no flag ${id}`);
    // The task would meet the same problem again, and take it for a new one.
    if (flag.stops && this.#deps.herder.stopsOnFlag(entry))
      throw new ApiError(
        400,
        `The flag ${id} has stopped ${name}. Restart the connector, and then dismiss it`,
      );
    await state.changeFlags(name, (each) => (each.id === id ? null : each));
    return { status: 204 };
  };

  /** Only Java workers call these routes. Ottla's workers write to the config topic themselves. */
  internal = async (request: ApiRequest): Promise<ApiResponse> => {
    if (request.authorization === null)
      throw new ApiError(400, "Internal request missing required signature");
    throw new ApiError(403, "Internal request contained invalid signature.");
  };
}

function checkName(name: string): void {
  const problem = nameProblem(name);
  if (problem !== null) throw new ApiError(400, problem);
}

/** A name inside the configuration must match `name`. */
function readConfig(given: unknown, name: string): Config {
  const config = readConfigObject(given);
  const inner = config.name?.trim() ?? name;
  if (inner === name) return { ...config, name };
  throw new ApiError(
    400,
    `Connector name configuration (${inner}) doesn't match connector name in the URL (${name})`,
  );
}
