import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.api.sync.RedisAdvancedClusterCommands;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;

/** Counts through a rolling restart with Lettuce: Restart.java HOST:PORT KEY... See ../README.md. */
public class Restart {
    static volatile boolean done;

    static class Counter {
        final RedisAdvancedClusterCommands<String, String> redis;
        final String key;
        volatile long count;

        Counter(RedisAdvancedClusterCommands<String, String> redis, String key) {
            this.redis = redis;
            this.key = key;
        }

        void step() {
            long want = ++count, incr = redis.incr(key), get = Long.parseLong(redis.get(key));
            if (incr != want || get != want) {
                throw new AssertionError(key + ": INCR gives " + incr + " and GET " + get + ", want " + want);
            }
        }

        void run() {
            while (!done) {
                step();
                pause(2);
            }
        }
    }

    static void pause(long millis) { java.util.concurrent.locks.LockSupport.parkNanos(millis * 1_000_000); }

    static List<Counter> counters(String[] args, String prefix) {
        var client = RedisClusterClient.create("redis://" + args[0]);
        var redis = client.connect().sync();
        return Arrays.stream(args).skip(1).map(key -> new Counter(redis, "Lettuce:" + prefix + ":" + key)).toList();
    }

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, failure) -> {
            failure.printStackTrace();
            System.exit(1);
        });
        List<Counter> busy = counters(args, "busy"), idle = counters(args, "idle");
        var threads = busy.stream().map(c -> new Thread(c::run)).toList();
        threads.forEach(Thread::start);
        for (var requests = new BufferedReader(new InputStreamReader(System.in)); requests.readLine() != null; ) {
            idle.forEach(Counter::step);
            for (Counter c : busy) {
                for (long goal = c.count + 10; c.count < goal; ) {
                    pause(10);
                }
            }
            System.out.println("ok");
        }
        done = true;
        for (Thread thread : threads) {
            thread.join();
        }
        Stream.concat(busy.stream(), idle.stream()).forEach(c -> System.out.println(c.key + " " + c.count));
        System.exit(0);
    }
}
