// Finds the metrics that the source declares. A scrape would miss those that appear only after a fault.
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ConstantValues, calleeName } from "./constant-values.ts";

export interface Metric {
  readonly name: string;
  readonly type: string;
  readonly help: string;
  readonly labels: readonly string[];
}

/** The methods of the Metrics port and of OpenTelemetry's meter, with the position of their label names. */
const methods: ReadonlyMap<string, { readonly type: string; readonly labelsAt?: number }> = new Map([
  ["counter", { type: "counter", labelsAt: 2 }],
  ["gauge", { type: "gauge", labelsAt: 2 }],
  ["observed", { type: "gauge", labelsAt: 2 }],
  ["histogram", { type: "histogram", labelsAt: 3 }],
  ["createCounter", { type: "counter" }],
  ["createHistogram", { type: "histogram" }],
]);
const declaration = new RegExp(`\\.(${[...methods.keys()].join("|")})\\(`);
const isText = (value: unknown): value is string => typeof value === "string";

/** Throws if a name, help text or label is not a constant of this file, so that no metric is overlooked. */
export function metricsIn(path: string, text: string): Metric[] {
  if (!declaration.test(text)) return [];
  const file = new ConstantValues(path, text);
  return file.calls.flatMap((call) => {
    const method = methods.get(/\.(\w+)$/.exec(calleeName(call.callee))?.[1] ?? "");
    if (method === undefined || call.arguments.length < 2) return [];
    return file.argumentsOf(call).map((values) => {
      const [name, about] = values;
      const help = about instanceof Object && "description" in about ? about.description : about;
      const labels = method.labelsAt === undefined ? [] : (values[method.labelsAt] ?? []);
      if (isText(name) && isText(help) && Array.isArray(labels) && labels.every(isText))
        return { name, type: method.type, help, labels };
      const line = text.slice(0, call.start).split("\n").length;
      throw new Error(
        `${path}:${line}: cannot read this metric; its name, help and labels must be constants of the file`,
      );
    });
  });
}

/** Sorted by name. */
export function declaredMetrics(): Metric[] {
  const root = join(import.meta.dirname, "../..");
  const paths = globSync("{base,client,cluster,connect,registry,services,streams,tools}/**/*.ts", {
    cwd: root,
    exclude: ["**/node_modules/**", "**/*.test.ts", "client/package/**"],
  });
  const all = paths.sort().flatMap((path) => metricsIn(path, readFileSync(join(root, path), "utf8")));
  const byName = new Map(all.map((metric) => [metric.name, metric]));
  return [...byName.keys()].sort().map((name) => byName.get(name)!);
}
