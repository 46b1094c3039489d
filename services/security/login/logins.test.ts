// test: logins on the simulated network: mechanisms, the order of requests, re-authentication, bounds.
import { describe, expect, it, vi } from "vitest";
import { virtualCertificate } from "../../../base/virtual/tls.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { type ApiDefinition, type ApiName, apis, isLoginApi } from "../../../proto/kafka/apis.ts";
import { defaultMessage } from "../../../proto/kafka/codec.ts";
import {
  type LoginFixture,
  loginFixture,
  plainModule,
  requestFrame,
  tokenFrame,
} from "../../../test/security/login-fixture.ts";

const accepted = { errorCode: ErrorCode.NONE };
const refused = (text: string) => ({
  errorCode: ErrorCode.SASL_AUTHENTICATION_FAILED,
  errorMessage: expect.stringContaining(text),
});
const wrong = refused("the user name or password is wrong");
const bob = {
  "listener.name.clients.plain.sasl.jaas.config": `${plainModule} required user_bob="bob-secret";`,
};

function bare(text: string): Uint8Array {
  const frame = Buffer.concat([Buffer.alloc(4), Buffer.from(text)]);
  frame.writeInt32BE(frame.length - 4);
  return frame;
}

describe("SCRAM", () => {
  it.each(["SCRAM-SHA-256", "SCRAM-SHA-512"] as const)("%s names the principal", async (mechanism) => {
    const { connect, audit, users } = await loginFixture();
    users.set("a,b=c", "pässword");
    const client = await connect();
    const response = await client.scram(mechanism, "a=2Cb=3Dc", "pässword");
    expect(response).toMatchObject({ ...accepted, isSigned: true, sessionLifetimeMs: 0 });
    expect(await client.principal()).toBe("User:a,b=c");
    expect(audit).toEqual([
      { kind: "login", listener: "CLIENTS", host: "client", principal: "User:a,b=c", mechanism },
    ]);
  });

  it("answers an unknown user like a wrong password", async () => {
    const { connect, audit, logs } = await loginFixture();
    const known = await connect();
    const unknown = await connect();
    const real = await known.startScram("SCRAM-SHA-512", "alice");
    const invented = await unknown.startScram("SCRAM-SHA-512", "mallory");
    expect([invented.salt.length, invented.iterations]).toEqual([real.salt.length, real.iterations]);
    const response = await real.finish("guess-1");
    expect(response).toMatchObject(wrong);
    expect(await invented.finish("guess-1")).toEqual(response);
    expect([await known.principal(), await unknown.principal()]).toEqual([null, null]);
    expect(audit).toMatchObject([
      { kind: "loginFailed", user: "alice", reason: "wrong password" },
      { kind: "loginFailed", user: "mallory", reason: "no such user has a SCRAM-SHA-512 password" },
    ]);
    expect(logs()).toContain("failed logins");

    const otherBroker = await loginFixture({}, 2);
    const saltOf = async (user: string) =>
      (await (await otherBroker.connect()).startScram("SCRAM-SHA-512", user)).salt;
    expect(await saltOf("mallory")).toBe(invented.salt);
    expect(await saltOf("mallet")).not.toBe(invented.salt);
  });

  it("accepts the final nonce in two forms only", async () => {
    const { connect } = await loginFixture();
    const finish = async (start: (nonce: string) => string) => {
      const login = await (await connect()).startScram("SCRAM-SHA-256", "alice");
      return login.finish("alice-secret", start(login.nonce));
    };
    expect(await finish((nonce) => `c=biws,r=clientnonce${nonce}`)).toMatchObject(accepted);
    expect(await finish((nonce) => `c=biws,r=x${nonce}`)).toMatchObject(refused("nonce"));
    expect(await finish((nonce) => `c=biws,r=${nonce}x`)).toMatchObject(refused("nonce"));
    expect(await finish(() => "c=biws,r=clientnonce")).toMatchObject(refused("nonce"));
    expect(await finish((nonce) => `c=eSws,r=${nonce}`)).toMatchObject(refused("malformed"));
  });

  it.each([
    ["n,a=admin,n=alice,r=x", "authorization id"],
    ["n,,n=alice,r=x,tokenauth=true", "delegation tokens"],
    ["p=tls-unique,,n=alice,r=x", "malformed"],
    ["", "malformed"],
  ])("refuses the first message %j", async (message, text) => {
    const client = await (await loginFixture()).connect();
    await client.handshake("SCRAM-SHA-256");
    expect(await client.token(message)).toMatchObject(refused(text));
  });

  it("does not accept a password that was changed during the login", async () => {
    const { connect, users } = await loginFixture();
    const client = await connect();
    const login = await client.startScram("SCRAM-SHA-256", "alice");
    users.set("alice", "new-secret");
    expect(await login.finish("alice-secret")).toBeNull();
  });

  it("lets a user who arrives during the login try again", async () => {
    const { connect, users } = await loginFixture();
    const login = await (await connect()).startScram("SCRAM-SHA-256", "carol");
    users.set("carol", "carol-secret");
    expect(await login.finish("carol-secret")).toBeNull();
    expect(await (await connect()).scram("SCRAM-SHA-256", "carol", "carol-secret")).toMatchObject(accepted);
  });

  it("waits for the metadata, and closes rather than refuses without it", async () => {
    const { connect, users, world, audit } = await loginFixture();
    users.isCurrent = false;
    const first = await connect();
    await first.handshake("SCRAM-SHA-256");
    expect(await first.token("n,,n=alice,r=x")).toBeNull();
    const second = await connect();
    await second.handshake("PLAIN");
    second.wire.send(tokenFrame("\0alice\0alice-secret"));
    await world.runFor(3_000);
    expect(second.wire.frames).toEqual([]);
    users.isCurrent = true;
    users.changed();
    expect(await second.next("SaslAuthenticate", 2)).toMatchObject(accepted);
    expect(audit.map(({ kind }) => kind)).toEqual(["login"]);
  });
});

describe("PLAIN", () => {
  it("accepts the users of the JAAS text and SCRAM users", async () => {
    const { connect, users } = await loginFixture(bob);
    users.set("carol", "carol-secret", ["SCRAM-SHA-512"]);
    for (const user of ["alice", "bob", "carol"]) {
      const client = await connect();
      expect(await client.plain(user, `${user}-secret`)).toMatchObject(accepted);
      expect(await client.principal()).toBe(`User:${user}`);
    }
  });

  it.each([
    ["\0alice\0bob-secret", wrong],
    ["\0bob\0alice-secret", wrong],
    ["\0nobody\0bob-secret", wrong],
    ["alice\0bob\0bob-secret", refused("authorization id")],
    ["\0bob\0", refused("needs a user name and a password")],
    ["\0bob\0bob-secret\0", refused("needs a user name and a password")],
    ["bob-secret", refused("needs a user name and a password")],
    [Buffer.from([0, 98, 0, 0xff]), refused("not UTF-8")],
  ])("refuses %j, and records no password", async (message, expected) => {
    const { connect, audit, logs, env } = await loginFixture(bob);
    const client = await connect();
    await client.handshake("PLAIN");
    const response = await client.token(message);
    expect(response).toMatchObject(expected);
    expect(await client.principal()).toBeNull();
    expect(audit).toMatchObject([{ kind: "loginFailed", mechanism: "PLAIN" }]);
    expect(JSON.stringify([response, audit, logs(), await env.metrics.expose()])).not.toContain("-secret");
  });

  it("derives a key once for many logins, and forgets it with the password", async () => {
    const { connect, users, env } = await loginFixture();
    const derive = vi.spyOn(env.hashes, "pbkdf2");
    const login = async (password: string) => (await connect()).plain("alice", password);
    for (let count = 0; count < 3; count++) expect(await login("alice-secret")).toMatchObject(accepted);
    expect(derive).toHaveBeenCalledTimes(1);
    expect(await login("other")).toMatchObject(wrong);
    users.set("alice", "other");
    expect(await login("alice-secret")).toMatchObject(wrong);
    derive.mockRejectedValueOnce(new Error("too many are waiting"));
    expect(await login("other")).toBeNull();
    expect(await login("other")).toMatchObject(accepted);
    derive.mockRestore();
  });

  it("uses bare frames after a handshake of version 0", async () => {
    const { connect } = await loginFixture(bob);
    const good = await connect();
    const bad = await connect();
    for (const client of [good, bad]) expect(await client.handshake("PLAIN", 0)).toMatchObject(accepted);
    good.wire.send(bare("\0bob\0bob-secret"));
    expect(await good.nextFrame()).toHaveLength(0);
    expect(await good.principal()).toBe("User:bob");
    bad.wire.send(bare("\0bob\0wrong"));
    expect(await bad.nextFrame()).toBeNull();
  });
});

describe("the order of a login", () => {
  it("lets no request but ApiVersions reach a handler before it", async () => {
    const { connect, broker } = await loginFixture({ "connection.failed.authentication.delay.ms": 0 });
    for (const api of Object.values<ApiDefinition>(apis)) {
      if (api.offered === null || isLoginApi(api)) continue;
      for (const isAfterHandshake of api.name === "ApiVersions" ? [true] : [false, true]) {
        const client = await connect();
        if (isAfterHandshake) await client.handshake("PLAIN");
        client.wire.send(requestFrame(api.name as ApiName, api.offered.max));
        const response = await client.next(api.name as ApiName, api.offered.max);
        if (!isAfterHandshake) expect(response, api.name).toBeNull();
        if (response !== null) expect(response).toMatchObject({ errorCode: ErrorCode.ILLEGAL_SASL_STATE });
        expect(await client.nextFrame(), api.name).toBeNull();
      }
    }
    expect(broker.calls).toEqual([]);
  });

  it("names the remedy for a client without SASL, and serves ApiVersions only twice", async () => {
    const { connect, broker, logs } = await loginFixture();
    broker.immediate = (name) =>
      name === "apiVersions" ? defaultMessage(apis.ApiVersions.response) : undefined;
    expect(await (await connect()).principal()).toBeNull();
    expect(logs()).toContain("sent Metadata without logging in; configure it for SASL with SCRAM-SHA-256 or");
    const client = await connect();
    client.wire.send(...[1, 2, 3].map(() => requestFrame("ApiVersions", 0)));
    const responses = [await client.nextFrame(), await client.nextFrame(), await client.nextFrame()];
    expect(responses.map((frame) => frame !== null)).toEqual([true, true, false]);
  });

  it("lists the mechanisms for a client that asks for another", async () => {
    const client = await (await loginFixture()).connect();
    expect(await client.handshake("GSSAPI")).toEqual({
      errorCode: ErrorCode.UNSUPPORTED_SASL_MECHANISM,
      mechanisms: ["SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN"],
    });
    expect(await client.nextFrame()).toBeNull();
  });

  it.each([
    ["alice-secret", ["User:alice"]],
    ["wrong", []],
  ])("starts a queued Produce only if the login succeeds: %s", async (password, principals) => {
    const { connect, broker, world } = await loginFixture();
    const { wire } = await connect();
    const handshake = requestFrame("SaslHandshake", 1, { mechanism: "PLAIN" });
    wire.send(Buffer.concat([handshake, tokenFrame(`\0alice\0${password}`), requestFrame("Produce", 9)]));
    await world.runFor(1_000);
    expect(broker.calls.map(({ context }) => context.principal)).toEqual(principals);
  });

  it("answers SASL requests with ILLEGAL_SASL_STATE where no login is due", async () => {
    const open = await loginFixture({ "listener.security.protocol.map": "CLIENTS:PLAINTEXT" });
    const anonymous = await open.connect();
    const alice = await (await loginFixture()).connect();
    await alice.plain("alice", "alice-secret");
    expect(open.audit).toEqual([]);
    for (const client of [anonymous, alice]) {
      expect(await client.handshake("PLAIN")).toMatchObject({ errorCode: ErrorCode.ILLEGAL_SASL_STATE });
      expect(await client.token("\0bob\0x")).toMatchObject({ errorCode: ErrorCode.ILLEGAL_SASL_STATE });
    }
    expect([await anonymous.principal(), await alice.principal()]).toEqual(["User:ANONYMOUS", "User:alice"]);
    expect(open.audit).toMatchObject([
      { kind: "login", principal: "User:ANONYMOUS", mechanism: "PLAINTEXT" },
    ]);
  });
});

describe("a session", () => {
  const limited = { ...bob, "connections.max.reauth.ms": 5_000 };

  it("ends at the first request after its lifetime, unless the client logs in again", async () => {
    const { connect, world } = await loginFixture(limited);
    const renewing = await connect();
    const lazy = await connect();
    for (const client of [renewing, lazy])
      expect(await client.plain("bob", "bob-secret")).toMatchObject({ sessionLifetimeMs: 5_000 });
    await world.runFor(60_000);
    expect(await renewing.plain("bob", "bob-secret")).toMatchObject({
      ...accepted,
      sessionLifetimeMs: 5_000,
    });
    expect(await renewing.handshake("PLAIN")).toMatchObject({ errorCode: ErrorCode.ILLEGAL_SASL_STATE });
    expect([await renewing.principal(), await lazy.principal()]).toEqual(["User:bob", null]);
  });

  it("cannot change its user or mechanism, or stay in the middle of a login", async () => {
    const { connect, world } = await loginFixture(limited);
    const clients = [await connect(), await connect(), await connect(), await connect()] as const;
    for (const client of clients) await client.plain("alice", "alice-secret");
    expect(await clients[0].plain("bob", "bob-secret")).toMatchObject(refused("belongs to User:alice"));
    await clients[1].handshake("SCRAM-SHA-256");
    expect(await clients[1].token("n,,n=alice,r=x")).toMatchObject(refused("must log in with PLAIN again"));
    await clients[2].handshake("PLAIN");
    expect(await clients[2].principal()).toBeNull();
    await clients[3].handshake("PLAIN");
    await world.runFor(10_100);
    expect(clients.map(({ wire }) => wire.isClosed)).toEqual([true, true, true, true]);
  });

  it("is closed when its user is deleted, and survives a new password", async () => {
    const { connect, users, world } = await loginFixture(bob);
    const scram = await connect();
    const plain = await connect();
    const other = await connect();
    await scram.scram("SCRAM-SHA-512", "alice", "alice-secret");
    await plain.plain("alice", "alice-secret");
    await other.plain("bob", "bob-secret");
    users.set("alice", "new-secret");
    expect([await scram.principal(), await plain.principal()]).toEqual(["User:alice", "User:alice"]);
    users.set("alice", null);
    await world.runFor(100);
    expect([scram.wire.isClosed, plain.wire.isClosed]).toEqual([true, true]);
    expect(await other.principal()).toBe("User:bob");
  });
});

describe("a connection that has not logged in", () => {
  it("is closed for a large frame, which is allowed after the login", async () => {
    const { connect, broker, until } = await loginFixture();
    const early = await connect();
    early.wire.send(Buffer.from([0, 8, 0, 1]));
    expect(await early.nextFrame()).toBeNull();
    const client = await connect();
    await client.plain("alice", "alice-secret");
    const partitionData = [{ index: 0, records: new Uint8Array(600_000) }];
    client.wire.send(requestFrame("Produce", 9, { topicData: [{ name: "t", partitionData }] }));
    await until(() => broker.calls.length === 1);
  });

  it("is closed after ten seconds, however slowly it keeps sending", async () => {
    const { connect, world, logs } = await loginFixture();
    const slow = await connect();
    const done = await connect();
    await done.plain("alice", "alice-secret");
    for (const byte of [0, 0, 1, 0, 0, 17, 0, 1, 0]) {
      slow.wire.send(Uint8Array.of(byte));
      await world.runFor(1_000);
    }
    expect(slow.wire.isClosed).toBe(false);
    await world.runFor(1_100);
    expect([slow.wire.isClosed, done.wire.isClosed]).toEqual([true, false]);
    expect(logs()).toContain("no login within 10000 ms");
  });

  it("counts against limits, overall and by address, until it logs in or closes", async () => {
    const { connect, world } = await loginFixture({
      "ottla.login.pending.max": 3,
      "ottla.login.pending.max.per.ip": 2,
    });
    const tryFrom = async (host: string) => {
      const client = await connect(host).catch(() => null);
      await world.runFor(50);
      return client?.wire.isClosed === false ? client : null;
    };
    const first = await tryFrom("a");
    const second = await tryFrom("a");
    expect(await tryFrom("a")).toBeNull();
    expect(await tryFrom("b")).not.toBeNull();
    expect(await tryFrom("b")).toBeNull();
    await first!.plain("alice", "alice-secret");
    second!.wire.socket.destroy();
    await world.runFor(50);
    expect([await tryFrom("a"), await tryFrom("a")]).not.toContain(null);
    expect(await tryFrom("c")).toBeNull();
  });

  it("is one of at most 64 that have sent much", async () => {
    const { connect, world, listeners } = await loginFixture();
    const start = Buffer.alloc(70_000);
    start.writeInt32BE(500_000);
    for (let count = 0; count < 70; count++) (await connect()).wire.send(start);
    await world.runFor(1_000);
    expect(listeners.connectionCount).toBe(64);
    expect(await (await connect()).plain("alice", "alice-secret")).toMatchObject(accepted);
  });

  it("is closed at once for a flood of tiny frames, which take far more memory than bytes", async () => {
    const { connect, world, logs } = await loginFixture({
      "connection.failed.authentication.delay.ms": 2_000,
    });
    const { wire } = await connect();
    wire.send(Buffer.alloc(60_000));
    await world.runFor(500);
    expect(wire.isClosed).toBe(true);
    expect(logs()).toContain("requests arrived before the login");
  });

  it("waits longer for each refusal to its address, while right passwords pass at once", async () => {
    const { connect, env, world } = await loginFixture(bob);
    const tenthsOf = async (password: string, host = "client"): Promise<number> => {
      const client = await connect(host);
      await client.handshake("PLAIN");
      const startMs = env.clock.monotonicMs();
      await client.token(`\0bob\0${password}`);
      return Math.round((env.clock.monotonicMs() - startMs) / 100);
    };
    const delays: number[] = [];
    for (let count = 0; count < 11; count++) delays.push(await tenthsOf("wrong"));
    expect(delays).toEqual([1, 1, 1, 1, 1, 2, 4, 8, 16, 20, 20]);
    expect([await tenthsOf("bob-secret"), await tenthsOf("wrong", "elsewhere")]).toEqual([0, 1]);
    await world.runFor(60_000);
    expect(await tenthsOf("wrong")).toBe(1);
  });
});

describe("a listener with TLS", () => {
  const secured = (protocol: string, more: Record<string, string> = {}) =>
    loginFixture({
      "listener.security.protocol.map": `CLIENTS:${protocol},PEERS:PLAINTEXT`,
      "ssl.keystore.key": "key",
      "ssl.keystore.certificate.chain": virtualCertificate({
        subject: "CN=broker",
        issuer: "ca",
        hosts: ["broker"],
      }),
      "ssl.truststore.certificates": "ca",
      ...more,
    });
  const connectAs = ({ connect, hostOf }: LoginFixture, subject: string | null, issuer = "ca") => {
    const identity = subject && {
      key: { name: "key", content: "key" },
      certificate: { name: "cert", content: virtualCertificate({ subject, issuer }) },
    };
    const source = hostOf("client").network.loadTls({ trust: [{ name: "ca", content: "ca" }], ...identity });
    return connect("client", { source, verify: "full" });
  };

  it("maps the certificate's subject to the principal, and closes if no rule matches", async () => {
    const fixture = await secured("SSL", {
      "ssl.client.auth": "requested",
      "ssl.principal.mapping.rules": "RULE:^CN=(.*),O=Shop$/$1/L",
    });
    expect(await (await connectAs(fixture, "CN=Orders,O=Shop")).principal()).toBe("User:orders");
    expect(await (await connectAs(fixture, null)).principal()).toBe("User:ANONYMOUS");
    await expect(connectAs(fixture, "CN=Orders,O=Other")).rejects.toThrow("no rule of");
    const reason = expect.stringContaining("CN=Orders,O=Other");
    expect(fixture.audit.at(-1)).toMatchObject({ kind: "loginFailed", reason });
  });

  it("takes the principal from the login on SASL_SSL, whatever the certificate says", async () => {
    const fixture = await secured("SASL_SSL", { "listener.name.clients.ssl.client.auth": "required" });
    expect(await (await connectAs(fixture, "CN=admin")).principal()).toBeNull();
    const client = await connectAs(fixture, "CN=admin");
    await client.scram("SCRAM-SHA-512", "alice", "alice-secret");
    expect(await client.principal()).toBe("User:alice");
  });

  it("records a failed handshake, and frees its place", async () => {
    const fixture = await secured("SSL", { "ssl.client.auth": "required", "ottla.login.pending.max": "1" });
    await connectAs(fixture, "CN=a", "foreign").catch(() => null);
    await fixture.until(() => fixture.audit.length > 0);
    expect(fixture.audit).toMatchObject([{ kind: "loginFailed", mechanism: "SSL" }]);
    expect(await (await connectAs(fixture, "CN=a")).principal()).toBe("User:CN=a");
  });
});
