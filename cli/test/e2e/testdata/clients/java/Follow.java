import io.lettuce.core.RedisURI;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisSentinelClient;

/** Counts through Sentinel until it is killed: Follow.java LIBRARY HOST:PORT... See ../README.md. */
public class Follow {
    public static void main(String[] args) throws Exception {
        var sentinels = Arrays.stream(args).skip(1).map(HostAndPort::from).toList();
        Consumer<String> increment = args[0].equals("Jedis") ? jedis(sentinels) : lettuce(sentinels);
        for (int n = 1; ; n++) {
            try {
                increment.accept(args[0] + ":" + n);
                System.out.println("ok " + n);
            } catch (RuntimeException e) {
                System.out.println("failed " + n + " " + e);
            }
            Thread.sleep(50);
        }
    }

    static Consumer<String> jedis(List<HostAndPort> sentinels) {
        var login = DefaultJedisClientConfig.builder().user("shop").password("secret").build();
        return RedisSentinelClient.builder().masterName("default").sentinels(Set.copyOf(sentinels)).clientConfig(login).build()::incr;
    }

    static Consumer<String> lettuce(List<HostAndPort> sentinels) {
        var uri = RedisURI.builder().withSentinelMasterId("default").withAuthentication("shop", "secret");
        sentinels.forEach(s -> uri.withSentinel(s.getHost(), s.getPort()));
        return io.lettuce.core.RedisClient.create(uri.build()).connect().sync()::incr;
    }
}
