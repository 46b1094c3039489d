// The everyday load with Kafka's Java client. load-client.ts describes the commands that it reads.
import com.fasterxml.jackson.databind.ObjectMapper;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

public class EverydayLoad {
  public record Job(String kind, String topic, int partitions,
      Map<String, Object> producer, Map<String, Object> consumer) {}

  static final int KEYS = 10_000;
  static byte[][] events;

  final Job job;
  final KafkaProducer<String, byte[]> producer;
  final List<Thread> threads = new ArrayList<>();
  final AtomicLong operations = new AtomicLong();
  volatile boolean isRunning = true;

  EverydayLoad(Job job) {
    this.job = job;
    producer = new KafkaProducer<>(job.producer, new StringSerializer(), new ByteArraySerializer());
    if (!job.kind.equals("commits")) writeToEachPartition();
    switch (job.kind) {
      case "produce" -> spawn(() -> produce(this::countAcknowledged));
      case "readers" -> {
        spawn(() -> produce(EverydayLoad::check));
        for (String group : List.of("a", "b", "c")) spawn(() -> read(group));
      }
      case "transactions" -> spawn(this::transact);
      case "commits" -> spawn(this::commit);
      default -> throw new IllegalArgumentException("unknown kind of work: " + job.kind);
    }
  }

  void spawn(Runnable loop) {
    Thread thread = new Thread(loop);
    threads.add(thread);
    thread.start();
  }

  /** Brokers create a partition's files lazily, which must not be part of the measurement. */
  void writeToEachPartition() {
    boolean isTransactional = job.kind.equals("transactions");
    if (isTransactional) {
      producer.initTransactions();
      producer.beginTransaction();
    }
    for (int partition = 0; partition < job.partitions; partition++)
      producer.send(new ProducerRecord<>(job.topic, partition, "k", events[0]), EverydayLoad::check);
    if (isTransactional) producer.commitTransaction();
    else producer.flush();
  }

  ProducerRecord<String, byte[]> event(int number) {
    return new ProducerRecord<>(job.topic, "k" + number % KEYS, events[number % events.length]);
  }

  void produce(Callback onResult) {
    for (int sent = 0; isRunning; sent++) producer.send(event(sent), onResult);
  }

  void transact() {
    for (int sent = 0; isRunning; operations.incrementAndGet()) {
      producer.beginTransaction();
      for (int n = 0; n < 10; n++) producer.send(event(sent++), EverydayLoad::check);
      producer.commitTransaction();
    }
  }

  KafkaConsumer<byte[], byte[]> consumer(String group) {
    var settings = new HashMap<>(job.consumer);
    settings.put("group.id", job.topic + group);
    var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    var partitions = IntStream.range(0, job.partitions).mapToObj(n -> new TopicPartition(job.topic, n));
    consumer.assign(partitions.toList());
    return consumer;
  }

  void read(String group) {
    try (var consumer = consumer(group)) {
      while (isRunning) operations.addAndGet(consumer.poll(Duration.ofMillis(50)).count());
    }
  }

  void commit() {
    var offsets = Map.of(new TopicPartition(job.topic, 0), new OffsetAndMetadata(1));
    try (var consumer = consumer("a")) {
      for (; isRunning; operations.incrementAndGet()) consumer.commitSync(offsets);
    }
  }

  void stop() throws InterruptedException {
    isRunning = false;
    for (Thread thread : threads) thread.join();
    producer.close();
  }

  void countAcknowledged(RecordMetadata metadata, Exception error) {
    check(metadata, error);
    operations.incrementAndGet();
  }

  static void check(RecordMetadata metadata, Exception error) {
    if (error != null) fail(error);
  }

  static void fail(Throwable error) {
    System.out.println(error);
    Runtime.getRuntime().halt(1);
  }

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
    events = Files.readAllLines(Path.of(args[0])).stream().map(String::getBytes).toArray(byte[][]::new);
    var json = new ObjectMapper();
    EverydayLoad load = null;
    for (var input = new Scanner(System.in); input.hasNextLine(); ) {
      String command = input.nextLine();
      if (command.equals("stop")) load.stop();
      else if (!command.equals("count")) load = new EverydayLoad(json.readValue(command, Job.class));
      System.out.println(load.operations.get());
    }
    System.exit(0);
  }
}
