// test: logins and TLS of the shared HTTP server, and the client that calls it, over real sockets.
import crypto from "node:crypto";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { connect } from "node:net";
import { afterAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { type IssuedFiles, PemFiles } from "../../test/security/pem-files.ts";
import type { ClientTls } from "../ports/tls.ts";
import { basicAuthorization as basic } from "../text.ts";
import { fetchWith, type HttpAccess, openAccess, urlAt } from "./http-client.ts";
import { FileLogins, type LoginFiles } from "./http-logins.ts";
import { type HttpListenerOptions, listenHttp, readBody, serverTlsOf } from "./http-server.ts";
import { hashPassword } from "./password-hash.ts";
import { loadTlsSource } from "./tls/source.ts";

const files = await PemFiles.create();
const foreign = await PemFiles.create();
const own = await files.issue("server");
const token = "0123456789abcdef";
const within = { timeout: 10_000 };

afterAll(() => {
  files[Symbol.dispose]();
  foreign[Symbol.dispose]();
});

/** Responds with the caller's name and the body. */
async function start(options: Partial<HttpListenerOptions>) {
  const listener = await listenHttp({
    host: "127.0.0.1",
    port: 0,
    bodyBytesMax: 1_000_000,
    openPaths: ["/health"],
    handle: async (request, response, caller) =>
      void response.end(`${caller?.name ?? "-"}${await readBody(request, 1_000_000)}`),
    refuse: ({ status, message }, response) => void response.writeHead(status).end(message),
    ...options,
  });
  onTestFinished(listener.close);
  const send = (access: Partial<HttpAccess>, method = "GET", path = "/", body?: string) => {
    const all = { ...openAccess, ...access };
    const request = { method, signal: AbortSignal.timeout(10_000), ...(body !== undefined && { body }) };
    return fetchWith(all, urlAt(all, `127.0.0.1:${listener.port}`, path), request);
  };
  const ask = async (...args: Parameters<typeof send>): Promise<string> => {
    const response = await send(...args);
    return `${response.status} ${await response.text()}`;
  };
  return { ...listener, send, ask };
}

function logins(passwords: string, more: Partial<LoginFiles> = {}): FileLogins {
  return new FileLogins({
    passwords: { setting: "passwords", path: files.write("passwords", passwords) },
    tokens: { setting: "tokens", path: files.write("tokens", `ci=${token}`) },
    writers: ["ada", "ci"],
    onReloadFailure: () => {},
    ...more,
  });
}

describe("logins", () => {
  const wrong = "401 The user name, password or token is wrong.";

  it.each<[string | null, string, string, string]>([
    [basic("ada", "pä:ss=1"), "POST", "/", "200 ada"],
    [basic("ada", "older"), "GET", "/", "200 ada"],
    [`bearer ${token}`, "DELETE", "/", "200 ci"],
    [basic("bob", "reads"), "GET", "/", "200 bob"],
    [basic("bob", "reads"), "PUT", "/", "403 The user bob may only read."],
    [basic("ada", "reads"), "GET", "/", wrong],
    [basic("eve", ""), "GET", "/", wrong],
    [basic("ci", token), "GET", "/", wrong],
    ["Bearer reads", "GET", "/", wrong],
    ["Basic", "GET", "/", wrong],
    ["Digest abc", "GET", "/", wrong],
    [null, "GET", "/", "401 A login is required."],
    [null, "GET", "/health?verbose", "200 -"],
    [null, "GET", "/health/more", "401 A login is required."],
    [null, "POST", "/health", "401 A login is required."],
  ])("answers %s for %s %s with %s", async (authorization, method, path, expected) => {
    const { ask } = await start({ logins: logins("# users\nada=pä:ss=1\nada=older\nbob: reads") });
    expect(await ask({ authorization }, method, path)).toBe(expected);
  });

  it("offers both schemes, and reports only wrong credentials", async () => {
    const failures: string[] = [];
    const { send } = await start({ logins: logins("ada=a"), onFailure: (remote) => failures.push(remote) });
    expect((await send({})).headers.get("www-authenticate")).toMatch(/^Basic realm.*, Bearer realm/);
    await send({ authorization: basic("ada", "b") });
    expect(failures).toEqual(["127.0.0.1"]);
  });

  it("follows its files, and keeps the last good content", async () => {
    const failures: string[] = [];
    const known = logins("ada=first", { onReloadFailure: (message) => failures.push(message) });
    const path = files.write("passwords", "ada=second");
    await expect.poll(() => known.identify(basic("ada", "first"), "::1"), within).toBeNull();
    rmSync(path);
    await expect
      .poll(async () => (await known.identify(basic("ada", "second"), "::1")) && failures.length, within)
      .toBe(1);
    files.write("passwords", "");
    await expect.poll(() => known.identify(basic("ada", "second"), "::1"), within).toBeNull();
  });

  it("takes hashed passwords beside plain ones, and hashes each once, off the thread", {
    timeout: 60_000,
  }, async () => {
    const hash = await hashPassword("pä:ss");
    // The third test vector of RFC 7914.
    const foreignHash =
      "$scrypt$ln=14,r=8,p=1$U29kaXVtQ2hsb3JpZGU$cCO9yzr9c0hGHAbNgf046/2o+7qQT44+qbVD9lRdofI";
    const { ask } = await start({ logins: logins(`ada=${hash}\nbob=plain\ncy=${foreignHash}`) });
    const as = (name: string, password: string) => ask({ authorization: basic(name, password) });
    const scrypt = vi.spyOn(crypto, "scrypt");
    for (const _ of [1, 2]) {
      const tries = [1, 2, 3].flatMap(() => [as("ada", "pä:ss"), as("bob", "plain"), as("ada", "outdated")]);
      expect(new Set(await Promise.all(tries))).toEqual(new Set(["200 ada", "200 bob", wrong]));
    }
    expect(scrypt).toHaveBeenCalledTimes(2);
    expect([await as("ada", hash), await as("eve", "pä:ss"), await as("cy", "pleaseletmein")]).toEqual([
      wrong,
      wrong,
      "200 cy",
    ]);
    expect(scrypt).toHaveBeenCalledTimes(5);
    files.write("passwords", `ada=${foreignHash}`);
    await expect.poll(() => as("ada", "pä:ss"), { timeout: 30_000 }).toBe(wrong);
  });

  it("does not check a flood of guesses, and keeps serving a user who has logged in", async () => {
    const { ask } = await start({ logins: logins("ada=a") });
    expect(await ask({ authorization: basic("ada", "a") })).toBe("200 ada");
    const guesses = Array.from({ length: 60 }, (_, index) =>
      ask({ authorization: basic("ada", `${index}`) }),
    );
    await Promise.any(guesses.map(async (result) => expect(await result).toMatch(/^429 Too many logins/)));
    expect([await ask({ authorization: basic("ada", "a") }), await ask({}, "GET", "/health")]).toEqual([
      "200 ada",
      "200 -",
    ]);
  });

  it.each([
    `$2y$05$${"a".repeat(53)}`,
    `$apr1$salt$${"a".repeat(22)}`,
    `{SHA}${"a".repeat(27)}=`,
    `MD5:${"a".repeat(32)},admin`,
    `"$2b$10$${"a".repeat(53)}"`,
    `{bcrypt}$2a$10$${"a".repeat(53)}`,
    `$y$j9T$${"a".repeat(22)}$${"a".repeat(43)}`,
    `{SSHA}${"a".repeat(32)}`,
    "OBF:1v2j1uum1xtv1zej,admin",
  ])("does not take the hash %s for a password", async (hash) => {
    const warnings: string[] = [];
    const known = logins(`ada=$1\nbob:${hash}`, { onReloadFailure: (text) => void warnings.push(text) });
    expect(await known.identify(basic("bob", hash), "")).toBeNull();
    expect(await known.identify(basic("ada", "$1"), "")).toMatchObject({ name: "ada" });
    expect(warnings).toEqual([expect.stringContaining("line 2 of")]);
  });

  it("refuses a malformed file without quoting it", () => {
    const hash = `$scrypt$ln=14,r=8,p=5$${"A".repeat(22)}$${"A".repeat(43)}`;
    for (const line of [`ada="${hash}"`, `ada=secretbob=${hash}`])
      expect(() => logins(line)).toThrow("hash in line 1 is damaged");
    expect(() => logins("ada=a\nhunter2")).toThrow(
      /^passwords: \S+ cannot be used: line 2 should be name=password$/,
    );
    for (const cost of ["ln=14,r=8", "ln=30,r=8,p=1"])
      expect(() => logins(`ada=$scrypt$${cost}$${"A".repeat(22)}$${"A".repeat(43)}`)).toThrow(
        "hash in line 1 is damaged",
      );
    expect(() => logins("# nobody")).toThrow("has no line name=password");
    const tokens = { setting: "tokens", path: files.write("short", "ci=hunter2") };
    expect(() => logins("ada=a", { tokens })).toThrow(/the token in line 1 should have at least 16/);
  });
});

describe("TLS", () => {
  function tlsOf(caFile: string, identity?: IssuedFiles): ClientTls {
    const keyStore = identity && { name: "store", path: identity.keyStore };
    return { source: loadTlsSource({ keyStore, trust: [{ name: "ca", path: caFile }] }, 0), verify: "full" };
  }
  const serving = (identity: IssuedFiles, clientAuth: "none" | "required" = "none") =>
    serverTlsOf(tlsOf(files.caFile, identity), clientAuth);

  it("carries requests with a login, and only health checks in plain text", async () => {
    const { ask } = await start({ tls: serving(own), logins: logins("ada=a") });
    const authorization = basic("ada", "a");
    const access = { tls: tlsOf(files.caFile), authorization };
    const large = "x".repeat(500_000);
    expect(await ask(access, "POST", "/", large)).toBe(`200 ada${large}`);
    expect(await ask(access, "GET", "/health")).toBe("200 -");
    expect(await ask({}, "GET", "/health")).toBe("200 -");
    expect(await ask({ authorization })).toBe("400 This port requires TLS; use https://.");
  });

  it.each<[string, () => Promise<IssuedFiles>, RegExp]>([
    ["a foreign certificate", () => foreign.issue("other"), /is not trusted/],
    ["an expired one", () => files.issue("old", { days: -1 }), /expired/],
    ["one for another host", () => files.issue("far", { hosts: ["far.example"] }), /not for "127.0.0.1"/],
  ])("sends nothing to a server with %s", async (_, issue, message) => {
    let requests = 0;
    const { ask } = await start({ tls: serving(await issue()), handle: () => void requests++ });
    await expect(ask({ tls: tlsOf(files.caFile), authorization: basic("ada", "a") })).rejects.toThrow(
      message,
    );
    expect(requests).toBe(0);
  });

  it("says that a plain port does not speak TLS", async () => {
    const { ask } = await start({});
    await expect(ask({ tls: tlsOf(files.caFile) })).rejects.toThrow("does not speak TLS");
  });

  it("can demand a trusted client certificate", async () => {
    const { ask } = await start({ tls: serving(own, "required") });
    expect(await ask({ tls: tlsOf(files.caFile, await files.issue("caller")) })).toBe("200 -");
    await expect(ask({ tls: tlsOf(files.caFile) })).rejects.toThrow("requires a client certificate");
    const stranger = tlsOf(files.caFile, await foreign.issue("stranger"));
    await expect(ask({ tls: stranger })).rejects.toThrow("refused the client certificate");
    expect(await ask({})).toMatch(/^400/);
  });

  it("uses a renewed certificate without a restart", async () => {
    const { ask } = await start({
      tls: serving(await files.issue("renewed", { hosts: ["before.example"] })),
    });
    const attempt = () => ask({ tls: tlsOf(files.caFile) }).catch(String);
    expect(await attempt()).toContain("before.example");
    await files.issue("renewed");
    await expect.poll(attempt, within).toBe("200 -");
  });

  it("closes connections that are idle or have not begun their handshake", async () => {
    const { ask, port, close } = await start({ tls: serving(own) });
    const silent = connect(port, "127.0.0.1").resume();
    await once(silent, "connect");
    await ask({ tls: tlsOf(files.caFile) });
    await Promise.all([close(), once(silent, "close")]);
    expect(silent.destroyed).toBe(true);
  });
});
