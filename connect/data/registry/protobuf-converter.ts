// core: Confluent's ProtobufConverter: its options. The code that converts is loaded on first use.
import { ConfigError } from "../../errors.ts";
import { protobufOptions } from "./protobuf-options.ts";
import { registryConverter } from "./registry-converter.ts";

const [className, type] = registryConverter({
  className: "io.confluent.connect.protobuf.ProtobufConverter",
  type: "PROTOBUF",
  options: protobufOptions,
  load: (given) => import("./protobuf-mapping.ts").then(({ protobufMapping }) => protobufMapping(given)),
});

export const protobufConverter: [string, typeof type] = [
  className,
  {
    ...type,
    create(options, part) {
      if (options["optional.for.nullables"] && options["wrapper.for.nullables"]) {
        const message = "wrapper.for.nullables cannot be used with optional.for.nullables";
        throw new ConfigError(message, "wrapper.for.nullables");
      }
      return type.create(options, part);
    },
  },
];
