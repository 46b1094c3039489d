// adapter: `ottla demo` shows a failover in a minute. `ottla demo traffic` gives a running cluster some work.
import { Argument, type Command, Option } from "commander";
import { UsageError } from "../usage-error.ts";
import { type ConnectionFlags, connectionOf, withConnection } from "./connection.ts";

interface DemoOptions {
  input?: string;
  data?: string;
  json?: boolean;
  throughput: boolean;
}

export function addDemoCommand(program: Command): void {
  const demo = program
    .command("demo")
    .description("start three brokers, kill a leader under load, and verify that nothing was lost")
    .addArgument(
      new Argument("[what]", "`streams` kills an instance of a Streams application instead")
        .choices(["failover", "streams"])
        .default("failover"),
    )
    .option("--input <file>", "any CSV with a header, JSON lines or text (default: 20,000 real flights)")
    .option("--data <dir>", "keep the cluster's data here (default: a temporary folder, removed at the end)")
    .option("--no-throughput", "skip measuring throughput by partition count")
    .option("--json", "print the result as JSON at the end")
    .action(async (what: "failover" | "streams", options: DemoOptions) => {
      const { runDemo } = await import("../demo/run-demo.ts");
      const held = await runDemo(what, options);
      if (!held) process.exitCode = 1;
    });
  addTrafficCommand(demo);
}

function addTrafficCommand(demo: Command): void {
  const bootstrap = new Option("--bootstrap <host:port,...>", "brokers to connect to first")
    .env("KAFKA_BOOTSTRAP")
    .default("127.0.0.1:9092");
  withConnection(demo.command("traffic"), bootstrap)
    .description("write and read sample flights on a running cluster, until Ctrl-C")
    .option("--remove", "delete the sample's topics and groups instead")
    .action(async (flags: ConnectionFlags & { remove?: boolean }) => {
      const other = demo.options.find((one) => demo.getOptionValueSource(one.attributeName()) === "cli");
      if (other !== undefined) throw new UsageError(`${other.long} does not apply to ottla demo traffic`);
      const { removeTraffic, runTraffic } = await import("../demo/traffic.ts");
      await (flags.remove ? removeTraffic : runTraffic)(connectionOf(flags));
    });
}
