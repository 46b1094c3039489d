// core: the settings of logins: with SASL, of the bootstrap user, and on the HTTP port. login-config.ts
// derives each listener's configuration from them.
import { boolean, int, list, long, password, setting, string } from "./setting-types.ts";

const perListener = { per: "listener" } as const;
const perMechanism = { per: "mechanism" } as const;

export const loginSettings = [
  setting(
    "sasl.enabled.mechanisms",
    list,
    "GSSAPI",
    "The mechanisms of SASL listeners: SCRAM-SHA-256, SCRAM-SHA-512, PLAIN, OAUTHBEARER. GSSAPI is not " +
      "supported, so a SASL listener needs this setting.",
    perListener,
  ),
  setting(
    "sasl.jaas.config",
    password,
    null,
    'JAAS text. For PLAIN, each option `user_NAME="password"` is a user. Other mechanisms need none.',
    perMechanism,
  ),
  setting(
    "ottla.sasl.jaas.file",
    string,
    null,
    "A JAAS file with a section `KafkaServer` or `<listener>.KafkaServer`, for listeners without " +
      "`sasl.jaas.config`. Default: `-Djava.security.auth.login.config` in `KAFKA_OPTS`.",
  ),
  setting(
    "sasl.server.callback.handler.class",
    string,
    null,
    "Only Kafka's own handlers are accepted, and none is needed.",
    perMechanism,
  ),
  setting(
    "sasl.oauthbearer.jwt.validator.class",
    string,
    null,
    "Only Kafka's own validators are accepted, and none is needed.",
    perMechanism,
  ),
  setting(
    "principal.builder.class",
    string,
    null,
    "Only Kafka's default builder is accepted. See `ssl.principal.mapping.rules`.",
    perListener,
  ),
  setting(
    "connections.max.reauth.ms",
    long(0),
    "0",
    "How long a login is valid before the client must repeat it on the same connection. 0: until its token " +
      "expires, or forever.",
    perMechanism,
  ),
  setting(
    "sasl.server.max.receive.size",
    int(1024),
    "524288",
    "The largest request before a login, in bytes.",
    perListener,
  ),
  setting(
    "connection.failed.authentication.delay.ms",
    int(0),
    "100",
    "The delay before a failed login is answered. It grows to 2 seconds for an address that keeps failing.",
  ),
  setting(
    "ottla.login.timeout.ms",
    int(1),
    "10000",
    "How long a connection may take for the TLS handshake and the login together.",
  ),
  setting(
    "ottla.login.pending.max",
    int(1),
    "4096",
    "The most connections that may be in their TLS handshake or login at once. Further ones are closed.",
  ),
  setting("ottla.login.pending.max.per.ip", int(1), "1024", "The same limit for one address."),
  setting(
    "sasl.oauthbearer.jwks.endpoint.url",
    string,
    null,
    "Where the identity provider publishes its keys: an `https:` or `file:` URL.",
    perMechanism,
  ),
  setting(
    "sasl.oauthbearer.jwks.endpoint.refresh.ms",
    long(1),
    "3600000",
    "The age at which the provider's keys are loaded again.",
    perMechanism,
  ),
  setting("sasl.oauthbearer.expected.issuer", string, null, "The `iss` that tokens must have.", perMechanism),
  setting(
    "sasl.oauthbearer.expected.audience",
    list,
    null,
    "A token's `aud` must have one of these.",
    perMechanism,
  ),
  setting(
    "ottla.oauthbearer.allow.missing.audience",
    boolean,
    "false",
    "Accept tokens that have no `aud`. A token that has one must still name an expected audience.",
    perMechanism,
  ),
  setting(
    "sasl.oauthbearer.clock.skew.seconds",
    int(0),
    "30",
    "How far the clocks of broker and identity provider may differ.",
    perMechanism,
  ),
  setting("sasl.oauthbearer.sub.claim.name", string, "sub", "The claim that names the user.", perMechanism),
] as const;

/** They give a cluster its first SCRAM user. */
export const bootstrapUserSettings = [
  setting(
    "ottla.bootstrap.user",
    string,
    null,
    "A SCRAM user that the active controller creates, once in a cluster's life. Set it on all controllers, " +
      "and list it in super.users to make it an administrator.",
  ),
  setting(
    "ottla.bootstrap.password.file",
    string,
    null,
    "A file with the first password of ottla.bootstrap.user. A final line break is ignored.",
  ),
  setting(
    "ottla.bootstrap.password",
    password,
    null,
    "The first password of ottla.bootstrap.user, instead of a file.",
  ),
] as const;

/** TLS and logins on ottla.http.listener. */
export const httpSettings = [
  setting(
    "ottla.http.tls",
    boolean,
    "false",
    "Whether ottla.http.listener serves HTTPS, with the stores in listener.name.http.ssl.* or else ssl.*. " +
      "Health checks still work without TLS on the same port.",
  ),
  setting(
    "ottla.http.password.file",
    string,
    null,
    "A file with a line user=password for each Basic login to /metrics and /timeline. Changes apply within " +
      "a second.",
  ),
  setting(
    "ottla.http.token.file",
    string,
    null,
    "A file with a line name=token for each bearer token of /metrics and /timeline. Changes apply within a " +
      "second.",
  ),
  setting(
    "ottla.http.allow.anonymous",
    boolean,
    "false",
    "Whether a node with a secured listener or an authorizer serves /metrics and /timeline beyond loopback " +
      "although it has no HTTP logins.",
  ),
] as const;
