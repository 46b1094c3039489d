// The settings that docs/guide/client-timeouts.md recommends for other clients. A test compares the two.
export type Role = "producer" | "consumer";
export type RoleSettings = Readonly<Record<Role, readonly string[]>>;

const java = ["request.timeout.ms=3000", "socket.connection.setup.timeout.ms=3000"];
const librdkafka = ["socket.timeout.ms=3000", "socket.connection.setup.timeout.ms=3000"];

export const documentedSettings: Record<"java" | "librdkafka", RoleSettings> = {
  java: { producer: java, consumer: java },
  librdkafka: { producer: [...librdkafka, "enable.idempotence=true"], consumer: librdkafka },
};
