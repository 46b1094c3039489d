// test: which Host headers a server on loopback accepts.
import { expect, it } from "vitest";
import { isAllowedHost } from "./host-check.ts";

it.each([
  undefined,
  "localhost",
  "LOCALHOST.:80",
  "app.localhost",
  "127.0.0.1:8083",
  "[::1]:1",
  "Worker-1:8083",
])("accepts %s", (header) => expect(isAllowedHost(header, ["worker-1"])).toBe(true));

it.each(["page.example", "127.0.0.1.page.example", "localhost.page.example:80", "worker-1.example", "a:b:c"])(
  "refuses %s",
  (header) => expect(isAllowedHost(header, ["worker-1"])).toBe(false),
);
