// test: which topic a subject is named after.
import { expect, it } from "vitest";
import { topicOf } from "./subject-topic.ts";

const texts = {
  AVRO: '{"type":"record","name":"Order","namespace":"shop","fields":[]}',
  JSON: '{"title":"new-order"}',
  PROTOBUF: 'syntax = "proto3";\npackage shop;\nmessage Order {\n  message Line {}\n}',
};

it.each([
  ["orders-eu-value", "AVRO", "orders-eu"],
  ["orders-key", "PROTOBUF", "orders"],
  ["orders-eu-shop.Order", "AVRO", "orders-eu"],
  ["orders-shop.Order.Line", "PROTOBUF", "orders"],
  ["orders-new-order", "JSON", "orders"],
  ["orders-common", "AVRO", null],
  ["orders-Order", "PROTOBUF", null],
  ["shop.Order", "AVRO", null],
] as const)("%s in %s: %s", (subject, type, topic) => {
  expect(topicOf({ subject, type, text: texts[type] })).toBe(topic);
});
