// core: compares numbers that are written in decimal, exactly and at any length.

export interface Decimal {
  readonly sign: number;
  /** Without leading or trailing zeros. The number is 0.digits times ten to the `power`. */
  readonly digits: string;
  readonly power: number;
  readonly nearest: number;
}

const pattern = /^(?:(-)|\+)?(?=\.?\d)(\d*)(?:\.(\d*))?(?:[eE]([+-]?\d{1,15}))?$/;

export function parseDecimal(text: string): Decimal | null {
  const [, minus, whole, fraction = "", exponent = "0"] = pattern.exec(text) ?? [];
  if (whole === undefined) return null;
  const all = whole + fraction;
  const first = all.search(/[1-9]/);
  if (first < 0) return { sign: 0, digits: "", power: 0, nearest: 0 };
  let end = all.length;
  while (all[end - 1] === "0") end--;
  const power = whole.length - first + Number(exponent);
  return { sign: minus ? -1 : 1, digits: all.slice(first, end), power, nearest: Number(text) };
}

/** Negative if `text` is less than `other`, positive if it is greater, and NaN if it is no number. */
export function compareDecimal(text: string, other: Decimal): number {
  // Rounding keeps the order, so only numbers that round to the same double need their digits compared.
  const nearest = Number(text);
  if (nearest !== other.nearest) return pattern.test(text) ? nearest - other.nearest : Number.NaN;
  const one = parseDecimal(text);
  if (one === null) return Number.NaN;
  if (one.sign !== other.sign) return one.sign - other.sign;
  if (one.power !== other.power) return one.sign * (one.power - other.power);
  return one.digits === other.digits ? 0 : one.sign * (one.digits < other.digits ? -1 : 1);
}
