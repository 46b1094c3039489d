// adapter: `ottla security hash-password` prints a line for the password file of an HTTP server.
import { fstatSync } from "node:fs";
import { hashPassword } from "../../base/real/password-hash.ts";
import { print, printJson, progress } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";
import { newPassword, type PasswordFlags } from "./new-password.ts";

export async function printHashedLogin(
  name: string,
  flags: PasswordFlags & { json?: boolean },
): Promise<void> {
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
