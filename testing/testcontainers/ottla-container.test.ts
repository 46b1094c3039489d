// test: the errors and ports of OttlaContainer, without starting containers.
import { afterEach, describe, expect, it, vi } from "vitest";
import { chosenPorts } from "./node-container.ts";
import { OttlaContainer } from "./ottla-container.ts";

afterEach(() => vi.unstubAllEnvs());

describe("OttlaContainer", () => {
  it("refuses images of Apache Kafka", () => {
    const images = [
      "confluentinc/cp-kafka:7.9.1",
      "confluentinc/cp-server",
      "apache/kafka:4.1.0",
      "apache/kafka-native",
      "bitnami/kafka@sha256:abc",
      "bitnamilegacy/kafka:3.9",
      "docker.io/apache/kafka",
      "registry.example.com:5000/mirror/confluentinc/cp-kafka:7.9.1",
    ];
    for (const image of images)
      expect(() => new OttlaContainer(image)).toThrow("omit the argument, or set OTTLA_IMAGE");
    for (const image of ["ottla:1", "example.com/ottla", "apache/kafka-ottla", "mine/kafka"])
      expect(() => new OttlaContainer(image)).not.toThrow();
    vi.stubEnv("OTTLA_IMAGE", "apache/kafka");
    expect(() => new OttlaContainer()).toThrow('"apache/kafka" is an image of Apache Kafka');
  });

  it("uses the host ports that the test chose, for one broker", async () => {
    expect(chosenPorts([9093, { container: 9093, host: 9093 }, { container: 9999, host: 1 }])).toEqual({
      clients: 9093,
    });
    expect(chosenPorts([9093, "8080/tcp", { container: 9093, host: 1, protocol: "udp" }])).toEqual({});
    const three = new OttlaContainer().withBrokers(3).withExposedPorts({ container: 9093, host: 9093 });
    await expect(three.start()).rejects.toThrow("3 brokers cannot share one host port");
  });
});
