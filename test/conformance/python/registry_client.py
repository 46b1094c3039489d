"""confluent-kafka's serializers against Ottla's registry, for test/schemas/foreign-clients.process.test.ts.

Takes a job as JSON. Prints the topic's first record as JSON, after writing the job's value twice: with the schema id
before the payload, and with its guid in a header.
"""
import base64
import json
import sys

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.serialization import MessageField, SerializationContext


def avro(registry, schema):
    from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer

    return AvroDeserializer(registry), lambda conf: AvroSerializer(registry, schema, conf=conf)


def json_schema(registry, schema):
    from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer

    # Without a schema of its own, the deserializer validates with the one that Ottla registered.
    reader = JSONDeserializer(None, schema_registry_client=registry)
    return reader, lambda conf: JSONSerializer(schema, registry, conf=conf)


def protobuf(registry, descriptor):
    from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
    from google.protobuf import descriptor_pool, json_format, message_factory

    file = descriptor_pool.DescriptorPool().AddSerializedFile(base64.b64decode(descriptor))
    order = message_factory.GetMessageClass(file.message_types_by_name["Order"])
    # With a registry, the deserializer fetches the writer's schema as a descriptor.
    reader = ProtobufDeserializer(order, {}, registry)

    def writer(conf):
        serializer = ProtobufSerializer(order, registry, conf)
        return lambda value, context: serializer(json_format.ParseDict(value, order()), context)

    return lambda data, context: json_format.MessageToDict(reader(data, context)), writer


job = json.loads(sys.argv[1])
topic = job["topic"]
formats = {"AVRO": avro, "JSON": json_schema, "PROTOBUF": protobuf}
read, writer = formats[job["type"]](SchemaRegistryClient({"url": job["registry"]}), job["schema"])

consumer = Consumer({"bootstrap.servers": job["bootstrap"], "group.id": topic, "enable.auto.commit": False})
consumer.assign([TopicPartition(topic, 0, 0)])
record = consumer.poll(60)
assert record is not None and record.error() is None, "no record arrived"
first = read(record.value(), SerializationContext(topic, MessageField.VALUE, record.headers()))
consumer.close()

producer = Producer({"bootstrap.servers": job["bootstrap"]})
failures = []
for conf in ({}, {"schema.id.serializer": header_schema_id_serializer}):
    context = SerializationContext(topic, MessageField.VALUE, [])
    value = writer(conf)(job["value"], context)
    producer.produce(topic, value, headers=context.headers, on_delivery=lambda error, _: error and failures.append(error))
assert producer.flush(60) == 0 and not failures, failures
print(json.dumps(first))
