// test: in virtual time: clients wait for an identity provider that is down, and end if it refuses them.
import { describe, expect, it, vi } from "vitest";
import { ErrorCode } from "../../proto/errors.ts";
import { FakeCluster } from "../../test/support/fakes/fake-cluster.ts";
import { AdminClient } from "../admin/admin.ts";
import { ConsumerClient } from "../consumer/consumer.ts";
import type { SaslOptions } from "../options/security-options.ts";
import { ProducerClient } from "../producer/producer.ts";

type Answer = { status: number; body: string } | Promise<never>;

const lifetimeMs = 50_000;
const mechanism = "oauthbearer";
const status =
  (code: number, body = ""): (() => Answer) =>
  () => ({ status: code, body });
const failing = (code: string) => (): Answer => Promise.reject(Object.assign(new Error(code), { code }));
const unavailable = status(503);

/** A broker whose sessions end with their tokens, and a provider that answers with `fault` if that is set. */
function fixture() {
  const expiryOf = (message: string): number =>
    JSON.parse(Buffer.from(message.split(".")[1]!, "base64url").toString()).exp * 1_000;
  const fake: FakeCluster = new FakeCluster({
    more: {
      SaslHandshake: () => ({}),
      SaslAuthenticate: ({ body }) => {
        const leftMs = Math.floor(expiryOf(String(Buffer.from(body.authBytes))) - fake.client.clock.wallMs());
        return leftMs > 0
          ? { sessionLifetimeMs: leftMs }
          : { errorCode: ErrorCode.SASL_AUTHENTICATION_FAILED };
      },
    },
  });
  fake.addTopic("t");
  const provider = { fault: null as (() => Answer) | null, calls: 0, token: "" };
  const ask = async (): Promise<{ status: number; body: string }> => {
    provider.calls++;
    if (provider.fault !== null) return await provider.fault();
    const claims = JSON.stringify({ exp: (fake.client.clock.wallMs() + lifetimeMs) / 1_000 });
    provider.token = `a.${Buffer.from(claims).toString("base64url")}.c`;
    return { status: 200, body: JSON.stringify({ access_token: provider.token }) };
  };
  // If the provider is down but the call succeeds, the previous token is still there.
  const latest = (): Promise<string> => ask().then(() => provider.token);
  const logins = {
    endpoint: { mechanism, tokenEndpoint: "https://id.test/token", clientId: "a", clientSecret: "b" },
    file: { mechanism, tokenFile: "token" },
    provider: { mechanism, oauthBearerProvider: async () => ({ value: await latest() }) },
    custom: {
      mechanism: "own",
      authenticate: async ({ send }) => void (await send(Buffer.from(await latest()))),
    },
  } satisfies Record<string, SaslOptions>;
  const env = { ...fake.client, tokens: { postForm: ask, readFile: latest } };
  const { world, bootstrap } = fake;
  const warn = vi.spyOn(env.log, "warn");
  const senderWith = (sasl: SaslOptions | null) => {
    const producer = new ProducerClient(env, { bootstrap, sasl });
    return () => world.run(producer.send({ topic: "t", value: "x" }));
  };
  const consumerWith = async (sasl: SaslOptions) => {
    const consumer = new ConsumerClient(env, { bootstrap, sasl, groupId: "g", offsetReset: "earliest" });
    const seen: unknown[] = [];
    await consumer.subscribe(["t"]);
    consumer.run({ eachRecord: ({ offset }) => void seen.push(offset) }).catch((error) => seen.push(error));
    await senderWith(null)();
    await world.runFor(10_000);
    return { consumer, seen };
  };
  const warnings = (): string => warn.mock.calls.map(([, text]) => text).join("\n");
  return { fake, env, world, bootstrap, provider, logins, senderWith, consumerWith, warnings };
}

describe("a running consumer", () => {
  it.each([
    ["endpoint", "HTTP status 503", unavailable],
    ["endpoint", "HTTP status 429", status(429)],
    ["endpoint", "HTTP status 404", status(404)],
    ["endpoint", "HTTP status 401", status(401, "<html>")],
    ["endpoint", "no access_token", status(200, "<html>")],
    ["endpoint", "ENOTFOUND", failing("ENOTFOUND")],
    ["endpoint", "no answer within", (): Answer => new Promise(() => {})],
    ["provider", "oauthBearerProvider: ECONNRESET", failing("ECONNRESET")],
    ["file", "the token file: ENOENT", failing("ENOENT")],
    ["file", "the token file: the last one expired", unavailable],
    ["custom", "ECONNRESET", failing("ECONNRESET")],
  ] as const)("outlasts an outage of its %s: %s", async (source, reason, fault) => {
    const { world, provider, logins, senderWith, consumerWith, warnings } = fixture();
    const { consumer, seen } = await consumerWith(logins[source]);
    provider.fault = fault;
    await world.runFor(lifetimeMs + 50_000);
    provider.calls = 0;
    await world.runFor(50_000);
    expect(provider.calls).toBeLessThanOrEqual(12);
    const { isReady, problems } = await world.run(consumer.health());
    expect([isReady, problems[0]?.message]).toEqual([false, expect.stringContaining(reason)]);
    expect(warnings()).toMatch(new RegExp(`cannot get new credentials: .*${reason}`));
    provider.fault = null;
    await world.runFor(20_000);
    await senderWith(null)();
    await world.runFor(2_000);
    expect(seen).toEqual([0, 1]);
    expect(await world.run(consumer.health())).toMatchObject({ isReady: true });
    expect(warnings()).toContain("recovered");
  });

  it("ends if the provider keeps refusing its secret", async () => {
    const { world, provider, logins, consumerWith } = fixture();
    const { seen } = await consumerWith(logins.endpoint);
    Object.assign(provider, { fault: status(401, '{"error":"invalid_client"}'), calls: 0 });
    await world.runFor(lifetimeMs + 50_000);
    const message = expect.stringContaining("401 (invalid_client)");
    expect(seen).toEqual([0, expect.objectContaining({ code: "AUTHENTICATION_FAILED", message })]);
    expect(provider.calls).toBeLessThan(20);
  });
});

it("a token that is still valid bridges an outage, with one warning", async () => {
  const { fake, world, provider, logins, senderWith, warnings } = fixture();
  const send = senderWith(logins.endpoint);
  await send();
  provider.fault = unavailable;
  await world.runFor(lifetimeMs * 0.85);
  fake.cutAll(1);
  expect(await send()).toMatchObject({ offset: 1 });
  expect(warnings()).toMatch(/^cannot get new credentials: .* 503; retrying$/);
});

it("a broker that closes connections because it has no keys causes no requests for tokens", async () => {
  const { fake, env, provider, logins, senderWith, warnings } = fixture();
  const untilMs = env.clock.monotonicMs() + 20_000;
  fake.fault = ({ api }) =>
    api === "SaslAuthenticate" && env.clock.monotonicMs() < untilMs ? { kind: "cutBefore" } : null;
  expect(await senderWith(logins.endpoint)()).toMatchObject({ offset: 0 });
  expect(provider.calls).toBe(1);
  expect(warnings()).toContain("unable to load the identity provider's keys");
});

it("calls end at their own timeouts and name the provider, and work again afterwards", async () => {
  const { env, world, bootstrap, provider, logins, senderWith, warnings } = fixture();
  const admin = new AdminClient(env, { bootstrap, sasl: logins.endpoint, apiTimeoutMs: 20_000 });
  const send = senderWith(logins.endpoint);
  await send();
  provider.fault = unavailable;
  await world.runFor(lifetimeMs);
  const message = expect.stringContaining("the token endpoint at https://id.test: HTTP status 503");
  await expect(world.run(admin.listTopics())).rejects.toMatchObject({ code: "TIMED_OUT", message });
  await expect(send()).rejects.toMatchObject({ code: "DELIVERY_TIMED_OUT", message });
  expect(warnings()).toMatch(/cannot log in .* 503; retrying until the identity provider is back/);
  provider.fault = null;
  expect(await send()).toMatchObject({ offset: 1 });
});

describe("a new client", () => {
  it.each([
    ["endpoint", status(404)],
    ["endpoint", status(400, '{"error":"invalid_scope"}')],
    ["endpoint", failing("SELF_SIGNED_CERT_IN_CHAIN")],
    ["provider", failing("no role")],
    ["file", failing("ENOENT")],
  ] as const)("fails at once if its %s looks mistaken, and can be corrected (%#)", async (source, fault) => {
    const { provider, logins, senderWith } = fixture();
    provider.fault = fault;
    await expect(senderWith(logins[source])()).rejects.toMatchObject({ code: "AUTHENTICATION_FAILED" });
    provider.fault = null;
    expect(await senderWith(logins[source])()).toMatchObject({ offset: 0 });
  });

  it.each([
    ["the endpoint is down", "endpoint", false],
    ["its provider has worked for another client", "provider", true],
  ] as const)("waits if %s", async (_, source, hasWorked) => {
    const { env, provider, logins, senderWith } = fixture();
    if (hasWorked) await senderWith(logins[source])();
    provider.fault = failing("ECONNREFUSED");
    env.clock.after(40_000, () => Object.assign(provider, { fault: null }));
    expect(await senderWith(logins[source])()).toMatchObject({ offset: Number(hasWorked) });
  });
});
