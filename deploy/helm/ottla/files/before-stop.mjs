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
import { networkInterfaces } from "node:os";
import { text as readText } from "node:stream/consumers";

const [seconds, ...places] = process.argv.slice(2);
const metric = "kafka_server_replicamanager_underreplicatedpartitions";
const lookEveryMs = 500;
const requestTimeoutMs = 5_000;
/** For this long, DNS may return a replaced pod's old address, so the pod cannot take over partitions yet. */
const dnsCacheSeconds = 30;
const ownAddresses = Object.values(networkInterfaces()).flatMap((all) => all.map(({ address }) => address));
const hostOf = (url) => new URL(url).hostname.replace(/^\[|\]$/g, "");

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

/** `lacking` counts the under-replicated partitions that the node leads. Null if it does not report them. */
async function stateOf(address) {
  try {
    const lines = (await readText(await get(address))).split("\n");
    const read = (name) => Number(lines.find((line) => line.startsWith(`${name} `))?.split(" ")[1]);
    const age = Date.now() / 1_000 - read("process_start_time_seconds");
    const isNew = age < dnsCacheSeconds && !ownAddresses.includes(hostOf(address));
    return Number.isNaN(read(metric)) ? null : { lacking: read(metric), isNew };
  } catch {
    return null;
  }
}

async function addressesOf(place) {
  const url = new URL(place);
  try {
    const found = await lookup(hostOf(url), { all: true });
    return found.map(({ address, family }) => {
      url.hostname = family === 6 ? `[${address}]` : address;
      return url.href;
    });
  } catch {
    return [];
  }
}

function reasonToWait(nodes) {
  const sum = nodes.reduce((total, { lacking }) => total + lacking, 0);
  if (nodes.length === 0) return "no node answers";
  if (sum > 0) return `${sum} partitions are under-replicated`;
  return nodes.some(({ isNew }) => isNew) ? "another node has only just started" : null;
}

const deadline = performance.now() + Number(seconds) * 1_000;
for (;;) {
  // If a node is gone, the new leaders of its partitions report them.
  const addresses = (await Promise.all(places.map(addressesOf))).flat();
  const reason = reasonToWait((await Promise.all(addresses.map(stateOf))).filter((node) => node !== null));
  if (reason === null) break;
  if (performance.now() > deadline) {
    console.log(`not waiting any longer: ${reason}`);
    break;
  }
  await new Promise((resolve) => setTimeout(resolve, lookEveryMs));
}
