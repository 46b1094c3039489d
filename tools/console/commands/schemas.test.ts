// test: the command line accepts the commands that the Schemas pages show.
import { expect, it } from "vitest";
import { parseCommand } from "../../../test/console/parse-command.ts";
import { deleteSchemas, setCompatibility, showSchema, showSchemaById, submitSchema } from "./schemas.ts";

it.each(["orders-value", "--id"])("shows a version of %s", async (subject) => {
  const { operands, flags } = await parseCommand(showSchema(subject, 2, ["--schema-registry", "http://r"]));
  expect([operands, flags.schemaRegistry, flags.id]).toEqual([[subject, 2], "http://r", undefined]);
});

it("shows a schema by its id", async () => {
  expect((await parseCommand(showSchemaById("7", []))).flags.id).toBe(7);
});

it.each([
  { subject: "-x", version: undefined, permanent: false },
  { subject: "a b", version: 2, permanent: true },
])("deletes %o", async (deletion) => {
  const { operands, flags } = await parseCommand(deleteSchemas(deletion, []));
  expect(operands).toEqual([deletion.subject, deletion.version]);
  expect([flags.permanent ?? false, flags.execute]).toEqual([deletion.permanent, true]);
});

it("sets a subject's compatibility", async () => {
  const { operands, flags } = await parseCommand(setCompatibility("-x", "FULL", []));
  expect([operands, flags.compatibility]).toEqual([["-x"], "FULL"]);
});

it.each(["check", "register"] as const)("passes the references to %s", async (verb) => {
  const references = [{ name: "a/b.proto", subject: ":.eu:b", version: 3 }];
  const command = submitSchema(verb, { subject: "-x", type: "PROTOBUF", references }, []);
  const { operands, flags } = await parseCommand(command);
  expect([operands, flags.reference]).toEqual([["-x", "schema.proto"], references]);
});
