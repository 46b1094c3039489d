// test: a Kafka Streams application that prints each order, and exits after a number of them.
// Arguments: the bootstrap servers, the group protocol, and that number.
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;

public class PrintOrders {
  public static void main(String[] args) throws InterruptedException {
    Properties settings = new Properties();
    settings.put("application.id", "printing");
    settings.put("bootstrap.servers", args[0]);
    settings.put("group.protocol", args[1]);
    CountDownLatch left = new CountDownLatch(Integer.parseInt(args[2]));
    StreamsBuilder builder = new StreamsBuilder();
    builder.stream("orders", Consumed.with(Serdes.String(), Serdes.String())).foreach((key, value) -> {
      System.out.println(value);
      left.countDown();
    });
    KafkaStreams streams = new KafkaStreams(builder.build(), settings);
    streams.start();
    left.await();
    streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
  }
}
