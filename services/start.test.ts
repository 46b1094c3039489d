// test: the messages when a node cannot start because of its environment.
import { join } from "node:path";
import { expect, it } from "vitest";
import { DiskError } from "../base/disk-error.ts";
import { temporaryFolder } from "../test/support/folders.ts";
import { startError } from "./start.ts";

const refusal = (path: string, code: string): DiskError =>
  new DiskError({ code: "EACCES", path, doing: "lock", cause: Object.assign(new Error(code), { code }) });

it("a folder without write permission causes a message with the user and a solution", () => {
  const folder = temporaryFolder();
  const user = process.getuid?.();
  const group = process.getgid?.();
  const remedy = `cannot be written by user ${user}; chown ${user}:${group} it, or run as another user`;
  expect(startError(refusal(folder, "EACCES"))).toMatchObject({
    exitCode: 2,
    message: `${folder} ${remedy}`,
  });
  const deeper = join(folder, "a", "b");
  expect(startError(refusal(deeper, "EACCES"))).toMatchObject({
    message: `${deeper} cannot be created: ${folder} ${remedy}`,
  });
  expect(startError(refusal(folder, "EROFS"))).toMatchObject({
    exitCode: 2,
    message: expect.stringContaining(`${folder} is on a read-only file system`),
  });
});

it("a port in use causes a message, and other errors stay the same", () => {
  const taken = Object.assign(new Error("x"), { code: "EADDRINUSE", address: "127.0.0.1", port: 9092 });
  expect(startError(taken)).toMatchObject({ exitCode: 2, message: expect.stringContaining("port 9092") });
  const broken = new DiskError({ code: "EIO", path: "/a", doing: "read" });
  expect(startError(broken)).toBe(broken);
});
