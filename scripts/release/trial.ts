// Tries a release outside the checkout: its broker, its console, the clients of both packages, and its chart.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { packageFolders } from "./packages.ts";
import { env, interruption, run } from "./programs.ts";

const host = "127.0.0.1";

const roundTrip = `const [name, bootstrap] = process.argv.slice(2);
const { Consumer, Producer, string, topic } = await import(name);
const trial = topic(name, { key: string(), value: string() });
await using producer = new Producer({ bootstrap });
await producer.send({ topic: trial, key: "from", value: name });
await using consumer = new Consumer({ bootstrap, topics: [trial] });
await consumer.assign([{ topic: trial, from: "earliest" }]);
for await (const { key, value } of consumer.readToEnd()) console.log(key, value);
`;

function expectIn(output: string, expected: string, what: string): void {
  if (!output.includes(expected)) throw new Error(`${what} lacks ${JSON.stringify(expected)}:\n${output}`);
}

/** `projects` has a project for each package, under the package's name. */
export async function tryPackages(projects: string, version: string): Promise<void> {
  const ottla = join(projects, "ottla/node_modules/.bin/ottla");
  const node = (...args: string[]): Promise<string> => run(process.execPath, args, projects);
  expectIn(await node(ottla, "--version"), `${version}\n`, "the output of ottla --version");
  const port = await freeFirstPort(host, 1);
  await using _ = await startBroker(ottla, port, projects);
  const page = await fetch(`http://${host}:${port + 3}/`, { signal: interruption.signal });
  expectIn(await page.text(), "<script", "the console's page");
  for (const name of Object.keys(packageFolders)) {
    const program = join(projects, name, "round-trip.mjs");
    writeFileSync(program, roundTrip);
    await node(ottla, "topic", "create", name, "--bootstrap", `${host}:${port}`);
    expectIn(await node(program, name, `${host}:${port}`), `from ${name}\n`, `what ${name} consumed`);
  }
}

async function startBroker(ottla: string, port: number, cwd: string): Promise<AsyncDisposable> {
  const child = spawn(process.execPath, [ottla, "dev", "--brokers", "1", "--port", String(port)], {
    cwd,
    env,
  });
  const closed = once(child, "close");
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (output += text));
  const stop = async (): Promise<void> => {
    child.kill();
    child.stderr.resume();
    await closed;
  };
  const signal = AbortSignal.any([interruption.signal, AbortSignal.timeout(120_000)]);
  // The console's address is printed once the broker is ready.
  for await (const line of createInterface({ input: child.stderr, signal }))
    if (line.includes(`:${port + 3}`)) return { [Symbol.asyncDispose]: stop };
  await stop();
  throw new Error(`ottla dev did not start:\n${output}`);
}

export async function tryChart(chart: string, version: string): Promise<void> {
  await run("helm", ["lint", "--strict", chart], dirname(chart));
  // Without a cluster, a Helm that was built from source assumes a Kubernetes that is too old.
  const manifests = await run(
    "helm",
    ["template", "trial", chart, "--kube-version", "1.34.0"],
    dirname(chart),
  );
  expectIn(manifests.match(/ image: .*\n/g)?.join("") ?? "", `:${version}\n`, "the rendered chart's image");
}
