// Answers the questions of questions.ts with Kafka's own classes: one line of JSON in, one line out.
import com.fasterxml.jackson.databind.*;
import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.regex.*;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.header.Header;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.storage.SimpleHeaderConverter;
import org.apache.kafka.connect.transforms.Transformation;

@SuppressWarnings("unchecked")
public class Answers {
  static final ObjectMapper mapper = new ObjectMapper();
  static final JsonConverter exact = converter(Map.of("replace.null.with.default", "false"));
  static final SimpleHeaderConverter headers = new SimpleHeaderConverter();

  static JsonConverter converter(Map<String, ?> config) {
    JsonConverter converter = new JsonConverter(false);
    converter.configure(config, false);
    return converter;
  }

  static String text(byte[] bytes) {
    return bytes == null ? null : new String(bytes, StandardCharsets.UTF_8);
  }

  static List<String> answer(JsonNode question) throws Exception {
    String type = question.get("type").asText();
    String input = question.get("input").asText();
    byte[] bytes = input.getBytes(StandardCharsets.UTF_8);
    Map<String, String> config = mapper.convertValue(question.get("config"), Map.class);
    List<String> answer = new ArrayList<>();
    if (type.equals("Pattern")) {
      Matcher matcher = Pattern.compile(config.get("regex")).matcher(input);
      if (!matcher.matches()) return answer;
      for (int index = 0; index <= matcher.groupCount(); index++) answer.add(matcher.group(index));
      answer.add(matcher.replaceFirst(config.get("replacement")));
    } else if (type.equals("JsonConverter")) {
      SchemaAndValue data = exact.toConnectData("t", bytes);
      answer.add(text(converter(config).fromConnectData("t", data.schema(), data.value())));
    } else if (type.equals("SimpleHeaderConverter")) {
      SchemaAndValue data = headers.toConnectHeader("t", "h", bytes);
      answer.add(data.schema() == null ? null : data.schema().type().getName());
      answer.add(text(headers.fromConnectHeader("t", "h", data.schema(), data.value())));
    } else {
      SchemaAndValue data = exact.toConnectData("t", bytes);
      Class<?> found = Class.forName("org.apache.kafka.connect.transforms." + type);
      Transformation<SinkRecord> transform = (Transformation<SinkRecord>) found.getConstructor().newInstance();
      transform.configure(config);
      SinkRecord record = transform.apply(new SinkRecord(
          "t", 1, null, null, data.schema(), data.value(), 7, 1735603200123L,
          org.apache.kafka.common.record.TimestampType.CREATE_TIME));
      answer.add(record.topic());
      answer.add(text(exact.fromConnectData("t", record.keySchema(), record.key())));
      answer.add(text(exact.fromConnectData("t", record.valueSchema(), record.value())));
      for (Header header : record.headers()) {
        answer.add(text(headers.fromConnectHeader("t", header.key(), header.schema(), header.value())));
      }
    }
    return answer;
  }

  public static void main(String[] args) throws Exception {
    TimeZone.setDefault(TimeZone.getTimeZone("UTC"));
    Locale.setDefault(Locale.US);
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    PrintStream out = new PrintStream(new BufferedOutputStream(System.out), false, StandardCharsets.UTF_8);
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      try {
        out.println(mapper.writeValueAsString(answer(mapper.readTree(line))));
      } catch (RuntimeException error) {
        out.println("null");
      }
    }
    out.flush();
  }
}
