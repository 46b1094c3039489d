// test: TLS connections of the real network, and what each end reports when they fail.
import { once } from "node:events";
import { type AddressInfo, createServer, connect as tcpConnect } from "node:net";
import { TLSSocket, connect as tlsConnect } from "node:tls";
import { beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import type { ListenOptions, Socket } from "../../ports/network.ts";
import type { ClientTls, ServerTls, TlsSource } from "../../ports/tls.ts";
import { startsLikeTls, TlsError } from "../../tls-error.ts";
import { realNetwork } from "../network.ts";
import { sliceBytes } from "../sliced-writer.ts";
import { createAuthority, issueCertificate, type KeyPair } from "./authority.ts";
import { loadTlsSource } from "./source.ts";

const network = realNetwork();
const host = "127.0.0.1";
let ca: KeyPair;
let foreignCa: KeyPair;
let broker: KeyPair;
let alice: KeyPair;

beforeAll(async () => {
  ca = await createAuthority();
  foreignCa = await createAuthority({ commonName: "Foreign CA" });
  broker = await issueCertificate(ca, { commonName: "broker", hosts: [host, "broker.test"] });
  alice = await issueCertificate(ca, { commonName: "alice", organization: "Example, Inc." });
});

function sourceOf(own: KeyPair | null, trusted: KeyPair | null = ca): TlsSource {
  return loadTlsSource({
    keyStore: own === null ? undefined : { name: "own", content: own.key + own.certificate },
    trust: trusted === null ? [] : [{ name: "ca", content: trusted.certificate }],
  });
}

async function echoServer(tls: Partial<ServerTls> = {}, options: Partial<ListenOptions> = {}) {
  const accepted: Socket[] = [];
  const failures: { reason: string; isSilent: boolean }[] = [];
  const listener = await network.listen({
    host,
    port: 0,
    tls: { source: sourceOf(broker), clientAuth: "none", handshakeTimeoutMs: 10_000, ...tls },
    onConnection: (socket) => {
      accepted.push(socket);
      socket.start({ onData: (chunk) => void socket.write([chunk.slice()]), onDrain() {}, onClose() {} });
    },
    onHandshakeFailure: (_remote, reason, isSilent) => failures.push({ reason, isSilent }),
    ...options,
  });
  onTestFinished(() => {
    for (const socket of accepted) socket.destroy();
    return listener.close();
  });
  const failure = () => vi.waitUntil(() => failures[0], { timeout: 10_000, interval: 5 });
  return { port: listener.address.port, listener, accepted, failures, failure };
}

/** Resolves with the echo, or with the error of `connect` or `onClose`. */
async function exchange(port: number, tls: Partial<ClientTls> = {}, sent = Buffer.from("hello")) {
  const options = { host, port, timeoutMs: 10_000 };
  const socket = await network
    .connect({ ...options, tls: { source: sourceOf(null), verify: "full", ...tls } })
    .catch((error: Error) => error);
  if (socket instanceof Error) return socket;
  return new Promise<string | Error | null>((resolve) => {
    let echo = "";
    const onData = (chunk: Uint8Array): void => {
      echo += Buffer.from(chunk).toString();
      if (echo.length < sent.length) return;
      resolve(echo);
      socket.destroy();
    };
    socket.start({ onData, onDrain() {}, onClose: resolve });
    socket.write([sent]);
  });
}

function expectTlsError(error: unknown, kind: TlsError["kind"], message: RegExp): void {
  expect(error).toBeInstanceOf(TlsError);
  expect(error).toMatchObject({ kind, message: expect.stringMatching(message) });
}

it("encrypts a listener's large write a slice at a time", async () => {
  const write = vi.spyOn(TLSSocket.prototype, "write");
  onTestFinished(() => write.mockRestore());
  const { port, accepted } = await echoServer();
  const client = tlsConnect({ host, port, ca: ca.certificate });
  const socket = await vi.waitUntil(() => accepted[0], { timeout: 10_000, interval: 5 });
  socket.write([Buffer.alloc(8 * sliceBytes)]);
  socket.end();
  expect(Buffer.concat(await client.toArray()).length).toBe(8 * sliceBytes);
  expect(write.mock.calls.map(([chunk]) => chunk.length)).toEqual(Array(8).fill(sliceBytes));
});

describe.each(["TLSv1.2", "TLSv1.3"])("%s", (version) => {
  const protocols = [version];

  it("carries more data than the buffers hold", async () => {
    const { port, accepted } = await echoServer({ protocols });
    const text = "0123456789abcdef".repeat(128 * 1024);
    expect((await exchange(port, {}, Buffer.from(text))) === text).toBe(true);
    expect(accepted[0]!.peerSubject).toBeNull();
  });

  it("gives the server the subject of a verified certificate", async () => {
    const { port, accepted } = await echoServer({ protocols, clientAuth: "required" });
    expect(await exchange(port, { source: sourceOf(alice) })).toBe("hello");
    expect(accepted[0]!.peerSubject).toBe("CN=alice,O=Example\\, Inc.");
  });

  it("admits a client without a certificate only where one is optional", async () => {
    const optional = await echoServer({ protocols, clientAuth: "requested" });
    expect(await exchange(optional.port)).toBe("hello");
    expect(optional.accepted[0]!.peerSubject).toBeNull();

    const { port, accepted, failure } = await echoServer({ protocols, clientAuth: "required" });
    expect(String(await exchange(port))).toMatch(/^TlsError: .*requires a client certificate/);
    expect((await failure()).reason).toMatch(/sent no certificate/);
    expect(accepted).toEqual([]);
  });

  describe.each(["required", "requested"] as const)("with client certificates %s", (clientAuth) => {
    it.each([
      ["foreign", {}, /does not trust the issuer "CN=Foreign CA"/, /"CN=Foreign CA", which is not trusted/],
      ["expired", { days: -1 }, /"CN=bob": the certificate expired on/, /"CN=bob" expired on/],
      ["server-only", { usage: "server" }, /refused the client certificate/, /key usage clientAuth/],
    ] as const)("refuses a %s certificate, and both ends say why", async (name, options, told, logged) => {
      const bob = await issueCertificate(name === "foreign" ? foreignCa : ca, {
        commonName: "bob",
        ...options,
      });
      const { port, accepted, failures, failure } = await echoServer({ protocols, clientAuth });
      expectTlsError(await exchange(port, { source: sourceOf(bob) }), "client-certificate", told);
      expect((await failure()).reason).toMatch(logged);
      expect([accepted.length, failures.length]).toEqual([0, 1]);
    });
  });
});

describe("the server's certificate", () => {
  it("must come from a trusted authority", async () => {
    const { port } = await echoServer();
    for (const source of [sourceOf(null, foreignCa), sourceOf(null, null)]) {
      for (const verify of ["full", "chain"] as const) {
        const error = await exchange(port, { source, verify });
        expectTlsError(error, "server-certificate", /issued by "CN=Ottla CA", which is not trusted; add/);
      }
      expect(await exchange(port, { source, verify: "none" })).toBe("hello");
    }
  });

  it("must not have expired", async () => {
    const old = await issueCertificate(ca, { commonName: "old", hosts: [host], days: -2 });
    const { port } = await echoServer({ source: sourceOf(old) });
    expectTlsError(await exchange(port), "server-certificate", /"CN=old" expired on \d{4}-.*renew it/);
  });

  it("must name the host, unless only the chain is verified", async () => {
    const other = await issueCertificate(ca, { commonName: "other", hosts: ["other.test"] });
    const { port } = await echoServer({ source: sourceOf(other) });
    expectTlsError(await exchange(port), "server-certificate", /valid for "other.test", not for "127.0.0.1"/);
    expect(await exchange(port, { serverName: "other.test" })).toBe("hello");
    expect(await exchange(port, { verify: "chain" })).toBe("hello");
  });

  it("may come from an intermediate authority, of which either it or the root is trusted", async () => {
    const middle = await createAuthority({ commonName: "Middle" }, ca);
    const leaf = await issueCertificate(middle, { commonName: "leaf", hosts: [host] });
    const source = sourceOf({ key: leaf.key, certificate: middle.certificate + leaf.certificate });
    const { port } = await echoServer({ source });
    expect(await exchange(port)).toBe("hello");
    expect(await exchange(port, { source: sourceOf(null, middle) })).toBe("hello");
  });

  it("is replaced for new connections", async () => {
    let current = sourceOf(broker);
    const { port } = await echoServer({ source: { current: () => current.current() } });
    expect(await exchange(port)).toBe("hello");
    current = sourceOf(await issueCertificate(foreignCa, { commonName: "new", hosts: [host] }));
    expect(await exchange(port, { source: sourceOf(null, foreignCa) })).toBe("hello");
  });
});

describe("a listener", () => {
  it("does not trust the authority inside its key store, nor public ones", async () => {
    const own = await issueCertificate(foreignCa, { commonName: "broker", hosts: [host] });
    const source = sourceOf({ key: own.key, certificate: own.certificate + foreignCa.certificate });
    const { port } = await echoServer({ source, clientAuth: "required" });
    expectTlsError(
      await exchange(port, { source: sourceOf(own, foreignCa) }),
      "client-certificate",
      /refused/,
    );
    const untrusting = echoServer({ source: sourceOf(broker, null), clientAuth: "requested" });
    await expect(untrusting).rejects.toThrow(/needs a trust store/);
  });

  it("answers plain text with an alert", async () => {
    const { port, failure } = await echoServer();
    const socket = tcpConnect(port, host);
    socket.write(Uint8Array.of(0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 255, 255));
    expect(startsLikeTls((await once(socket, "data"))[0])).toBe(true);
    await once(socket, "close");
    expect(await failure()).toEqual({
      reason: expect.stringMatching(/plain text to a TLS/),
      isSilent: false,
    });
  });

  it("closes a connection that does not finish its handshake in time", async () => {
    const { port, failure } = await echoServer({ handshakeTimeoutMs: 50 });
    const socket = tcpConnect(port, host).on("error", () => {});
    socket.write(Uint8Array.of(0x16, 3, 1));
    await new Promise((resolve) => socket.on("close", resolve));
    expect((await failure()).reason).toMatch(/did not finish within 50 ms/);
  });

  it("reports a health check as silent, and ends pending handshakes when it closes", async () => {
    let admitted = 0;
    const { port, listener, failures, failure } = await echoServer({}, { admit: () => ++admitted > 0 });
    tcpConnect(port, host).end();
    expect((await failure()).isSilent).toBe(true);
    const idle = tcpConnect(port, host).resume();
    await vi.waitUntil(() => admitted === 2);
    await Promise.all([listener.close(), once(idle, "close")]);
    expect(failures).toHaveLength(2);
  });

  it("asks `admit` before the handshake", async () => {
    const responses = [false, Promise.resolve(false), Promise.resolve(true)];
    const { port, accepted, failures } = await echoServer({}, { admit: () => responses.shift()! });
    expectTlsError(await exchange(port), "closed", /closed the connection/);
    expectTlsError(await exchange(port), "closed", /closed the connection/);
    expect(await exchange(port)).toBe("hello");
    expect([accepted.length, failures.length]).toEqual([1, 0]);
  });

  it("serves more simultaneous handshakes than begin in one turn", async () => {
    const { port } = await echoServer();
    const source = sourceOf(null);
    const echoes = await Promise.all(Array.from({ length: 30 }, () => exchange(port, { source })));
    expect(new Set(echoes)).toEqual(new Set(["hello"]));
  });

  it("closes a connection on which a damaged record arrives", async () => {
    const closed = Promise.withResolvers<Error | null>();
    const onConnection = (socket: Socket): void => {
      socket.start({ onData() {}, onDrain() {}, onClose: closed.resolve });
      upstream.write(Buffer.concat([Uint8Array.of(0x17, 3, 3, 0, 32), Buffer.alloc(32)]));
    };
    const { port } = await echoServer({}, { onConnection });
    const upstream = tcpConnect(port, host).on("error", () => {});
    const relay = createServer((socket) =>
      socket
        .on("error", () => {})
        .pipe(upstream)
        .pipe(socket),
    );
    await once(relay.listen(0, host), "listening");
    const client = tlsConnect({ host, port: (relay.address() as AddressInfo).port, ca: ca.certificate });
    onTestFinished(() => void [client.destroy(), upstream.destroy(), relay.close()]);
    client.on("error", () => {});
    expect(await closed.promise).toBeInstanceOf(Error);
  });
});

describe("versions and cipher suites", () => {
  it("are limited to those listed, by their IANA names", async () => {
    const suite = "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256";
    const { port } = await echoServer({ cipherSuites: [suite, "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256"] });
    const client = tlsConnect({ host, port, ca: ca.certificate });
    await once(client, "secureConnect");
    expect([client.getProtocol(), client.getCipher().standardName]).toEqual(["TLSv1.2", suite]);
    client.destroy();
    expectTlsError(await exchange(port, { protocols: ["TLSv1.3"] }), "protocol", /shares no TLS version/);
  });

  it("stop a listener for which none is usable", async () => {
    await expect(echoServer({ cipherSuites: ["TLS_NONSENSE"] })).rejects.toThrow(/TLS_NONSENSE is supported/);
    await expect(echoServer({ protocols: ["TLSv1.1"] })).rejects.toThrow(/enable TLSv1.2 or TLSv1.3/);
  });
});

describe("a client on a port without TLS", () => {
  it.each([
    ["answers", "HTTP/1.1 400 Bad Request\r\n\r\n", "protocol", /does not speak TLS/],
    ["closes", "", "closed", /probably not a TLS port/],
  ] as const)("names the mistake when the server %s", async (_name, response, kind, message) => {
    const server = createServer((socket) =>
      socket.on("error", () => {}).once("data", () => socket.end(response)),
    );
    await once(server.listen(0, host), "listening");
    onTestFinished(() => void server.close());
    expectTlsError(await exchange((server.address() as AddressInfo).port), kind, message);
  });

  it("reports a refused connection as a fault of the network", async () => {
    const { port, listener } = await echoServer();
    await listener.close();
    expect(await exchange(port)).toMatchObject({ code: "ECONNREFUSED" });
  });
});
