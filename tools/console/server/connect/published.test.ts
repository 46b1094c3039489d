// test: the addresses that workers publish. Nothing here opens a connection.
import { expect, test } from "vitest";
import { mayCall, publishedUrl } from "./published.ts";

const ofOttla = (url: unknown): Uint8Array => Buffer.from(JSON.stringify({ url }));

test("reads the address of an Ottla and of a Kafka Connect worker", () => {
  expect(publishedUrl(ofOttla("http://[::1]:8083"))).toBe("http://[::1]:8083");
  const url = Buffer.from("https://worker.example:8083/");
  const ofJava = Buffer.concat([Buffer.of(0, 2, 0, url.length), url, Buffer.alloc(12)]);
  expect(publishedUrl(ofJava)).toBe("https://worker.example:8083");
});

test.for(["http://a.example/path", "http://a.example/?q", "http://u:p@a.example", "ftp://a.example", 7])(
  "ignores %s",
  (url) => expect(publishedUrl(ofOttla(url))).toBeNull(),
);

test.for([
  ["http://127.0.0.1:8083", ["localhost", "127.0.0.1"], false, true],
  ["http://[::1]:8083", ["::1"], false, true],
  ["http://worker.example:8083", ["127.0.0.1"], true, true],
  ["http://worker.example:8083", ["127.0.0.1"], false, false],
  ["http://127.0.0.1.example:8083", ["127.0.0.1"], false, false],
  // A tunnel to a cluster elsewhere.
  ["http://127.0.0.1:8083", ["127.0.0.1", "broker.example"], false, false],
  ["http://127.0.0.1:8083", [], true, false],
] as const)("%s of a cluster at %j (dev: %s) may be called: %s", ([url, hosts, isDev, isAllowed]) => {
  expect(mayCall(url, { hosts, isDev })).toBe(isAllowed);
});
