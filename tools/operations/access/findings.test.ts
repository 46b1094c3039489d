// test: what `ottla security check` reports about settings, certificates and ACLs.
import { expect, it } from "vitest";
import type { CertificateExpiry } from "../../../base/certificate-expiry.ts";
import { allow, parseResource } from "../../../proto/security/acl-text.ts";
import { type PeerIdentity, type TlsStatus, tlsStatusName } from "../../../proto/security/tls-status.ts";
import { parseAclFile } from "./acl-file.ts";
import { type SecurityReport, securityFindings } from "./findings.ts";

const secured = {
  listeners: "CLIENTS://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093",
  "controller.listener.names": "CONTROLLER",
  "listener.security.protocol.map": "CLIENTS:SASL_SSL,CONTROLLER:SSL",
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:admin;User:CN=node,O=Example",
};
const nowMs = Date.UTC(2030, 0, 1);

function found(changes: Record<string, string | null>, more: Partial<SecurityReport> = {}): string[] {
  const settings = new Map(Object.entries({ ...secured, ...changes }).filter(([, value]) => value !== ""));
  const brokers = [1, 2].map((id) => ({ id, settings }));
  const report = { nowMs, brokers, acls: [], certificates: [], failedChecks: [], unreadCertificates: [] };
  return securityFindings({ ...report, ...more }, 30).map(({ kind, text }) => `${kind}: ${text}`);
}

const protocols = (clients: string, peers = "SSL") => ({
  "listener.security.protocol.map": `CLIENTS:${clients},CONTROLLER:${peers}`,
});

it("finds nothing in a secured cluster", () => {
  expect(found({})).toEqual([]);
  expect(found({ ...protocols("SSL"), "listener.name.clients.ssl.client.auth": "required" })).toEqual([]);
});

it.each([
  [protocols("PLAINTEXT"), /^problem: brokers 1, 2: listener CLIENTS has neither TLS nor logins/],
  [protocols("SASL_PLAINTEXT"), /^problem: .* unencrypted/],
  [protocols("SSL"), /^note: .* without a certificate/],
  [{ ...protocols("PLAINTEXT"), listeners: "clients://[::1]:9092" }, /^note: .* \(on loopback\)/],
  [protocols("SASL_SSL", "PLAINTEXT"), /^problem: .* peer port bypasses every ACL/],
  [{ "listener.security.protocol.map": "CLIENTS:SASL_SSL" }, /^problem: .* peer port/],
  [{ "controller.listener.names": "", listeners: "CLIENTS://:9092" }, /^problem: .* peer port/],
  [{ "ottla.peer.tls.mode": "prefer" }, /^problem: .* still accepts plain text/],
  [
    { "ottla.schemas.listener": ":8081", "ottla.schemas.allow.plaintext": "true" },
    /^problem: .* registry still serves plain HTTP/,
  ],
  [{ "authorizer.class.name": "" }, /^problem: .* no authorizer/],
  [{ "ottla.authorizer.mode": "audit" }, /^problem: .* audit mode/],
  [{ "super.users": "User:a; User:ANONYMOUS" }, /^problem: .* User:ANONYMOUS is in super.users/],
  [{ "super.users": "User:a,User:b" }, /^problem: .* with semicolons/],
  [{ "super.users": null }, /^note: .* hidden/],
  [{ "allow.everyone.if.no.acl.found": "true" }, /^note: .* every resource without an ACL/],
])("reports %j", (changes, finding) => {
  expect(found(changes)).toEqual([expect.stringMatching(finding)]);
});

it("accepts an ACL for a subject that is no topic's name only if there is a registry", () => {
  const acls = allow("User:a", ["DESCRIBE"], parseResource("topic:shop.Order$Line"));
  expect(found({}, { acls })).toEqual([expect.stringMatching(/^problem: .* can never match/)]);
  const withRegistry = found({ "ottla.schemas.listener": ":8081" }, { acls });
  expect(withRegistry).toEqual([expect.stringMatching(/^note: .* can match a subject/)]);
});

const peer: PeerIdentity = {
  subject: "CN=node",
  principal: "User:CN=node",
  keys: ["own", "ca"],
  expiresMs: nowMs + 90 * 86_400_000,
  trustedKeys: ["ca"],
  listedPrincipals: ["User:CN=listed"],
};

it.each<[Partial<TlsStatus>, RegExp[]]>([
  [{}, []],
  [
    { flaws: [{ listener: "CONTROLLER", kind: "usage", text: "why" }] },
    [/broker 2: listener CONTROLLER: why/],
  ],
  [{ refusedFiles: ["why"] }, [/broker 2: new TLS stores were not taken.*why/]],
  [{ peer: { ...peer, expiresMs: nowMs + 1 } }, [/broker 2: .* for other nodes .* expires on 2030-01-01/]],
  [
    { peer: { ...peer, keys: ["own", "next"], trustedKeys: ["ca", "next"] } },
    [/2: broker 1 will .* not trusted/],
  ],
  [{ peer: { ...peer, subject: "CN=node,O=X" } }, []],
  [
    { peer: { ...peer, subject: "CN=listed", principal: "User:CN=listed" } },
    [/broker 1: broker 2 will refuse .* "User:CN=node" is not a known node/],
  ],
])("reports a broker whose TLS status has %j", (changes, problems) => {
  const brokers = [{}, changes].map((own, index) => {
    const status = JSON.stringify({ flaws: [], refusedFiles: [], peer, ...own });
    return { id: index + 1, settings: new Map(Object.entries({ ...secured, [tlsStatusName]: status })) };
  });
  expect(found({}, { brokers })).toEqual(problems.map((text) => expect.stringMatching(text)));
});

it("reports each expiry once, and trusts the broker's account of the chain that it presents", () => {
  const soonMs = nowMs + 86_400_000;
  const leaf = {
    store: "key",
    subject: "CN=node",
    origin: "keys",
    expiresMs: peer.expiresMs,
    remedy: "renew it",
  } as const;
  const authority = {
    ...leaf,
    store: "trust",
    subject: "CN=CA",
    origin: "ca.jks",
    expiresMs: soonMs,
  } as const;
  const seen = { brokerId: 1, listener: "CLIENTS", host: "a", isForHost: true, names: "DNS:a" };
  const foundWith = (stored: CertificateExpiry[], leafExpiresMs: number, flaws: TlsStatus["flaws"] = []) => {
    const expiries = ["CLIENTS", "HTTP"].flatMap((listener) => stored.map((one) => ({ listener, ...one })));
    const status = JSON.stringify({
      flaws,
      refusedFiles: [],
      expiries,
      peer: { ...peer, expiresMs: soonMs },
    });
    const brokers = [{ id: 1, settings: new Map(Object.entries({ ...secured, [tlsStatusName]: status })) }];
    return found(
      {},
      { brokers, certificates: [{ ...seen, subject: "CN=CA", expiresMs: soonMs, leafExpiresMs }] },
    );
  };
  expect(foundWith([leaf, authority], leaf.expiresMs)).toEqual([
    'problem: broker 1: the certificate "CN=CA" in ca.jks expires on 2030-01-02; renew it',
  ]);
  // The authority has a successor.
  expect(foundWith([leaf], leaf.expiresMs)).toEqual([]);
  // A proxy presents another certificate.
  expect(foundWith([leaf], leaf.expiresMs + 1_000)).toEqual([
    expect.stringContaining('renew the certificate "CN=CA"'),
  ]);
  const flaws = [{ listener: "HTTP", kind: "validity", text: "expired" }] as const;
  expect(foundWith([{ ...leaf, expiresMs: 1 }], 1, flaws)).toEqual([
    expect.stringContaining("expired on 1970"),
  ]);
});

it("reports certificates that expire soon or lack the advertised name", () => {
  const good = {
    brokerId: 2,
    listener: "CLIENTS",
    host: "b",
    isForHost: true,
    names: "DNS:a",
    subject: "CN=a",
    leafExpiresMs: 0,
  };
  const inDays = (days: number): number => nowMs + days * 86_400_000;
  const certificates = [
    { ...good, expiresMs: inDays(30) },
    { ...good, expiresMs: inDays(29) },
    { ...good, expiresMs: inDays(-1) },
    { ...good, expiresMs: inDays(90), isForHost: false },
  ];
  expect(found({}, { certificates })).toEqual([
    expect.stringMatching(/^problem: broker 2: .* expires on 2030-01-30$/),
    expect.stringMatching(/^problem: .* expired on 2029-12-31$/),
    expect.stringMatching(/^problem: .* is for DNS:a, but the broker advertises b$/),
  ]);
});

it.each([
  ["user:bob allow read topic:a", /^problem: .* case-sensitive/],
  ["User:app-* deny read topic:a", /^problem: .* no prefixes/],
  ['"CN=a, O=b" deny read topic:a', /^problem: .* no space after a comma/],
  ["bob deny read topic=a*", /^problem: .* not a wildcard/],
  ["bob deny read topic:**", /^problem: .* not a wildcard/],
  ["bob deny write group:a", /^problem: .* a group has only the operations/],
  ["bob deny alter cluster:other", /^problem: .* always named kafka-cluster/],
  ["User:* allow all cluster", /^problem: .* lets anyone create users and ACLs/],
  ["ANONYMOUS allow read,write topic:a", /^note: .* without a login/],
])("reports the ACL %s", (line, finding) => {
  expect(found({}, parseAclFile(line))).toEqual([expect.stringMatching(finding)]);
});

it("reports a host that is not an address, and accepts unusual ACLs that do match", () => {
  const { acls } = parseAclFile(
    ["CN=*.a.org allow read topic:*", 'bob allow write "group:a b"', "bob deny delete cluster"].join("\n"),
  );
  expect(found({}, { acls })).toEqual([]);
  expect(found({}, { acls: [{ ...acls[0]!, host: "10.0.0.0/8" }] })).toEqual([
    expect.stringContaining("a host must be one IP address"),
  ]);
});

it("fails if a broker could not be checked, but not for a listener on another network", () => {
  expect(found({}, { failedChecks: ["a"], unreadCertificates: ["b"] })).toEqual(["problem: a", "note: b"]);
});

it("notes Connect clusters that share groups or topics", () => {
  const withRoles = (one: string, other: string): string[] =>
    found({}, parseAclFile(`ann role connect-worker:${one}\nbob role connect-worker:${other}`));
  expect(withRoles("a", "b")).toEqual([
    expect.stringMatching(/^note: .*User:ann and User:bob.*connect-configs/),
  ]);
  const apart = "b,configs=c,offsets=o,status=s,in=x,sinks=b-*";
  expect(withRoles("a", apart)).toEqual([expect.stringContaining("overlap in group:connect-b-*;")]);
  expect([...withRoles("a,in=x,sinks=a-*", apart), ...withRoles("a", "a,in=x")]).toEqual([]);
});
