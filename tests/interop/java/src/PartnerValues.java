import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.queue.DistributedDelayQueue;
import org.apache.curator.framework.recipes.queue.DistributedIdQueue;
import org.apache.curator.framework.recipes.queue.DistributedPriorityQueue;
import org.apache.curator.framework.recipes.queue.DistributedQueue;
import org.apache.curator.framework.recipes.queue.QueueBase;
import org.apache.curator.framework.recipes.queue.QueueBuilder;
import org.apache.curator.framework.recipes.queue.QueueConsumer;
import org.apache.curator.framework.recipes.queue.QueueSerializer;
import org.apache.curator.framework.recipes.shared.SharedCount;
import org.apache.curator.framework.recipes.shared.VersionedValue;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.ExponentialBackoffRetry;

/** Writes values to and reads values from Curator's queues and counters, for RecipePartner. */
final class PartnerValues {
    private static final QueueSerializer<String> TEXT = new QueueSerializer<>() {
        @Override
        public byte[] serialize(String value) {
            return value.getBytes();
        }

        @Override
        public String deserialize(byte[] bytes) {
            return new String(bytes);
        }
    };

    /** The producers by path. They stay open across idle periods, and create their paths only when they start. */
    private static final Map<String, QueueBase<String>> PRODUCERS = new HashMap<>();

    private static QueueBuilder<String> builder(CuratorFramework curator, String path, QueueConsumer<String> consumer) {
        return QueueBuilder.builder(curator, consumer, TEXT, path).lockPath(path + "-locks");
    }

    static void put(CuratorFramework curator, String recipe, String path, String value) throws Exception {
        if (recipe.equals("long")) {
            new DistributedAtomicLong(curator, path, new ExponentialBackoffRetry(100, 10)).add(Long.parseLong(value));
            return;
        }
        if (recipe.equals("count")) {
            try (SharedCount count = new SharedCount(curator, path, 0)) {
                count.start();
                VersionedValue<Integer> before;
                do {
                    before = count.getVersionedValue();
                } while (!count.trySetCount(before, before.getValue() + Integer.parseInt(value)));
            }
            return;
        }
        QueueBase<String> queue = PRODUCERS.get(path);
        if (queue == null) {
            queue = queue(recipe, builder(curator, path, null));
            queue.start();
            PRODUCERS.put(path, queue);
        }
        switch (recipe) {
            case "ids" -> ((DistributedIdQueue<String>) queue).put(value, "id-17");
            case "priority" -> ((DistributedPriorityQueue<String>) queue).put(value, -3);
            // Due at once: Curator's consumer sets no timer for an item that is queued behind a locked one.
            case "delay" -> ((DistributedDelayQueue<String>) queue).put(value, System.currentTimeMillis());
            default -> ((DistributedQueue<String>) queue).put(value);
        }
        queue.flushPuts(10, TimeUnit.SECONDS);
    }

    private static QueueBase<String> queue(String recipe, QueueBuilder<String> builder) {
        return switch (recipe) {
            case "ids" -> builder.buildIdQueue();
            case "priority" -> builder.buildPriorityQueue(0);
            case "delay" -> builder.buildDelayQueue();
            default -> builder.buildQueue();
        };
    }

    static String get(CuratorFramework curator, String recipe, String path) throws Exception {
        if (recipe.equals("long")) {
            return "" + new DistributedAtomicLong(curator, path, new ExponentialBackoffRetry(100, 10)).get().postValue();
        }
        if (recipe.equals("count")) {
            try (SharedCount count = new SharedCount(curator, path, 0)) {
                count.start();
                return "" + count.getCount();
            }
        }
        BlockingQueue<String> found = new LinkedBlockingQueue<>();
        QueueBase<String> queue = queue(recipe, builder(curator, path, new QueueConsumer<>() {
            @Override
            public void consumeMessage(String value) {
                found.add(value);
            }

            @Override
            public void stateChanged(CuratorFramework client, ConnectionState state) {}
        }));
        int entries = curator.checkExists().forPath(path).getNumChildren();
        queue.start();
        String value = found.poll(10, TimeUnit.SECONDS);
        // Curator deletes the entry only after the value has been consumed.
        while (value != null && curator.checkExists().forPath(path).getNumChildren() >= entries) Thread.sleep(5);
        queue.close();
        return value;
    }

    private PartnerValues() {}
}
