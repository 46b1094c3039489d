// test: the mistakes that people make with TLS, as the commands and a node's log report them.
import { expect, it } from "vitest";
import { createAuthority, issueCertificate, type KeyPair } from "../../base/real/tls/authority.ts";
import { ottla } from "../process/command.ts";
import { TlsNode } from "./tls-node.ts";

it("a command and the node both name what is wrong with TLS", { timeout: 180_000 }, async () => {
  await using node = await TlsNode.launch({ "ssl.principal.mapping.rules": "RULE:^CN=(.*),O=Apps$/$1/L" });
  await node.logged("node started");
  const trusting = ["--tls-ca", node.file("trusted.pem", node.ca.certificate)];
  const presenting = (own: KeyPair): string[] => [
    ...trusting,
    "--tls-cert",
    node.file("crt", own.certificate),
    "--tls-key",
    node.file("key", own.key),
  ];
  const failure = async (bootstrap: string, flags: readonly string[]): Promise<string> => {
    const { code, err } = await ottla(["topic", "list", "--bootstrap", bootstrap, ...flags]);
    expect(code).not.toBe(0);
    return err.replace(/\s+/g, " ");
  };
  const app = { commonName: "Billing", organization: "Apps" };
  const valid = await issueCertificate(node.ca, app);
  expect(await ottla(["topic", "list", "--bootstrap", node.secure, ...presenting(valid)])).toMatchObject({
    code: 0,
  });

  expect(await failure(node.secure, [])).toMatch(/TLS/);
  await node.logged("plain text to a TLS port");
  expect(await failure(node.plain, trusting)).toMatch(/does not speak TLS/);
  await node.logged("the client uses TLS, but this listener does not");
  expect(await failure(node.secure, ["--tls"])).toMatch(/"CN=Ottla CA", which is not trusted/);
  expect(await failure(node.secure, trusting)).toMatch(/requires a client certificate/);
  const expired = await issueCertificate(node.ca, { ...app, days: -1 });
  expect(await failure(node.secure, presenting(expired))).toMatch(/the certificate expired on/);
  const foreign = await issueCertificate(await createAuthority({ commonName: "Other" }), app);
  expect(await failure(node.secure, presenting(foreign))).toMatch(/does not trust the issuer "CN=Other"/);
  expect(await failure(node.secure, presenting({ ...valid, key: foreign.key }))).toMatch(/does not match/);
  const unmapped = await issueCertificate(node.ca, { commonName: "stranger" });
  expect(await failure(node.secure, presenting(unmapped))).toMatch(
    /refused the client certificate "CN=stranger"/,
  );
});

it("a node does not start with a key that is not its certificate's", { timeout: 60_000 }, async () => {
  const { key } = await createAuthority();
  await using node = await TlsNode.launch({ "ssl.keystore.key": key });
  const { code, out, err } = await node.command.ended;
  expect(code).toBe(2);
  expect(err).toMatch(/ssl.keystore.key: the private key does not match the certificate "CN=broker"/);
  expect(out + err).not.toContain(key.split("\n")[2]);
});
