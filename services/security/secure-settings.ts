// core: what "secure" means to `ottla dev`, `ottla security init` and test clusters: logins over TLS, an
// admin who may do anything, and everything else denied. The Helm chart has the same in _security.tpl.

export const adminName = "admin";
export const adminMechanism = "SCRAM-SHA-512";

/** The nodes share one subject, because a node accepts the peers that have its own. */
export const nodeCommonName = "ottla-node";

/** The settings for logins and ACLs. The caller adds listeners, key stores and the admin's password. */
export const secureSettings: Readonly<Record<string, string>> = {
  "sasl.enabled.mechanisms": "SCRAM-SHA-512,SCRAM-SHA-256,PLAIN",
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": `User:${adminName}`,
  "ottla.bootstrap.user": adminName,
};
