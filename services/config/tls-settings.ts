// core: the TLS settings of listeners and of the connections between nodes. They are checked only where TLS
// is in use, so that a node without it starts whatever they say.

import { tlsStatusName } from "../../proto/security/tls-status.ts";
import { principals } from "./authorizer-settings.ts";
import { choice, list, password, setting, string } from "./setting-types.ts";

const perListener = { per: "listener" } as const;
const byContent = "JKS, PKCS12 or PEM. Only checked: the format of a store is recognized by its content.";

export const tlsSettings = [
  setting(
    "ssl.keystore.location",
    string,
    null,
    "The file with the private key and the certificate chain: PEM, PKCS12 or JKS. Reloaded when it changes.",
    perListener,
  ),
  setting("ssl.keystore.type", string, "JKS", byContent, perListener),
  setting("ssl.keystore.password", password, null, "The password of a PKCS12 or JKS key store.", perListener),
  setting(
    "ssl.key.password",
    password,
    null,
    "The password of an encrypted PEM key, or of a JKS key if it differs from the store's.",
    perListener,
  ),
  setting(
    "ottla.ssl.key.location",
    string,
    null,
    "A separate PEM file with the private key. `ssl.keystore.location` then holds only the chain.",
    perListener,
  ),
  setting(
    "ssl.keystore.key",
    password,
    null,
    "The private key as PEM text, in place of a file.",
    perListener,
  ),
  setting(
    "ssl.keystore.certificate.chain",
    password,
    null,
    "The certificate chain as PEM text, in place of a file.",
    perListener,
  ),
  setting(
    "ssl.truststore.location",
    string,
    null,
    "The file with the trusted certificates. Reloaded when it changes. Public authorities are never " +
      "trusted by default.",
    perListener,
  ),
  setting("ssl.truststore.type", string, "JKS", byContent, perListener),
  setting(
    "ssl.truststore.password",
    password,
    null,
    "The password of a PKCS12 or JKS trust store.",
    perListener,
  ),
  setting(
    "ssl.truststore.certificates",
    password,
    null,
    "The trusted certificates as PEM text, in place of a file.",
    perListener,
  ),
  setting(
    "ssl.client.auth",
    choice("required", "requested", "none"),
    "none",
    "Whether clients must present a certificate. Applies to a SASL_SSL listener only with that " +
      "listener's prefix.",
    perListener,
  ),
  setting(
    "ssl.principal.mapping.rules",
    string,
    "DEFAULT",
    "Rules that turn the subject of a certificate into a user name: `RULE:pattern/replacement/` or " +
      "`DEFAULT`.",
    perListener,
  ),
  setting(
    "ssl.enabled.protocols",
    list,
    "TLSv1.2,TLSv1.3",
    "The versions of TLS. Those before 1.2 are never used.",
    perListener,
  ),
  setting(
    "ssl.cipher.suites",
    list,
    "",
    "The cipher suites, by their IANA names. Empty: those of Node.js.",
    perListener,
  ),
  setting(
    "ssl.endpoint.identification.algorithm",
    string,
    "https",
    "Empty: a node does not check that another node's certificate names the host it connected to.",
    perListener,
  ),
  setting(
    "ssl.engine.factory.class",
    string,
    null,
    "Ottla cannot load Java classes, so a TLS listener does not start if this is set.",
    perListener,
  ),
  setting(
    "security.inter.broker.protocol",
    string,
    "PLAINTEXT",
    "Without `controller.listener.names` and `inter.broker.listener.name`, nodes use the TLS of the " +
      "listener with this name.",
  ),
  setting(
    "ottla.peer.principals",
    principals,
    "",
    "The principals that may connect as nodes, besides this node's own and `super.users`.",
  ),
  setting(
    "ottla.peer.tls.mode",
    choice("accept", "prefer", "require"),
    "require",
    "For turning on TLS between running nodes. `accept` and `prefer` accept both TLS and plain text; " +
      "`accept` connects in plain text, and `prefer` with TLS.",
  ),
] as const;

/** Not a setting: DescribeConfigs reports it. */
export const tlsStatusSetting = setting(
  tlsStatusName,
  string,
  null,
  "What this broker knows about its certificates, for `ottla security check`. Absent without TLS.",
);
