// entry: runs in the new image before an upgrade or a rollback changes anything. Exits with 1 if a node would
// refuse its settings, or if a pod that still holds replicas would be removed.
import { spawnSync } from "node:child_process";
import { lookup } from "node:dns/promises";
import { readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";

const { env } = process;
const replicas = Number(env.REPLICAS);
/** The extra brokers of node 4 are 1004, 2004 and so on. */
const nodeOf = (broker) => broker % 1_000;

function checkSettings() {
  const file = "/tmp/config";
  writeFileSync(file, env.SHARED_SETTINGS);
  const args = ["/opt/ottla/bin/ottla.mjs", "container", "--check", "--config", file];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
  if (status === 0) console.log(stdout.trim());
  else if (stderr.includes("unknown option '--check'"))
    console.log("this image is too old to check settings");
  // An injector, such as Vault's, may supply that file to the nodes' pods only.
  else if (stderr.includes("cannot be read: ENOENT"))
    console.log(`the settings cannot be checked: ${stderr.trim()}`);
  else throw new Error(`a node would not start: ${stderr.replace(/^ottla: (\S+ line \d+: )?/, "").trim()}`);
}

async function brokersWithReplicas() {
  const { Admin } = createRequire("/opt/ottla/")("ottla");
  const password = env.PASSWORD_FILE && readFileSync(env.PASSWORD_FILE, "utf8").replace(/\r?\n$/, "");
  const login = password && {
    ssl: { caFile: env.CA_FILE },
    sasl: { mechanism: "scram-sha-512", username: "admin", password },
  };
  await using admin = new Admin({ bootstrap: env.KAFKA_BOOTSTRAP, apiTimeoutMs: 15_000, ...login });
  const listed = await admin.listTopics({ internal: true });
  const topics = await admin.describeTopics(listed.map(({ name }) => name));
  return new Set(topics.flatMap(({ partitions }) => partitions.flatMap((one) => one.replicas)));
}

/** A pod has a DNS name whether or not it is ready. */
function hasPod(node) {
  return lookup(env.NODE_HOST.replace("#", node)).then(
    () => true,
    () => false,
  );
}

async function checkRemovedPods() {
  const holders = await brokersWithReplicas().catch(async (error) => {
    // An upgrade that removes no pod may be the one that repairs the cluster.
    if (!(await hasPod(replicas))) return [];
    throw new Error(`replicas=${replicas} removes pods that may hold replicas: ${error.message}`);
  });
  const removed = [];
  for (const id of holders) if (nodeOf(id) >= replicas && (await hasPod(nodeOf(id)))) removed.push(id);
  if (removed.length === 0) return;
  const drain = `ottla broker drain ${removed.sort((a, b) => a - b).join(" ")}`;
  throw new Error(
    `replicas=${replicas} removes brokers that hold replicas: keep them, or first run: ${drain}`,
  );
}

try {
  checkSettings();
  await checkRemovedPods();
} catch (error) {
  console.error(`${error.message}\nNothing was changed. To skip this check, pass --no-hooks to Helm.`);
  console.error(
    "If this was a rollback, Helm refuses upgrades until you roll back to the deployed revision.",
  );
  process.exit(1);
}
