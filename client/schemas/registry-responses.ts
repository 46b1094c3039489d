// core: what a schema registry returns, and the checks of its responses. Each `read` function returns
// undefined for a body that does not have the expected form.
import { isObject } from "../../base/objects.ts";
import type { SchemaReference, SchemaType } from "../../proto/schemas/types.ts";

/** A schema as it is sent to a registry. */
export interface NewSchema {
  readonly type: SchemaType;
  readonly text: string;
  readonly references?: readonly SchemaReference[] | undefined;
  readonly metadata?: object | null | undefined;
  readonly ruleSet?: object | null | undefined;
}

export interface StoredSchema extends NewSchema {
  readonly references: readonly SchemaReference[];
  /** Null in older registries. */
  readonly guid: string | null;
  readonly metadata: object | null;
  readonly ruleSet: object | null;
}

export interface SubjectVersion extends StoredSchema {
  readonly subject: string;
  readonly version: number;
  readonly id: number;
}

export interface Registration {
  readonly id: number;
  /** Null in older registries. */
  readonly version: number | null;
  /** A new version inherits the rules of its subject. */
  readonly ruleSet: object | null;
}

export interface RegistryConfig {
  /** BACKWARD, FORWARD, FULL, each also with _TRANSITIVE, or NONE. */
  readonly compatibility?: string;
  readonly normalize?: boolean;
  readonly compatibilityPolicy?: string;
}

type Read<T> = (body: unknown) => T | undefined;

export const fieldsOf = (body: unknown): Record<string, unknown> => Object(body);
const objectOrNull = (value: unknown): object | null => (typeof value === "object" ? value : null);

export const readText: Read<string> = (body) => (typeof body === "string" ? body : undefined);

export const readNumber: Read<number> = (body) =>
  typeof body === "number" && body === (body | 0) && body >= 0 ? body : undefined;

export function listOf<T>(read: Read<T>): Read<T[]> {
  return (body) => {
    const items = Array.isArray(body) ? body.map(read) : [undefined];
    return items.includes(undefined) ? undefined : (items as T[]);
  };
}

export const readPlace: Read<{ subject: string; version: number }> = (body) => {
  const { subject, version } = fieldsOf(body);
  return typeof subject === "string" && typeof version === "number" ? { subject, version } : undefined;
};

const readReferences = listOf<SchemaReference>((body) => {
  const { name } = fieldsOf(body);
  const place = readPlace(body);
  return typeof name === "string" ? place && { name, ...place } : undefined;
});

export const readSchema: Read<StoredSchema> = (body) => {
  const { schema: text, schemaType, references: given, guid, metadata, ruleSet } = fieldsOf(body);
  const type = schemaType ?? "AVRO";
  const references = readReferences(given ?? []);
  if (typeof text !== "string" || references === undefined) return undefined;
  if (type !== "AVRO" && type !== "JSON" && type !== "PROTOBUF") return undefined;
  const extras = { metadata: objectOrNull(metadata), ruleSet: objectOrNull(ruleSet) };
  return { type, text, references, guid: readText(guid) ?? null, ...extras };
};

export const readVersion: Read<SubjectVersion> = (body) => {
  const schema = readSchema(body);
  const place = readPlace(body);
  const id = readNumber(fieldsOf(body).id);
  return id === undefined ? undefined : schema && place && { ...place, id, ...schema };
};

export const readRegistration: Read<Registration> = (body) => {
  const fields = fieldsOf(body);
  const id = readNumber(fields.id);
  if (id === undefined) return undefined;
  return { id, version: readNumber(fields.version) || null, ruleSet: objectOrNull(fields.ruleSet) };
};

export const readConfig: Read<RegistryConfig> = (body) => {
  if (objectOrNull(body) === null) return undefined;
  const fields = fieldsOf(body);
  const { normalize, compatibilityPolicy, compatibility = fields.compatibilityLevel } = fields;
  return {
    ...(typeof compatibility === "string" && { compatibility }),
    ...(typeof normalize === "boolean" && { normalize }),
    ...(typeof compatibilityPolicy === "string" && { compatibilityPolicy }),
  };
};

export type WholeConfig = Readonly<Record<string, unknown>>;

/** The level gets the name that it has in a PUT. */
export const readWholeConfig: Read<WholeConfig> = (body) => {
  if (objectOrNull(body) === null || Array.isArray(body)) return undefined;
  const { compatibilityLevel, ...others } = fieldsOf(body);
  const fields = Object.entries({ compatibility: compatibilityLevel, ...others });
  return Object.fromEntries(fields.filter(([, value]) => (value ?? null) !== null));
};

export const readCompatibility: Read<{ isCompatible: boolean; messages: string[] }> = (body) => {
  const { is_compatible: isCompatible, messages } = fieldsOf(body);
  if (typeof isCompatible !== "boolean") return undefined;
  return { isCompatible, messages: listOf(readText)(messages) ?? [] };
};

export function hasRules({ ruleSet }: { readonly ruleSet: object | null }): boolean {
  return Object.values(ruleSet ?? {}).some((rules) => Array.isArray(rules) && rules.length > 0);
}

export function readHighestIds(body: unknown): Record<string, number> | undefined {
  if (!isObject(body)) return undefined;
  const isId = (id: unknown): boolean =>
    typeof id === "number" && Number.isInteger(id) && id > 0 && id < 2 ** 31;
  return Object.values(body).every(isId) ? (body as Record<string, number>) : undefined;
}
