// Checks Connect, Streams, transactions, mirrors and the schema registry for the overview. A check that fails
// or has not ended is reported as such, and never counts as passed.
import { hasClientCode, RegistryError } from "../../../../client/core.ts";
import type { RegistryClient } from "../../../../client/shells.ts";
import { Workers } from "../connect/workers.ts";
import type { ConsoleContext } from "../context.ts";
import { type Problem, ProblemError, problemOf } from "../problem.ts";
import { Source } from "../source.ts";
import { StreamsState } from "../streams/applications.ts";
import { TopicOwners } from "../topics/owners.ts";
import { findBlockers } from "../transactions/blockers.ts";
import { MirrorWatch } from "./mirror-watch.ts";
import { peek } from "./peek.ts";
import {
  connectorFindings,
  type Findings,
  streamsFindings,
  transactionFindings,
  workerFindings,
} from "./service-troubles.ts";
import type { Trouble } from "./troubles.ts";

export interface Checks extends Findings {
  /** What is still being checked. */
  readonly pending: readonly string[];
}

const freshMs = 3_000;
/** This check asks about every partition. */
const transactionsFreshMs = 10_000;
/** An older result is from an earlier visit. */
const ageMaxMs = 20_000;
const nothing: Findings = { troubles: [], unchecked: [] };

/** The data, unless the source says that it is out of date. */
async function latest<T>(source: Source<T>): Promise<T> {
  const { data, problem } = await source.readFresh();
  if (problem !== null) throw new ProblemError(problem.kind, problem.message);
  return data;
}

function unreachable(title: string, page: string, { message }: Problem): Findings {
  const trouble: Trouble = { tone: "bad", title, text: message, link: { page, label: `Show ${page}` } };
  return { troubles: [trouble], unchecked: [] };
}

export class ServiceChecks {
  readonly #checks: Readonly<Record<string, Source<Findings>>>;

  constructor(context: ConsoleContext) {
    const mirrors = context.shared(MirrorWatch);
    const workers = context.shared(Workers);
    const admin = context.newAdmin();
    const registry = context.newRegistryClient();
    const { list } = context.shared(StreamsState);
    this.#checks = {
      "Connect workers": new Source(() => checkWorkers(context), freshMs),
      Connectors: new Source(() => checkConnectors(workers), freshMs),
      "Streams applications": new Source(
        async () => streamsFindings(await latest(list), await mirrors.readOnlyTopics()),
        freshMs,
      ),
      "Hanging transactions": new Source(
        async () => transactionFindings(await findBlockers(admin)),
        transactionsFreshMs,
      ),
      Mirrors: new Source(() => mirrors.findings(), freshMs),
      "The schema registry": new Source(() => checkRegistry(registry), freshMs),
    };
  }

  async read(): Promise<Checks> {
    const checks = { troubles: [] as Trouble[], unchecked: [] as string[], pending: [] as string[] };
    const peeks = Object.entries(this.#checks).map(async ([what, one]) => ({
      what,
      ...(await peek(one)),
    }));
    for (const { what, data, ageMs, problem } of await Promise.all(peeks)) {
      const recent = ageMs <= ageMaxMs ? data : undefined;
      checks.troubles.push(...(recent?.troubles ?? []));
      if (problem !== null) checks.unchecked.push(`${what}: ${problem.message}`);
      else if (recent === undefined) checks.pending.push(what);
      else checks.unchecked.push(...recent.unchecked);
    }
    return checks;
  }
}

async function checkWorkers(context: ConsoleContext): Promise<Findings> {
  const search = await latest(context.shared(Workers).search);
  const readOnly = await context.shared(MirrorWatch).readOnlyTopics();
  const owners = readOnly.size === 0 ? [] : [...(await latest(context.shared(TopicOwners).source))];
  // No worker can run on a standby, so none is missing.
  const isStandby = owners.some(([key, { kind }]) => kind === "connect" && readOnly.has(key.split(" ")[0]!));
  const expected = isStandby ? { ...search, deserted: [], hasTracesOnly: false } : search;
  return workerFindings(expected, context.options.connect !== null);
}

async function checkConnectors(workers: Workers): Promise<Findings> {
  try {
    return connectorFindings(await latest(workers.connectorList));
  } catch (error) {
    const problem = problemOf(error);
    // If there is no worker to call, the check "Connect workers" reports why.
    if (workers.target === null) return nothing;
    if (problem.kind === "unavailable") return unreachable("Connect is unreachable.", "connect", problem);
    throw error;
  }
}

async function checkRegistry(registry: RegistryClient): Promise<Findings> {
  try {
    await registry.config();
    return nothing;
  } catch (error) {
    const problem = problemOf(error);
    if (hasClientCode(error, "REGISTRY_UNAVAILABLE") && !error.retriable) return nothing;
    // A registry that refuses the login may work for others.
    const status = error instanceof RegistryError ? error.errorCode : Object((error as Error).cause).status;
    if (/^40[13]/.test(`${status}`) || problem.kind === "denied")
      throw new ProblemError("denied", problem.message);
    if (error instanceof RegistryError || hasClientCode(error, "REGISTRY_UNAVAILABLE"))
      return unreachable("The schema registry is unavailable.", "schemas", problem);
    throw error;
  }
}
