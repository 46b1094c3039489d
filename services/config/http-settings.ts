// core: the settings for TLS and logins on ottla.http.listener.
import { boolean, setting, string } from "./setting-types.ts";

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
