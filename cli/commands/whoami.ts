// adapter: `ottla whoami`, which shows the principal that a login or certificate maps to.
import type { Command } from "commander";
import { realClientEnv } from "../../base/real/client-env.ts";
import { Connection } from "../../client/connection/connection.ts";
import { addressText, parseBootstrap, readConnection } from "../../client/options/connection-options.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { printJson } from "../output/print.ts";
import { visibleText } from "../output/visible.ts";
import { connectionOf } from "./connection.ts";
import { type ConnectionFlags, reachCluster, withCluster } from "./options.ts";

export function addWhoamiCommand(program: Command): void {
  withCluster(program.command("whoami"))
    .description("show the principal that your login or certificate maps to, as ACLs name it")
    .action(whoami);
}

async function whoami(options: ConnectionFlags): Promise<void> {
  await reachCluster(options);
  const settings = readConnection("ottla", connectionOf(options));
  const { broker, reported, assumed } = await askAny(settings);
  const protocol = `${settings.sasl ? "SASL_" : ""}${settings.ssl ? "SSL" : "PLAINTEXT"}`;
  const mechanism = settings.sasl?.mechanism.toUpperCase() ?? null;
  const principal = reported || (assumed.startsWith("User:") ? assumed : null);
  if (options.json) {
    printJson({ principal, isConfirmed: reported !== "", broker, protocol, mechanism });
    return;
  }
  const lines = [
    principal ?? assumed,
    `connected to ${broker} with ${protocol}${mechanism ? ` (${mechanism})` : ""}`,
  ];
  if (reported === "")
    lines.push("this broker does not report principals; its settings may map you to another name");
  process.stdout.write(`${lines.map(visibleText).join("\n")}\n`);
}

/** `reported` is empty unless the broker is Ottla's. */
async function askAny(settings: ReturnType<typeof readConnection>) {
  let problem: unknown;
  for (const address of parseBootstrap(settings.bootstrap)) {
    let connection: Connection | undefined;
    try {
      connection = await Connection.open(realClientEnv(), address, settings);
      const answer = connection.offers(apis.DescribeCluster, 0)
        ? await connection.request(apis.DescribeCluster, { asksForPrincipal: true })
        : null;
      return { broker: addressText(address), reported: answer?.principal ?? "", assumed: connection.who };
    } catch (error) {
      problem = error;
    } finally {
      connection?.close();
    }
  }
  throw problem;
}
