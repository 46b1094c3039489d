// `ottla demo` shows a failover in a minute. `ottla demo traffic` gives a running cluster some work.
import { Argument, type Command } from "commander";
import {
  bootstrapOption,
  type ConnectionFlags,
  connectionOf,
  withConnection,
} from "../options/connection.ts";
import { UsageError } from "../usage-error.ts";
import type { DemoOptions } from "./run-demo.ts";

interface DemoFlags extends ConnectionFlags, DemoOptions {
  remove?: boolean;
}

export function addDemoCommand(program: Command): void {
  const what =
    "`streams` kills a Streams instance instead; `traffic` writes sample data to a running cluster";
  const demo = program
    .command("demo")
    .description("start three brokers, kill a leader under load, and verify that nothing was lost")
    .addArgument(new Argument("[what]", what).choices(["failover", "streams", "traffic"]).default("failover"))
    .option("--input <file>", "any CSV with a header, JSON lines or text (default: 20,000 real flights)")
    .option("--data <dir>", "keep the cluster's data here (default: a temporary folder, removed at the end)")
    .option("--no-throughput", "skip measuring throughput by partition count")
    .option("--json", "print the result as JSON at the end");
  const ofOwnCluster = new Set(demo.options);
  const bootstrap = bootstrapOption("with `traffic`: brokers to connect to first").default("127.0.0.1:9092");
  withConnection(demo, bootstrap)
    .option("--remove", "with `traffic`: delete the sample's topics and groups instead")
    .action(async (what: "failover" | "streams" | "traffic", options: DemoFlags) => {
      const unused = demo.options
        .filter((one) => ofOwnCluster.has(one) === (what === "traffic"))
        .find((one) => demo.getOptionValueSource(one.attributeName()) === "cli");
      if (unused !== undefined) throw new UsageError(`${unused.long} does not apply to ottla demo ${what}`);
      if (what === "traffic") {
        const { removeTraffic, runTraffic } = await import("./traffic.ts");
        return await (options.remove ? removeTraffic : runTraffic)(connectionOf(options));
      }
      const { runDemo } = await import("./run-demo.ts");
      const held = await runDemo(what, options);
      if (!held) process.exitCode = 1;
    });
}
