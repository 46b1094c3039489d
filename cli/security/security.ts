// adapter: `ottla security`, with the commands that concern the security of a whole cluster.
import type { Command } from "commander";
import { wholeNumber, withCluster } from "../options/options.ts";
import { printHashedLogin } from "./hash-password.ts";
import { addInitCommand } from "./init/command.ts";
import { withNewPassword } from "./new-password.ts";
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
