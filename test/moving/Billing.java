// test: a Java consumer group. It prints the partition and offset of committed orders, commits and exits.
// Arguments: the bootstrap servers, and how many orders to read at most.
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

public class Billing {
  public static void main(String[] args) {
    Map<String, Object> settings = Map.of(
        "bootstrap.servers", args[0],
        "group.id", "billing",
        "isolation.level", "read_committed",
        "auto.offset.reset", "earliest",
        "enable.auto.commit", false,
        // Lets it stop in the middle of a batch.
        "max.poll.records", 1);
    int left = Integer.parseInt(args[1]);
    try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      var ends = consumer.endOffsets(consumer.partitionsFor("orders").stream()
          .map(one -> new TopicPartition(one.topic(), one.partition())).toList());
      consumer.subscribe(List.of("orders"));
      while (left > 0 && !hasReached(consumer, ends)) {
        for (var record : consumer.poll(Duration.ofMillis(100))) {
          System.out.println(record.partition() + "@" + record.offset());
          left--;
        }
      }
      consumer.commitSync();
    }
  }

  static boolean hasReached(KafkaConsumer<?, ?> consumer, Map<TopicPartition, Long> ends) {
    return consumer.assignment().equals(ends.keySet())
        && ends.keySet().stream().allMatch(one -> consumer.position(one) >= ends.get(one));
  }
}
