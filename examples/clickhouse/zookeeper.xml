<!-- Connects ClickHouse to three Vivarium servers. Save it as /etc/clickhouse-server/config.d/zookeeper.xml. -->
<clickhouse>
  <zookeeper>
    <node><host>zk1.example.com</host><port>2181</port></node>
    <node><host>zk2.example.com</host><port>2181</port></node>
    <node><host>zk3.example.com</host><port>2181</port></node>
    <!-- The servers grant at most maxSessionTimeout, which is 20 ticks by default. -->
    <session_timeout_ms>30000</session_timeout_ms>
    <!-- Without this, ClickHouse ends its session after 2^31 requests. -->
    <use_xid_64>true</use_xid_64>
    <!-- Optional: authenticate with the digest scheme, and restrict new nodes to this identity. -->
    <identity>clickhouse:change-me</identity>
  </zookeeper>
</clickhouse>
