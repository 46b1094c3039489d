// The application of application.ts, with Kafka's Java client.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class DeliveryApp {
  public static void main(String[] args) throws Exception {
    String topic = args[2];
    var config = new HashMap<String, Object>();
    config.put("bootstrap.servers", args[1]);
    for (String setting : List.of(args).subList(3, args.length)) {
      String[] pair = setting.split("=", 2);
      config.put(pair[0], pair[1]);
    }
    if (args[0].equals("producer")) produce(config, topic);
    else consume(config, topic);
  }

  static void produce(HashMap<String, Object> config, String topic) throws Exception {
    var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String id; (id = input.readLine()) != null; ) {
      producer.send(new ProducerRecord<>(topic, id, id), (written, error) -> {
        if (error == null) return;
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
      });
    }
  }

  static void consume(HashMap<String, Object> config, String topic) {
    config.put("group.id", topic);
    config.put("auto.offset.reset", "earliest");
    var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(topic));
    while (!System.out.checkError()) {
      consumer.poll(Duration.ofSeconds(1)).forEach(record -> System.out.println(record.value()));
    }
  }
}
