// test: the Java clients of main.ts, with default settings. Each line of stdin is "COMMAND BOOTSTRAP TOPIC
// NUMBER...", and gets a line of numbers in response. One process serves many, so that its code is compiled.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class Clients {
  static final int valueBytes = 1_000;
  static final Duration pollTime = Duration.ofMillis(100);
  static final AtomicLong replayed = new AtomicLong();
  static final List<Thread> replays = new ArrayList<>();
  static volatile boolean isReplaying;
  static String bootstrap;
  static String topic;

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      String[] words = line.split(" ");
      bootstrap = words[1];
      topic = words[2];
      long[] n = Arrays.stream(words).skip(3).mapToLong(Long::parseLong).toArray();
      List<? extends Number> result = switch (words[0]) {
        case "fill" -> produce(n[0], n[1]);
        case "produce" -> produce(n[0], 0);
        case "read" -> read(n);
        case "findOffset" -> find((int) n[0], n[1], -1);
        case "findTime" -> find((int) n[0], n[1], n[2]);
        case "live" -> live((int) n[0], (int) n[1]);
        case "startReplays" -> startReplays(n);
        case "replayed" -> List.of(replayed.get());
        case "stopReplays" -> stopReplays();
        default -> throw new IllegalArgumentException(line);
      };
      System.out.println(result.stream().map(String::valueOf).collect(Collectors.joining(" ")));
    }
  }

  static KafkaConsumer<byte[], byte[]> consumer() {
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "auto.offset.reset", "none");
    return new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
  }

  /** It knows the leaders and is connected to them, but has fetched nothing. */
  static KafkaConsumer<byte[], byte[]> consumerOf(List<TopicPartition> partitions) {
    var consumer = consumer();
    consumer.assign(partitions);
    consumer.endOffsets(partitions);
    return consumer;
  }

  static KafkaProducer<byte[], byte[]> producer(Map<String, Object> further) {
    var settings = new HashMap<>(further);
    settings.put("bootstrap.servers", bootstrap);
    return new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
  }

  static double msSince(long nanos) {
    return (System.nanoTime() - nanos) / 1e6;
  }

  /**
   * Writes that many records to each partition, and returns the time in ms. With `firstMs`, it writes a history:
   * the timestamp is `firstMs` plus the offset, and batches are large, which is faster.
   */
  static List<Double> produce(long records, long firstMs) {
    byte[] noise = new byte[1 << 20];
    var random = new Random(1);
    random.nextBytes(noise);
    try (var producer = producer(firstMs == 0 ? Map.of() : Map.of("batch.size", 262_144))) {
      int partitions = producer.partitionsFor(topic).size();
      long start = System.nanoTime();
      for (long offset = 0; offset < records; offset++) {
        Long timestamp = firstMs == 0 ? null : firstMs + offset;
        for (int partition = 0; partition < partitions; partition++) {
          int at = random.nextInt(noise.length - valueBytes);
          byte[] value = Arrays.copyOfRange(noise, at, at + valueBytes);
          producer.send(new ProducerRecord<>(topic, partition, timestamp, null, value), (sent, error) -> {
            if (error != null) fail(error);
          });
        }
      }
      producer.flush();
      return List.of(msSince(start));
    }
  }

  /** The numbers are an end offset, and partitions to read from 0 to there. Returns the time in ms. */
  static List<Double> read(long[] numbers) {
    var partitions = Arrays.stream(numbers).skip(1).mapToObj(n -> new TopicPartition(topic, (int) n)).toList();
    try (var consumer = consumerOf(partitions)) {
      long start = System.nanoTime();
      for (var partition : partitions) consumer.seek(partition, 0);
      for (long left = numbers[0] * partitions.size(); left > 0; ) left -= consumer.poll(pollTime).count();
      return List.of(msSince(start));
    }
  }

  /** The time in ms until the first record arrives, which must have this offset. */
  static List<Double> find(int index, long offset, long timestamp) {
    var partition = new TopicPartition(topic, index);
    try (var consumer = consumerOf(List.of(partition))) {
      long start = System.nanoTime();
      consumer.seek(partition,
          timestamp < 0 ? offset : consumer.offsetsForTimes(Map.of(partition, timestamp)).get(partition).offset());
      while (true) {
        for (var record : consumer.poll(pollTime)) {
          if (record.offset() != offset) throw new IllegalStateException(record.offset() + " is not " + offset);
          return List.of(msSince(start));
        }
      }
    }
  }

  /** Returns each record's delay in ms, from when it was due to be sent until the consumer has it. */
  static List<Double> live(int perSecond, int seconds) throws InterruptedException {
    var partition = new TopicPartition(topic, 0);
    var delays = new ArrayList<Double>();
    try (var consumer = consumerOf(List.of(partition)); var producer = producer(Map.of("linger.ms", 0))) {
      // The first record opens the connections.
      long offset = producer.send(new ProducerRecord<>(topic, 0, null, new byte[8])).get().offset();
      consumer.seek(partition, offset + 1);
      consumer.poll(pollTime);
      var sender = new Thread(() -> {
        long start = System.nanoTime();
        for (long n = 0; n < perSecond * seconds; n++) {
          long due = start + n * 1_000_000_000 / perSecond;
          while (System.nanoTime() < due) LockSupport.parkNanos(due - System.nanoTime());
          producer.send(new ProducerRecord<>(topic, 0, null, ByteBuffer.allocate(valueBytes).putLong(due).array()));
        }
      });
      sender.start();
      while (delays.size() < perSecond * seconds)
        for (var record : consumer.poll(pollTime)) delays.add(msSince(ByteBuffer.wrap(record.value()).getLong()));
      sender.join();
    } catch (java.util.concurrent.ExecutionException error) {
      fail(error);
    }
    return delays;
  }

  /** Starts a consumer for each pair of partition and offset. */
  static List<Long> startReplays(long[] numbers) {
    isReplaying = true;
    for (int at = 0; at < numbers.length; at += 2) {
      var partition = new TopicPartition(topic, (int) numbers[at]);
      var consumer = consumerOf(List.of(partition));
      consumer.seek(partition, numbers[at + 1]);
      replays.add(new Thread(() -> {
        while (isReplaying) replayed.addAndGet(consumer.poll(pollTime).count());
        consumer.close();
      }));
    }
    replays.forEach(Thread::start);
    return List.of(0L);
  }

  static List<Long> stopReplays() throws InterruptedException {
    isReplaying = false;
    for (var thread : replays) thread.join();
    replays.clear();
    return List.of(0L);
  }

  static void fail(Throwable error) {
    error.printStackTrace();
    Runtime.getRuntime().halt(1);
  }
}
