// entry: the pod's preStop hook. Waits until all replicas are in sync, so that a rolling restart does not
// stop a second replica while the first is still catching up. It gives up after a timeout and never fails,
// because the pod must be able to terminate.
//
// Arguments: the timeout in seconds, then the nodes' metrics addresses. A name stands for all its IP
// addresses. For https addresses, the variables METRICS_* name the token, the CA and the certificate's host.
import { lookup } from "node:dns/promises";
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { text as readText } from "node:stream/consumers";

const [seconds, ...places] = process.argv.slice(2);
const metric = "kafka_server_replicamanager_underreplicatedpartitions";
const lookEveryMs = 500;
const requestTimeoutMs = 2_000;

/** Reads the files for each request, because Kubernetes may replace them. */
function secureOptions() {
  const { METRICS_TOKEN_FILE, METRICS_CA_FILE, METRICS_SERVER_NAME } = process.env;
  return {
    ca: readFileSync(METRICS_CA_FILE),
    servername: METRICS_SERVER_NAME,
    headers: { authorization: `Bearer ${readFileSync(METRICS_TOKEN_FILE, "utf8").trim()}` },
  };
}

function get(address) {
  const [client, options] = address.startsWith("https:") ? [https, secureOptions()] : [http, {}];
  const signal = AbortSignal.timeout(requestTimeoutMs);
  return new Promise((resolve, reject) => {
    client.get(address, { ...options, agent: false, signal }, resolve).on("error", reject);
  });
}

/** The number of under-replicated partitions that the node leads; null if it does not report one. */
async function lacking(address) {
  try {
    const metrics = await readText(await get(address));
    const line = metrics.split("\n").find((text) => text.startsWith(`${metric} `));
    return line === undefined ? null : Number(line.slice(metric.length + 1));
  } catch {
    return null;
  }
}

async function addressesOf(place) {
  const url = new URL(place);
  try {
    const found = await lookup(url.hostname.replace(/^\[|\]$/g, ""), { all: true });
    return found.map(({ address, family }) => {
      url.hostname = family === 6 ? `[${address}]` : address;
      return url.href;
    });
  } catch {
    return [];
  }
}

const deadline = performance.now() + Number(seconds) * 1_000;
for (;;) {
  // If a node is gone, the new leaders of its partitions report them.
  const addresses = (await Promise.all(places.map(addressesOf))).flat();
  const found = await Promise.all(addresses.map(lacking));
  const sum = found.reduce((total, one) => total + (one ?? 0), 0);
  const anybody = found.some((one) => one !== null);
  if (anybody && sum === 0) break;
  if (performance.now() > deadline) {
    console.log(
      `not waiting any longer: ${anybody ? `${sum} partitions are under-replicated` : "no node answers"}`,
    );
    break;
  }
  await new Promise((resolve) => setTimeout(resolve, lookEveryMs));
}
