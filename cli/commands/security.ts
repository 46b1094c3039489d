// adapter: `ottla security`, with the commands that concern the security of a whole cluster.
import type { Command } from "commander";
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
}
