import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.pubsub.RedisPubSubAdapter;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.IntConsumer;
import java.util.function.Supplier;
import org.redisson.Redisson;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisPubSub;
import redis.clients.jedis.RedisSentinelClient;

/** Follows through Sentinel until it is killed: Follow.java ROLE,... LIBRARY... See README.md. */
public record Follow(String library) {
    static final List<HostAndPort> SENTINELS =
            Arrays.stream(System.getenv("SENTINELS").split(",")).map(HostAndPort::from).toList();

    public static void main(String[] args) {
        for (var library : List.of(args).subList(1, args.length)) {
            var program = new Follow(library);
            switch (library) {
                case "Jedis" -> program.jedis();
                case "Lettuce" -> program.lettuce();
                case "Redisson" -> program.redisson();
                default -> throw new IllegalArgumentException(library);
            }
        }
    }

    void jedis() {
        var client = RedisSentinelClient.builder().masterName("default").sentinels(Set.copyOf(SENTINELS)).build();
        write(client::incr);
        consume(() -> client.blpop(0, library + ":queue").get(1));
        repeat("subscriber", n -> client.subscribe(new JedisPubSub() {
            @Override
            public void onMessage(String channel, String message) {
                say("subscriber " + message);
            }
        }, "news"));
    }

    void lettuce() {
        var uri = RedisURI.builder().withSentinelMasterId("default");
        SENTINELS.forEach(s -> uri.withSentinel(s.getHost(), s.getPort()));
        var client = RedisClient.create(uri.build());
        write(client.connect().sync()::incr);
        var consumer = client.connect().sync();
        consume(() -> consumer.blpop(0, library + ":queue").getValue());
        var subscriber = client.connectPubSub();
        subscriber.addListener(new RedisPubSubAdapter<>() {
            @Override
            public void message(String channel, String message) {
                say("subscriber " + message);
            }
        });
        subscriber.sync().subscribe("news");
    }

    void redisson() {
        var config = new Config().setCodec(StringCodec.INSTANCE);
        var servers = config.useSentinelServers().setMasterName("default");
        SENTINELS.forEach(s -> servers.addSentinelAddress("redis://" + s));
        var client = Redisson.create(config);
        write(key -> client.getAtomicLong(key).incrementAndGet());
        consume(() -> client.getBlockingQueue(library + ":queue").takeAsync().toCompletableFuture().join());
        client.getTopic("news").addListener(String.class, (channel, message) -> say("subscriber " + message));
    }

    void write(Consumer<String> increment) {
        repeat("writer", n -> {
            increment.accept(library + ":" + n);
            say("writer " + n);
        });
    }

    void consume(Supplier<Object> pop) {
        repeat("consumer", n -> {
            while (true) {
                say("consumer " + pop.get());
            }
        });
    }

    /** Calls step with 1, 2, 3 and so on, in a thread of its own. */
    void repeat(String role, IntConsumer step) {
        new Thread(() -> {
            for (int n = 1; ; n++) {
                try {
                    step.accept(n);
                } catch (RuntimeException e) {
                    say("failed " + role + ": " + e);
                }
                java.util.concurrent.locks.LockSupport.parkNanos(250_000_000);
            }
        }).start();
    }

    void say(String text) {
        System.out.print(library + " " + text + "\n");
    }
}
