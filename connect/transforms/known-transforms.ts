// core: the built-in transforms and predicates, by the names of their Java classes.
import { castTypes } from "./cast.ts";
import { debeziumTypes } from "./debezium.ts";
import { fieldTypes } from "./fields.ts";
import { otherTypes, predicateTypes } from "./headers-and-topics.ts";
import { maskingTypes } from "./masking.ts";
import { timestampTypes } from "./timestamps.ts";
import { invalidValue, type PredicateType, type TransformType } from "./transform-type.ts";

const kafkaPackage = "org.apache.kafka.connect.transforms.";

export const transforms: ReadonlyMap<string, TransformType> = new Map([
  ...[...castTypes, ...fieldTypes, ...maskingTypes, ...timestampTypes, ...otherTypes].map(
    ([name, type]): [string, TransformType] => [kafkaPackage + name, type],
  ),
  ...debeziumTypes,
]);

export const predicates: ReadonlyMap<string, PredicateType> = new Map(
  predicateTypes.map(([name, type]) => [`${kafkaPackage}predicates.${name}`, type]),
);

/** Finds a class by its full name or the last part of it. Throws ConfigError for the setting `option`. */
export function findClass<T>(types: ReadonlyMap<string, T>, name: string, option: string): [string, T] {
  const found = [...types].find(([full]) => full === name || full.endsWith(`.${name}`));
  if (found !== undefined) return found;
  const variants = [...types.keys()].filter(
    (full) => full.startsWith(`${name}$`) || full.includes(`.${name}$`),
  );
  const short = (full: string): string => full.slice(full.lastIndexOf(".") + 1);
  const advice =
    variants.length > 0
      ? `choose ${variants.map(short).join(" or ")}`
      : `it should be one of ${[...types.keys()].map(short).join(", ")}`;
  throw invalidValue(name, option, advice);
}

/** Like `findClass`, without the full name. */
export function findType<T>(types: ReadonlyMap<string, T>, name: string, option: string): T {
  return findClass(types, name, option)[1];
}
