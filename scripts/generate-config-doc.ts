// entry: writes docs/reference/config.md from the tables of settings. Run it after changing a setting; a test
// fails until then.
import { writeFileSync } from "node:fs";
import { brokerSettings } from "../services/config/broker-settings.ts";
import { groupSettings } from "../services/config/group-settings.ts";
import { kafkaSettings } from "../services/config/kafka-settings.ts";
import type { ConfigDefinition } from "../services/config/setting-types.ts";
import { topicDefaultSettings, topicSynonyms } from "../services/config/topic-settings.ts";
import { allSettings } from "../services/config/values.ts";

const head = `# Configuration

Settings have the same names as in Kafka. Settings that Kafka does not have begin with \`ottla.\`. A setting
is taken from the first of these that has it:

1. \`--set name=value\` on the command line
2. the environment: \`KAFKA_\` and the name in upper case with \`_\` for dots: \`KAFKA_MIN_INSYNC_REPLICAS=2\`
3. a properties file: \`ottla start --config FILE\`
4. the defaults

Broker settings of Apache Kafka that are not on this page are ignored with a warning. Other unknown names are
errors. Listeners without a host use the loopback address, since there is no security yet.

This page is generated from the tables in \`services/config\` by \`scripts/generate-config-doc.ts\`.
`;

const escaped = (text: string): string => text.replaceAll("|", "\\|");

function table(columns: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.map(escaped).join(" | ")} |`;
  return [line(columns), `|${" --- |".repeat(columns.length)}`, ...rows.map(line)].join("\n");
}

function defaultCell({ defaultText }: ConfigDefinition): string {
  if (defaultText === null) return "not set";
  return defaultText === "" ? "empty" : `\`${defaultText}\``;
}

function settingsTable(settings: readonly ConfigDefinition[]): string {
  const rows = settings.map((row) => [
    `\`${row.name}\``,
    `${row.type.name}: ${row.type.allowed}`,
    defaultCell(row),
    row.doc,
  ]);
  return table(["Setting", "Value", "Default", "What it does"], rows);
}

function differences(): string {
  const rows = allSettings
    .filter(({ differs }) => differs !== null)
    .map((row) => [`\`${row.name}\``, defaultCell(row), row.differs!.kafka, row.differs!.reason]);
  return table(["Setting", "Here", "Kafka", "Why"], rows);
}

function synonyms(): string {
  const rows = Object.entries(topicSynonyms).map(([name, { from }]) => [
    `\`${name}\``,
    from.map((one) => `\`${one.name}\``).join(", then "),
  ]);
  return table(["Topic setting", "Its default"], rows);
}

/** The content of docs/reference/config.md. */
export function configDoc(): string {
  const idle = [...topicDefaultSettings, ...kafkaSettings].filter(({ effect }) => !effect);
  const sections = [
    head,
    "## Where the defaults differ from Kafka's\n",
    `${differences()}\n`,
    "## Settings of a node\n",
    `${settingsTable(brokerSettings)}\n`,
    "## Consumer groups\n",
    `${settingsTable(groupSettings)}\n`,
    "## Defaults of topics\n",
    "Topics that do not set these use the values of the broker.\n",
    `${settingsTable(topicDefaultSettings.filter(({ effect }) => effect))}\n`,
    `${synonyms()}\n`,
    "## Accepted without effect\n",
    "Configurations made for Kafka can contain these settings. A warning is logged when one of them does " +
      "not have its default value.\n",
    `${settingsTable(idle)}`,
  ];
  return `${sections.join("\n")}\n`;
}

if (import.meta.main) writeFileSync(new URL("../docs/reference/config.md", import.meta.url), configDoc());
