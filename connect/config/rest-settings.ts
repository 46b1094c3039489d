// core: the worker's settings for TLS and logins on its REST API.
import { asError, connectionFromProperties, isSecurityProperty, type SslOptions } from "../../client/core.ts";
import { ConfigError } from "../errors.ts";
import {
  type Config,
  flag,
  list,
  type OptionTable,
  oneOf,
  requireOptions,
  secret,
  text,
} from "../options.ts";

const httpsPrefix = "listeners.https.";

export const restSecurityOptions = {
  "rest.password.file": text("File with a line user=password for each Basic login to the REST API.", null),
  "rest.token.file": text("File with a line name=token for each bearer token of the REST API.", null),
  "rest.writers": list("The users and tokens that may make changes. By default, all may.", []),
  "rest.allow.anonymous": flag("Let a secured worker listen beyond loopback without logins.", false),
  "rest.mask.secrets": flag(
    "Mask literal secrets in configurations. The default is true if the REST API has logins.",
    null,
  ),
  "rest.extension.classes": list("Only Kafka's BasicAuthSecurityRestExtension is recognized.", []),
  "rest.advertised.listener": text("The scheme of listeners: http or https.", null),
  "listeners.https.ssl.client.auth": oneOf(
    "Whether callers need a certificate from the trust store.",
    ["none", "requested", "required"],
    "none",
  ),
  "listeners.https.ssl.*": secret(
    "The stores of an https listener. The default is the worker's ssl.*.",
    null,
  ),
} satisfies OptionTable;

export interface RestSecuritySettings {
  /** Null for an http listener. It serves both as a server and for forwarding to other workers. */
  readonly ssl: SslOptions | null;
  readonly clientAuth: "none" | "requested" | "required";
  readonly passwordFile: string | null;
  readonly tokenFile: string | null;
  /** Null if everyone who can log in may make changes. */
  readonly writers: readonly string[] | null;
  readonly allowsAnonymous: boolean;
  readonly masksSecrets: boolean;
}

/** As in Kafka Connect, the worker's own `ssl.*` apply if the listener has no stores. */
function readSsl(config: Config): SslOptions {
  const under = (prefix: string): [string, string][] =>
    Object.entries(config)
      .filter(([key]) => key.startsWith(`${prefix}ssl.`) && key !== `${prefix}ssl.client.auth`)
      .map(([key, value]) => [key.slice(prefix.length), value.trim()]);
  const own = under(httpsPrefix);
  const properties = new Map([...(own.length > 0 ? own : under("")), ["security.protocol", "SSL"]]);
  let ssl: SslOptions;
  try {
    ssl = connectionFromProperties(properties).ssl as SslOptions;
  } catch (error) {
    throw new ConfigError(`${httpsPrefix}*: ${asError(error).message}`, "listeners");
  }
  if (ssl.keyStore ?? ssl.key ?? ssl.keyFile) return ssl;
  const message = `listeners has an https address, but no key; set ${httpsPrefix}ssl.keystore.location`;
  throw new ConfigError(message, "listeners");
}

/** A worker with logins lets connectors use only the files and variables that it lists. */
export function hasLogins(worker: Config): boolean {
  return worker["rest.password.file"] != null || worker["rest.token.file"] != null;
}

/** Throws ConfigError for every setting that would not protect what it seems to. */
export function readRestSecurity(config: Config, scheme: "http" | "https"): RestSecuritySettings {
  const options = requireOptions(restSecurityOptions, config);
  const refuse = (key: string, reason: string): never => {
    throw new ConfigError(`${key} cannot be honoured. ${reason}`, key);
  };
  const passwordFile = options["rest.password.file"]?.trim() ?? null;
  const tokenFile = options["rest.token.file"]?.trim() ?? null;
  for (const name of options["rest.extension.classes"]) {
    if (name.split(".").at(-1) !== "BasicAuthSecurityRestExtension")
      refuse("rest.extension.classes", "Java extensions cannot be loaded.");
    if (passwordFile === null)
      refuse(
        "rest.extension.classes",
        "Set rest.password.file to the password file of its JAAS configuration.",
      );
  }
  const hasWriters = Object.hasOwn(config, "rest.writers");
  if (hasWriters && !hasLogins(config))
    refuse("rest.writers", "It needs rest.password.file or rest.token.file.");
  if ((options["rest.advertised.listener"]?.trim().toLowerCase() || scheme) !== scheme)
    refuse("rest.advertised.listener", `The address in listeners is ${scheme}.`);
  const stray = Object.keys(config).find((key) => key.startsWith(httpsPrefix) && config[key] !== "");
  if (scheme === "http" && stray !== undefined) refuse(stray, "It needs an https address in listeners.");
  const ssl = scheme === "https" ? readSsl(config) : null;
  const clientAuth = options["listeners.https.ssl.client.auth"];
  if (clientAuth !== "none" && !(ssl?.trustStore ?? ssl?.ca ?? ssl?.caFile))
    refuse("listeners.https.ssl.client.auth", `It needs ${httpsPrefix}ssl.truststore.location.`);
  return {
    ssl,
    clientAuth,
    passwordFile,
    tokenFile,
    writers: hasWriters ? options["rest.writers"] : null,
    allowsAnonymous: options["rest.allow.anonymous"],
    masksSecrets: options["rest.mask.secrets"] ?? hasLogins(config),
  };
}

/** Whether a worker setting configures TLS or a login, for the REST API or for a client. */
export function isWorkerSecurityKey(key: string): boolean {
  return isSecurityProperty(key.replace(/^(producer|consumer|admin|listeners\.https)\./, ""));
}
