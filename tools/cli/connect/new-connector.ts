// `ottla connect connectors` lists the built-in connectors, and `new` writes starter files.
import { existsSync, writeFileSync } from "node:fs";
import { basename, extname } from "node:path";
import { typedCommand } from "../../../base/shell-command.ts";
import type { ConnectorType } from "../../../connect/config/connector-types.ts";
import { knownConnectors } from "../../../connect/connectors/known-connectors.ts";
import type { Option } from "../../../connect/options.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { print, progress, table } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";

function builtIn(name: string): ConnectorType {
  const type = knownConnectors.find(name);
  if (type !== null) return type;
  const names = knownConnectors.all.map((item) => item.name).join(", ");
  throw new UsageError(`there is no connector ${name}; choose one of ${names}`);
}

function defaultCell({ isRequired, defaultText, unimplemented }: Option): string {
  if (unimplemented !== undefined) return unimplemented.isRefused ? "unsupported" : "ignored";
  return isRequired ? "required" : (defaultText ?? "");
}

export function listTypes(given: string | undefined): void {
  if (given === undefined) {
    const rows = knownConnectors.all.map(({ name, connector, aliases, className }) => {
      const javaClass = [className, ...aliases].find((item) => item !== name);
      return [name, connector.definition.help ?? "", javaClass?.split(".").at(-1) ?? null];
    });
    print(table(["connector", "", "Java class"], rows));
    return;
  }
  const rows = Object.entries(builtIn(given).connector.options)
    .sort(([, a], [, b]) => Number(a.unimplemented !== undefined) - Number(b.unimplemented !== undefined))
    .map(([name, option]) => [name, defaultCell(option), option.help]);
  print(table(["option", "default", ""], rows));
}

/** The code has no type annotations, so that it is also valid JavaScript. */
const starters = {
  source: {
    imports: "{ source, text }",
    config: { topic: "greetings" },
    code: `source({
  options: { greeting: text("The text of each record.", "hello") },
  // The offset of a new connector.
  start: { count: 0 },
  // Called again after poll.interval.ms, with the last offset. Replace this with a read of your system.
  async *read({ options, offset }) {
    const count = offset.count + 1;
    yield { key: String(count), value: { greeting: options.greeting, count }, offset: { count } };
  },
});
`,
  },
  sink: {
    imports: "{ sink, text }",
    config: { topics: "greetings" },
    code: `sink({
  options: { label: text("The start of each log line.", "received") },
  // Offsets are committed when this resolves. Replace the logging with a write to your system.
  // Throw retriable(message) to be called again, or await reject(record, reason) for a bad record.
  async write(records, { options, log }) {
    for (const record of records) log(\`\${options.label} \${record.id}\`);
  },
});
`,
  },
};

function writeNew(files: readonly (readonly [path: string, text: string])[]): void {
  const taken = files.find(([path]) => existsSync(path));
  if (taken !== undefined) throw new UsageError(`${taken[0]} already exists; choose another file name`);
  for (const [path, text] of files) writeFileSync(path, text, { flag: "wx" });
}

const configText = (config: object): string => `${JSON.stringify(config, null, 2)}\n`;

function createModule(kind: "source" | "sink", path: string): void {
  const extension = extname(path);
  if (!/^\.[cm]?[jt]s$/.test(extension)) {
    throw new UsageError(`${path} should end with .ts, .mts, .js, .mjs or .cjs`);
  }
  const { imports, config, code } = starters[kind];
  const text = extension.startsWith(".c")
    ? `const ${imports} = require("ottla/connect");\n\nmodule.exports = ${code}`
    : `import ${imports} from "ottla/connect";\n\nexport default ${code}`;
  const configPath = `${path.slice(0, -extension.length)}.json`;
  const className = `./${basename(path)}`;
  if (existsSync(configPath)) {
    writeNew([[path, text]]);
    progress(`wrote ${path}; in a configuration next to it, set "connector.class": "${className}"`);
    return;
  }
  const settings = { name: basename(path, extension), "connector.class": className, ...config };
  writeNew([
    [path, text],
    [configPath, configText(settings)],
  ]);
  const command = ottlaCommand(typedCommand(["connect", "run", configPath]));
  progress(`wrote ${path} and ${configPath}; run them with: ${command}`);
}

export function createFile(connector: string, file: string | undefined): void {
  if (connector === "source" || connector === "sink") {
    createModule(connector, file ?? `my-${connector}.ts`);
    return;
  }
  const type = builtIn(connector);
  const path = file ?? `${connector}.json`;
  const { kind, options } = type.connector;
  const needed = Object.entries(options).filter(
    ([name, option]) => !name.includes("*") && (option.isRequired || option.importance === "HIGH"),
  );
  const config = {
    name: `my-${type.name}`,
    "connector.class": type.name,
    ...(kind === "sink" && { topics: "my-topic" }),
    ...Object.fromEntries(needed.map(([name, option]) => [name, option.defaultText ?? `<${option.help}>`])),
  };
  writeNew([[path, configText(config)]]);
  const command = ottlaCommand(typedCommand(["connect", "preview", path]));
  progress(`wrote ${path}; fill it in, then preview it with: ${command}`);
}
