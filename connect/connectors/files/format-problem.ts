// core: the message of a file format error, with the connector setting that can fix it.
import { messageWith, type OptionSpelling } from "../../../base/formats/format-error.ts";

const asSetting: OptionSpelling = (option, value) => {
  if (option === "encoding") return `file.charset=${value}`;
  if (option === "delimiter") return `csv.separator.char=${value?.charCodeAt(0)}`;
  return option === "format" ? `format=${value}` : null;
};

export function formatProblem(error: unknown): string {
  return messageWith(asSetting, error);
}
