// test: reads the bootstrap user's settings and password file.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { realDisk } from "../../base/real/disk.ts";
import { blockingHashes as hashes } from "../../base/real/hashes.ts";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { ScramKeys } from "../../proto/security/scram.ts";
import { suiteFolder } from "../../test/support/folders.ts";
import { ConfigValues } from "../config/values.ts";
import { loadBootstrapUser } from "./bootstrap-user.ts";

const folder = suiteFolder();

function fileWith(name: string, text: string): string {
  writeFileSync(join(folder, name), text, { mode: 0o400 });
  return `password.file=${join(folder, name)}`;
}

function load(settings: readonly string[], isController = true) {
  const values = new ConfigValues({ overrides: settings.map((one) => `ottla.bootstrap.${one}`) });
  return loadBootstrapUser(
    { values, isController },
    { disk: realDisk(), hashes, random: new SeededRandom(1) },
  );
}

describe("the bootstrap user's settings", () => {
  it("give both mechanisms the password, without the file's line break", async () => {
    const user = (await load(["user=admin", fileWith("valid", " sécret \r\n")]))!;
    expect([user.name, ...user.credentials.keys()]).toEqual(["admin", "SCRAM-SHA-256", "SCRAM-SHA-512"]);
    for (const [mechanism, stored] of user.credentials) {
      const keys = new ScramKeys(hashes, mechanism);
      const salted = await keys.saltPassword(" sécret ", stored.salt, stored.iterations);
      expect(stored).toEqual(keys.credential(salted, stored.salt, stored.iterations));
    }
  });

  it("are optional, and only controllers need the file", async () => {
    expect(await load([])).toBeNull();
    expect(await load(["user=admin", `password.file=${folder}/missing`], false)).toBeNull();
  });

  it.each([
    ["needs either", ["user=admin"]],
    ["needs either", ["user=admin", "password=hunter2", fileWith("both", "hunter2")]],
    ["ottla.bootstrap.user is not", ["password=hunter2"]],
    ['without "User:"', ["user=User:admin", "password=hunter2"]],
    ["(ENOENT)", ["user=admin", `password.file=${folder}/missing`]],
    ["exactly one line", ["user=admin", fileWith("empty", "\n")]],
    ["exactly one line", ["user=admin", fileWith("lines", "admin\nhunter2\n")]],
  ])("stop the start without showing the password: %s", async (text, settings) => {
    const error = await load(settings).catch((reason) => reason);
    expect(error).toMatchObject({ name: "ConfigError", message: expect.stringContaining(text) });
    expect(error.message).not.toContain("hunter2");
  });
});
