// adapter: `ottla bench security`: what TLS, logins and ACLs cost.
import type { Command } from "commander";
import type { BenchRow } from "../../bench/measure/row.ts";
import { measureReconnect } from "../../bench/security/reconnect.ts";
import { measureAcls, measureTls } from "../../bench/security/throughput.ts";
import { createTlsFiles } from "../../bench/security/tls-files.ts";
import { wholeNumber } from "../options/options.ts";
import { UsageError } from "../usage-error.ts";
import { type BenchCommandOptions, chosen, policies, runBench, withFlush } from "./run.ts";

const allCases = ["tls", "acls", "reconnect"] as const;
const allBatches = ["16", "64", "single"] as const;

interface SecurityOptions extends BenchCommandOptions {
  cases?: string;
  flush: string;
  batches?: string;
  acls: number;
  clients: number;
}

export function addSecurityCommand(bench: Command): void {
  withFlush(bench.command("security"), "os")
    .description("cost of TLS, of many ACLs, and of many logins at once")
    .option("--cases <name,...>", `any of ${allCases.join(", ")} (all)`)
    .option("--batches <size,...>", `for tls: any of ${allBatches.join(", ")} (all)`)
    .option("--acls <n>", "for acls: the number of ACLs", wholeNumber(1), 10_000)
    .option("--clients <n>", "for reconnect: the number of clients", wholeNumber(1), 1_000)
    .action(benchSecurity);
}

function benchSecurity(options: SecurityOptions, command: Command): Promise<void> {
  if (options.against !== undefined) {
    throw new UsageError("bench security configures its own clusters, so use --kafka instead of --against");
  }
  const cases = chosen(options.cases, allCases, "--cases");
  const batches = chosen(options.batches, allBatches, "--batches");
  const flush = chosen(options.flush, policies, "--flush");
  const { acls, clients } = options;
  return runBench(options, command, async (bench, systems) => {
    using tls = await createTlsFiles(options.data);
    const rows: BenchRow[] = [];
    if (cases.includes("tls")) rows.push(...(await measureTls(bench, systems, { tls, batches, flush })));
    if (cases.includes("acls")) rows.push(...(await measureAcls(bench, systems, acls)));
    if (cases.includes("reconnect")) rows.push(...(await measureReconnect(bench, systems, { tls, clients })));
    return rows;
  });
}
