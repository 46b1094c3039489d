// Carries out the plan of an import, and verifies it. Only the subjects that are being written are in
// IMPORT mode, so the rest of the registry keeps working. Every request can be repeated.
import type { RegistryClient } from "../../../client/schemas/registry-client.ts";
import { orNull } from "../../../client/schemas/registry-client.ts";
import { placeOf } from "../../../registry/core/state.ts";
import { ClusterFailure } from "../usage-error.ts";
import {
  type ImportChoices,
  type ImportPlan,
  planImport,
  scopeText,
  type VersionStep,
  versionText,
} from "./import-plan.ts";
import { noSubject, noVersion, readRegistry, type Transfer } from "./read-registry.ts";
import type { Snapshot } from "./snapshot.ts";

export interface PreparedImport {
  readonly file: Snapshot;
  readonly registry: Snapshot;
  readonly choices: ImportChoices;
  readonly plan: ImportPlan;
}

const deletedAlready = 40406;
const noMode = 40409;
const linesMax = 20;

/** Changes nothing. */
export async function prepareImport(
  transfer: Transfer,
  file: Snapshot,
  choices: ImportChoices,
  activity = "reading the registry's",
): Promise<PreparedImport> {
  const scopes = [...file.settings, ...file.versions].map(({ subject }) => subject);
  const registry = await readRegistry(transfer, activity, scopes);
  return { file, registry, choices, plan: planImport(file, registry, choices) };
}

export function listed(heading: string, lines: readonly string[]): string {
  const rest = lines.length > linesMax ? [`and ${lines.length - linesMax} more`] : [];
  return [heading, ...lines.slice(0, linesMax), ...rest].join("\n  ");
}

export function changesOf({ steps, configs, modes }: ImportPlan): string[] {
  return [
    ...modes.map(({ subject, mode }) => `set the mode of ${scopeText(subject)} to ${mode ?? "the default"}`),
    ...configs.map(({ subject, config }) => `configure ${scopeText(subject)}: ${JSON.stringify(config)}`),
    ...steps.map(({ action, version }) => `${action} ${versionText(version)}, with the id ${version.id}`),
  ];
}

/** Resolves with the comparison that was made afterwards. */
export async function runImport(
  transfer: Transfer,
  prepared: PreparedImport,
  stop: AbortSignal,
): Promise<PreparedImport> {
  await new Import(transfer, prepared).run(stop);
  const { file, choices } = prepared;
  const after = await prepareImport(transfer, file, choices, "verifying");
  const left = [...changesOf(after.plan), ...after.plan.problems];
  if (left.length === 0) return after;
  throw new ClusterFailure(
    listed("after the import, the registry differs from the file. Still to do:", left),
  );
}

class Import {
  readonly #transfer: Transfer;
  readonly #client: RegistryClient;
  readonly #plan: ImportPlan;
  /** The subject and version number of each version that the registry is known to have. */
  readonly #known: Set<string>;
  /** The modes to restore when the import ends. */
  readonly #ownModes: Map<string | null, string | null>;
  /** The subjects that may be in IMPORT mode, although they should not stay so. */
  readonly #open = new Set<string>();
  readonly #ready = new Set<string>();

  constructor(transfer: Transfer, { registry, plan }: PreparedImport) {
    this.#transfer = transfer;
    this.#client = transfer.client;
    this.#plan = plan;
    this.#known = new Set(registry.versions.map(placeOf));
    this.#ownModes = new Map(registry.settings.map(({ subject, mode }) => [subject, mode]));
    for (const { subject } of plan.modes) {
      if (subject === null || this.#ownModes.get(subject) !== "IMPORT") continue;
      this.#ownModes.delete(subject);
      this.#open.add(subject);
    }
  }

  async run(stop: AbortSignal): Promise<void> {
    const { retry, onProgress } = this.#transfer;
    const { steps, configs, modes } = this.#plan;
    const lastSteps = new Map(steps.map((step) => [step.version.subject, step]));
    const configured = new Set(configs.map(({ subject }) => subject));
    const total = steps.length + configs.length + modes.length;
    let done = 0;
    const next = (): void => {
      if (stop.aborted) throw new Error("stopped");
      onProgress("importing", done++, total);
    };
    try {
      for (const step of steps) {
        next();
        const { subject } = step.version;
        await this.#take(step);
        if (lastSteps.get(subject) === step && !configured.has(subject)) await this.#leave(subject);
      }
      for (const { subject, config } of configs) {
        next();
        await retry(() => this.#client.setConfig(subject, config));
      }
      for (const subject of this.#open) await this.#leave(subject);
      for (const { subject, mode } of modes) {
        next();
        await this.#setMode(subject, mode);
      }
    } catch (error) {
      throw await this.#failure(error as Error);
    }
  }

  async #take({ action, version: wanted }: VersionStep): Promise<void> {
    const { retry } = this.#transfer;
    const { subject, version, id } = wanted;
    if (action === "delete" || action === "permanently delete") {
      const permanent = action !== "delete";
      const done = permanent ? [noSubject, noVersion] : [deletedAlready];
      await retry(() => orNull(this.#client.deleteVersion(subject, version, { permanent }), ...done));
      // Some registries drop a subject's mode with its last version.
      this.#ready.delete(subject);
      return;
    }
    if (!this.#ready.has(subject)) await this.#enter(subject);
    const got = await retry(() => this.#client.register(subject, wanted, { id, version, verbatim: true }));
    if (got.id !== id)
      throw new Error(`the registry gave ${versionText(wanted)} the id ${got.id}, not ${id}`);
    this.#known.add(placeOf(wanted));
  }

  async #enter(subject: string): Promise<void> {
    const { retry } = this.#transfer;
    this.#open.add(subject);
    // Without `force`, the registry would remove the subject's soft-deleted versions for good.
    await retry(() => this.#client.setMode(subject, "IMPORT", { force: true }));
    // Confluent's registry would overwrite a version that was registered since the plan was made.
    const versions = await retry(() => orNull(this.#client.versions(subject, { deleted: true }), noSubject));
    const version = versions?.find((each) => !this.#known.has(placeOf({ subject, version: each })));
    if (version !== undefined)
      throw new Error(`somebody has registered ${versionText({ subject, version })}`);
    this.#ready.add(subject);
  }

  async #leave(subject: string): Promise<void> {
    if (this.#open.has(subject)) await this.#setMode(subject, this.#ownModes.get(subject) ?? null);
    this.#open.delete(subject);
  }

  async #setMode(subject: string | null, mode: string | null): Promise<void> {
    await this.#transfer.retry(async () => {
      if (mode !== null) await this.#client.setMode(subject, mode, { force: true });
      else await orNull(this.#client.deleteMode(subject!), noSubject, noMode);
    });
  }

  async #failure(error: Error): Promise<Error> {
    try {
      for (const subject of this.#open) await this.#leave(subject);
    } catch {
      // The message names the subjects that are still in IMPORT mode.
    }
    const text = `${error.message}; the import is incomplete. Run it again to finish it`;
    const stuck = `${text}. Until then these may be in IMPORT mode, in which they refuse new schemas:`;
    return new ClusterFailure(this.#open.size === 0 ? text : listed(stuck, [...this.#open].map(scopeText)));
  }
}
