// test: the settings of brokers in runs about security: a second listener with logins, and an authorizer. The
// other loads keep using the first listener, whose anonymous user is a super user.
import { SeededRandom } from "../../base/virtual/seeded-random.ts";

export const secureListener = "SECURE";
export const securePort = 9094;

export const administrator = { mechanism: "scram-sha-256", username: "admin", password: "first" } as const;

export function securitySettings(seed: string): Record<string, string> {
  const random = new SeededRandom(seed).fork("securing");
  return {
    "listener.security.protocol.map": `PLAINTEXT:PLAINTEXT,${secureListener}:SASL_PLAINTEXT`,
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
    "connections.max.reauth.ms": String(random.pick([0, 3_000])),
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": `User:ANONYMOUS;User:${administrator.username}`,
    "ottla.bootstrap.user": administrator.username,
    "ottla.bootstrap.password": administrator.password,
  };
}
