// core: the options that all converters with a schema registry share, under Confluent's names.

import { percentDecoded } from "../../../base/text.ts";
import { connectionFromProperties, type SchemaRegistryOptions } from "../../../client/core.ts";
import { ConfigError, fullMessage } from "../../errors.ts";
import {
  family,
  flag,
  ignored,
  integer,
  list,
  type Option,
  type OptionsOf,
  oneOf,
  secret,
  text,
  unsupported,
} from "../../options.ts";

const strategies = ["TopicNameStrategy", "RecordNameStrategy", "TopicRecordNameStrategy"] as const;

function strategy(part: string): Option<(typeof strategies)[number]> {
  const plain = oneOf(`How the subjects of ${part} are named.`, strategies, "TopicNameStrategy");
  return { ...plain, parse: (given) => plain.parse(given.slice(given.lastIndexOf(".") + 1)) };
}

const retried = ignored("Requests to the registry are retried until it answers.");
const ownCache = ignored("The size of the cache is fixed.");

export const registryOptions = {
  "schema.registry.url": list("The URLs of the registry. By default, the registry in Ottla's brokers.", []),
  "basic.auth.credentials.source": oneOf(
    "Whether the login is in the URL or in basic.auth.user.info.",
    ["URL", "USER_INFO"],
    "URL",
  ),
  "basic.auth.user.info": secret("The login, as USER:PASSWORD.", ""),
  "schema.registry.basic.auth.user.info": secret("An older name of basic.auth.user.info.", ""),
  "bearer.auth.token": secret("A token to log in with.", ""),
  "bearer.auth.credentials.source": unsupported("Only bearer.auth.token is supported.", "STATIC_TOKEN", ""),
  "schema.registry.ssl.*": family(text("Kafka's ssl.* settings, for a registry with https.", null)),
  "auto.register.schemas": flag("Register the schemas of the records that a source writes.", true),
  "normalize.schemas": flag("Normalize schemas when they are registered or looked up.", false),
  "use.latest.version": flag("Write with the subject's latest schema, as of the task's start.", false),
  "latest.compatibility.strict": flag("Check that the latest schema can read the records' own.", true),
  "use.schema.id": integer("Write with the schema that has this id. -1 disables it.", -1, {
    min: -1,
    max: 2_147_483_647,
  }),
  "id.compatibility.strict": flag("Check that the schema of use.schema.id can read the records' own.", true),
  "key.subject.name.strategy": strategy("keys"),
  "value.subject.name.strategy": strategy("values"),
  "ignore.default.for.nullables": flag(
    "With false, null is written as the default value of its field.",
    null,
  ),
  "schemas.enable": ignored("Only JsonConverter has an envelope.", "true", "false"),
  "schemas.cache.*": ownCache,
  "max.schemas.per.subject": ownCache,
  "max.retries": retried,
  "retries.*": retried,
  "http.*.timeout.ms": retried,
  "latest.cache.size": ownCache,
  "latest.cache.ttl.sec": unsupported("Restart the task to use a newer version.", "-1"),
  "use.latest.with.metadata": unsupported("Use use.schema.id or use.latest.version.", ""),
  "use.schema.guid": unsupported("Use use.schema.id.", ""),
  "context.name.strategy": unsupported(
    "Subjects are in the default context.",
    "io.confluent.kafka.serializers.context.NullContextNameStrategy",
  ),
  "*.schema.id.serializer": unsupported(
    "The id is always written before the payload.",
    "io.confluent.kafka.serializers.schema.id.PrefixSchemaIdSerializer",
  ),
  "*.schema.id.deserializer": unsupported(
    "The id is read from the header, or else from before the payload.",
    "io.confluent.kafka.serializers.schema.id.DualSchemaIdDeserializer",
  ),
  "schema.format": unsupported("Schemas are exchanged as text.", ""),
  "propagate.schema.tags": unsupported("Tags are not supported.", "false"),
  "rule.*": unsupported("Rules are not run.", ""),
};

export type RegistryOptions = OptionsOf<typeof registryOptions>;

export type NullOption = Pick<RegistryOptions, "ignore.default.for.nullables">;

export function nullFormat(options: NullOption): { replacesNull: boolean | null } {
  const keepsNull = options["ignore.default.for.nullables"];
  return { replacesNull: keepsNull === null ? null : !keepsNull };
}

type Login = Pick<SchemaRegistryOptions, "username" | "password" | "token">;

function loginOf(options: RegistryOptions, urls: readonly URL[]): Login {
  const info = (options["basic.auth.user.info"] || options["schema.registry.basic.auth.user.info"]).trim();
  const token = options["bearer.auth.token"].trim();
  const inUrls = urls
    .filter((url) => url.username !== "")
    .map((url) => percentDecoded(`${url.username}:${url.password}`));
  const logins = new Set([info, ...inUrls].filter((one) => one !== ""));
  if (logins.size + (token === "" ? 0 : 1) > 1) {
    const message = "schema.registry.url can have only one login: in the URL, as user.info, or as a token";
    throw new ConfigError(message, "schema.registry.url");
  }
  if (/[^!-~]/.test(token)) {
    throw new ConfigError("bearer.auth.token should be ASCII without spaces", "bearer.auth.token");
  }
  if (token !== "") return { token };
  if (logins.size === 0 && options["basic.auth.credentials.source"] === "URL") return {};
  const [login = ""] = logins;
  const colon = login.indexOf(":");
  if (colon > 0) return { username: login.slice(0, colon), password: login.slice(colon + 1) };
  throw new ConfigError("basic.auth.user.info should be USER:PASSWORD", "basic.auth.user.info");
}

function sslOf(options: RegistryOptions, urls: readonly URL[]): Pick<SchemaRegistryOptions, "ssl"> {
  const settings = Object.entries(options["schema.registry.ssl.*"]);
  if (settings.length === 0) return {};
  const option = settings[0]![0];
  if (urls.some(({ protocol }) => protocol !== "https:")) {
    throw new ConfigError(`${option} requires a schema.registry.url with https`, option);
  }
  const properties = new Map(settings.map(([name, value]) => [name.slice("schema.registry.".length), value]));
  try {
    const { ssl } = connectionFromProperties(properties.set("security.protocol", "SSL"));
    return typeof ssl === "object" ? { ssl } : {};
  } catch (error) {
    throw new ConfigError(`the registry's TLS settings are invalid: ${fullMessage(error)}`, option);
  }
}

/** Null for the registry in the brokers. Throws ConfigError. */
export function registryAddress(options: RegistryOptions): SchemaRegistryOptions | null {
  const urls = options["schema.registry.url"].map((text) => {
    const url = URL.parse(text);
    if (url !== null && /^https?:$/.test(url.protocol) && url.search + url.hash === "") return url;
    const message = "schema.registry.url should be a list of URLs such as http://registry:8081";
    throw new ConfigError(message, "schema.registry.url");
  });
  const access = { ...loginOf(options, urls), ...sslOf(options, urls) };
  if (urls.length > 0) return { url: urls.map(({ origin, pathname }) => origin + pathname), ...access };
  if (Object.keys(access).length === 0) return null;
  const message = "schema.registry.url is required with a login or TLS settings for the registry";
  throw new ConfigError(message, "schema.registry.url");
}

/** Confluent's converter silently ignores the second option of each pair. Throws ConfigError. */
export function checkWriterOptions(options: RegistryOptions): void {
  const hasId = options["use.schema.id"] >= 0;
  const option = hasId ? "use.schema.id" : "use.latest.version";
  if (hasId && options["use.latest.version"]) {
    throw new ConfigError("use.latest.version cannot be used with use.schema.id", "use.latest.version");
  }
  if (options["auto.register.schemas"] && (hasId || options["use.latest.version"])) {
    throw new ConfigError(`${option} requires auto.register.schemas=false`, option);
  }
}
