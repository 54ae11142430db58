import io.lettuce.core.RedisFuture;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.redisson.Redisson;
import org.redisson.api.RScript;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Protocol;
import redis.clients.jedis.Response;

/** Sends its input to each node as one pipeline: Pipelines.java LIBRARY HOST:PORT... See ../README.md. */
public class Pipelines {
    public static void main(String[] args) throws Exception {
        var commands = new BufferedReader(new InputStreamReader(System.in)).lines().map(l -> l.split(" ")).toList();
        for (String address : rest(args)) {
            List<?> replies = switch (args[0]) {
                case "Jedis" -> jedis(address, commands);
                case "Lettuce" -> lettuce(address, commands);
                case "Redisson" -> redisson(address, commands);
                default -> throw new IllegalArgumentException(args[0]);
            };
            for (Object reply : replies) {
                System.out.println(reply instanceof byte[] bytes ? new String(bytes) : reply);
            }
        }
    }

    static String[] rest(String[] words) { return Arrays.copyOfRange(words, 1, words.length); }

    static List<?> jedis(String address, List<String[]> commands) {
        try (var client = redis.clients.jedis.RedisClient.builder().hostAndPort(HostAndPort.from(address)).build();
                var pipeline = client.pipelined()) {
            List<Response<Object>> replies = new ArrayList<>();
            for (String[] c : commands) {
                replies.add(pipeline.sendCommand(Protocol.Command.valueOf(c[0]), rest(c)));
            }
            pipeline.sync();
            return replies.stream().map(Response::get).toList();
        }
    }

    static List<?> lettuce(String address, List<String[]> commands) {
        try (var client = io.lettuce.core.RedisClient.create("redis://" + address); var connection = client.connect()) {
            var pipeline = connection.async();
            List<RedisFuture<?>> replies = new ArrayList<>();
            for (String[] c : commands) {
                replies.add(switch (c[0]) {
                    case "INCR" -> pipeline.incr(c[1]);
                    case "SET" -> pipeline.set(c[1], c[2]);
                    case "GET" -> pipeline.get(c[1]);
                    case "ECHO" -> pipeline.echo(c[1]);
                    default -> throw new IllegalArgumentException(c[0]);
                });
            }
            return replies.stream().map(reply -> reply.toCompletableFuture().join()).toList();
        }
    }

    /** Redisson has no ECHO, so a script stands in. Its result for SET is null. */
    static List<?> redisson(String address, List<String[]> commands) {
        Config config = new Config();
        config.useSingleServer().setAddress("redis://" + address).setTimeout(120_000);
        var client = Redisson.create(config);
        try {
            var batch = client.createBatch();
            for (String[] c : commands) {
                switch (c[0]) {
                    case "INCR" -> batch.getAtomicLong(c[1]).incrementAndGetAsync();
                    case "SET" -> batch.getBucket(c[1], StringCodec.INSTANCE).setAsync(c[2]);
                    case "GET" -> batch.getBucket(c[1], StringCodec.INSTANCE).getAsync();
                    case "ECHO" -> batch.getScript(StringCodec.INSTANCE)
                            .evalAsync(RScript.Mode.READ_WRITE, "return ARGV[1]", RScript.ReturnType.VALUE, List.of(), c[1]);
                    default -> throw new IllegalArgumentException(c[0]);
                }
            }
            return batch.execute().getResponses().stream().map(reply -> reply == null ? "OK" : reply).toList();
        } finally {
            client.shutdown();
        }
    }
}
