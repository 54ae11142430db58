import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.api.EnvironmentSettings;
import org.apache.flink.table.api.TableEnvironment;
import org.apache.flink.types.Row;
import org.apache.flink.types.RowKind;
import org.apache.flink.util.CloseableIterator;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

/**
 * Keeps a table of a topic, with Flink or with Kafka Streams, and writes each of the table's changes into FOLDER/table: the key in
 * base64, and after a space the row as JSON, or nothing if the key is gone. It runs until it is killed.
 *
 * <pre>java Readers.java flink|streams BROKER TOPIC FOLDER</pre>
 */
public class Readers {
  private static final ObjectMapper JSON = new ObjectMapper();
  private static PrintStream table;

  public static void main(String[] args) throws Exception {
    table = new PrintStream(args[3] + "/table", StandardCharsets.UTF_8);
    switch (args[0]) {
      case "flink" -> flink(args[1], args[2], args[3]);
      case "streams" -> streams(args[1], args[2], args[3]);
      default -> throw new IllegalArgumentException(args[0]);
    }
  }

  private static synchronized void print(byte[] key, String row) {
    table.println(Base64.getEncoder().encodeToString(key) + " " + (row == null ? "" : row));
    table.flush();
  }

  /** The statements are those of the manual, with all columns. */
  private static void flink(String broker, String topic, String folder) throws Exception {
    Configuration settings = new Configuration();
    settings.setString("table.exec.source.cdc-events-duplicate", "true");
    settings.setString("parallelism.default", "1");
    settings.setString("taskmanager.memory.network.max", "32mb");
    settings.setString("taskmanager.memory.managed.size", "32mb");
    settings.setString("io.tmp.dirs", folder);
    settings.setString("jobmanager.bind-host", "127.0.0.1");
    settings.setString("taskmanager.bind-host", "127.0.0.1");
    settings.setString("rest.bind-address", "127.0.0.1");
    // What only this program needs, because it collects rows of some megabytes.
    settings.setString("collect-sink.batch-size.max", "32mb");
    settings.setString("pekko.framesize", "67108864b");
    TableEnvironment tables = TableEnvironment.create(EnvironmentSettings.newInstance().withConfiguration(settings).build());
    tables.executeSql(
        "CREATE TABLE store (`key` STRING, key_encoding STRING, type STRING, `value` STRING, encoding STRING, expire_at BIGINT,"
            + " PRIMARY KEY (`key`) NOT ENFORCED) WITH ('connector' = 'kafka', 'topic' = '" + topic + "',"
            + " 'properties.bootstrap.servers' = '" + broker + "', 'scan.startup.mode' = 'earliest-offset', 'format' = 'debezium-json')");
    try (CloseableIterator<Row> rows = tables.executeSql("SELECT * FROM store").collect()) {
      while (rows.hasNext()) {
        Row row = rows.next();
        if (row.getKind() == RowKind.UPDATE_BEFORE) {
          continue;
        }
        String key = (String) row.getField("key");
        ObjectNode object = JSON.createObjectNode();
        for (String column : row.getFieldNames(true)) {
          object.set(column, JSON.<JsonNode>valueToTree(row.getField(column)));
        }
        print(key.getBytes(StandardCharsets.UTF_8), row.getKind() == RowKind.DELETE ? null : object.toString());
      }
    }
  }

  private static void streams(String broker, String topic, String folder) throws Exception {
    Properties settings = new Properties();
    settings.put(StreamsConfig.APPLICATION_ID_CONFIG, topic + "-table");
    settings.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, broker);
    settings.put(StreamsConfig.STATE_DIR_CONFIG, folder);
    // The table's backup is the topic itself. Otherwise Streams writes another one, which large values don't fit into.
    settings.put(StreamsConfig.TOPOLOGY_OPTIMIZATION_CONFIG, StreamsConfig.OPTIMIZE);
    StreamsBuilder builder = new StreamsBuilder();
    builder.table(topic, Consumed.with(Serdes.ByteArray(), Serdes.String()), Materialized.as(Stores.inMemoryKeyValueStore("store")))
        .toStream().foreach(Readers::print);
    KafkaStreams streams = new KafkaStreams(builder.build(settings), settings);
    streams.start();
    new CountDownLatch(1).await();
  }
}
