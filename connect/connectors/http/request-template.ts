// Fills the offset into http-source's requests. It supports the common forms of FreeMarker templates.
import type { SourceOffset } from "../../connector.ts";
import { JavaDateFormat } from "../../data/java-date-format.ts";
import { getField } from "../../data/schema.ts";
import { ConfigError } from "../../errors.ts";
import { fieldText, type Timestamps } from "./timestamps.ts";

const expression =
  /^offset\.(\w+)(?:\?datetime(?:\.iso)?)?(?:\?(long)|\?string(?:\[(?:'([^']*)'|"([^"]*)")\])?)?(?:\?c)?$/;

/** Escapes a value for its place. `before` is the template up to there. */
export type Escape = (value: string, before: string) => string;

/** A value may be a cursor that is already escaped, so only what would change the URL's structure is. */
export const inUrl: Escape = (value, before) => {
  // There the value is a whole URL, or its path and query.
  if (/^(https?:\/\/[^/]*)?$/.test(before)) return value;
  return value.replace(
    before.replace(/\$\{[^}]*\}/g, "").includes("?") ? /[+&#]/g : /[?#]/g,
    encodeURIComponent,
  );
};

export const inBody: Escape = (value, before) => {
  const quotes = before.replace(/\\./g, "").split('"').length - 1;
  const isInJsonString = /^\s*[[{]/.test(before) && quotes % 2 === 1;
  return isInJsonString ? JSON.stringify(value).slice(1, -1) : value;
};

/** Throws ConfigError. `option` names the setting. */
export type Fill = (template: string, option: string, escaped?: Escape) => string;

export function templateFiller(offset: SourceOffset, timestamps: Timestamps): Fill {
  return (template, option, escaped = (value) => value) =>
    template.replace(/\$\{([^}]*)\}/g, (all, inner: string, at: number) => {
      const [, name, long, single, double] = expression.exec(inner.trim()) ?? [];
      if (name === undefined) {
        const forms = "${offset.NAME}, also with ?datetime.iso?long or ?datetime.iso?string['yyyy-MM-dd']";
        throw new ConfigError(`${option} has the template ${all}, but only ${forms} is supported`, option);
      }
      const value = getField(offset, name) ?? "";
      const pattern = single ?? double;
      if (long === undefined && pattern === undefined)
        return escaped(fieldText(value), template.slice(0, at));
      // A number goes back to the server in the server's own unit.
      const whole = pattern === undefined ? /^(\d+)(?:\.\d+)?$/.exec(fieldText(value))?.[1] : undefined;
      const ms = timestamps.ms(value);
      if (ms === null) {
        const remedy = `set http.offset.initial to something like ${name}=2020-01-01T00:00:00Z`;
        throw new ConfigError(`${all} in ${option} needs a timestamp in the offset; ${remedy}`, option);
      }
      return escaped(
        pattern === undefined ? (whole ?? String(ms)) : new JavaDateFormat(pattern).format(ms),
        template.slice(0, at),
      );
    });
}
