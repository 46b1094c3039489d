// test: loading and reloading keys and certificates. test/security/stores.interop.test.ts has the stores that
// keytool and openssl write.
import { createPrivateKey } from "node:crypto";
import { mkdirSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { inspect } from "node:util";
import { beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { temporaryFolder } from "../../../test/support/folders.ts";
import type { TlsSource, TlsSpec } from "../../ports/tls.ts";
import { TlsError } from "../../tls-error.ts";
import { createAuthority, issueCertificate, type KeyPair } from "./authority.ts";
import { parseCertificate } from "./certificates.ts";
import { loadTlsSource } from "./source.ts";

let ca: KeyPair;
let first: KeyPair;
let second: KeyPair;

beforeAll(async () => {
  ca = await createAuthority();
  first = await issueCertificate(ca, { commonName: "first", hosts: ["a.test", "10.0.0.1"], days: 30 });
  second = await issueCertificate(ca, { commonName: "second" });
});

function inline(key: string, certificate: string): TlsSpec {
  return { key: { name: "key", content: key }, certificate: { name: "cert", content: certificate } };
}

function subjectsOf(source: TlsSource): string[] {
  return source.current().details!.chain.map(({ subject }) => subject);
}

function encrypted(type: "pkcs8" | "sec1"): string {
  const options = { type, format: "pem", cipher: "aes-256-cbc", passphrase: "open sesame" } as const;
  return createPrivateKey(first.key).export(options).toString();
}

describe("PEM", () => {
  it("gives the chain in order, without unrelated certificates", () => {
    const source = loadTlsSource(inline(first.key, ca.certificate + second.certificate + first.certificate));
    expect(subjectsOf(source)).toEqual(["CN=first", "CN=Ottla CA"]);
    const own = source.current().details!.chain[0]!;
    expect(own).toMatchObject({ issuer: "CN=Ottla CA", names: ["a.test", "10.0.0.1"] });
    expect((own.validToMs - Date.now()) / 86_400_000).toBeCloseTo(30, 1);
  });

  it.each([" ", "\\n", "\r\n", ""])("may have %j for its line breaks", (lineBreak) => {
    const flat = (pem: string): string => pem.replaceAll("\n", lineBreak);
    const source = loadTlsSource(inline(flat(first.key), flat(first.certificate + ca.certificate)));
    expect(subjectsOf(source)).toHaveLength(2);
  });

  it.each(["pkcs8", "sec1"] as const)("may have an encrypted %s key", (type) => {
    const spec = inline(encrypted(type), first.certificate);
    expect(loadTlsSource({ ...spec, keyPassword: "open sesame" }).current().identity!.key).toBe(first.key);
    expect(() => loadTlsSource(spec)).toThrow(
      "key: the private key is encrypted, and no key password is set",
    );
    expect(() => loadTlsSource({ ...spec, keyPassword: "guess" })).toThrow(
      /^key: the key password is wrong$/,
    );
  });

  it("keeps the key out of logs", () => {
    const material = loadTlsSource(inline(first.key, first.certificate)).current();
    expect(inspect(material, { depth: 9 }) + JSON.stringify(material)).not.toContain("PRIVATE");
  });
});

it("trusts a single certificate in DER", () => {
  const trust = [{ name: "ca", content: parseCertificate(ca.certificate).raw }];
  expect(loadTlsSource({ trust }).current().trusted).toEqual([ca.certificate]);
});

it("follows a renewed authority when its earlier certificate expires", async () => {
  const old = await createAuthority({ commonName: "CA", days: 1 });
  const own = await issueCertificate(old, { commonName: "own" });
  const x509 = await import("@peculiar/x509");
  const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
  const { subjectName, publicKey, extensions } = new x509.X509Certificate(old.certificate);
  const renewed = await x509.X509CertificateGenerator.create({
    subject: subjectName,
    issuer: subjectName,
    publicKey,
    extensions,
    signingKey: createPrivateKey(old.key).toCryptoKey(algorithm, false, ["sign"]),
    signingAlgorithm: algorithm,
  });
  const trust = [{ name: "ca", content: old.certificate + renewed.toString("pem") }];
  const { details } = loadTlsSource({ ...inline(own.key, own.certificate), trust }).current();
  const laterMs = Date.now() + 2 * 86_400_000;
  expect(details!.appraisal()!.path[1]!.validToMs).toBeLessThan(laterMs);
  const now = vi.spyOn(Date, "now").mockReturnValue(laterMs);
  onTestFinished(() => now.mockRestore());
  expect(details!.appraisal()!.path[1]!.validToMs).toBeGreaterThan(laterMs);
});

describe("a mistake is named, without the key", () => {
  const trusting = (content: string | Uint8Array): TlsSpec => ({ trust: [{ name: "ca", content }] });
  const store = (path: string): TlsSpec => ({ keyStore: { name: "store", path } });
  it.each<[string, () => TlsSpec, RegExp]>([
    [
      "another key",
      () => inline(second.key, first.certificate),
      /^key: .* does not match the certificate "CN=first" in cert/,
    ],
    ["swapped files", () => inline(first.certificate, first.key), /^key: it contains no private key/],
    ["no certificate", () => inline(first.key, first.key), /^cert: it contains no certificate/],
    [
      "half a pair",
      () => ({ key: { name: "key", content: first.key } }),
      /^key is set, but its certificate is not/,
    ],
    [
      "two identities",
      () => ({ ...inline(first.key, first.certificate), ...store(import.meta.filename) }),
      /both set/,
    ],
    ["a cut key", () => inline(first.key.slice(0, 100), first.certificate), /^key: .*no END line/],
    ["a damaged key", () => inline(first.key.replace(/\n.{8}/, "\n"), first.certificate), /key is damaged/],
    [
      "a damaged certificate",
      () => trusting(ca.certificate.replace(/\n.{8}/, "\n")),
      /^ca: a certificate .* damaged/,
    ],
    ["a path as content", () => trusting("/etc/ca.pem"), /^ca: it is not PEM, PKCS12 or JKS/],
    ["a key as trust", () => trusting(first.key), /^ca: it contains no certificate/],
    ["an empty file", () => trusting(""), /^ca: it is empty/],
    [
      "a cut JKS store",
      () => trusting(Buffer.from("feedfeed00000002ffffffff", "hex")),
      /JKS store is damaged/,
    ],
    ["a cut PKCS12 store", () => trusting(Buffer.from("30820400020103", "hex")), /cannot be read as PKCS12/],
    ["JCEKS", () => trusting(Buffer.from("cececece", "hex")), /keytool -importkeystore/],
    ["content as a path", () => store(first.key), /^store: it must be the path of a file/],
    ["a missing file", () => store("missing.p12"), /^store \(missing.p12\): the file does not exist/],
    ["a folder", () => store(import.meta.dirname), /it is a folder/],
  ])("%s", (_name, spec, message) => {
    expect(() => loadTlsSource(spec())).toThrow(TlsError);
    expect(() => loadTlsSource(spec())).toThrow(message);
    expect(() => loadTlsSource(spec())).not.toThrow(first.key.split("\n")[2]);
  });
});

describe("reloading", () => {
  /** Files as Kubernetes mounts a secret: behind a symbolic link that is swapped. */
  function mounted(checkEveryMs = 0) {
    const folder = temporaryFolder();
    let version = 0;
    const mount = (files: Partial<KeyPair>): void => {
      const data = join(folder, String(version++));
      mkdirSync(data);
      for (const [name, text] of Object.entries(files)) writeFileSync(join(data, name), text);
      symlinkSync(data, join(folder, "next"));
      renameSync(join(folder, "next"), join(folder, "data"));
    };
    mount(first);
    const events: (string | null)[] = [];
    const file = (name: string) => ({ name, path: join(folder, "data", name) });
    const onReload = (error: Error | null): void => void events.push(error?.message ?? null);
    const source = loadTlsSource(
      { key: file("key"), certificate: file("certificate"), onReload },
      checkEveryMs,
    );
    return { source, mount, events };
  }

  it("follows the content of the files", () => {
    const { source, mount, events } = mounted();
    const before = source.current();
    mount(first);
    expect(source.current()).toBe(before);
    mount(second);
    expect(subjectsOf(source)).toEqual(["CN=second"]);
    expect(events).toEqual([null]);
  });

  it("does not read the files for every connection", () => {
    const { source, mount } = mounted(3_600_000);
    mount(second);
    expect(subjectsOf(source)).toEqual(["CN=first"]);
  });

  it("keeps the previous pair through every fault, and reports each once", async () => {
    const { source, mount, events } = mounted();
    const before = source.current();
    const expired = await issueCertificate(ca, { commonName: "expired", days: -1 });
    for (const files of [
      { ...first, key: second.key },
      { ...second, certificate: "" },
      { key: second.key },
      expired,
    ]) {
      mount(files);
      expect(source.current()).toBe(before);
      expect(source.current()).toBe(before);
    }
    mount(second);
    expect(subjectsOf(source)).toEqual(["CN=second"]);
    const faults = [/does not match/, /is empty/, /does not exist/, /"CN=expired" expired on/];
    expect(events).toEqual([...faults.map((fault) => expect.stringMatching(fault)), null]);
  });

  it("takes a certificate that is not valid yet once it is", async () => {
    const { source, mount, events } = mounted();
    const validFromMs = Date.now() + 3_600_000;
    mount(await issueCertificate(ca, { commonName: "early", validFromMs }));
    expect(subjectsOf(source)).toEqual(["CN=first"]);
    const later = vi.spyOn(Date, "now").mockReturnValue(validFromMs + 1000);
    onTestFinished(() => later.mockRestore());
    expect(subjectsOf(source)).toEqual(["CN=early"]);
    expect(events).toEqual([expect.stringMatching(/is not valid before/), null]);
  });
});

it("issues certificates by the real clock while a test has frozen it", async () => {
  const nowMs = Date.now();
  vi.useFakeTimers({ now: 0, toFake: ["Date"] });
  onTestFinished(() => void vi.useRealTimers());
  const { certificate } = await issueCertificate(ca, { commonName: "frozen" });
  expect(Date.parse(parseCertificate(certificate).validTo)).toBeGreaterThan(nowMs);
});
