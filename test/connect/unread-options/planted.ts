// test: options that are not read, in the ways that a search for their names would miss.
import { source } from "../../../connect/connector.ts";
import { type Config, ignored, type OptionsOf, requireOptions, text } from "../../../connect/options.ts";

const shared = { "shared.key": text("Only the first connector reads it.") };

function sharedKey(options: OptionsOf<typeof shared>): string {
  return options["shared.key"];
}

export const reading = source({
  options: { ...shared, topic: text("Read."), "same.name": text("Read."), retries: ignored("Exempt.") },
  async *read({ options, options: { topic } }) {
    yield { topic, key: sharedKey(options), value: options["same.name"] };
  },
});

const table = {
  ...shared,
  topic: text("Only a record's field of this name is read."),
  "same.name": text("The other connector reads its own option of this name."),
  "in.message": text("Its name appears in a message, and its declaration is read."),
};

export const forgetting = source({
  options: table,
  async *read({ log }) {
    const record = { topic: "a", value: 1 };
    log(`set in.message (${table["in.message"].help}) for ${record.topic}`);
    yield record;
  },
});

interface Settings {
  readonly used: string;
  readonly unused: string;
}

function readSettings(config: Config): Settings {
  const values = requireOptions({ "is.used": text("Read."), "only.copied": text("Never used.") }, config);
  return { used: values["is.used"], unused: values["only.copied"].trim() };
}

export const usedSetting = (config: Config): string => readSettings(config).used;
