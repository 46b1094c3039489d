// test: secrets are hidden in settings and in their echoes, and a kept one cannot be sent elsewhere.
import { expect, it } from "vitest";
import { readersRedactor } from "../../../../connect/config/masking.ts";
import { refusalsOf, settingsOf } from "./masking.ts";

const secret = "s3cr3t-Value";
const types = new Map([
  ["pin", "PASSWORD"],
  ["batch.size", "INT"],
  ["port", "INT"],
  ...["url", "user", "headers", "login", "body", "query"].map((name) => [name, "STRING"] as const),
]);

it.for([
  ["pin", secret],
  ["undeclared", secret],
  ["transforms.hash.salt", secret],
  ["consumer.override.ssl.key.password", secret],
  ["url", `postgres://ann:${secret}@db/shop`],
  ["url", `jdbc:mysql://db/shop?user=ann&password=${secret}`],
  ["url", `jdbc:oracle:thin:ann/${secret}@db`],
  ["url", `Server=db;Pwd = ${secret};`],
  ["url", `https://hooks.example/services/${secret}`],
  ["url", `https://api.example?code=${secret}`],
  ["body", `{"pass" : "x&y ${secret}"}`],
  ["body", secret],
  ["query", `SELECT decrypt(a, '${secret}') FROM t`],
  ["headers", `Accept: text/plain, X-Tenant: ${secret}`],
  ["headers", `Authorization: Bearer ${secret}`],
  ["producer.override.sasl.jaas.config", `Plain required username="ann" password="${secret}";`],
  ["login", `Plain required username='ann' password = '${secret}';`],
  ["value.converter.basic.auth.user.info", `ann:${secret}`],
] as const)("hides %s=%s", ([name, value]) => {
  const [shown] = settingsOf(types, { [name]: value });
  expect(shown!.isMasked).toBe(true);
  expect(shown!.value).toBe("[hidden]");
  expect(readersRedactor(types, { [name]: value })(`refused ${secret} at 1`)).toBe("refused [hidden] at 1");
});

it("shows ordinary values and variables, also one that equals a secret", () => {
  const config = { user: secret, pin: secret, topics: "a,b", "db.password": "$".concat("{env:PW}") };
  expect(settingsOf(types, config).flatMap(({ name, isMasked }) => (isMasked ? name : []))).toEqual(["pin"]);
});

it("does not keep a secret when an option that looks harmless chooses the host", () => {
  const refusals = (url: string, name: string) =>
    refusalsOf(new Map([...types, ["errors.url", "STRING"]]), { url, pin: secret }, [{ name, value: "b" }]);
  const topic = "$".concat("{topic}");
  expect(refusals(`https://${topic}`, "topics")).toHaveLength(1);
  expect(refusals("[hidden]", "topics")).toHaveLength(2);
  expect(refusals(`https://a/${topic}`, "topics")).toEqual([]);
  expect(refusals("https://a", "errors.url")).toHaveLength(1);
  expect(refusals("https://a", "errors.tolerance")).toEqual([]);
});

it("keeps a secret only while nothing changes that could redirect or unmask it", () => {
  const stored = { "connector.class": "A", url: "http://a", pin: secret };
  const refused = (changes: Record<string, string | null>): string[] =>
    refusalsOf(
      types,
      stored,
      Object.entries(changes).map(([name, value]) => ({ name, value })),
    ).map(({ name }) => name);
  expect(refused({ "tasks.max": "2", "batch.size": "9", url: "http://a" })).toEqual([]);
  for (const name of ["url", "port", "connector.class", "proxy"])
    expect(refused({ [name]: "1" })).toEqual(["pin"]);
  expect(refused({ url: null })).toEqual(["pin"]);
  expect(refused({ url: "http://b", pin: "other" })).toEqual([]);
  expect(refused({ pin: "[hidden]" })).toEqual(["pin"]);
});
