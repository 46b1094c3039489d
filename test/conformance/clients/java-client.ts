// test: Kafka's Java client. One Java process runs the client and the command line tools.
import { type ClientKind, ProcessClient } from "./foreign-client.ts";
import { installed } from "./installed.ts";

const { path, missing } = installed("java");
// These make the start faster. The tests are too short to profit from more optimization.
const options = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m"];
const log = ["-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"];

export const javaClient = {
  name: "Kafka's Java client",
  missing,
  codecs: ["none", "gzip", "snappy", "lz4", "zstd"],
  protocols: ["classic", "consumer"],
  start: async (bootstrap: string) => startJava(bootstrap),
} satisfies ClientKind;

/** `settings` are added to those of every client, but not of the tools. */
export function startJava(
  bootstrap: string,
  settings: object = {},
  vmOptions: readonly string[] = [],
): ProcessClient {
  const program = ["-cp", path!, "KafkaClient", bootstrap, JSON.stringify(settings)];
  return new ProcessClient("java", [...options, ...log, ...vmOptions, ...program]);
}
