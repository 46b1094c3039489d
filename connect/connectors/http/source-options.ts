// The options of http-source, under the names of castorm's connector.
import { unixUnits } from "../../data/unix-unit.ts";
import {
  duration,
  flag,
  ignored,
  integer,
  type OptionsOf,
  oneOf,
  secret,
  text,
  unset,
  unsupported,
} from "../../options.ts";
import { proxyOption } from "./shared-options.ts";

const castorm = "com.github.castorm.kafka.connect.";
const noPlugins = "Java classes cannot be plugged in.";
const units = [...unixUnits, "none"] as const;
const timestampUnit = unset(
  oneOf("The unit of a numeric timestamp. With none, timestamps only order the items.", units, "none"),
);

export const httpSourceOptions = {
  "http.request.url": text("The URL. ${offset.NAME} is replaced by a field of the offset."),
  "http.request.method": text("The HTTP method.", "GET"),
  "http.request.headers": secret("Headers, as name:value pairs separated by commas.", null),
  "http.request.params": text("Query parameters, as name=value pairs separated by &.", ""),
  "http.request.body": text("The request body.", ""),
  "http.auth.type": oneOf("How requests are authorized.", ["None", "Basic", "Bearer"], "None"),
  "http.auth.user": text("The user name for Basic authentication.", null),
  "http.auth.password": secret("The password for Basic authentication, or the Bearer token.", null),
  "http.offset.initial": text(
    "The offset of the first request, as name=value pairs separated by commas.",
    "",
  ),
  "http.response.list.pointer": text("A JSON pointer to the items, such as /data/items.", ""),
  "http.response.list.order.direction": oneOf(
    "ASC if the oldest item comes first, DESC if the newest. IMPLICIT infers it.",
    ["IMPLICIT", "ASC", "DESC"],
    "IMPLICIT",
  ),
  "http.response.record.pointer": text("A JSON pointer to the record's value in an item.", ""),
  "http.response.record.offset.pointer": text(
    "The fields of the offset, such as key=/id,timestamp=/updatedAt. Without any, each poll emits all items.",
    "",
  ),
  "http.response.next.pointer": text("A JSON pointer to the next page's URL.", ""),
  "http.response.cursor.pointer": text("A JSON pointer to the next page's cursor.", null),
  "http.response.cursor.header": text("The response header that holds the next page's cursor.", null),
  "http.response.more.pointer": text("A JSON pointer to a flag that is false on the last page.", null),
  "http.response.last.page.repeats": flag("The server returns its last page for any later page.", false),
  "http.request.page.first": integer("The number of the first page, to page by number.", null, { min: 0 }),
  "http.request.page.param": text("The query parameter for the cursor or page number.", null),
  "http.request.page.body.pointer": text("Where the cursor or page number goes in the JSON body.", null),
  "http.response.record.timestamp.unit": timestampUnit,
  "http.response.record.timestamp.parser.pattern": text("The Java pattern of non-ISO timestamps.", null),
  "http.response.record.timestamp.parser.zone": text("The time zone of timestamps without one.", "UTC"),
  "behavior.on.gap": unset(
    oneOf("For a gap in a newest-first listing, instead of a flag.", ["fail", "ignore"], "fail"),
  ),
  "http.timer.interval.millis": duration(
    "The polling interval in milliseconds. poll.interval.ms overrides it.",
    60_000,
  ),
  "http.client.read.timeout.millis": integer("The request timeout in milliseconds.", 30_000, {
    min: 1,
    max: 86_400_000,
  }),
  "kafka.topic": text("The topic to write to. Set either this or topic.", null, { importance: "HIGH" }),
  topic: text("Another name for kafka.topic.", null),
  "http.timer.catchup.interval.millis": ignored("Pages are requested without a pause."),
  "http.client.connection.*": ignored("http.client.read.timeout.millis covers the whole request."),
  "http.response.policy.codes.*": ignored("2xx responses are read, 304 is skipped, and others are failures."),
  "http.response.record.timestamp.parser*": ignored("Set the unit, pattern or zone of timestamps instead."),
  "http.response.record.mapper": ignored(
    "The value is the item itself, without an envelope.",
    `${castorm}http.record.StringKvSourceRecordMapper`,
  ),
  "http.record.schema.*": ignored("The value is the item itself, without an envelope."),
  "http.timer": ignored(noPlugins, `${castorm}timer.FixedIntervalTimer`),
  "http.record.filter.factory": ignored(noPlugins, `${castorm}http.record.OffsetRecordFilterFactory`),
  "http.auth": unsupported(
    `${noPlugins} Set http.auth.type.`,
    `${castorm}http.auth.ConfigurableHttpAuthenticator`,
  ),
  "http.client.proxy.*": proxyOption,
};

export type HttpSourceOptions = OptionsOf<typeof httpSourceOptions>;
