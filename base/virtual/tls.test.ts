// test: TLS in the simulated network decides as the real one does.
import { expect, it } from "vitest";
import type { ListenOptions } from "../ports/network.ts";
import type { ClientTls, ServerTls } from "../ports/tls.ts";
import type { TlsError } from "../tls-error.ts";
import { loadVirtualTls, virtualCertificate } from "./tls.ts";
import { createVirtualWorld } from "./world.ts";

function source(own: Parameters<typeof virtualCertificate>[0] | null) {
  const keyStore = own === null ? undefined : { name: "own", content: virtualCertificate(own) };
  return loadVirtualTls({ keyStore, trust: [{ name: "trust", content: "ca" }] });
}

const broker = { subject: "CN=b", issuer: "ca", hosts: ["b"] };

function server(clientAuth: ServerTls["clientAuth"], own = broker): ServerTls {
  return { source: source(own), clientAuth, handshakeTimeoutMs: 1000 };
}

function client(issuer: string | null, verify: ClientTls["verify"] = "full"): ClientTls {
  return { source: source(issuer === null ? null : { subject: "CN=a", issuer }), verify };
}

/** What the client sees, and then what the server sees. */
async function outcome(tls: ClientTls | undefined, listening: Partial<ListenOptions>): Promise<unknown[]> {
  const world = createVirtualWorld({ seed: 1 });
  const events = { onData() {}, onDrain() {}, onClose() {} };
  const seen: unknown[] = [];
  await world.addNode("b").env.network.listen({
    ...listening,
    host: "0.0.0.0",
    port: 9,
    onConnection: (socket) => {
      socket.start(events);
      seen.push(socket.peerSubject);
    },
    onHandshakeFailure: () => seen.push("failure"),
  });
  const connecting = world.addNode("a").env.network.connect({ host: "b", port: 9, timeoutMs: 1000, tls });
  const result = connecting.then(
    (socket) => {
      socket.start(events);
      return socket.peerSubject;
    },
    (error: TlsError) => error.kind,
  );
  const ofClient = await world.run(result);
  await world.runFor(10);
  return [ofClient, ...seen];
}

const elsewhere = { ...broker, hosts: ["c"] };

it.each([
  ["mutual TLS", client("ca"), server("required"), ["CN=b", "CN=a"]],
  ["a certificate that was not asked for", client("other"), server("none"), ["CN=b", null]],
  ["no optional certificate", client(null), server("requested"), ["CN=b", null]],
  ["no required certificate", client(null), server("required"), ["client-certificate", "failure"]],
  ["a foreign client", client("other"), server("requested"), ["client-certificate", "failure"]],
  [
    "a foreign server",
    client(null),
    server("none", { ...broker, issuer: "x" }),
    ["server-certificate", "failure"],
  ],
  ["another host", client(null), server("none", elsewhere), ["server-certificate", "failure"]],
  ["another host, unchecked", client(null, "chain"), server("none", elsewhere), ["CN=b", null]],
  ["a plain client", undefined, server("none"), ["protocol", "failure"]],
  ["a plain server", client(null), undefined, ["protocol", "failure"]],
])("%s", async (_name, ofClient, tls, expected) => {
  expect(await outcome(ofClient, { tls })).toEqual(expected);
});

it("serves only the connections that `admit` lets in", async () => {
  const tls = server("required");
  expect((await outcome(client("ca"), { tls, admit: async () => true })).slice(1)).toEqual(["CN=a"]);
  expect((await outcome(client("ca"), { tls, admit: async () => false })).slice(1)).toEqual([]);
});
