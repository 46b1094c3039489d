// The options of http-sink, under the names of Aiven's and Confluent's connectors.
import {
  flag,
  ignored,
  integer,
  list,
  type Option,
  type OptionsOf,
  oneOf,
  secret,
  text,
  unset,
  unsupported,
} from "../../options.ts";
import { keyStoreOption, proxyOption, retryOption } from "./shared-options.ts";

function statuses(help: string, fallback: readonly string[]): Option<readonly string[]> {
  const plain = list(help, fallback);
  const parse = (given: string): readonly string[] => {
    const items = plain.parse(given);
    if (items.every((item) => /^[34]\d\d$/.test(item))) return items;
    throw new Error("a list of status codes from 300 to 499");
  };
  return { ...plain, parse };
}

export const httpSinkOptions = {
  "http.url": text("The URL. ${topic} and ${key} are replaced for each record.", null, {
    importance: "HIGH",
  }),
  "http.api.url": text("Confluent's name for http.url.", null),
  "request.method": oneOf("The HTTP method.", ["POST", "PUT", "PATCH"], "POST"),
  "http.authorization.type": oneOf("How requests are authorized.", ["none", "static", "oauth2"], "none"),
  "http.headers.authorization": secret("The Authorization header, for http.authorization.type=static.", null),
  "auth.type": oneOf("Confluent's name for the type of authorization.", ["none", "basic", "oauth2"], "none"),
  "connection.user": text("The user name, for auth.type=basic.", null),
  "connection.password": secret("The password, for auth.type=basic.", null),
  "http.headers.content.type": text("The Content-Type header.", "application/json"),
  "http.headers.additional": secret("More headers, as name:value pairs separated by commas.", null),
  headers: secret("Confluent's option for more headers, separated by header.separator.", null),
  "header.separator": text("The separator in the headers option.", "|"),
  "oauth2.access.token.url": text("The token endpoint.", null),
  "oauth2.token.url": text("Confluent's name for oauth2.access.token.url.", null),
  "oauth2.client.id": text("The OAuth client's id.", null),
  "oauth2.client.secret": secret("The OAuth client's secret.", null),
  "oauth2.client.scope": text("The scope to request.", null),
  "oauth2.client.authorization.mode": oneOf(
    "Where credentials go: header, or url for the form.",
    ["header", "url"],
    "header",
  ),
  "oauth2.response.token.property": text("The field of the response that holds the token.", "access_token"),
  "batching.enabled": flag("Send several records in one request.", false),
  "batch.max.size": integer("The maximum number of records in a batch.", 500, { min: 1 }),
  "batch.prefix": text("The text before a batch.", "["),
  "batch.suffix": text("The text after a batch.", "]"),
  "batch.separator": text("The text between the records of a batch.", ","),
  "behavior.on.null.values": unset(
    oneOf(
      "For a tombstone: send null, ignore it, log it or fail. By default send, and flag a delete " +
        "that loses its key.",
      ["send", "ignore", "log", "fail"],
      "send",
    ),
  ),
  "rejected.statuses": statuses("Status codes that indicate a bad record.", ["400", "409", "413", "422"]),
  "accepted.statuses": statuses("Status codes other than 2xx that indicate success.", []),
  "http.timeout": integer("The request timeout in seconds.", 30, { min: 1, max: 86_400 }),
  "requests.max": integer("The maximum number of concurrent requests without batching.", 8, { min: 1 }),
  "max.retries": retryOption,
  "retry.backoff.ms": retryOption,
  "kafka.retry.backoff.ms": retryOption,
  "retry.on.status.codes": ignored("The status codes 408, 425, 429, 500, 502, 503 and 504 are retried."),
  "behavior.on.error": ignored("Use errors.tolerance to skip bad records.", "fail"),
  "decimal.format": ignored("Decimals are written as JSON numbers.", "numeric"),
  "request.body.format": ignored("Text and bytes are sent as they are, and other values as JSON.", "json"),
  "oauth2.token.renew.on.status.codes": ignored("A token is renewed after the status code 401.", "401"),
  "oauth2.grant.type": unsupported("Only the client credentials grant is supported.", "client_credentials"),
  "regex.patterns": unsupported("Use transforms to change the body.", ""),
  "reporter.*": ignored("Responses are not written to topics. Bad records go to the dead-letter topic."),
  "http.proxy.*": proxyOption,
  "http.ssl.trust.all.certs": unsupported("Certificates are always verified.", "false"),
  "http.ssl.truststore.*": keyStoreOption,
  "https.ssl.*": keyStoreOption,
};

export type HttpSinkOptions = OptionsOf<typeof httpSinkOptions>;
