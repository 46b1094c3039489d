// test: key and trust stores as keytool and openssl write them.
import { execFile, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { TlsSpec } from "../../base/ports/tls.ts";
import { loadTlsSource } from "../../base/real/tls/source.ts";
import { skipWhen } from "../parts/missing.ts";

const lacking = ["keytool", "openssl"].filter((tool) => spawnSync(tool, ["-help"]).error !== undefined);
const missing = lacking.length === 0 ? null : `${lacking.join(" and ")}: install a JDK and OpenSSL`;
const password = "store-secret";

describe("stores", { ...skipWhen(missing), timeout: 120_000 }, () => {
  let folder = "";
  const run = (tool: string, args: string) => promisify(execFile)(tool, args.split(" "), { cwd: folder });
  const openssl = (args: string) => run("openssl", args);
  const keytool = (args: string) =>
    run("keytool", `-J-XX:TieredStopAtLevel=1 ${args} -storepass ${password} -noprompt`);
  const input = (name: string) => ({ name: "store", path: join(folder, name) });
  const text = (name: string): string => readFileSync(join(folder, name), "utf8");
  const keysIn = (name: string, more: TlsSpec = {}) =>
    loadTlsSource({ keyStore: input(name), keyStorePassword: password, ...more }).current();
  const trustedIn = (name: string, trustStorePassword?: string) =>
    loadTlsSource({ trust: [input(name)], trustStorePassword })
      .current()
      .trusted!.toSorted();
  const kinds = { rsa: "rsa:2048", ec: "ec -pkeyopt ec_paramgen_curve:P-256", ed: "ed25519" };

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "ottla-stores-"));
    await openssl("req -x509 -newkey rsa:2048 -noenc -keyout ca.key -out ca.pem -subj /CN=ca");
    for (const [name, key] of Object.entries(kinds)) {
      const signed = "-CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE";
      await openssl(
        `req -x509 -newkey ${key} -noenc -keyout ${name}.key -out ${name}.pem -subj /CN=${name} ${signed}`,
      );
    }
  }, 120_000);

  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  const exportPkcs12 = (name: string, to: string, more = "") =>
    openssl(
      `pkcs12 -export -inkey ${name}.key -in ${name}.pem -certfile ca.pem -out ${to} ` +
        `-passout pass:${password}${more}`,
    );

  it.each([
    ["rsa", ""],
    ["ec", ""],
    ["ed", ""],
    ["rsa", " -legacy"],
    ["ec", " -legacy"],
    ["rsa", " -nomac"],
  ])("PKCS12 by openssl with an %s key%s", async (name, more) => {
    await exportPkcs12(name, "openssl.p12", more);
    const { identity, trusted } = keysIn("openssl.p12");
    expect([identity!.key, identity!.chain]).toEqual([
      text(`${name}.key`),
      text(`${name}.pem`) + text("ca.pem"),
    ]);
    expect(trusted).toBeNull();
  });

  it("PKCS12 with a wrong password, or none", async () => {
    await exportPkcs12("ec", "locked.p12");
    expect(() => keysIn("locked.p12", { keyStorePassword: "guess" })).toThrow(
      /\): the store password is wrong$/,
    );
    expect(() => keysIn("locked.p12", { keyStorePassword: undefined })).toThrow("needs a password");
  });

  it("keeps a certificate signed with RSA-PSS byte for byte", async () => {
    const signed = "-CA ca.pem -CAkey ca.key -sigopt rsa_padding_mode:pss";
    await openssl(`req -x509 -newkey rsa:2048 -noenc -keyout pss.key -out pss.pem -subj /CN=pss ${signed}`);
    await exportPkcs12("pss", "pss.p12");
    expect(keysIn("pss.p12").identity!.chain).toBe(text("pss.pem") + text("ca.pem"));
  });

  it.each(["rsa", "ec"])("JKS by keytool with an %s key under a password of its own", async (name) => {
    await exportPkcs12(name, "source.p12");
    const from = `-srckeystore source.p12 -srcstorepass ${password} -srcalias 1`;
    await keytool(
      `-importkeystore ${from} -destkeystore ${name}.jks -deststoretype JKS -destkeypass key-secret`,
    );
    const { identity } = keysIn(`${name}.jks`, { keyPassword: "key-secret" });
    expect(identity!.chain).toBe(text(`${name}.pem`) + text("ca.pem"));
    expect(() => keysIn(`${name}.jks`)).toThrow(/\): the key password is wrong$/);
    expect(() => keysIn(`${name}.jks`, { keyStorePassword: "guess" })).toThrow(
      /\): the store password is wrong$/,
    );
  });

  it.each(["RSA", "EC"])("keytool's default format in a .jks file, with an %s key", async (algorithm) => {
    await keytool(`-genkeypair -keystore ${algorithm}-new.jks -keyalg ${algorithm} -dname CN=made,O=Example`);
    expect(keysIn(`${algorithm}-new.jks`).details!.chain).toMatchObject([{ subject: "CN=made,O=Example" }]);
  });

  it.each(["JKS", "PKCS12"])("a %s trust store by keytool", async (type) => {
    for (const name of ["ca", "ec"])
      await keytool(
        `-importcert -keystore trust.${type} -storetype ${type} -alias ${name} -file ${name}.pem`,
      );
    const expected = [text("ca.pem"), text("ec.pem")].toSorted();
    expect(trustedIn(`trust.${type}`, password)).toEqual(expected);
    expect(() => trustedIn(`trust.${type}`, "guess")).toThrow("the store password is wrong");
    expect(() => keysIn(`trust.${type}`)).toThrow("no private key; is it a trust store");
    if (type === "JKS") expect(trustedIn("trust.JKS")).toEqual(expected);
  });

  it.each(["JKS", "PKCS12"])(
    "a %s trust store trusts a key's authority only if it was imported",
    async (type) => {
      const store = `both.${type}`;
      await exportPkcs12("ec", "source.p12");
      expect(trustedIn("source.p12", password)).toEqual([text("ec.pem")]);
      const from = `-srckeystore source.p12 -srcstorepass ${password}`;
      await keytool(`-importkeystore ${from} -destkeystore ${store} -deststoretype ${type}`);
      expect(trustedIn(store, password)).toEqual([text("ec.pem")]);
      await keytool(`-importcert -keystore ${store} -alias ca -file ca.pem`);
      expect(trustedIn(store, password)).toEqual([text("ca.pem"), text("ec.pem")].toSorted());
    },
  );

  it("refuses a key that OpenSSL finds too short", async () => {
    await openssl("req -x509 -newkey rsa:512 -noenc -keyout weak.key -out weak.pem -subj /CN=weak");
    expect(() => loadTlsSource({ key: input("weak.key"), certificate: input("weak.pem") })).toThrow(
      /too small/,
    );
  });
});
