// entry: the pod's init container. Writes the node's settings file: the shared settings, plus those that
// differ per pod and cannot come from the environment (roles, rack and external advertised address). With
// security, it also writes the logins for the pod's command line and preStop hook.
//
// The file is written under a temporary name and then renamed, so it is never incomplete.
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

const { env } = process;
const tryForMs = 30_000;
const retryEveryMs = 1_000;
const requestTimeoutMs = 5_000;

/** Escapes a value for a Java properties file. */
const escaped = (value) => value.replaceAll("\\", "\\\\").replaceAll("\n", "\\n");

/** Returns the Kubernetes node's label, or "" if it has none. Rejects if the node cannot be read. */
async function readLabel() {
  const url = `${env.KUBERNETES_API}/api/v1/nodes/${encodeURIComponent(env.MACHINE)}`;
  const token = readFileSync(env.API_TOKEN_FILE, "utf8").trim();
  const answer = await fetch(url, {
    headers: { authorization: `Bearer ${token}`, accept: "application/json" },
    signal: AbortSignal.timeout(requestTimeoutMs),
  });
  if (!answer.ok) throw new Error(`GET ${url}: ${answer.status} ${(await answer.text()).slice(0, 300)}`);
  const { metadata } = await answer.json();
  return metadata?.labels?.[env.RACK_LABEL] ?? "";
}

/** Retries while the API is unavailable, but not after a permission error. */
async function rackOfMachine() {
  const deadline = performance.now() + tryForMs;
  for (;;) {
    try {
      return await readLabel();
    } catch (error) {
      const text = error.cause ? `${error.message}: ${error.cause.message}` : error.message;
      const isFinal = /: (401|403|404) /.test(error.message);
      if (isFinal || performance.now() > deadline) {
        const remedy = "let the service account get nodes, or set rack.source to pod or none";
        throw new Error(
          `cannot determine the rack: machine "${env.MACHINE}" cannot be read: ${text}; ${remedy}`,
        );
      }
      console.log(`machine ${env.MACHINE} cannot be read yet, trying again: ${text}`);
      await new Promise((resolve) => setTimeout(resolve, retryEveryMs));
    }
  }
}

function advertised() {
  const number = Number(env.NODE_NUMBER);
  const hosts = (env.EXTERNAL_HOSTS ?? "").split(",").filter((host) => host !== "");
  const host = (hosts.length > 1 ? hosts[number] : hosts[0]) ?? env.MACHINE_ADDRESS;
  const port = Number(env.EXTERNAL_PORT ?? Number(env.EXTERNAL_FIRST_PORT) + number);
  // Each is a name and what it adds to the port. A pod of an earlier chart has no such variable.
  const external = (env.EXTERNAL_LISTENERS ?? "EXTERNAL+0").split(",").map((listener) => {
    const [name, offset] = listener.split("+");
    return `${name}://${host.includes(":") ? `[${host}]` : host}:${port + Number(offset)}`;
  });
  return [env.INSIDE_LISTENER, ...external].join(",");
}

function readSecret(key) {
  const path = join(env.ADMIN_SECRET, key);
  const text = existsSync(path) ? readFileSync(path, "utf8").replace(/\r?\n$/, "") : "";
  if (/^.+$/.test(text)) return text;
  throw new Error(`the secret in security.adminSecret needs the key "${key}", with one line of text`);
}

function writeLogins() {
  const token = readSecret("metrics-token");
  const password = readSecret("password").replaceAll(/["\\]/g, "\\$&");
  const module = "org.apache.kafka.common.security.scram.ScramLoginModule";
  const client = [
    "security.protocol=SASL_SSL",
    "sasl.mechanism=SCRAM-SHA-512",
    `sasl.jaas.config=${escaped(`${module} required username="admin" password="${password}";`)}`,
    "ssl.truststore.type=PEM",
    `ssl.truststore.location=${env.CA_FILE}`,
  ];
  const files = {
    "client.properties": client.join("\n"),
    "http-tokens": `metrics=${token}`,
    "metrics-token": token,
  };
  for (const [name, text] of Object.entries(files))
    writeFileSync(join(dirname(env.SETTINGS), name), `${text}\n`, { mode: 0o600 });
}

/** Keeps the node from starting until the pod is deleted, so that commands can work on its volume. */
function stayOffline() {
  console.log(`node ${env.NODE_NUMBER} stays offline: remove it from the ConfigMap, and delete the pod`);
  return new Promise(() => setInterval(() => {}, 3_600_000));
}

async function main() {
  if (!/^\d+$/.test(env.NODE_NUMBER ?? "")) {
    throw new Error(
      `the pod's label apps.kubernetes.io/pod-index is "${env.NODE_NUMBER ?? ""}"; it must be a number`,
    );
  }
  if (env.OFFLINE_PODS?.match(/\d+/g)?.includes(env.NODE_NUMBER)) await stayOffline();
  const isController = Number(env.NODE_NUMBER) < Number(env.CONTROLLERS);
  const own = [`process.roles=${isController ? "broker,controller" : "broker"}`];
  if (env.RACK_LABEL) {
    const rack = await rackOfMachine();
    if (rack !== "") own.push(`broker.rack=${escaped(rack)}`);
    else console.log(`machine ${env.MACHINE} has no label ${env.RACK_LABEL}: the broker has no rack`);
  }
  if (env.INSIDE_LISTENER) own.push(`advertised.listeners=${escaped(advertised())}`);
  // Pods of chart 0.4 have SECURITY_SETTINGS and SETTINGS_OF_ALL.
  if (env.SECURITY_SETTINGS) own.push(env.SECURITY_SETTINGS);
  if (env.ADMIN_SECRET) writeLogins();
  const ofAll = env.SHARED_SETTINGS ?? readFileSync(env.SETTINGS_OF_ALL, "utf8");
  const file = `${env.SETTINGS}.new`;
  writeFileSync(file, `${ofAll}\n# Of this pod.\n${own.map((line) => `${line}\n`).join("")}`);
  renameSync(file, env.SETTINGS);
  console.log(own.join("\n"));
}

try {
  await main();
} catch (error) {
  console.error(error.message);
  process.exit(1);
}
