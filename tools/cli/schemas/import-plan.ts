// Compares an export with a registry, and works out the steps that make the registry contain it.
// The plan depends only on those two, so an import that was cut off is finished by planning again.
import { limits } from "../../../base/limits.ts";
import { typedCommand } from "../../../base/shell-command.ts";
import type { WholeConfig } from "../../../client/schemas/registry-responses.ts";
import type { SchemaText } from "../../../proto/schemas/types.ts";
import { canonicalFields, jsonOfFields } from "../../../registry/core/kept-json.ts";
import { Refusal } from "../../../registry/core/responses.ts";
import { checkName } from "../../../registry/core/route-context.ts";
import { isSameContent, readContent } from "../../../registry/core/schema-content.ts";
import { idKey, placeOf } from "../../../registry/core/state.ts";
import {
  contextOf,
  defaultContext,
  qualified,
  restoredSubjectOf,
  splitSubject,
} from "../../../registry/core/subject-names.ts";
import { schemaFormats } from "../../../registry/formats/formats.ts";
import { SchemaError } from "../../../registry/formats/schema-error.ts";
import { placeholders } from "./reserved-ids.ts";
import type { ScopeSettings, Snapshot, SnapshotVersion } from "./snapshot.ts";

export interface ImportChoices {
  /** Which side wins if the registry has a different setting, or has deleted or replaced a version. */
  readonly prefer?: "file" | "registry" | undefined;
  readonly skipValidation?: boolean | undefined;
  /** The lowest id that a new schema may get. */
  readonly nextId?: number | undefined;
}

export interface VersionStep {
  readonly action: "add" | "restore" | "delete" | "permanently delete";
  readonly version: SnapshotVersion;
}

export interface ImportPlan {
  /** If there are any, the import changes nothing. */
  readonly problems: readonly string[];
  readonly steps: readonly VersionStep[];
  readonly configs: readonly { readonly subject: string | null; readonly config: WholeConfig }[];
  /** Null removes the mode. These come last, because they may forbid changes. */
  readonly modes: readonly { readonly subject: string | null; readonly mode: string | null }[];
  /** Versions that the registry has with the same meaning, but another text. */
  readonly reprinted: readonly SnapshotVersion[];
  /** Versions that the registry has replaced. Their ids go to `restoredSubjectOf` their subjects. */
  readonly displaced: readonly SnapshotVersion[];
}

export const scopeText = (scope: string | null): string =>
  scope === null ? "the registry" : JSON.stringify(scope);

export const versionText = ({ subject, version }: { subject: string; version: number }): string =>
  `version ${version} of ${scopeText(subject)}`;

export function modeNote(scope: string | null, mode: string): string {
  const words = ["ottla", "schemas", "config", ...(scope === null ? [] : [scope]), "--mode", "READWRITE"];
  return `${scopeText(scope)} is in ${mode} mode; to allow new schemas: ${typedCommand(words)}`;
}

const canonical = (value: unknown): string => jsonOfFields(canonicalFields({ value }));

const idOf = ({ subject, id }: SnapshotVersion): string => idKey(contextOf(subject), id);

const referredBy = ({ subject, references }: SnapshotVersion): { subject: string; version: number }[] =>
  references.map((each) => ({ ...each, subject: qualified(each.subject, contextOf(subject)) }));

class Index {
  readonly places = new Map<string, SnapshotVersion>();
  readonly ids = new Map<string, SnapshotVersion>();
  readonly settings: ReadonlyMap<string | null, ScopeSettings>;

  constructor({ versions, settings }: Snapshot) {
    for (const version of versions) {
      this.places.set(placeOf(version), version);
      this.ids.set(idOf(version), version);
    }
    this.settings = new Map(settings.map((each) => [each.subject, each]));
  }

  /** The settings whose mode forbids changes to a subject. */
  readOnlyScope(subject: string | null): ScopeSettings | undefined {
    const context = contextOf(subject ?? "");
    const scopes = [null, ...(context === defaultContext ? [] : [`:${context}:`]), subject];
    const withMode = scopes.flatMap((scope) => this.settings.get(scope) ?? []).filter(({ mode }) => mode);
    const deciding = withMode.find(({ mode }) => mode === "READONLY_OVERRIDE") ?? withMode.at(-1);
    return deciding?.mode?.startsWith("READONLY") ? deciding : undefined;
  }
}

export function planImport(file: Snapshot, registry: Snapshot, choices: ImportChoices = {}): ImportPlan {
  return new Planner(file, registry, choices).plan();
}

class Planner {
  readonly #versions: readonly SnapshotVersion[];
  readonly #displaced: readonly SnapshotVersion[];
  /** Placeholders that can be deleted, because the registry remembers its highest ids. */
  readonly #temporary: readonly SnapshotVersion[];
  readonly #file: Index;
  readonly #registry: Index;
  readonly #choices: ImportChoices;
  readonly #problems = new Set<string>();
  readonly #reprinted: SnapshotVersion[] = [];

  constructor(file: Snapshot, registry: Snapshot, choices: ImportChoices) {
    this.#file = new Index(file);
    this.#registry = new Index(registry);
    this.#choices = choices;
    const displaced = this.#displacedOf(file.versions);
    const added = new Map<string, SnapshotVersion>();
    const reserved = placeholders(file, registry, choices.nextId);
    for (const each of displaced) {
      const place = { subject: restoredSubjectOf(each.subject), version: each.id };
      if (!this.#file.places.has(placeOf(place)))
        added.set(placeOf(place), { ...each, ...place, isDeleted: true });
    }
    this.#displaced = [...displaced];
    this.#temporary = registry.highestIds === null ? [] : reserved;
    this.#versions = [
      ...file.versions.filter((each) => !displaced.has(each)),
      ...added.values(),
      ...reserved,
    ];
    this.#file = new Index({ ...file, versions: this.#versions });
  }

  /**
   * After a permanent deletion, producers register their schemas again, with the old version numbers and new
   * ids. The subject stays as it is from the first such version on, so that its latest version is unchanged.
   */
  #displacedOf(versions: readonly SnapshotVersion[]): Set<SnapshotVersion> {
    const referred = new Set(versions.flatMap(referredBy).map(placeOf));
    const bySubject = Map.groupBy(versions, ({ subject }) => subject);
    const replaced = new Set<string>();
    const displaced = new Set<SnapshotVersion>();
    for (const version of versions.toSorted((one, other) => one.version - other.version)) {
      const present = this.#registry.places.get(placeOf(version));
      const isReferred = referred.has(placeOf(version));
      if (present === undefined && replaced.has(version.subject) && !isReferred) displaced.add(version);
      if (present === undefined || present.id === version.id) continue;
      const ids = `the id ${version.id} in the file, but the id ${present.id} in the registry`;
      const problem = `${versionText(version)} has ${ids}`;
      const isKnown = (): boolean =>
        bySubject.get(version.subject)!.some((each) => this.#isSame(each, present));
      if (isReferred && !this.#isSame(version, present)) {
        const remedy = "delete the registry's version permanently, or rename the subject throughout the file";
        this.#problems.add(`${problem}, and the file refers to it; ${remedy}`);
      } else if (this.#choices.prefer === "registry" || isKnown()) {
        replaced.add(version.subject);
        displaced.add(version);
      } else
        this.#problems.add(`${problem}; to keep that version and restore only the id, add --prefer registry`);
    }
    return displaced;
  }

  plan(): ImportPlan {
    const steps = this.#steps(this.#ordered());
    for (const version of this.#temporary) steps.push({ action: "permanently delete", version });
    const { configs, modes } = this.#settings();
    for (const { subject } of [...steps.map(({ version }) => version), ...configs]) {
      const scope = this.#registry.readOnlyScope(subject);
      if (scope !== undefined) this.#problems.add(modeNote(scope.subject, scope.mode!));
    }
    const problems = [...this.#problems];
    return { problems, steps, configs, modes, reprinted: this.#reprinted, displaced: this.#displaced };
  }

  /**
   * Each version after those that it refers to. The highest id of each context comes first, so that a
   * schema that somebody registers meanwhile gets an id above all those of the file.
   */
  #ordered(): SnapshotVersion[] {
    const highest = new Map<string, SnapshotVersion>();
    for (const each of this.#versions) {
      const context = contextOf(each.subject);
      if (each.id > (highest.get(context)?.id ?? 0)) highest.set(context, each);
      if (this.#file.places.get(placeOf(each)) !== each)
        this.#problems.add(`the file has ${versionText(each)} twice`);
    }
    const ordered = new Set<SnapshotVersion>();
    const open = new Set<SnapshotVersion>();
    const visit = (version: SnapshotVersion): void => {
      if (ordered.has(version)) return;
      if (open.has(version) || open.size > 10 * limits.schemaReferencesMax)
        return void this.#problems.add(`the references of ${versionText(version)} never end`);
      open.add(version);
      for (const place of referredBy(version)) {
        const referred = this.#file.places.get(placeOf(place));
        if (referred !== undefined) visit(referred);
        else if (!this.#registry.places.has(placeOf(place)))
          this.#problems.add(`${versionText(version)} refers to ${versionText(place)}, which is missing`);
      }
      open.delete(version);
      ordered.add(version);
    };
    for (const version of [...highest.values(), ...this.#versions]) visit(version);
    return [...ordered];
  }

  /** Deletions come last, because some registries refuse a reference to a deleted version. */
  #steps(ordered: readonly SnapshotVersion[]): VersionStep[] {
    const liveReferrers = (versions: Iterable<SnapshotVersion>): Map<string, SnapshotVersion> =>
      new Map(
        [...versions].flatMap((each) =>
          each.isDeleted ? [] : referredBy(each).map((place) => [placeOf(place), each] as const),
        ),
      );
    const usedInFile = liveReferrers(ordered);
    const usedInRegistry = liveReferrers(
      [...this.#registry.places.values()].filter((each) => !this.#file.places.get(placeOf(each))?.isDeleted),
    );
    const steps: VersionStep[] = [];
    const deletions: VersionStep[] = [];
    for (const version of ordered) {
      const place = placeOf(version);
      const present = this.#registry.places.get(place);
      const holder = this.#checkedHolder(version);
      // The registry accepts a second use of an id only with the text that it has.
      const sent = { ...version, text: holder?.text ?? version.text };
      if (present === undefined) {
        this.#validate(version);
        steps.push({ action: "add", version: sent });
      } else if (present.isDeleted && !version.isDeleted) {
        if (this.#prefersFile(`the registry has deleted ${versionText(version)}`))
          steps.push({ action: "restore", version: sent });
      }
      if (!version.isDeleted || present?.isDeleted) continue;
      const user = usedInRegistry.get(place);
      if (user !== undefined) {
        const problem = `${versionText(version)} is deleted in the file`;
        this.#problems.add(`${problem}, but the registry's ${versionText(user)} refers to it`);
      }
      // Once a live version refers to it, it cannot be deleted.
      (usedInFile.has(place) ? steps : deletions).push({ action: "delete", version });
    }
    return [...steps, ...deletions.reverse()];
  }

  /** The version in the registry that has this one's id. */
  #checkedHolder(version: SnapshotVersion): SnapshotVersion | undefined {
    const what = `${versionText(version)} has the id ${version.id}`;
    const twin = this.#file.ids.get(idOf(version))!;
    if (!this.#isSame(version, twin))
      this.#problems.add(`${what}, but so has ${versionText(twin)} in the file, with another schema`);
    const holder = this.#registry.ids.get(idOf(version));
    if (holder === undefined) return undefined;
    if (!this.#isSame(version, holder))
      this.#problems.add(`${what}, which the registry uses for another schema, ${versionText(holder)}`);
    else if (holder.text !== version.text) this.#reprinted.push(version);
    return holder;
  }

  /** Registries print the same schema differently. */
  #isSame(one: SnapshotVersion, other: SnapshotVersion): boolean {
    if (one === other) return true;
    const apartFromText = ({ type, references, metadata, ruleSet }: SnapshotVersion) =>
      readContent({ schema: "", schemaType: type, references, metadata, ruleSet });
    try {
      if (!isSameContent(apartFromText(one), apartFromText(other))) return false;
      return one.text === other.text || this.#normalized(one) === this.#normalized(other);
    } catch (error) {
      if (error instanceof SchemaError || error instanceof Refusal) return false;
      throw error;
    }
  }

  #normalized(version: SnapshotVersion): string {
    return this.#parse(version).normalizedText();
  }

  #parse(version: SnapshotVersion): { normalizedText(): string } {
    const imports: SchemaText["imports"][number][] = [];
    const seen = new Set<string>();
    const visit = (from: SnapshotVersion): void => {
      for (const [at, place] of referredBy(from).map(placeOf).entries()) {
        const { name } = from.references[at]!;
        const referred = this.#file.places.get(place) ?? this.#registry.places.get(place);
        if (referred === undefined || seen.has(name)) continue;
        if (seen.add(name).size > limits.schemaReferencesMax)
          throw new SchemaError(`it refers to more than ${limits.schemaReferencesMax} schemas`);
        visit(referred);
        imports.push({ name, text: referred.text });
      }
    };
    visit(version);
    const { type, text } = version;
    return schemaFormats[type]!.parse({ type, text, imports }, { isStrict: false });
  }

  #validate(version: SnapshotVersion): void {
    const { subject } = version;
    try {
      checkName(subject);
      if (/^\.{0,2}$/.test(subject) || splitSubject(subject).name === "" || qualified(subject) !== subject)
        this.#problems.add(`${scopeText(subject)} cannot be the name of a subject`);
      if (!this.#choices.skipValidation) this.#parse(version);
    } catch (error) {
      const remedy = "To import it all the same, add --skip-validation";
      if (error instanceof Refusal) this.#problems.add(error.message);
      else if (!(error instanceof SchemaError)) throw error;
      else this.#problems.add(`Ottla cannot read ${versionText(version)}: ${error.message}. ${remedy}`);
    }
  }

  #settings(): Pick<ImportPlan, "configs" | "modes"> {
    const subjects = new Set(this.#versions.map(({ subject }) => subject));
    // A registry's defaults count as deliberate only if it has subjects of its own that depend on them.
    const isShared = [...this.#registry.places.values()].some(({ subject }) => !subjects.has(subject));
    const configs: ImportPlan["configs"][number][] = [];
    const modes: ImportPlan["modes"][number][] = [];
    for (const subject of new Set([...subjects, ...this.#file.settings.keys()])) {
      const { config = null, mode = null } = this.#file.settings.get(subject) ?? {};
      const own = this.#registry.settings.get(subject);
      const isWanted = ([name, value]: [string, unknown]): boolean => {
        const present = name === "mode" ? own?.mode : own?.config?.[name];
        if (canonical(present) === canonical(value)) return false;
        const isDefault = (present ?? null) === null || (subject === null && defaults.includes(present));
        if (isDefault && (subject !== null || !isShared)) return true;
        const values = `${JSON.stringify(present ?? null)}, but ${JSON.stringify(value)} in the file`;
        return this.#prefersFile(`the ${name} of ${scopeText(subject)} is ${values}`);
      };
      const changes = Object.entries(config ?? {}).filter(isWanted);
      if (changes.length > 0) configs.push({ subject, config: Object.fromEntries(changes) });
      const isCutOff = subject !== null && subjects.has(subject) && own?.mode === "IMPORT";
      if (isCutOff ? mode !== "IMPORT" : mode !== null && isWanted(["mode", mode]))
        modes.push({ subject, mode });
    }
    // Under READONLY_OVERRIDE, a registry does not report the modes of its subjects.
    const rank = ({ subject }: { subject: string | null }): number =>
      subject === null ? 2 : Number(splitSubject(subject).name === "");
    return { configs, modes: modes.sort((one, other) => rank(one) - rank(other)) };
  }

  #prefersFile(difference: string): boolean {
    const { prefer } = this.#choices;
    if (prefer === undefined) this.#problems.add(`${difference}; add --prefer file or --prefer registry`);
    return prefer === "file";
  }
}

const defaults: readonly unknown[] = ["BACKWARD", "READWRITE"];
