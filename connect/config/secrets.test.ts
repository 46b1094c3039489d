// test: what counts as a secret, and the forms in which it is found.
import { expect, it } from "vitest";
import { secret } from "../options.ts";
import { concealPartition, revealPartition } from "./resolve-connector.ts";
import { redactorFor, shownValue } from "./secrets.ts";

const long = `${"0123456789".repeat(300)}end`;
const config = {
  pin: 'p@ss "w/rd"',
  "db.password": "app",
  "private.key": long,
  url: "jdbc:postgresql://user:in/url@db:5432/shop?password=in%20query&ssl=true",
  other: "http://localhost:8080/users/a@b",
  "transforms.cast.spec": "token:string",
  headers: "Accept: text/plain|Authorization: Bearer header-token",
};
const variables = new Map([
  ["${env:HOST}", "Private-Host"],
  ["${env:PORT}", "5432"],
]);
const redact = redactorFor(config, { pin: secret("") }, variables);

it.each([
  [config.pin, "[hidden]"],
  [JSON.stringify(config.pin), '"[hidden]"'],
  [encodeURIComponent(config.pin), "[hidden]"],
  [btoa(config.pin), "[hidden]"],
  ["login app failed in application", "login [hidden] failed in application"],
  [`key ${long}.`, "key [hidden]."],
  [config.url, "jdbc:postgresql://user:[hidden]@db:5432/shop?password=[hidden]&ssl=true"],
  ["wrong: in query", "wrong: [hidden]"],
  ["bad header-token", "bad [hidden]"],
  ["ENOTFOUND private-host:5432", "ENOTFOUND ${env:HOST}:5432"],
  ["moved to https://a:other@b/?api_key=123&x=1", "moved to https://a:[hidden]@b/?api_key=[hidden]&x=1"],
  [config.other, config.other],
  ["not a string", "not a string"],
])("redacts text %#", (text, expected) => {
  expect(redact(text)).toBe(expected);
  expect(redact(expected)).toBe(expected);
});

it.each([
  ["http.headers.additional", "Accept:text/plain,X-Api-Key:s3cr3t", "Accept:text/plain,X-Api-Key:[hidden]"],
  ["headers", "Authorization: Splunk s3cr3t|A: b", "Authorization: Splunk [hidden]|A: b"],
  ["headers", "Authorization:  s3cr3t", "Authorization:  [hidden]"],
  ["headers", "Cookie: theme=dark; session=s3cr3t", "Cookie: [hidden]"],
  ["headers", "Ocp-Apim-Subscription-Key: s3cr3t", "Ocp-Apim-Subscription-Key: [hidden]"],
  ["headers", "X-Auth: s3cr3t", "X-Auth: [hidden]"],
  ["headers", "Authorization: Splunk ${env:A} | A: b", "Authorization: Splunk ${env:A} | A: b"],
  ["url", "https://s3cr3t@host/a@b", "https://[hidden]@host/a@b"],
  ["url", "https://s3cr3t:@host", "https://[hidden]:@host"],
  ["url", "https://${env:A}@host", "https://${env:A}@host"],
  ["url", "postgres://app@host/app", "postgres://app@host/app"],
  ["producer.override.ssl.keystore.key", "s3cr3t", "[hidden]"],
])("shows %s=%s without its secret", (key, value, expected) => {
  expect(shownValue({}, key, value, redactorFor({ [key]: value }, {}))).toBe(expected);
});

it("keeps the value of a variable out of a source partition, and restores it", () => {
  const raw = { file: "/data/${env:NAME}", user: "${env:USER}", server: "shop" };
  const resolved = { file: "/data/private", user: "shop", server: "shop" };
  const partition = { filename: "/data/private", server: "shop", table: "${env:USER}", n: null };
  const concealed = concealPartition(partition, raw, resolved);
  expect(concealed).toEqual({ ...partition, filename: { "ottla.option": "file" } });
  expect(revealPartition(concealed, resolved)).toEqual(partition);
});

it.each(["İstanbul-34", "STRAẞE-12"])("hides %s, whose lower case does not match it", (password) => {
  expect(redactorFor({ password }, {})(`bad ${password}!`)).toBe("bad [hidden]!");
});

it("hides a URL's token where it is quoted alone", () => {
  expect(redactorFor({ url: "https://s3cr3t@host" }, {})("bad s3cr3t")).toBe("bad [hidden]");
});
