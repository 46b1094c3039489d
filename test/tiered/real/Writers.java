// test: two idempotent and two transactional producers, which write to all partitions until stdin ends.
// Arguments: the bootstrap servers, the topic, and the most bytes per second.
//
// A key is "WRITER NUMBER", and counts a writer's committed records in one partition. The keys of transactions
// that are aborted on purpose are "aborted 0". It prints "bytes N" as it goes, and at the end "aborted N" and
// "count PARTITION WRITER N".
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Writers {
  static final int valueBytes = 1_000;
  static final byte[] noise = new byte[1 << 20];
  static final AtomicLong committedBytes = new AtomicLong();
  static final AtomicLong abortedRecords = new AtomicLong();
  /** By writer: the committed bytes when its open transaction began. */
  static final Map<Integer, Long> openSince = new ConcurrentHashMap<>();
  static final long leadBytesMax = 50_000_000;
  static volatile boolean isOver;

  public static void main(String[] args) throws Exception {
    new Random(1).nextBytes(noise);
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
    var threads = new ArrayList<Thread>();
    for (int n = 0; n < 4; n++) {
      int writer = n;
      threads.add(new Thread(() -> write(args[0], args[1], writer, Double.parseDouble(args[2]) / 4)));
    }
    threads.forEach(Thread::start);
    System.in.readAllBytes();
    isOver = true;
    for (var thread : threads) thread.join();
    System.out.println("bytes " + committedBytes + "\naborted " + abortedRecords);
  }

  /** Reader.java expects the same. */
  static byte[] valueOf(String key) {
    int start = Math.floorMod(key.hashCode(), noise.length - valueBytes);
    return Arrays.copyOfRange(noise, start, start + valueBytes);
  }

  static void write(String bootstrap, String topic, int writer, double bytesPerSecond) {
    boolean isTransactional = writer >= 2;
    var settings = new HashMap<String, Object>(Map.of(
        "bootstrap.servers", bootstrap,
        "batch.size", writer % 2 == 0 ? 16_384 : 262_144,
        "delivery.timeout.ms", 600_000));
    if (isTransactional)
      settings.putAll(Map.of("transactional.id", topic + writer, "transaction.timeout.ms", 600_000));
    var random = new Random(writer);
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new ByteArraySerializer())) {
      int partitions = producer.partitionsFor(topic).size();
      if (isTransactional) retry(producer::initTransactions);
      long count = 0;
      while (!isOver) {
        openSince.remove(writer);
        waitForSlowTransactions();
        if (isTransactional) openSince.put(writer, committedBytes.get());
        long startMs = System.currentTimeMillis();
        int records = 1 + random.nextInt(1_500);
        boolean aborts = isTransactional && random.nextInt(5) == 0;
        if (isTransactional) producer.beginTransaction();
        for (int n = 0; n < records; n++) {
          String key = aborts ? "aborted 0" : writer + " " + (count + n);
          for (int partition = 0; partition < partitions; partition++)
            producer.send(new ProducerRecord<>(topic, partition, key, valueOf(key)), (sent, error) -> {
              if (error != null) fail(error);
            });
        }
        // An abort would drop the records that are still buffered.
        producer.flush();
        if (aborts) {
          retry(producer::abortTransaction);
          abortedRecords.addAndGet(records * partitions);
          continue;
        }
        if (isTransactional) retry(producer::commitTransaction);
        count += records;
        long bytes = (long) records * partitions * valueBytes;
        System.out.println("bytes " + committedBytes.addAndGet(bytes));
        Thread.sleep(Math.max(0, startMs + (long) (1_000 * bytes / bytesPerSecond) - System.currentTimeMillis()));
      }
      openSince.remove(writer);
      for (int partition = 0; partition < partitions; partition++)
        System.out.println("count " + partition + " " + writer + " " + count);
    } catch (KafkaException | InterruptedException error) {
      fail(error);
    }
  }

  /**
   * Uploads stop at an open transaction, as in Kafka. If the other writers filled a small disk behind it,
   * it could not send its remaining records, and all writers would wait for its timeout.
   */
  static void waitForSlowTransactions() throws InterruptedException {
    while (openSince.values().stream().anyMatch(since -> committedBytes.get() - since > leadBytesMax))
      Thread.sleep(20);
  }

  /** After a timeout the outcome is unknown, and the only valid call is the same one. */
  static void retry(Runnable call) {
    while (true) {
      try {
        call.run();
        return;
      } catch (TimeoutException error) {
        System.err.println(error);
      }
    }
  }

  static void fail(Throwable error) {
    error.printStackTrace();
    Runtime.getRuntime().halt(1);
  }
}
