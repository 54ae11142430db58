import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RMap;
import org.redisson.api.RMapCache;
import org.redisson.api.RReadWriteLock;
import org.redisson.api.RSemaphore;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** Redisson: locks that wait for each other by its channels, and its maps. */
public class RedissonObjects {
    static void check(boolean ok, String what) {
        if (!ok) {
            throw new AssertionError(what);
        }
    }

    public static void main(String[] args) throws Exception {
        Config config = new Config();
        config.useSingleServer().setAddress("redis://" + System.getenv("ADDRESS")).setConnectionMinimumIdleSize(2);
        RedissonClient first = Redisson.create(config);
        RedissonClient second = Redisson.create(config);
        try {
            locks(first, second);
            maps(first, second);
        } finally {
            first.shutdown();
            second.shutdown();
        }
    }

    static void locks(RedissonClient first, RedissonClient second) throws Exception {
        RLock lock = first.getLock("redisson:door");
        RLock other = second.getLock("redisson:door");
        lock.lock();
        lock.lock(); // it counts
        check(!other.tryLock(), "two hold the lock");
        CompletableFuture<Boolean> waiting = CompletableFuture.supplyAsync(() -> {
            try {
                boolean got = other.tryLock(60, TimeUnit.SECONDS);
                other.unlock();
                return got;
            } catch (InterruptedException e) {
                return false;
            }
        });
        lock.unlock();
        check(lock.isLocked() && !waiting.isDone(), "the lock was released too early");
        lock.unlock();
        check(waiting.get(60, TimeUnit.SECONDS) && !lock.isLocked(), "the lock wasn't released");

        RReadWriteLock shared = first.getReadWriteLock("redisson:shared");
        RReadWriteLock same = second.getReadWriteLock("redisson:shared");
        shared.readLock().lock();
        check(same.readLock().tryLock() && !same.writeLock().tryLock(), "two readers, or a writer beside them");
        shared.readLock().unlock();
        same.readLock().unlock();
        check(same.writeLock().tryLock() && !shared.readLock().tryLock(), "a writer, or a reader beside it");
        same.writeLock().unlock();

        RSemaphore seats = first.getSemaphore("redisson:seats");
        check(seats.trySetPermits(2) && seats.tryAcquire(2) && !second.getSemaphore("redisson:seats").tryAcquire(), "seats");
        seats.delete();
    }

    static void maps(RedissonClient first, RedissonClient second) throws Exception {
        RMap<String, Integer> map = first.getMap("redisson:map");
        RMap<String, Integer> same = second.getMap("redisson:map");
        check(map.put("a", 1) == null && map.putIfAbsent("a", 9) == 1 && same.fastReplace("a", 5), "map");
        same.putAll(Map.of("b", 2, "c", 3));
        check(map.replace("b", 2, 20) && !map.remove("c", 4) && map.readAllMap().equals(Map.of("a", 5, "b", 20, "c", 3)), "map");

        RMapCache<String, String> cache = first.getMapCache("redisson:cache");
        cache.put("long", "v", 1, TimeUnit.HOURS);
        cache.put("short", "v", 50, TimeUnit.MILLISECONDS);
        for (long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(60); cache.containsKey("short"); Thread.sleep(20)) {
            check(System.nanoTime() < end, "an entry of the cache doesn't expire");
        }
        check("v".equals(second.getMapCache("redisson:cache").get("long")), "cache");
        map.delete();
    }
}
