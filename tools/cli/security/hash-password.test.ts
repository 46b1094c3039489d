// test: the line that `ottla security hash-password` prints lets its user log in.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, vi } from "vitest";
import { FileLogins } from "../../../base/real/http-logins.ts";
import { basicAuthorization } from "../../../base/text.ts";
import { temporaryFolder } from "../../../test/process/running-cluster.ts";
import { runMain } from "../../../test/support/commands/run-main.ts";

it("prints a line for a chosen or a generated password", { timeout: 60_000 }, async () => {
  vi.stubEnv("CHOSEN", " a pässword ");
  const chosen = await runMain(["security", "hash-password", "äda", "--new-password-env", "CHOSEN"]);
  const generated = await runMain(["security", "hash-password", "bob"]);
  const password = /shown again: (\w+)/.exec(generated.err)![1]!;
  expect(chosen.out + chosen.err + generated.out).not.toMatch(new RegExp(`pässword|${password}`));
  using folder = temporaryFolder("ottla-hashes-");
  const passwords = { setting: "passwords", path: join(folder.path, "passwords") };
  writeFileSync(passwords.path, chosen.out + generated.out);
  const logins = new FileLogins({ passwords, tokens: null, writers: null, onReloadFailure: () => {} });
  expect(await logins.identify(basicAuthorization("äda", " a pässword "), "")).toMatchObject({ name: "äda" });
  expect(await logins.identify(basicAuthorization("bob", password), "")).toMatchObject({ name: "bob" });
});

it.each(["a:b", "a=b", "a b", "#a", "a\nb"])("refuses the name %j", async (name) => {
  expect(await runMain(["security", "hash-password", name])).toMatchObject({ code: 2, out: "" });
});
