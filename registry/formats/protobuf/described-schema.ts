// core: the text to register for a file that protobuf-es has described, with the files that it imports.
import type { DescFile } from "@bufbuild/protobuf";
import type { SchemaText } from "../../../proto/schemas/types.ts";
import { builtInPaths } from "./built-in-files.ts";
import { fromDescriptor } from "./from-descriptor.ts";
import { library } from "./library.ts";
import { printProto } from "./print.ts";
import { mapEntryOf, type ProtoMessage } from "./syntax.ts";

/** Throws SchemaError. */
export function describedSchema(root: DescFile): SchemaText {
  const files = new Map<string, DescFile>();
  const visit = (file: DescFile): void => {
    if (files.has(file.proto.name)) return;
    file.dependencies.forEach(visit);
    files.set(file.proto.name, file);
  };
  visit(root);
  const types = library().runtime.createRegistry(...files.values());
  const textOf = ({ proto }: DescFile): string => {
    const file = fromDescriptor(proto, (message, number) => types.getExtensionFor(message, number));
    file.messages.forEach(moveEntriesLast);
    return printProto(file);
  };
  const imports = [...files].filter(([path, file]) => file !== root && !builtInPaths.includes(path));
  return {
    type: "PROTOBUF",
    text: textOf(root),
    imports: imports.map(([name, file]) => ({ name, text: textOf(file) })),
  };
}

/** Normalizing removes the entries of maps. If they come last, that changes no message index. */
function moveEntriesLast({ messages }: ProtoMessage): void {
  messages.sort((a, b) => Number(mapEntryOf(a) !== null) - Number(mapEntryOf(b) !== null));
  messages.forEach(moveEntriesLast);
}
