// test: each of a node's ports with mutual TLS sends nothing to a client whose certificate it must refuse,
// even if that client sends its request together with the end of its handshake.
import { once } from "node:events";
import { type ConnectionOptions, connect, type TLSSocket } from "node:tls";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { freePort } from "../../base/real/free-ports.ts";
import { createAuthority, issueCertificate, type KeyPair } from "../../base/real/tls/authority.ts";
import { TlsNode } from "./tls-node.ts";

const host = "127.0.0.1";
const requests = {
  client: Uint8Array.of(0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 255, 255),
  peer: Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0"),
  http: Buffer.from(`GET /metrics HTTP/1.1\r\nHost: ${host}\r\n\r\n`),
};
type Port = keyof typeof requests;

let node: TlsNode;
let ports: Record<Port, number>;
let good: KeyPair;
let alice: KeyPair;
let bad: Record<string, KeyPair | null>;

function open(port: Port, own: KeyPair | null, options: ConnectionOptions): TLSSocket {
  const socket = connect({
    host,
    port: ports[port],
    ca: node.ca.certificate,
    ...(own && { key: own.key, cert: own.certificate }),
    ...(port === "peer" && { ALPNProtocols: ["h2"] }),
    ...options,
  });
  socket.on("error", () => socket.destroy()).write(requests[port]);
  return socket;
}

function isServed(socket: TLSSocket): Promise<boolean> {
  return new Promise<boolean>((resolve) => {
    socket.once("data", () => resolve(true)).once("close", () => resolve(false));
  }).finally(() => socket.destroy());
}

beforeAll(async () => {
  const http = await freePort();
  node = await TlsNode.launch({
    "ottla.http.listener": `${host}:${http}`,
    "ottla.http.tls": "true",
    "listener.name.http.ssl.client.auth": "required",
  });
  const portOf = (address: string): number => Number(address.split(":")[1]);
  ports = { client: portOf(node.secure), peer: portOf(node.peer), http };
  // All have the node's own subject, so that only their flaw can be the reason for a refusal.
  const issue = async (issuer: KeyPair, options = {}): Promise<KeyPair> => {
    const { key, certificate } = await issueCertificate(issuer, { commonName: "broker", ...options });
    return { key, certificate: certificate + issuer.certificate };
  };
  good = await issue(node.ca);
  alice = await issueCertificate(node.ca, { commonName: "alice" });
  bad = {
    missing: null,
    "self-signed": await createAuthority({ commonName: "broker" }),
    "from a namesake of the authority": await issue(await createAuthority()),
    "signed by a client": await issue(alice),
    "from an expired intermediate": await issue(
      await createAuthority({ commonName: "Old", days: -1 }, node.ca),
    ),
    expired: await issue(node.ca, { days: -1 }),
    "not yet valid": await issue(node.ca, { validFromMs: Date.now() + 86_400_000 }),
    "server-only": await issue(node.ca, { usage: "server" }),
  };
  for (const port of ["client", "peer", "http"] as const)
    await vi.waitUntil(() => isServed(open(port, good, {})), { timeout: 90_000, interval: 200 });
}, 120_000);

afterAll(() => node[Symbol.asyncDispose]());

describe.each(["client", "peer", "http"] as const)("the %s port", (port) => {
  describe.each(["TLSv1.2", "TLSv1.3"] as const)("with %s", (version) => {
    const only = { minVersion: version, maxVersion: version };

    it("serves no flawed certificate, and a client's only if the port is not for nodes", async () => {
      const served: string[] = [];
      for (const [name, own] of Object.entries({ ...bad, good, alice }))
        if (await isServed(open(port, own, only))) served.push(name);
      expect(served).toEqual(port === "peer" ? ["good"] : ["good", "alice"]);
    });

    it("resumes no session", async () => {
      const first = open(port, good, only);
      const [session] = await once(first, "session");
      expect(await isServed(first)).toBe(true);
      expect(await isServed(open(port, null, { ...only, session }))).toBe(false);
      const again = open(port, good, { ...only, session });
      await once(again, "secureConnect");
      expect([again.isSessionReused(), await isServed(again)]).toEqual([false, true]);
    });
  });

  it("refuses to renegotiate", async () => {
    const socket = open(port, good, { maxVersion: "TLSv1.2" });
    await once(socket, "data");
    const outcome = await new Promise((resolve) => {
      socket.once("error", resolve).once("close", () => resolve("closed"));
      socket.renegotiate({}, (error) => resolve(error ?? "renegotiated"));
    });
    socket.destroy();
    expect(outcome).not.toBe("renegotiated");
  });
});
