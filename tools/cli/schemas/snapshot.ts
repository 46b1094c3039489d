// The whole content of a registry, and the file in which `ottla schemas export` keeps it.
import {
  fieldsOf,
  readHighestIds,
  readVersion,
  readWholeConfig,
  type SubjectVersion,
  type WholeConfig,
} from "../../../client/schemas/registry-responses.ts";
import { isIdOrVersion } from "../../../registry/core/state.ts";
import { UsageError } from "../usage-error.ts";

export interface SnapshotVersion extends Omit<SubjectVersion, "guid"> {
  readonly isDeleted: boolean;
}

export interface ScopeSettings {
  /** A subject, a context such as ":.eu:", or null for the whole registry. */
  readonly subject: string | null;
  readonly config: WholeConfig | null;
  readonly mode: string | null;
}

export interface Snapshot {
  /** The registry reported that ACLs hide some of its content. */
  readonly isPartial: boolean;
  /** The highest id of each context, permanently deleted ones included. Null if not reported. */
  readonly highestIds: Readonly<Record<string, number>> | null;
  readonly settings: readonly ScopeSettings[];
  readonly versions: readonly SnapshotVersion[];
}

const format = "ottla-schemas/1";
export const modes: readonly string[] = ["READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"];

/** One JSON value, so a truncated file is invalid. Each version has a line, as the API returns it. */
export function snapshotText({ isPartial, highestIds, settings, versions }: Snapshot): string {
  const list = (items: readonly object[]): string => {
    const lines = items.map((item) => {
      const given = Object.entries(item).filter(([name, value]) => value !== null || name === "subject");
      return `\n${JSON.stringify(Object.fromEntries(given))}`;
    });
    return `[${lines.join(",")}\n]`;
  };
  const entries = versions.map(({ subject, version, id, type, references, ...rest }) => ({
    subject,
    version,
    id,
    deleted: rest.isDeleted || null,
    schemaType: type,
    references: references.length === 0 ? null : references,
    metadata: rest.metadata,
    ruleSet: rest.ruleSet,
    schema: rest.text,
  }));
  const partial = isPartial ? '"partial":true,\n' : "";
  const head = `"format":"${format}",\n${partial}"highestIds":${JSON.stringify(highestIds)}`;
  return `{${head},\n"settings":${list(settings)},\n"versions":${list(entries)}}\n`;
}

/** Throws UsageError. */
export function parseSnapshot(text: string, path: string): Snapshot {
  const wrong = (problem: string): UsageError => new UsageError(`${path}: ${problem}`);
  let file: Record<string, unknown>;
  try {
    file = fieldsOf(JSON.parse(text));
  } catch (error) {
    throw wrong(`it is incomplete, or no export: ${(error as Error).message}`);
  }
  if (file.format !== format || !Array.isArray(file.settings) || !Array.isArray(file.versions))
    throw wrong(`it is no file of ottla schemas export, which has the format "${format}"`);
  const fieldsAt = (item: unknown, place: string, known: string): Record<string, unknown> => {
    const unknown = Object.keys(fieldsOf(item)).find((name) => !known.split(" ").includes(name));
    if (unknown !== undefined) throw wrong(`${place} has the unknown field ${JSON.stringify(unknown)}`);
    return fieldsOf(item);
  };
  const highestIds = (file.highestIds ?? null) === null ? null : readHighestIds(file.highestIds);
  if (highestIds === undefined) throw wrong('highestIds should have an id for each context, like {".":7}');
  const scopes = new Set<unknown>();
  const settings = file.settings.map((item, at): ScopeSettings => {
    const { subject, config: given = null, mode = null } = fieldsAt(item, `settings[${at}]`, scopeFields);
    const config = given === null ? null : readWholeConfig(given);
    if ((subject !== null && typeof subject !== "string") || config === undefined || scopes.has(subject))
      throw wrong(`settings[${at}] needs a subject of its own or null, and its config must be an object`);
    if (mode !== null && !modes.includes(mode as string))
      throw wrong(`the mode of settings[${at}] should be one of ${modes.join(", ")}`);
    scopes.add(subject);
    return { subject, config, mode: mode as string | null };
  });
  const versions = file.versions.map((item, at): SnapshotVersion => {
    const { deleted = false, metadata, ruleSet } = fieldsAt(item, `versions[${at}]`, versionFields);
    const read = readVersion(item);
    if (read === undefined || !isIdOrVersion(read.id) || !isIdOrVersion(read.version))
      throw wrong(`versions[${at}] needs a subject, a version, an id, a schema and valid references`);
    const isObject = (value: unknown): boolean => typeof (value ?? {}) === "object" && !Array.isArray(value);
    if (typeof deleted !== "boolean" || !isObject(metadata) || !isObject(ruleSet))
      throw wrong(`in versions[${at}], deleted should be true or false, and metadata and ruleSet objects`);
    const { guid: _, ...version } = read;
    return { ...version, isDeleted: deleted };
  });
  return { isPartial: file.partial === true, highestIds, settings, versions };
}

const scopeFields = "subject config mode";
const versionFields = "subject version id deleted schemaType references metadata ruleSet schema";
