// The commands that print, check, register and delete schemas, and set their compatibility.
import type { OttlaCommand } from "./ottla-command.ts";

export function showSchema(subject: string, version: number, flags: readonly string[]): OttlaCommand {
  return { name: ["schemas", "show"], operands: [subject, String(version)], flags };
}

export function showSchemaById(id: string, flags: readonly string[]): OttlaCommand {
  return { name: ["schemas", "show"], flags: ["--id", id, ...flags] };
}

export function deleteSchemas(
  { subject, version, permanent }: { subject: string; version?: number | undefined; permanent: boolean },
  flags: readonly string[],
): OttlaCommand {
  return {
    name: ["schemas", "delete"],
    operands: version === undefined ? [subject] : [subject, String(version)],
    flags: [...(permanent ? ["--permanent"] : []), "--execute", ...flags],
  };
}

export function setCompatibility(subject: string, level: string, flags: readonly string[]): OttlaCommand {
  return { name: ["schemas", "config"], operands: [subject], flags: ["--compatibility", level, ...flags] };
}

export const schemaFiles = { AVRO: "schema.avsc", JSON: "schema.json", PROTOBUF: "schema.proto" } as const;

interface Submitted {
  readonly subject: string;
  readonly type: keyof typeof schemaFiles;
  readonly references: readonly {
    readonly name: string;
    readonly subject: string;
    readonly version: number;
  }[];
}

/** The command reads the text from one of `schemaFiles`. */
export function submitSchema(
  verb: "check" | "register",
  { subject, type, references }: Submitted,
  flags: readonly string[],
): OttlaCommand {
  const named = references.flatMap((one) => ["--reference", `${one.name}=${one.subject}:${one.version}`]);
  return { name: ["schemas", verb], operands: [subject, schemaFiles[type]], flags: [...named, ...flags] };
}
