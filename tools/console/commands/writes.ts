// The commands that write the same records as the dialogs of the records tab.
import type { OttlaCommand } from "./ottla-command.ts";
import { recordCommand } from "./records.ts";

export interface Target {
  readonly topic: string;
  readonly partition?: number | undefined;
}

/** By default, `ottla produce` refuses more than 1 MiB. Such a record may fit its topic only compressed. */
function produce({ topic, partition }: Target, bytes: number): OttlaCommand {
  const flags = ["--records", ...(partition === undefined ? [] : ["--partition", `${partition}`])];
  if (bytes > 500_000) flags.push("--max-record-size", "100M", "--compression", "gzip");
  return { name: ["produce"], operands: [topic], flags };
}

/** `record` has the form of a line of `ottla consume --json`. */
export function writeCommand(to: Target, record: object): OttlaCommand {
  const input = JSON.stringify(record);
  return { ...produce(to, 3 * input.length), input };
}

/** For a record that has only a value, which is a JSON object, with a schema of the topic's own subject. */
export function encodeCommand(
  to: Target,
  json: string,
  id: number,
  message: string | undefined,
): OttlaCommand {
  const { flags = [], ...command } = produce(to, 3 * json.length);
  const schema = ["--schema", `${id}`, ...(message === undefined ? [] : ["--message", message])];
  const input = json.replace(/\s*[\r\n]\s*/g, " ").trim();
  return { ...command, flags: [...schema, "--format", "jsonl", ...flags.slice(1)], input };
}

/** The output of the first is piped into the second. */
export function copyCommands(
  from: { topic: string; partition: number; offset: number; bytes: number },
  to: Target,
): OttlaCommand[] {
  return [recordCommand(from.topic, from.partition, from.offset), produce(to, from.bytes)];
}
