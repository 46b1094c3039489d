// `ottla security`, with the commands that concern the security of a whole cluster.
import { fstatSync } from "node:fs";
import type { Command } from "commander";
import { hashPassword } from "../../../base/real/password-hash.ts";
import { wholeNumber, withCluster } from "../options/options.ts";
import { print, printJson, progress } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";
import { addInitCommand } from "./init/command.ts";
import { newPassword, type PasswordFlags, withNewPassword } from "./new-password.ts";
import { check } from "./security-check.ts";

export function addSecurityCommands(program: Command): void {
  const security = program.command("security").description("set up and check the security of a cluster");
  addInitCommand(security);
  withCluster(security.command("check"))
    .description("check listeners, certificates and ACLs; exit code 1 if there is a problem")
    .option("--expiry-days <n>", "report certificates that expire within this many days", wholeNumber(0), 30)
    .action(check);
  withNewPassword(security.command("hash-password"))
    .description("print a line with a hashed password, for the password file of an HTTP server")
    .argument("<name>", "the user's name")
    .option("--json", "print the output as JSON")
    .action(printHashedLogin);
}

async function printHashedLogin(name: string, flags: PasswordFlags & { json?: boolean }): Promise<void> {
  // Basic authentication ends the name at a colon, and the others mean something in a properties file.
  if (!/^[^\s\p{Cc}:=\\#!][^\s\p{Cc}:=\\]*$/u.test(name)) {
    const form = 'must not contain spaces, ":", "=" or "\\", or begin with "#" or "!"';
    throw new UsageError(`the name ${JSON.stringify(name)} ${form}`);
  }
  const { password, isGenerated } = await newPassword(flags);
  const line = `${name}=${await hashPassword(password)}`;
  if (flags.json) return printJson({ name, line, password: isGenerated ? password : null });
  if (isGenerated) progress(`the password of ${name}, which cannot be shown again: ${password}`);
  // A file to which the line is appended may lack its final line break.
  const output = fstatSync(1);
  print(output.isFile() && output.size > 0 ? `\n${line}` : line);
}
