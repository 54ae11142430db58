import java.net.URI;
import java.util.List;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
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

    @SuppressWarnings("unchecked")
    public static void main(String[] args) throws Exception {
        Config config = new Config();
        // Redisson keeps its first map of slots here, and follows redirections. Its updates of the map break running
        // commands, and can drop a master for good: see deployments/manual/applications.md.
        config.useClusterServers().addNodeAddress("redis://" + System.getenv("ADDRESS"))
            .setScanInterval(Integer.MAX_VALUE);
        RedissonClient client = Redisson.create(config);
        try (var context = new AnnotationConfigApplicationContext(ClusterMode.class)) {
            for (int i = 0; i < 2; i++) {
                round(client, context.getBean(SessionRepository.class));
            }
        } finally {
            client.shutdown();
        }
    }

    static <S extends Session> void round(RedissonClient client, SessionRepository<S> sessions) throws Exception {
        for (int i = 0; i < 100; i++) {
            client.getBucket("java:" + i).set(i);
        }
        RLock lock = client.getLock("redisson:door");
        lock.lock();
        S session = sessions.createSession();
        session.setAttribute("cart", "book");
        sessions.save(session);
        URI.create(System.getenv("MOVE_LEADERS")).toURL().openStream().close();
        check(sessions.findById(session.getId()).getAttribute("cart"), "book");
        check(client.getKeys().getKeysStream().filter(key -> key.startsWith("java:")).distinct().count(), 100L);
        lock.unlock();
        check(client.getKeys().deleteByPattern("java:*"), 100L);
    }
}
