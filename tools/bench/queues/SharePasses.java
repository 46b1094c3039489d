// KafkaShareConsumer with its default settings, one per thread, for `ottla bench queues`. `Drainer` in queues.ts
// describes the input and output, and tally.ts how a pass is checked and timed.
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.TopicIdPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

public class SharePasses {
  final CompletableFuture<Object> answer = new CompletableFuture<>();
  final int first, jobs, partitions, untimed;
  final byte[] steps;
  int confirmed;
  long startNanos, endNanos, progressNanos = System.nanoTime();

  SharePasses(String[] words) {
    first = Integer.parseInt(words[2]);
    jobs = Integer.parseInt(words[3]);
    partitions = Integer.parseInt(words[5]);
    untimed = jobs / 10;
    steps = new byte[jobs];
  }

  public static void main(String[] args) throws Exception {
    for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); ) {
      String[] words = lines.nextLine().split(" ");
      SharePasses pass = new SharePasses(words);
      Thread[] threads = new Thread[Integer.parseInt(words[4])];
      Arrays.setAll(threads, at -> new Thread(() -> pass.consume(words[0], words[1])));
      for (Thread thread : threads) thread.start();
      for (Thread thread : threads) thread.join();
      System.out.println(pass.answer.get().toString().replace('\n', ' '));
    }
  }

  void consume(String bootstrap, String group) {
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", group);
    try (var consumer = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      consumer.setAcknowledgementCommitCallback(this::confirm);
      consumer.subscribe(List.of("jobs"));
      while (!answer.isDone()) handle(consumer.poll(Duration.ofMillis(50)));
    } catch (RuntimeException error) {
      answer.complete(error);
    }
  }

  synchronized void handle(ConsumerRecords<byte[], byte[]> records) {
    for (var record : records) step(record.partition(), record.offset(), 0, "is repeated or unknown");
    if (System.nanoTime() - progressNanos > 60e9) answer.complete("stalled after " + confirmed + " of " + jobs + " jobs");
  }

  synchronized void confirm(Map<TopicIdPartition, Set<Long>> offsets, Exception error) {
    if (error != null) answer.complete(error);
    progressNanos = System.nanoTime();
    offsets.forEach((partition, accepted) -> {
      for (long offset : accepted) {
        step(partition.partition(), offset, 1, "was confirmed twice, or without being handled");
        if (++confirmed == untimed) startNanos = System.nanoTime();
        if (confirmed == jobs - untimed) endNanos = System.nanoTime();
      }
    });
    if (confirmed == jobs) answer.complete(1e9 * (jobs - 2 * untimed) / (endNanos - startNanos));
  }

  void step(int partition, long offset, int expected, String problem) {
    int id = (int) offset * partitions + partition;
    if (id < first || id >= first + jobs || steps[id - first]++ != expected) answer.complete("job " + id + " " + problem);
  }
}
