// `ottla schemas`: the commands for a schema registry.
import { type Command, InvalidArgumentError, Option } from "commander";
import type { SchemaReference } from "../../../proto/schemas/types.ts";
import { wholeNumber, withCluster, withExecute } from "../options/options.ts";
import { withRegistry } from "../options/registry-flags.ts";
import { addSchemasServeCommand } from "./serve-command.ts";

const levels = ["BACKWARD", "FORWARD", "FULL"].flatMap((level) => [level, `${level}_TRANSITIVE`]);
const positive = wholeNumber(1, 2 ** 31 - 1);

const subjects = () => import("./subjects.ts");
const transfer = () => import("./transfer.ts");
const candidates = () => import("./candidates.ts");

export function addSchemasCommands(program: Command): void {
  const schemas = program.command("schemas").description("list, register, check, delete and move schemas");
  const command = (name: string): Command => withRegistry(withCluster(schemas.command(name)));
  command("list")
    .description("list the subjects with their latest versions")
    .option("--prefix <text>", "only subjects that begin with this")
    .option("--deleted", "include deleted subjects")
    .action(async (options) => (await subjects()).listSubjects(options));
  command("show")
    .description("print a schema")
    .argument("[subject]", "such as orders-value")
    .argument("[version]", "(default: the latest)", positive)
    .option("--id <n>", "the schema with this id, instead of a subject", positive)
    .option("--deleted", "include deleted versions")
    .action(async (subject, version, options) => (await subjects()).showSchema(subject, version, options));
  withSchemaFile(command("register <subject> <file>"))
    .description("register a schema as a subject's next version, unless the subject has it already")
    .action(async (subject, file, options) => (await candidates()).register(subject, file, options));
  withSchemaFile(command("check <subject> <file>"))
    .description("check whether a schema is compatible with a subject; exits with 1 if it is not")
    .action(async (subject, file, options) => (await candidates()).check(subject, file, options));
  command("config [subject]")
    .description("show or change the compatibility rules of a subject, or the default ones")
    .addOption(new Option("--compatibility <level>", "set the level").choices([...levels, "NONE"]))
    .addOption(new Option("--policy <name>", "set the policy for JSON Schema").choices(["STRICT", "LENIENT"]))
    .addOption(
      new Option("--mode <mode>", "set the mode, which allows or forbids changes").choices([
        "READWRITE",
        "READONLY",
      ]),
    )
    .action(async (subject, options) => (await subjects()).configure(subject, options));
  withRegistry(withExecute(schemas.command("delete <subject>")))
    .description("delete a subject or one of its versions")
    .argument("[version]", "(default: all versions)", positive)
    .option("--permanent", "also forget the ids, after an ordinary deletion; their records become unreadable")
    .action(async (subject, version, options) => (await subjects()).deleteSchemas(subject, version, options));
  command("export <file>")
    .description("save all schemas with their ids, and the registry's settings, to a file")
    .action(async (file, options) => (await transfer()).exportSchemas(file, options));
  command("import <file>")
    .description("add the content of an export to a registry, keeping ids and versions; can be repeated")
    .option("--dry-run", "check and show the changes without applying them")
    .addOption(
      new Option(
        "--prefer <side>",
        "which wins where a setting differs, or a version was deleted or replaced (default: refuse)",
      ).choices(["file", "registry"]),
    )
    .option("--next-id <n>", "give new schemas at least this id (default: above the source's ids)", positive)
    .option("--skip-validation", "also import schemas that Ottla cannot parse")
    .action(async (file, options) => (await transfer()).importSchemas(file, options));
  withInclude(command("types <source...>"))
    .description(
      "write a TypeScript module for Avro schemas; a source is an .avsc or .json file, or a subject",
    )
    .addOption(
      new Option("--longs <type>", "the type of longs (default: number)").choices(["number", "bigint"]),
    )
    .option("--out <file>", "write to this file instead of standard output")
    .option("--check", "with --out: write nothing, and exit with 1 if the file is out of date")
    .action(async (sources, options) => (await import("./types.ts")).writeTypes(sources, options));
  addSchemasServeCommand(schemas);
}

export function withInclude(command: Command): Command {
  return command.option(
    "--include <path>",
    "a folder or file with Avro types or Protobuf imports; may be repeated (default: the schema's folder)",
    (path: string, before: readonly string[] = []) => [...before, path],
  );
}

function withSchemaFile(command: Command): Command {
  return withInclude(command)
    .addOption(
      new Option("--type <format>", "(default: by the extension .avsc, .json or .proto)").choices([
        "avro",
        "json",
        "protobuf",
      ]),
    )
    .option(
      "--reference <name=subject:version>",
      "a registered schema that it refers to; may be repeated",
      reference,
    )
    .option("--normalize", "ignore differences that do not change the meaning");
}

function reference(text: string, before: readonly SchemaReference[] = []): SchemaReference[] {
  const [, name, subject, version] = /^([^=]+)=(.+):(\d{1,9}|latest)$/s.exec(text) ?? [];
  if (name === undefined) throw new InvalidArgumentError("it should be like shop.Address=address:1.");
  return [...before, { name, subject: subject!, version: version === "latest" ? -1 : Number(version) }];
}
