// test: which renewals a node refuses, and what it says about the certificate that it starts with. Each
// verdict is compared with that of a real handshake between two nodes.
import { execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { beforeAll, describe, expect, it } from "vitest";
import type { Log } from "../../base/ports/log.ts";
import { realEnv } from "../../base/real/env.ts";
import { TlsAcceptor } from "../../base/real/tls/accept.ts";
import { createAuthority, issueCertificate, type KeyPair } from "../../base/real/tls/authority.ts";
import { shakeHands } from "../../base/real/tls/connect.ts";
import { loadTlsSource } from "../../base/real/tls/source.ts";
import { skipWhen } from "../../test/parts/missing.ts";
import { suiteFolder } from "../../test/support/folders.ts";
import { resolveConfig } from "../config/node-config.ts";
import { NodeTls } from "./node-tls.ts";
import { peerTlsOf } from "./peer-access.ts";

const host = "127.0.0.1";
const folder = suiteFolder();
const missing = spawnSync("openssl", ["version"]).status === 0 ? null : "openssl is not installed";
const real = realEnv({ logLevel: "error" });
let ca: KeyPair;
let fit: string;
let nodes = 0;

const storeOf = ({ key, certificate }: KeyPair, ...chain: KeyPair[]): string =>
  key + certificate + chain.map((link) => link.certificate).join("");
const issue = (options: object = {}, by = ca) =>
  issueCertificate(by, { commonName: "node", hosts: [host], ...options });

/** For extensions that Ottla's own authority does not write. */
function issueWith(extensions: string, { by = ca, name = "node", keyType = "ec" } = {}): KeyPair {
  const files = {
    "ca.key": by.key,
    "ca.pem": by.certificate,
    ext: `subjectAltName=IP:${host}\n${extensions}\n`,
  };
  for (const [file, text] of Object.entries(files)) writeFileSync(join(folder, file), text);
  const openssl = (line: string) =>
    execFileSync("openssl", line.split(" "), { cwd: folder, stdio: "pipe" }).toString();
  const newKey = keyType === "ec" ? "ec -pkeyopt ec_paramgen_curve:P-256" : "rsa:2048";
  openssl(`req -newkey ${newKey} -nodes -keyout key -out csr -subj /${name && `CN=${name}`}`);
  const certificate = openssl(
    "x509 -req -in csr -CA ca.pem -CAkey ca.key -set_serial 7 -days 60 -extfile ext",
  );
  return { key: readFileSync(join(folder, "key"), "utf8"), certificate };
}

beforeAll(async () => {
  ca = await createAuthority({ commonName: "CA" });
  fit = storeOf(await issue());
});

function startNode(store: string, ...settings: string[]) {
  const own = join(folder, `own-${++nodes}`);
  const trust = join(folder, `trust-${nodes}`);
  const write = (text: string, trusted = ca.certificate): void => {
    writeFileSync(own, text);
    writeFileSync(trust, trusted);
  };
  write(store);
  const config = resolveConfig({
    overrides: [
      "node.id=1",
      `listeners=PLAINTEXT://:0,CONTROLLER://${host}:0`,
      "controller.listener.names=CONTROLLER",
      "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL",
      `ssl.keystore.location=${own}`,
      `ssl.truststore.location=${trust}`,
      ...settings,
    ],
  });
  const lines: string[] = [];
  const note: Log["warn"] = (fields, message) => void lines.push(`${message} ${Object.values(fields)}`);
  const log: Log = { debug() {}, info() {}, warn: note, error: note, child: () => log };
  const network: typeof real.network = { ...real.network, loadTls: (spec) => loadTlsSource(spec, 0) };
  const env = { ...realEnv({ logLevel: "error" }), log, network };
  const tls = new NodeTls(config.values, env);
  const peer = peerTlsOf(config, env, tls)!;
  /** True if the node takes the new files. */
  const takes = (text: string, trusted?: string): boolean => {
    const before = peer.server.source.current();
    write(text, trusted);
    return peer.server.source.current() !== before;
  };
  return { tls, peer, lines, takes };
}

type Node = ReturnType<typeof startNode>;

async function reaches(from: Node, to: Node): Promise<boolean> {
  const accepted = Promise.withResolvers<boolean>();
  const acceptor = new TlsAcceptor(to.peer.server);
  await using server = createServer((raw) =>
    acceptor.accept(raw, {
      onSecure: (socket) => {
        socket.resume().end();
        accepted.resolve(true);
      },
      onFailure: () => accepted.resolve(false),
    }),
  );
  await once(server.listen(0, host), "listening");
  const options = { host, port: (server.address() as AddressInfo).port, timeoutMs: 20_000 };
  const connected = shakeHands(options, from.peer.client!, ({ node }) => node.resume()).catch(() => null);
  const [isAccepted, socket] = await Promise.all([accepted.promise, connected]);
  socket?.destroy();
  return isAccepted && socket !== null;
}

async function belowIntermediate(options: object, isInChain = true): Promise<string> {
  const intermediate = await createAuthority({ commonName: "Middle", ...options }, ca);
  return storeOf(await issue({}, intermediate), ...(isInChain ? [intermediate] : []));
}

function belowAuthorityWith(extensions: string): string {
  const by = issueWith(extensions, { name: "Middle" });
  return storeOf(issueWith("", { by }), by);
}

const cases: [string, () => string | Promise<string>, RegExp | null][] = [
  ["is like the first", async () => storeOf(await issue()), null],
  ["has no usages", () => storeOf(issueWith("")), null],
  ["comes with its intermediate authority", () => belowIntermediate({}), null],
  ["is only for servers", async () => storeOf(await issue({ usage: "server" })), /lacks .* clientAuth/],
  ["is only for clients", async () => storeOf(await issue({ usage: "client" })), /lacks .* serverAuth/],
  ["is for any usage", () => storeOf(issueWith("extendedKeyUsage=anyExtendedKeyUsage")), /serverAuth/],
  [
    "may not sign",
    () => storeOf(issueWith("keyUsage=keyEncipherment", { keyType: "rsa" })),
    /digitalSignature/,
  ],
  ["has Netscape's type for servers", () => storeOf(issueWith("nsCertType=server")), /Netscape/],
  ["lacks the host", async () => storeOf(await issue({ hosts: ["a.test"] })), /for a.test, .* 127.0.0.1/],
  ["has expired", async () => storeOf(await issue({ days: -1 })), /expired on/],
  [
    "is not valid yet",
    async () => storeOf(await issue({ validFromMs: Date.now() + 1e8 })),
    /not valid before/,
  ],
  [
    "has another authority",
    async () => storeOf(await issue({}, await createAuthority())),
    /"CN=Ottla CA", which/,
  ],
  [
    "has another authority of the same name",
    async () => storeOf(await issue({}, await createAuthority({ commonName: "CA" }))),
    /"CN=CA", which this node does not trust/,
  ],
  ["lacks its intermediate authority", () => belowIntermediate({}, false), /"CN=Middle", which/],
  ["has an expired authority", () => belowIntermediate({ days: -1 }), /authority "CN=Middle" .* expired/],
  [
    "was signed by one that is no authority",
    () => belowAuthorityWith("basicConstraints=CA:false"),
    /not trust/,
  ],
  [
    "has an authority for servers only",
    () => belowAuthorityWith("basicConstraints=CA:true\nextendedKeyUsage=serverAuth"),
    /authority "CN=Middle" .* clientAuth/,
  ],
];

describe("a node's certificate", skipWhen(missing), () => {
  it.each(cases)("that %s", async (_, make, flaw) => {
    const store = await make();
    const running = startNode(fit);
    const started = startNode(store);
    const works = (await reaches(started, running)) && (await reaches(running, started));
    expect(works).toBe(flaw === null);
    const expected = flaw === null ? [] : [expect.stringMatching(flaw)];
    expect(started.lines.slice(0, 1)).toEqual(expected);
    expect(
      started.tls
        .status()!
        .flaws.map(({ text }) => text)
        .slice(0, 1),
    ).toEqual(expected);

    expect(running.takes(store)).toBe(works);
    expect(running.tls.status()).toMatchObject({ flaws: [], refusedFiles: expected });
    expect(running.lines).toEqual(expected);
    running.takes(fit);
    expect(running.tls.status()!.refusedFiles).toEqual([]);
  });

  it("is kept if the new one lacks a subject or the key, or its authority is no longer trusted", async () => {
    const node = startNode(fit);
    const other = await createAuthority();
    for (const [store, trusted, reason] of [
      [storeOf(issueWith("", { name: "" })), ca.certificate, /no subject/],
      [other.key + (await issue()).certificate, ca.certificate, /does not match/],
      [fit, other.certificate, /does not trust/],
    ] as const) {
      expect(node.takes(store, trusted)).toBe(false);
      for (const _ of [1, 2])
        expect(node.tls.status()!.refusedFiles).toEqual([expect.stringMatching(reason)]);
    }
  });

  it("is replaced by one with the same flaw, and by any if it has expired", async () => {
    const forServers = async () => storeOf(await issue({ usage: "server" }));
    expect(startNode(await forServers()).takes(await forServers())).toBe(true);
    expect(startNode(storeOf(await issue({ days: -1 }))).takes(await forServers())).toBe(true);
  });

  it("needs no host name if nodes do not compare it, unless a listener for clients shares it", async () => {
    const node = startNode(fit, "ssl.endpoint.identification.algorithm=");
    expect(node.takes(storeOf(await issue({ hosts: ["*.a.test"] })))).toBe(true);
    node.tls.ofListener("CLIENTS", { hosts: ["one.a.test"] });
    expect(node.takes(fit)).toBe(false);
    expect(node.lines).toEqual([expect.stringMatching(/listener CLIENTS: .* advertises one.a.test/)]);
  });

  it("causes a warning if its subject changes to one that is not listed", async () => {
    const renamed = storeOf(await issue({ commonName: "renamed" }));
    const unprepared = startNode(fit);
    const prepared = startNode(fit, "ottla.peer.principals=User:CN=renamed");
    expect([unprepared.takes(renamed), prepared.takes(renamed)]).toEqual([true, true]);
    expect([unprepared.lines, prepared.lines]).toEqual([[expect.stringMatching(/new subject/)], []]);
  });
});
