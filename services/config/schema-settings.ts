// core: the settings of the schema registry.
import { boolean, list, setting, string } from "./setting-types.ts";

export const schemaSettings = [
  setting(
    "ottla.schemas.listener",
    string,
    null,
    "The host:port on which this broker serves the schema registry. The registry is off unless a broker " +
      "has this setting.",
  ),
  setting(
    "ottla.schemas.advertised.listener",
    string,
    null,
    "The host:port at which clients reach the registry. Without a host, each client gets the advertised " +
      "host of the Kafka listener that it uses. By default, the address of ottla.schemas.listener.",
  ),
  setting(
    "ottla.schemas.security.listener.name",
    string,
    null,
    "The Kafka listener whose TLS settings and logins the registry uses. By default, the most secure one.",
  ),
  setting(
    "ottla.schemas.allow.plaintext",
    boolean,
    "false",
    "Whether a secured registry also serves plain HTTP without a login, as User:ANONYMOUS, while clients " +
      "move to a secured listener. The broker must have a PLAINTEXT listener.",
  ),
  setting(
    "ottla.schemas.allowed.hosts",
    list,
    null,
    "Additional host names for ottla.schemas.listener, such as that of a reverse proxy. On loopback, or " +
      "when this is set, requests for other names are refused.",
  ),
] as const;

/** Not a setting: DescribeConfigs reports it, and clients find the registry through it. */
export const schemasUrlSetting = setting(
  "ottla.schemas.url",
  string,
  null,
  "The URL of the schema registry. Absent while the registry is off.",
);

/** The registry's name in the audit log and in the metrics of logins. */
export const registryListenerName = "SCHEMAS";
