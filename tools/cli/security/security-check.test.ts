// test: `ottla security check` reads certificates that a client would refuse.
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { createServer } from "node:tls";
import { expect, it } from "vitest";
import { createAuthority, issueCertificate } from "../../../base/real/tls/authority.ts";
import { readCertificate } from "./security-check.ts";

it.each([
  { host: "127.0.0.1", days: 50, issuerDays: 900, isForHost: true, daysLeft: 50 },
  { host: "other.test", days: -3, issuerDays: 900, isForHost: false, daysLeft: -3 },
  { host: "127.0.0.1", days: 50, issuerDays: 7, isForHost: true, daysLeft: 7 },
])("reads the names and the first expiry of %j", async ({ host, days, issuerDays, isForHost, daysLeft }) => {
  const issuer = await createAuthority({ commonName: "issuer", days: issuerDays });
  const { key, certificate } = await issueCertificate(issuer, { commonName: "node", hosts: [host], days });
  await using server = createServer({ key, cert: `${certificate}\n${issuer.certificate}` }, (socket) =>
    socket.on("error", () => {}).resume(),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  const seen = await readCertificate({ host: "127.0.0.1", port: (server.address() as AddressInfo).port });
  expect(seen).toMatchObject({ isForHost, names: expect.stringContaining(host) });
  expect(Math.round((seen.expiresMs - Date.now()) / 86_400_000)).toBe(daysLeft);
  expect(Math.round((seen.leafExpiresMs - Date.now()) / 86_400_000)).toBe(days);
  expect(seen.subject).toBe(issuerDays < days ? "CN=issuer" : "CN=node");
});
