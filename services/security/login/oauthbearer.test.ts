// test: OAUTHBEARER with real tokens, against keys in a file and at a provider on this machine.
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { exportJWK, generateKeyPair, type JWTPayload, SignJWT, UnsecuredJWT } from "jose";
import { describe, expect, it, onTestFinished } from "vitest";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Log } from "../../../base/ports/log.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { loginFixture } from "../../../test/security/login-fixture.ts";
import { suiteFolder } from "../../../test/support/folders.ts";
import type { OAuthConfig } from "../../config/login-config.ts";
import { JwtVerifier } from "./jwt-verifier.ts";

const folder = suiteFolder();

async function signingKey(kid: string) {
  const { privateKey, publicKey } = await generateKeyPair("ES256");
  const sign = (claims: JWTPayload, header: { kid?: string } = { kid }): Promise<string> =>
    new SignJWT(claims).setProtectedHeader({ alg: "ES256", ...header }).sign(privateKey);
  return { jwk: { ...(await exportJWK(publicKey)), kid }, sign };
}

const first = await signingKey("first");
const second = await signingKey("second");
const nowS = 1_800_000_000;
const claims = { iss: "https://login.example", aud: "kafka", sub: "orders", exp: nowS + 36_000 };

function fileOf(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return pathToFileURL(join(folder, name)).href;
}

/** Its clock jumps over every wait. */
async function verifierOf(jwksUrl: string, changes: Partial<OAuthConfig> = {}) {
  const time = { ms: 0 };
  const clock: Clock = {
    wallMs: () => nowS * 1000,
    monotonicMs: () => time.ms,
    after: (delayMs, run) => {
      time.ms += delayMs;
      queueMicrotask(run);
      return { cancel: () => {} };
    },
    endOfTurn: queueMicrotask,
  };
  const log = { warn: () => {} } as unknown as Log;
  const config = { jwksUrl, jwksSetting: "the.url", refreshMs: 60_000, clockSkewSeconds: 30 };
  const expected = { issuer: claims.iss, audiences: ["other", "kafka"], subjectClaim: "sub" };
  return {
    time,
    verifier: await JwtVerifier.open(
      { clock, log },
      { ...config, ...expected, allowsMissingAudience: false, ...changes },
    ),
  };
}

describe("a token", () => {
  const url = fileOf("both.json", JSON.stringify({ keys: [first.jwk, second.jwk] }));
  const without = (name: string): JWTPayload => ({ ...claims, [name]: undefined });

  it("is valid with the provider's signature, with or without a key id", async () => {
    const { verifier } = await verifierOf(url);
    const valid = { kind: "valid", subject: "orders", expiresAtMs: claims.exp * 1000 };
    expect(await verifier.verify(await first.sign(claims))).toEqual(valid);
    expect(await verifier.verify(await second.sign(claims, {}))).toEqual(valid);
    expect(await verifier.verify(await first.sign({ ...claims, exp: nowS - 20 }))).toMatchObject({
      kind: "valid",
    });
  });

  it("may lack an audience on request, but never have a foreign one", async () => {
    const tokens = [undefined, ["shop", "kafka"], "shop", [], "", null].map((aud) => ({ ...claims, aud }));
    const accepted = async (changes: Partial<OAuthConfig>) => {
      const { verifier } = await verifierOf(url, { allowsMissingAudience: true, ...changes });
      const verdicts = tokens.map(async (token) => verifier.verify(await first.sign(token as JWTPayload)));
      return (await Promise.all(verdicts)).flatMap(({ kind }, index) => (kind === "valid" ? [index] : []));
    };
    expect([await accepted({}), await accepted({ audiences: [] })]).toEqual([[0, 1], [0]]);
  });

  it.each<[string, () => Promise<string> | string]>([
    ["has expired", () => first.sign({ ...claims, exp: nowS - 40 })],
    ["not valid yet", () => first.sign({ ...claims, nbf: nowS + 40 })],
    ["expected.issuer", () => first.sign({ ...claims, iss: "https://other.example" })],
    ["expected.audience", () => first.sign({ ...claims, aud: "shop" })],
    ['no "exp" claim', () => first.sign(without("exp"))],
    ['no "aud" claim', () => first.sign(without("aud"))],
    ['no "sub" claim', () => first.sign(without("sub"))],
    ["signature is invalid", () => second.sign(claims, { kid: "first" })],
    ["does not list", () => second.sign(claims, { kid: "third" })],
    ["unsigned", () => new UnsecuredJWT(claims).encode()],
    [
      "shared secret",
      () => new SignJWT(claims).setProtectedHeader({ alg: "HS256" }).sign(new Uint8Array(32)),
    ],
    ["not a signed JSON Web Token", () => "opaque"],
  ])("is refused with the reason: %s", async (problem, make) => {
    const { verifier } = await verifierOf(url);
    const verdict = await verifier.verify(await make());
    expect(verdict).toEqual({ kind: "invalid", problem: expect.stringContaining(problem) });
  });
});

describe("the provider's keys", () => {
  async function provider() {
    const state = { keys: [first.jwk], isDown: false, requests: 0 };
    const server = createServer((_, response) => {
      state.requests += 1;
      response.writeHead(state.isDown ? 503 : 200).end(JSON.stringify({ keys: state.keys }));
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    onTestFinished(() => void server.close().closeAllConnections());
    return { state, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/keys` };
  }

  it("are fetched again for an unknown key id, once for many logins, and when they are old", async () => {
    const { state, url } = await provider();
    const { verifier, time } = await verifierOf(url);
    const [old, fresh] = await Promise.all([first.sign(claims), second.sign(claims)]);
    expect(await verifier.verify(old)).toMatchObject({ kind: "valid" });
    state.keys = [first.jwk, second.jwk];
    const verdicts = await Promise.all([1, 2, 3].map(() => verifier.verify(fresh)));
    expect(verdicts.map(({ kind }) => kind)).toEqual(["valid", "valid", "valid"]);
    expect([state.requests, time.ms]).toEqual([2, 2_000]);
    state.keys = [second.jwk];
    time.ms += 60_000;
    expect(await verifier.verify(old)).toMatchObject({ kind: "invalid" });
  });

  it("stay while the provider is down, and no token is refused for it", async () => {
    const { state, url } = await provider();
    state.isDown = true;
    const { verifier, time } = await verifierOf(url);
    const undecided = { kind: "undecided", reason: expect.stringContaining("status 503") };
    expect(await verifier.verify(await first.sign(claims))).toEqual(undecided);
    state.isDown = false;
    expect(await verifier.verify(await first.sign(claims))).toMatchObject({ kind: "valid" });
    state.isDown = true;
    time.ms += 60_000;
    expect(await verifier.verify(await first.sign(claims))).toMatchObject({ kind: "valid" });
    expect(await verifier.verify(await second.sign(claims))).toEqual(undecided);
  });

  it("stop the start if their file is missing or holds something else", async () => {
    await expect(verifierOf(`${pathToFileURL(folder)}/none`)).rejects.toThrow(/^the\.url: ENOENT/);
    await expect(verifierOf(fileOf("key.pem", "-----BEGIN PRIVATE KEY"))).rejects.toThrow(
      /^the\.url: expected a JSON Web Key Set/,
    );
  });
});

describe("OAUTHBEARER", () => {
  async function fixture() {
    const made = await loginFixture({
      "sasl.enabled.mechanisms": "OAUTHBEARER",
      "sasl.oauthbearer.jwks.endpoint.url": fileOf("first.json", JSON.stringify({ keys: [first.jwk] })),
      "sasl.oauthbearer.expected.issuer": claims.iss,
      "sasl.oauthbearer.expected.audience": "kafka",
      "ottla.login.timeout.ms": 3_600_000,
    });
    const login = async (leftS: number, header = "n,,", extensions = "") => {
      const token = await first.sign({ ...claims, exp: Math.floor(made.env.clock.wallMs() / 1000) + leftS });
      const client = await made.connect();
      await client.handshake("OAUTHBEARER");
      const response = await client.token(`${header}\x01auth=Bearer ${token}\x01${extensions}\x01`);
      return { client, response: response!, token };
    };
    return { ...made, login };
  }

  it("gives a session that ends with the token", async () => {
    const { login, world } = await fixture();
    const { client, response } = await login(600, "n,a=orders,", "logicalCluster=x\x01");
    expect(response.sessionLifetimeMs).toBeGreaterThan(560_000);
    expect(response.sessionLifetimeMs).toBeLessThanOrEqual(600_000);
    expect(await client.principal()).toBe("User:orders");
    await world.runFor(600_000);
    expect(await client.principal()).toBeNull();
    expect((await login(-1)).response).toMatchObject({ errorCode: ErrorCode.NONE, sessionLifetimeMs: 1 });
  });

  it("refuses an expired token in two steps, and never records it", async () => {
    const { login, audit, logs } = await fixture();
    const { client, response, token } = await login(-100);
    expect(response.errorCode).toBe(ErrorCode.NONE);
    expect(Buffer.from(response.authBytes).toString()).toBe('{"status":"invalid_token"}');
    expect(await client.token("\x01")).toMatchObject({
      errorCode: ErrorCode.SASL_AUTHENTICATION_FAILED,
      errorMessage: expect.stringContaining("the token has expired"),
    });
    expect(audit).toMatchObject([{ kind: "loginFailed", mechanism: "OAUTHBEARER" }]);
    expect(JSON.stringify([audit, logs()])).not.toContain(token.split(".")[2]);
    expect(await (await login(-100)).client.principal()).toBeNull();
  });

  it("refuses another identity and a malformed message", async () => {
    const { login } = await fixture();
    expect((await login(600, "n,a=admin,")).response.errorMessage).toContain("authorization id");
    expect((await login(600, "x")).response.errorMessage).toContain("malformed");
    expect((await login(600, "n,,", "auth=Bearer b\x01")).response.errorMessage).toContain("malformed");
  });
});
