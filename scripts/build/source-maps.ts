// Reduces source maps to what a stack trace needs: the file and the line. Full maps are several times as
// large, and Node blocks its thread while it decodes one for the first trace.
import { decode, encode } from "@jridgewell/sourcemap-codec";
import type { Plugin } from "rolldown";

export const lineMaps: Plugin = {
  name: "line maps",
  generateBundle(_options, files) {
    for (const file of Object.values(files)) {
      if (file.type !== "asset" || !file.fileName.endsWith(".map")) continue;
      const { version, sources, mappings } = JSON.parse(String(file.source));
      file.source = JSON.stringify({ version, sources, names: [], mappings: firstOfEachLine(mappings) });
    }
  },
};

/** Keeps a segment only if it leads to another source line than the segment before it. */
function firstOfEachLine(mappings: string): string {
  return encode(
    decode(mappings).map((segments) =>
      segments
        .filter((segment) => segment.length !== 1)
        .filter(([, source, line], at, all) => source !== all[at - 1]?.[1] || line !== all[at - 1]?.[2])
        .map(([from, source, line, column]) => [from, source, line, column]),
    ),
  );
}
