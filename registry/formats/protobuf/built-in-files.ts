// core: the files that a schema may import without a reference. Those of google/protobuf come with the
// library. The others are written from their public definitions, without comments and options.
import type { DescFile } from "@bufbuild/protobuf";
import { library } from "./library.ts";

export const metaPath = "confluent/meta.proto";

const values = (names: string): string =>
  names
    .split(" ")
    .map((name, number) => `${name} = ${number};`)
    .join(" ");
const imports = (name: string): string => `import "google/protobuf/${name}.proto";`;
const time = "int32 hours = 1; int32 minutes = 2; int32 seconds = 3; int32 nanos = 4;";

const googleTypes = {
  calendar_period: `enum CalendarPeriod {
    ${values("CALENDAR_PERIOD_UNSPECIFIED DAY WEEK FORTNIGHT MONTH QUARTER HALF YEAR")} }`,
  color: `${imports("wrappers")}
    message Color { float red = 1; float green = 2; float blue = 3; google.protobuf.FloatValue alpha = 4; }`,
  date: "message Date { int32 year = 1; int32 month = 2; int32 day = 3; }",
  datetime: `${imports("duration")}
    message DateTime {
      int32 year = 1; int32 month = 2; int32 day = 3;
      int32 hours = 4; int32 minutes = 5; int32 seconds = 6; int32 nanos = 7;
      oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; } }
    message TimeZone { string id = 1; string version = 2; }`,
  dayofweek: `enum DayOfWeek {
    ${values("DAY_OF_WEEK_UNSPECIFIED MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY")} }`,
  decimal: "message Decimal { string value = 1; }",
  expr: `message Expr {
    string expression = 1; string title = 2; string description = 3; string location = 4; }`,
  fraction: "message Fraction { int64 numerator = 1; int64 denominator = 2; }",
  interval: `${imports("timestamp")}
    message Interval { google.protobuf.Timestamp start_time = 1; google.protobuf.Timestamp end_time = 2; }`,
  latlng: "message LatLng { double latitude = 1; double longitude = 2; }",
  localized_text: "message LocalizedText { string text = 1; string language_code = 2; }",
  money: "message Money { string currency_code = 1; int64 units = 2; int32 nanos = 3; }",
  month: `enum Month { ${values(
    "MONTH_UNSPECIFIED JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER",
  )} }`,
  phone_number: `message PhoneNumber {
    message ShortCode { string region_code = 1; string number = 2; }
    oneof kind { string e164_number = 1; ShortCode short_code = 2; }
    string extension = 3; }`,
  postal_address: `message PostalAddress {
    int32 revision = 1; string region_code = 2; string language_code = 3; string postal_code = 4;
    string sorting_code = 5; string administrative_area = 6; string locality = 7; string sublocality = 8;
    repeated string address_lines = 9; repeated string recipients = 10; string organization = 11; }`,
  quaternion: "message Quaternion { double x = 1; double y = 2; double z = 3; double w = 4; }",
  timeofday: `message TimeOfDay { ${time} }`,
};

const texts = new Map<string, string>([
  ...Object.entries(googleTypes).map(([name, text]): [string, string] => [
    `google/type/${name}.proto`,
    `package google.type; ${text}`,
  ]),
  [
    "confluent/type/decimal.proto",
    "package confluent.type; message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }",
  ],
  [
    "confluent/type/variant.proto",
    "package confluent.type; message Variant { bytes metadata = 1; bytes value = 2; }",
  ],
  [
    metaPath,
    `package confluent; ${imports("descriptor")}
    message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; }
    extend google.protobuf.FileOptions { Meta file_meta = 1088; }
    extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
    extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
    extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
    extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`,
  ],
]);

const wellKnownNames = [
  ...["any", "api", "descriptor", "duration", "empty", "field_mask"],
  ...["source_context", "struct", "timestamp", "type", "wrappers"],
];
const wellKnownFiles = new Map(wellKnownNames.map((name) => [`google/protobuf/${name}.proto`, name]));

export const builtInPaths: readonly string[] = [...wellKnownFiles.keys(), ...texts.keys()];

/** The text or the descriptor. Null if there is no such built-in file. */
export function builtInFile(path: string): string | DescFile | null {
  const name = wellKnownFiles.get(path);
  if (name !== undefined) return Reflect.get(library().wellKnown, `file_google_protobuf_${name}`);
  return texts.has(path) ? `syntax = "proto3"; ${texts.get(path)}` : null;
}
