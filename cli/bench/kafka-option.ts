// adapter: the `--kafka [folder]` option of `ottla bench`.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { Option } from "commander";
import { kafkaFrom } from "../../bench/systems/apache-kafka.ts";
import type { StartBenchCluster } from "../../bench/systems/bench-cluster.ts";
import { UsageError } from "../usage-error.ts";

/** A folder of scripts, or true if the option was given without one. */
export type KafkaOption = string | true;

export function kafkaOption(): Option {
  return new Option(
    "--kafka [folder]",
    "compare with Apache Kafka, downloaded on first use (needs Java and Maven); " +
      "with a folder, start it with the up.sh, node.sh and down.sh in there",
  );
}

/** Returns null if the option was not given. */
export function kafkaStarter(kafka: KafkaOption | undefined, dataFolder: string): StartBenchCluster | null {
  if (kafka === undefined) return null;
  if (kafka === true) return kafkaFrom(null, dataFolder);
  if (!existsSync(join(kafka, "up.sh"))) {
    throw new UsageError(
      `--kafka ${kafka}: there is no up.sh in this folder; omit the folder to use the built-in scripts`,
    );
  }
  return kafkaFrom(kafka, dataFolder);
}
