// The password of a new user. It never comes from the command line, which other processes can read.
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { Writable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { type Command, Option } from "commander";
import { textOf } from "../../../base/formats/encoding.ts";
import { UsageError } from "../usage-error.ts";

export interface PasswordFlags {
  newPasswordFile?: string;
  newPasswordEnv?: string;
  askPassword?: boolean;
}

export function withNewPassword(command: Command): Command {
  const file = new Option(
    "--new-password-file <file>",
    "read the password from a file, or - for standard input",
  );
  const variable = new Option(
    "--new-password-env <name>",
    "read the password from this environment variable",
  );
  return command
    .addOption(file.conflicts(["newPasswordEnv", "askPassword"]))
    .addOption(variable.conflicts("askPassword"))
    .option("--ask-password", "type the password (default: generate one)");
}

/** Asks twice, without showing what is typed. */
async function askPassword(): Promise<string> {
  if (!process.stdin.isTTY) {
    throw new UsageError("--ask-password needs a terminal; in a script, use --new-password-file");
  }
  const output = new Writable({ write: (_chunk, _encoding, done) => done() });
  const reader = createInterface({ input: process.stdin, output, terminal: true, historySize: 0 });
  const lines = reader[Symbol.asyncIterator]();
  const ask = async (prompt: string): Promise<string> => {
    process.stderr.write(prompt);
    const { done, value } = await lines.next();
    process.stderr.write("\n");
    if (done) throw new UsageError("no password was typed; nothing was changed");
    return value;
  };
  try {
    const password = await ask("New password: ");
    if (password === (await ask("Repeat it: "))) return password;
    throw new UsageError("the passwords differ; nothing was changed");
  } finally {
    reader.close();
  }
}

async function readPasswordFile(path: string): Promise<string> {
  try {
    return textOf(path === "-" ? await buffer(process.stdin) : readFileSync(path)).replace(/\r?\n$/, "");
  } catch (error) {
    // The error's message may quote the content, and the path may be a password that was given by mistake.
    const reason = (error as NodeJS.ErrnoException).code ?? "it is not UTF-8";
    throw new UsageError(`--new-password-file: cannot read the file (${reason})`);
  }
}

export interface NewPassword {
  readonly password: string;
  readonly isGenerated: boolean;
}

export async function newPassword(flags: PasswordFlags): Promise<NewPassword> {
  const { newPasswordFile: file, newPasswordEnv: variable } = flags;
  const checked = (password: string | undefined, source: string): NewPassword => {
    if (!password) throw new UsageError(`${source} is ${password === undefined ? "not set" : "empty"}`);
    if (/[\0\r\n]/.test(password)) throw new UsageError(`${source} must be one line of text`);
    return { password, isGenerated: false };
  };
  if (file !== undefined) return checked(await readPasswordFile(file), "the file of --new-password-file");
  // The name is not repeated: `--new-password-env $SECRET` passes the password itself.
  if (variable !== undefined) return checked(process.env[variable], "the variable of --new-password-env");
  if (flags.askPassword) return checked(await askPassword(), "the password");
  // 144 bits, in characters that need no quoting anywhere.
  return { password: randomBytes(18).toString("hex"), isGenerated: true };
}
