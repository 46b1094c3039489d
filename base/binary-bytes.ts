// core: formats a number of bytes in powers of 1024.

/** A short form for narrow columns, such as `1.5G`. */
export function binaryBytesText(bytes: number | null): string {
  if (bytes === null) return "-";
  for (const [unit, size] of [
    ["G", 2 ** 30],
    ["M", 2 ** 20],
    ["K", 2 ** 10],
  ] as const)
    if (bytes >= size) return `${(bytes / size).toFixed(bytes >= 10 * size ? 0 : 1)}${unit}`;
  return `${Math.round(bytes)}`;
}
