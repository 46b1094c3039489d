// test: the comparison of clients needs the original peers, and says how to install them.
import { mkdirSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { scratchFolder } from "../child.ts";
import { peerVersions } from "./clients.ts";

it("reads the versions of the peers, and refuses a missing one or the stand-in", () => {
  using project = scratchFolder(tmpdir(), "ottla-peers-");
  const install = (name: string, manifest: object): void => {
    mkdirSync(join(project.path, "node_modules", name), { recursive: true });
    writeFileSync(join(project.path, "node_modules", name, "package.json"), JSON.stringify(manifest));
  };
  const versions = () => peerVersions(project.path);
  install("kafkajs", { version: "2.2.4", description: "A stand-in that loads ottla/kafkajs" });
  expect(versions).toThrow("needs the original kafkajs");
  install("kafkajs", { version: "2.2.3" });
  expect(versions).toThrow("run: npm install --no-save kafkajs @platformatic/kafka");
  install("@platformatic/kafka", { version: "2.0.0" });
  expect(versions()).toEqual({ kafkajs: "2.2.3", "@platformatic/kafka": "2.0.0" });
});
