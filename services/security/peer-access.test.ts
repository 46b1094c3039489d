// test: mutual TLS between nodes over real sockets, from the settings to a gRPC call.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import type { Log } from "../../base/ports/log.ts";
import { realEnv } from "../../base/real/env.ts";
import { createAuthority, issueCertificate, type KeyPair } from "../../base/real/tls/authority.ts";
import { loadTlsSource } from "../../base/real/tls/source.ts";
import type { PeerApi } from "../../proto/peer/peer-api.ts";
import { resolveConfig } from "../config/node-config.ts";
import { grpcPeers } from "../peer/caller.ts";
import { startPeerServer } from "../peer/server.ts";
import { NodeTls } from "./node-tls.ts";
import { peerTlsOf } from "./peer-access.ts";

const host = "127.0.0.1";
const listeners = [
  "node.id=1",
  "listeners=PLAINTEXT://:0,CONTROLLER://:0",
  "controller.listener.names=CONTROLLER",
];
const mapped = (protocol: string) =>
  `listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:${protocol}`;
let ca: KeyPair;

beforeAll(async () => {
  ca = await createAuthority();
});

function certificate(commonName: string, authority = ca, hosts = [host]): Promise<KeyPair> {
  return issueCertificate(authority, { commonName, hosts });
}

/** The part of a node that talks to other nodes. Without `own`, in plain text. */
async function startPeer(own: KeyPair | null, ...settings: string[]) {
  const folder = mkdtempSync(join(tmpdir(), "ottla-peer-"));
  const write = (pair: KeyPair, trusted: string): void => {
    writeFileSync(join(folder, "own.pem"), pair.key + pair.certificate);
    writeFileSync(join(folder, "ca.pem"), trusted);
  };
  if (own !== null) write(own, ca.certificate);
  const stores = [`ssl.keystore.location=${folder}/own.pem`, `ssl.truststore.location=${folder}/ca.pem`];
  const config = resolveConfig({
    overrides: [...listeners, ...(own ? [mapped("SSL"), ...stores] : []), ...settings],
  });
  const reasons: string[] = [];
  const note: Log["warn"] = (fields) => void reasons.push(String(fields.reason));
  const log: Log = { debug() {}, info() {}, warn: note, error: note, child: () => log };
  const real = realEnv({ logLevel: "error" });
  const network: typeof real.network = { ...real.network, loadTls: (spec) => loadTlsSource(spec, 0) };
  const env = { ...real, log, network };
  const tls = peerTlsOf(config, env, new NodeTls(config.values, env));
  const served = vi.fn(async () => ({ errorCode: 0, firstProducerId: 7, count: 1 }));
  const pull: PeerApi["pull"] = (stream) =>
    stream.start({ onMessage: () => stream.send({ parts: [] }), onClose() {} });
  const api = { allocateProducerIds: served, pull } as unknown as PeerApi;
  const options = { api, nodeId: 1, host, port: 0, tls, log, process: env.host, isServing: () => true };
  const server = await startPeerServer(options);
  onTestFinished(async () => {
    tls?.close();
    await server.close();
    rmSync(folder, { recursive: true });
  });
  /** Over a new connection. */
  const reaches = async (other: { port: number }): Promise<boolean> => {
    const caller = grpcPeers(tls).connect({ nodeId: 1, host, port: other.port });
    const [result] = await Promise.allSettled([caller.allocateProducerIds(request, { timeoutMs: 20_000 })]);
    caller.close();
    if (result.status === "rejected") expect(String(result.reason)).not.toMatch(/deadline/i);
    return result.status === "fulfilled";
  };
  /** True if the first message of a pull stream is answered. */
  const pulls = (other: { port: number }): Promise<boolean> => {
    const caller = grpcPeers(tls).connect({ nodeId: 1, host, port: other.port });
    return new Promise<boolean>((resolve) => {
      const stream = caller.openPull();
      stream.start({ onMessage: () => resolve(true), onClose: () => resolve(false) });
      stream.send({ ...request, receivedBytes: 0, positions: [] });
    }).finally(() => caller.close());
  };
  const logged = (pattern: RegExp) => vi.waitFor(() => expect(reasons.join("\n")).toMatch(pattern), 10_000);
  return { port: server.address.port, reaches, pulls, served, logged, write, config, env };
}

const request = { nodeId: 1, brokerEpoch: 1 };

describe("nodes with TLS", () => {
  it("accept their own subject", async () => {
    const a = await startPeer(await certificate("node"));
    const b = await startPeer(await certificate("node"));
    expect([await a.reaches(b), await b.reaches(a)]).toEqual([true, true]);
    expect(await a.pulls(b)).toBe(true);
  });

  it("accept listed principals and super users, after mapping", async () => {
    const rules = "ssl.principal.mapping.rules=RULE:CN=(.*)/$1/";
    const a = await startPeer(await certificate("a"), rules, "ottla.peer.principals=User:x;User:b");
    const b = await startPeer(await certificate("b"), "super.users=User:CN=a");
    expect([await a.reaches(b), await b.reaches(a)]).toEqual([true, true]);
  });

  it("refuse another principal from the same authority, whichever end connects", async () => {
    const node = await startPeer(await certificate("node"));
    const app = await startPeer(await certificate("app"), "ottla.peer.principals=User:CN=node");
    expect([await app.reaches(node), await node.reaches(app)]).toEqual([false, false]);
    expect([await app.pulls(node), await node.pulls(app)]).toEqual([false, false]);
    await node.logged(/"User:CN=app" is not a known node; .*ottla\.peer\.principals/);
    expect([node.served.mock.calls, app.served.mock.calls]).toEqual([[], []]);
    expect(await node.env.metrics.expose()).toMatch(
      /ottla_peer_tls_failures_total\{.*direction="in".*\} [1-9]/,
    );
  });

  it("refuse their own subject from another authority", async () => {
    const node = await startPeer(await certificate("node"));
    const other = await startPeer(await certificate("node", await createAuthority({ commonName: "Other" })));
    expect(await other.reaches(node)).toBe(false);
    await node.logged(/"CN=Other", which is not trusted/);
    expect(node.served).not.toHaveBeenCalled();
  });

  it("check the host name, unless told not to", async () => {
    const named = await startPeer(await certificate("node", ca, ["elsewhere.test"]));
    const strict = await startPeer(await certificate("node"));
    const lax = await startPeer(await certificate("node"), "ssl.endpoint.identification.algorithm=");
    expect([await strict.reaches(named), await lax.reaches(named)]).toEqual([false, true]);
    await strict.logged(/valid for "elsewhere.test", not for "127.0.0.1"/);
  });

  it("follow a change of authority without a restart", async () => {
    const old = await certificate("node");
    const [a, b, stale] = await Promise.all([startPeer(old), startPeer(old), startPeer(old)]);
    const nextCa = await createAuthority({ commonName: "Next" });
    const next = await certificate("node", nextCa);
    const both = ca.certificate + nextCa.certificate;
    for (const [own, trusted] of [
      [old, both],
      [next, both],
      [next, nextCa.certificate],
    ] as const) {
      for (const node of [a, b]) {
        node.write(own, trusted);
        expect([await a.reaches(b), await b.reaches(a)]).toEqual([true, true]);
      }
    }
    expect(await stale.reaches(a)).toBe(false);
  });
});

describe("turning TLS on", () => {
  it("works between neighbouring steps, and ends with plain text refused", async () => {
    const own = await certificate("node");
    const modes = ["accept", "prefer", "require"].map((mode) =>
      startPeer(own, `ottla.peer.tls.mode=${mode}`),
    );
    const steps = await Promise.all([startPeer(null), ...modes]);
    const reached = await Promise.all(steps.map((from) => Promise.all(steps.map((to) => from.reaches(to)))));
    expect(reached).toEqual([
      [true, true, true, false],
      [true, true, true, false],
      [false, true, true, true],
      [false, true, true, true],
    ]);
    await steps[3]!.logged(/plain text to a TLS port/);
    await steps[2]!.logged(/does not speak TLS/);
    expect(steps.map(({ config }) => config.warnings.length)).toEqual([0, 1, 1, 0]);
  });
});

describe("the settings for nodes", () => {
  const resolve = (...overrides: string[]) => resolveConfig({ overrides });
  const secured = ["node.id=1", "listeners=SASL_SSL://:9092,SSL://:9094", "sasl.enabled.mechanisms=PLAIN"];

  it("take the controller listener, or else the inter-broker listener", () => {
    expect(resolve(...listeners, mapped("SASL_SSL")).peerTlsListener).toBe("CONTROLLER");
    expect(resolve(...secured, "inter.broker.listener.name=ssl").peerTlsListener).toBe("SSL");
    expect(resolve(...secured, "security.inter.broker.protocol=SSL").peerTlsListener).toBe("SSL");
  });

  it("cause a warning when only clients are secured", () => {
    const warning = [expect.stringMatching(/the port for other nodes.* has no TLS/)];
    expect(resolve(...secured).warnings).toEqual(warning);
    expect(resolve(...listeners, "security.inter.broker.protocol=SSL").warnings).toEqual(warning);
    expect(resolve(...listeners).warnings).toEqual([]);
  });

  it("stop the start when they cannot be honoured", async () => {
    expect(() => resolve(...listeners, mapped("SASL_PLAINTEXT"))).toThrow(/map CONTROLLER to SSL/);
    expect(() => resolve(...listeners, "ottla.peer.tls.mode=require")).toThrow(/nodes do not use TLS/);
    expect(() => resolve(...listeners, "ottla.peer.principals=User:a")).toThrow(/nodes do not use TLS/);
    await expect(startPeer(await certificate("node"), "ssl.truststore.location=")).rejects.toThrow(
      /CONTROLLER asks for client certificates, but trusts no authority/,
    );
  });
});
