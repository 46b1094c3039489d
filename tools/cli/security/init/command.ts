// The options and output of `ottla security init`.
import { isIP } from "node:net";
import { type Command, InvalidArgumentError, Option } from "commander";
import { withKafkaSpelling } from "../../options/connection.ts";
import { wholeNumber } from "../../options/options.ts";
import { print, printJson } from "../../output/print.ts";
import { type CaStep, caSteps, type Target, targetKinds } from "./targets.ts";

interface InitOptions extends Partial<Omit<Target, "hosts">> {
  host?: string[];
  days: number;
  replaceCa?: CaStep;
  json?: boolean;
}

const label = "[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?";

export function addInitCommand(security: Command): void {
  security
    .command("init")
    .description(
      "write a CA, the nodes' certificate and an admin login; run it again to renew the certificate",
    )
    .argument("<dir>", "a new or empty folder, or one that this command wrote")
    .addOption(new Option("--for <target>", "where the nodes run (default: compose)").choices(targetKinds))
    .option("--host <name,...>", "add host names or IP addresses to the certificate; may be repeated", hosts)
    .addOption(
      withKafkaSpelling(
        new Option("--bootstrap <host:port,...>", "the brokers' addresses for the client files").argParser(
          addresses,
        ),
      ),
    )
    .option("--release <name>", "with --for helm: the name of the release", kubernetesName)
    .option("--namespace <name>", "with --for helm: its namespace (default: default)", kubernetesName)
    .option("--cluster-domain <name>", "with --for helm: the DNS domain (default: cluster.local)", domain)
    .option("--days <n>", "how long the nodes' certificate is valid", wholeNumber(1, 3_000), 365)
    .addOption(new Option("--replace-ca <step>", "take the next step to a new CA").choices(caSteps))
    .option("--json", "print the output as JSON")
    .action(run);
}

function hosts(text: string, before: string[] = []): string[] {
  const all = text.split(",").map((host) => host.trim().toLowerCase());
  const wrong = all.find((host) => isIP(host) === 0 && !/^(\*\.)?[\w-]+(\.[\w-]+)*$/.test(host));
  if (wrong === undefined) return [...before, ...all];
  throw new InvalidArgumentError(`"${wrong}" should be a host name or an IP address, without a port.`);
}

function addresses(text: string): string {
  if (text.split(",").every((address) => /^(\[[\da-f:.]+\]|[\w.-]+):\d{1,5}$/i.test(address))) return text;
  throw new InvalidArgumentError("it should be HOST:PORT, or several with commas between them.");
}

function kubernetesName(text: string): string {
  if (new RegExp(`^${label}$`).test(text)) return text;
  throw new InvalidArgumentError("it should be up to 63 lower-case letters, digits and dashes.");
}

function domain(text: string): string {
  if (new RegExp(`^${label}(\\.${label})*$`).test(text)) return text;
  throw new InvalidArgumentError("it should be a domain such as cluster.local.");
}

async function run(path: string, { host = [], days, replaceCa, json, ...given }: InitOptions): Promise<void> {
  const { initSecurity } = await import("./init.ts");
  const { next, ...result } = await initSecurity(
    path,
    { ...given, hosts: host },
    { days, caStep: replaceCa },
  );
  if (json) return printJson(result);
  const what = result.isRenewal ? "a new node certificate" : "a CA, a node certificate and an admin login";
  print(`wrote ${what} to ${result.folder}`);
  print(`the certificate is valid until ${result.expires.slice(0, 10)} for ${result.hosts.join(", ")}`);
  print(`\n${next.join("\n")}`);
}
