import java.net.InetSocketAddress;
import java.net.URI;
import java.util.List;
import java.util.stream.Stream;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.api.redisnode.RedisNodes;
import org.redisson.config.Config;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.data.redis.connection.RedisClusterConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.session.Session;
import org.springframework.session.SessionRepository;
import org.springframework.session.data.redis.config.annotation.web.http.EnableRedisHttpSession;

/** Redisson and Spring Session as clients of Redis Cluster, across changes of leaders. */
@EnableRedisHttpSession
public class ClusterMode {
    @Bean
    LettuceConnectionFactory connections() {
        return new LettuceConnectionFactory(new RedisClusterConfiguration(List.of(System.getenv("ADDRESS"))));
    }

    static void check(Object got, Object want) {
        if (!want.equals(got)) {
            throw new AssertionError("got " + got + ", want " + want);
        }
    }

    static RedissonClient connect(int updateMillis) {
        Config config = new Config();
        config.useClusterServers().addNodeAddress("redis://" + System.getenv("ADDRESS")).setScanInterval(updateMillis)
            .setMasterConnectionMinimumIdleSize(2).setSlaveConnectionMinimumIdleSize(2);
        return Redisson.create(config);
    }

    static List<InetSocketAddress> masters(RedissonClient client) {
        return client.getRedisNodes(RedisNodes.CLUSTER).getMasters().stream().map(node -> node.getAddr()).toList();
    }

    // Redisson's update of its slots breaks running commands, and can drop one of several masters for good: see
    // deployments/manual/applications.md. So it only updates them where it must, for a replica that became master.
    @SuppressWarnings("unchecked")
    public static void main(String[] args) throws Exception {
        RedissonClient stale = connect(Integer.MAX_VALUE);
        RedissonClient client = masters(stale).size() == 1 ? connect(500) : stale;
        try (var context = new AnnotationConfigApplicationContext(ClusterMode.class)) {
            for (int i = 0; i < 2; i++) {
                round(client, stale, context.getBean(SessionRepository.class));
            }
        } finally {
            Stream.of(client, stale).distinct().forEach(RedissonClient::shutdown);
        }
    }

    static void moveLeaders(RedissonClient client) throws Exception {
        List<InetSocketAddress> before = masters(client);
        URI.create(System.getenv("MOVE_LEADERS")).toURL().openStream().close();
        while (before.size() == 1 && masters(client).containsAll(before)) {
            Thread.sleep(50);
        }
    }

    static <S extends Session> void round(RedissonClient client, RedissonClient stale, SessionRepository<S> sessions)
        throws Exception {
        for (int i = 0; i < 100; i++) {
            client.getBucket("java:" + i).set(i);
        }
        RLock lock = client.getLock("redisson:door");
        lock.lock();
        S session = sessions.createSession();
        session.setAttribute("cart", "book");
        sessions.save(session);
        moveLeaders(client);
        check(sessions.findById(session.getId()).getAttribute("cart"), "book");
        check(stale.getKeys().getKeysStream().filter(key -> key.startsWith("java:")).distinct().count(), 100L);
        lock.unlock();
        check(client.getKeys().deleteByPattern("java:*"), 100L);
    }
}
