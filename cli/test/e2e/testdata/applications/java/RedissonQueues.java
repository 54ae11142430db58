import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.redisson.Redisson;
import org.redisson.api.RBlockingQueue;
import org.redisson.api.RBoundedBlockingQueue;
import org.redisson.api.RDelayedQueue;
import org.redisson.api.RDeque;
import org.redisson.api.RPriorityQueue;
import org.redisson.api.RQueue;
import org.redisson.api.RRingBuffer;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** Redisson's queues. Their scripts loop up to an argument, and pack entries with struct. */
@SuppressWarnings("deprecation") // the bounded and the delayed queue, which applications still use
public class RedissonQueues {
    static void expect(Object got, Object want, String what) {
        if (!Objects.equals(got, want)) {
            throw new AssertionError(what + ": got " + got + ", want " + want);
        }
    }

    public static void main(String[] args) throws Exception {
        Config config = new Config();
        config.useSingleServer().setAddress("redis://" + System.getenv("ADDRESS")).setConnectionMinimumIdleSize(2);
        RedissonClient client = Redisson.create(config);
        try {
            plain(client);
            blocking(client);
            bounded(client);
            delayed(client);
            ordered(client);
        } finally {
            client.shutdown();
        }
    }

    static void plain(RedissonClient client) {
        RQueue<Integer> queue = client.getQueue("redisson:queue");
        queue.addAll(List.of(1, 2, 3, 4, 5));
        expect(queue.poll(3), List.of(1, 2, 3), "poll(3)");
        expect(queue.poll(10), List.of(4, 5), "poll(10) of two");
        expect(queue.poll(1), List.of(), "poll(1) of none");

        RDeque<Integer> deque = client.getDeque("redisson:deque");
        deque.addAll(List.of(1, 2, 3, 4, 5));
        expect(deque.pollLast(2), List.of(5, 4), "pollLast(2)");
        expect(deque.pollFirst(5), List.of(1, 2, 3), "pollFirst(5) of three");
    }

    static void blocking(RedissonClient client) throws Exception {
        RBlockingQueue<String> queue = client.getBlockingQueue("redisson:blocking");
        Future<String> taken = queue.takeAsync();
        queue.addAll(List.of("a", "b", "c", "d"));
        expect(taken.get(60, TimeUnit.SECONDS), "a", "take");
        List<String> drained = new ArrayList<>();
        expect(queue.drainTo(drained, 2), 2, "drainTo of at most two");
        expect(queue.drainTo(drained), 1, "drainTo of the rest");
        expect(drained, List.of("b", "c", "d"), "drained");
    }

    static void bounded(RedissonClient client) throws Exception {
        RBoundedBlockingQueue<String> queue = client.getBoundedBlockingQueue("redisson:bounded");
        expect(queue.trySetCapacity(2), true, "trySetCapacity");
        expect(List.of(queue.offer("a"), queue.offer("b"), queue.offer("c")), List.of(true, true, false), "offers");
        Future<Void> put = queue.putAsync("d");
        expect(queue.take(), "a", "take of a full queue");
        put.get(60, TimeUnit.SECONDS);
        expect(queue.readAll(), List.of("b", "d"), "the bounded queue");
        queue.delete();
    }

    static void delayed(RedissonClient client) throws Exception {
        RBlockingQueue<String> due = client.getBlockingQueue("redisson:due");
        RDelayedQueue<String> delayed = client.getDelayedQueue(due);
        delayed.offer("late", 1, TimeUnit.HOURS);
        delayed.offer("cancelled", 1, TimeUnit.HOURS);
        delayed.offer("soon", 50, TimeUnit.MILLISECONDS);
        expect(due.poll(60, TimeUnit.SECONDS), "soon", "the entry that is due");
        expect(delayed.remove("cancelled"), true, "remove");
        expect(delayed.readAll(), List.of("late"), "the entries that wait");
        expect(due.size(), 0, "entries that came early");
        delayed.delete();
        delayed.destroy();
    }

    static void ordered(RedissonClient client) {
        RPriorityQueue<Integer> queue = client.getPriorityQueue("redisson:priority");
        queue.addAll(List.of(3, 1, 2));
        expect(queue.poll(), 1, "the first by priority");
        expect(queue.readAll(), List.of(2, 3), "the rest by priority");
        queue.delete();

        RRingBuffer<Integer> ring = client.getRingBuffer("redisson:ring");
        expect(ring.trySetCapacity(3), true, "trySetCapacity");
        ring.addAll(List.of(1, 2, 3, 4));
        ring.add(5);
        expect(ring.poll(5), List.of(3, 4, 5), "the ring buffer");
        ring.delete();
    }
}
