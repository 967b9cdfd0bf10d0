import java.time.Duration;
import java.util.*;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.serialization.*;

/** The Kafka client for kafka.mjs. Arguments: BROKERS SASL_BROKERS ZOOKEEPER. */
public class Topics {
  static final String TOPIC = "events";
  static final AclBinding ALICE = new AclBinding(
      new ResourcePattern(ResourceType.TOPIC, TOPIC, PatternType.LITERAL),
      new AccessControlEntry("User:alice", "*", AclOperation.ALL, AclPermissionType.ALLOW));

  final String brokers, brokersWithLogin, zookeeper;
  final Admin admin;

  public static void main(String[] args) throws Exception {
    CommandLoop.serve(new Topics(args[0], args[1], args[2]));
  }

  Topics(String brokers, String brokersWithLogin, String zookeeper) {
    this.brokers = brokers;
    this.brokersWithLogin = brokersWithLogin;
    this.zookeeper = zookeeper;
    admin = Admin.create(Map.of("bootstrap.servers", brokers));
  }

  void create(int partitions) throws Exception {
    admin.createTopics(List.of(new NewTopic(TOPIC, partitions, (short) 2))).all().get();
  }

  void grow(int partitions) throws Exception {
    admin.createPartitions(Map.of(TOPIC, NewPartitions.increaseTo(partitions))).all().get();
  }

  void delete() throws Exception {
    admin.deleteTopics(List.of(TOPIC)).all().get();
  }

  private List<TopicPartitionInfo> partitions() throws Exception {
    return admin.describeTopics(List.of(TOPIC)).allTopicNames().get().get(TOPIC).partitions();
  }

  /** Counts the partitions that have both replicas in sync. */
  long inSync() throws Exception {
    return partitions().stream().filter(p -> p.isr().size() == 2).count();
  }

  void reassign(int replicas) throws Exception {
    var target = new NewPartitionReassignment(List.of(0, 1).subList(0, replicas));
    admin.alterPartitionReassignments(Map.of(new TopicPartition(TOPIC, 0), Optional.of(target))).all().get();
  }

  /** Elects the preferred leaders, and counts the partitions that are then led by their first replica. */
  long electPreferred() throws Exception {
    // Use a new client, because one that knows the old controller keeps contacting it for minutes.
    try (Admin fresh = Admin.create(Map.of("bootstrap.servers", brokers))) {
      fresh.electLeaders(ElectionType.PREFERRED, null).all().get();
    }
    return partitions().stream().filter(p -> p.replicas().get(0).equals(p.leader())).count();
  }

  void configure(String name, String value) throws Exception {
    set(new ConfigResource(ConfigResource.Type.TOPIC, TOPIC), name, value);
  }

  void configureBrokers(String name, String value) throws Exception {
    set(new ConfigResource(ConfigResource.Type.BROKER, ""), name, value);
  }

  String settingOf(String id, String name) throws Exception {
    var broker = new ConfigResource(ConfigResource.Type.BROKER, id);
    return admin.describeConfigs(List.of(broker)).all().get().get(broker).get(name).value();
  }

  private void set(ConfigResource of, String name, String value) throws Exception {
    var change = new AlterConfigOp(new ConfigEntry(name, value), AlterConfigOp.OpType.SET);
    admin.incrementalAlterConfigs(Map.of(of, List.of(change))).all().get();
  }

  /** Uses Kafka's own tool, which writes directly to ZooKeeper. */
  void configureDirectly(String type, String name, String setting) {
    kafka.admin.ConfigCommand.main(new String[] {"--zookeeper", zookeeper, "--alter", "--entity-type", type, "--entity-name", name, "--add-config", setting});
  }

  Object limit(String user, int rate) throws Exception {
    var whom = new ClientQuotaEntity(Map.of("user", user));
    admin.alterClientQuotas(List.of(new ClientQuotaAlteration(whom, List.of(new ClientQuotaAlteration.Op("producer_byte_rate", (double) rate))))).all().get();
    return admin.describeClientQuotas(ClientQuotaFilter.all()).entities().get().get(whom);
  }

  void allow() throws Exception {
    admin.createAcls(List.of(ALICE)).all().get();
  }

  void forbid() throws Exception {
    admin.deleteAcls(List.of(ALICE.toFilter())).all().get();
  }

  void produce(int from, int count) throws Exception {
    send(Map.of("bootstrap.servers", brokers), from, count);
  }

  void produceAsAlice(String password) throws Exception {
    String login = "org.apache.kafka.common.security.scram.ScramLoginModule required username=alice password=" + password + ";";
    send(Map.of("bootstrap.servers", brokersWithLogin, "security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "SCRAM-SHA-256",
        "sasl.jaas.config", login, "enable.idempotence", false), 0, 1);
  }

  private void send(Map<String, Object> settings, int from, int count) throws Exception {
    try (var producer = new KafkaProducer<>(settings, new IntegerSerializer(), new IntegerSerializer())) {
      List<Future<?>> sent = new ArrayList<>();
      for (int i = from; i < from + count; i++) sent.add(producer.send(new ProducerRecord<>(TOPIC, i, i)));
      for (Future<?> one : sent) one.get();
    }
  }

  /** Counts the distinct numbers that a new consumer group reads, until it has the expected count or times out. */
  int consume(int expected) {
    Map<String, Object> settings = Map.of("bootstrap.servers", brokers, "group.id", UUID.randomUUID().toString(), "auto.offset.reset", "earliest");
    Set<Integer> seen = new HashSet<>();
    try (var consumer = new KafkaConsumer<>(settings, new IntegerDeserializer(), new IntegerDeserializer())) {
      consumer.subscribe(List.of(TOPIC));
      for (long end = System.currentTimeMillis() + 30_000; seen.size() < expected && System.currentTimeMillis() < end; ) {
        consumer.poll(Duration.ofSeconds(1)).forEach(record -> seen.add(record.value()));
      }
    }
    return seen.size();
  }
}
