// `ottla whoami`, which shows the principal that a login or certificate maps to.
import type { Command } from "commander";
import { realClientEnv } from "../../../base/real/client-env.ts";
import { describeOwnLogin } from "../../operations/access/own-login.ts";
import { connectionOf } from "../options/connection.ts";
import { type ConnectionFlags, reachCluster, withCluster } from "../options/options.ts";
import { printJson } from "../output/print.ts";
import { visibleText } from "../output/visible.ts";

export function addWhoamiCommand(program: Command): void {
  withCluster(program.command("whoami"))
    .description("show the principal that your login or certificate maps to, as ACLs name it")
    .action(whoami);
}

async function whoami(options: ConnectionFlags): Promise<void> {
  await reachCluster(options);
  const { assumed, ...login } = await describeOwnLogin(realClientEnv(), connectionOf(options));
  const { principal, isConfirmed, broker, protocol, mechanism } = login;
  if (options.json) {
    printJson(login);
    return;
  }
  const lines = [
    principal ?? assumed,
    `connected to ${broker} with ${protocol}${mechanism ? ` (${mechanism})` : ""}`,
  ];
  if (!isConfirmed)
    lines.push("this broker does not report principals; its settings may map you to another name");
  process.stdout.write(`${lines.map(visibleText).join("\n")}\n`);
}
