// test: reads the committed records of Writers.java from the start to the end, checks their values, and prints
// "PARTITION KEY SIZE" for each. Arguments: the bootstrap servers and the topic.
import java.io.BufferedOutputStream;
import java.io.PrintStream;
import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import java.util.Random;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.StringDeserializer;

public class Reader {
  public static void main(String[] args) {
    byte[] noise = new byte[1 << 20];
    new Random(1).nextBytes(noise);
    Map<String, Object> settings = Map.of(
        "bootstrap.servers", args[0],
        "isolation.level", "read_committed",
        "auto.offset.reset", "none");
    try (var out = new PrintStream(new BufferedOutputStream(System.out, 1 << 16));
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new ByteArrayDeserializer())) {
      var partitions = consumer.partitionsFor(args[1]).stream()
          .map(one -> new TopicPartition(one.topic(), one.partition())).toList();
      var ends = consumer.endOffsets(partitions);
      consumer.assign(partitions);
      consumer.seekToBeginning(partitions);
      while (partitions.stream().anyMatch(one -> consumer.position(one) < ends.get(one))) {
        var lines = new StringBuilder();
        for (var record : consumer.poll(Duration.ofMillis(100))) {
          byte[] value = record.value();
          int start = Math.floorMod(record.key().hashCode(), noise.length - value.length);
          if (!Arrays.equals(value, 0, value.length, noise, start, start + value.length))
            throw new IllegalStateException("wrong value at " + record.partition() + "@" + record.offset());
          lines.append(record.partition()).append(' ').append(record.key()).append(' ').append(value.length);
          lines.append('\n');
        }
        out.print(lines);
      }
    }
  }
}
