// adapter: `ottla security`, with the commands that concern the security of a whole cluster.
import type { Command } from "commander";
import { printHashedLogin } from "../access/hash-password.ts";
import { withNewPassword } from "../access/new-password.ts";
import { check } from "../access/security-check.ts";
import { wholeNumber, withCluster } from "./options.ts";
import { addInitCommand } from "./security-init.ts";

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
