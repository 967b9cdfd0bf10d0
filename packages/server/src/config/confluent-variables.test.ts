import assert from "node:assert/strict";
import { test } from "node:test";
import { checkConfluentVariables } from "./confluent-variables.ts";
import { parseConfig } from "./parse-config.ts";

const JAAS = { file: "jaas.conf", text: 'Server { DigestLoginModule required user_bob="secret"; };' };
const SASL = "java.security.auth.login.config=jaas.conf\n";
const TLS = "secureClientPort=2281\nssl.keyStore.location=a.p12\n";
const MEMBERS = "initLimit=5\nsyncLimit=2\nserver.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\n";
const ONE_MEMBER = "initLimit=5\nsyncLimit=2\nstandaloneEnabled=false\nserver.1=a:1:2\n";
const PROVIDER = "org.apache.zookeeper.server.auth.SASLAuthenticationProvider";

function check(environment: Record<string, string>, lines = "", directories: readonly string[] = []) {
  const { config } = parseConfig({
    file: "zoo.cfg",
    text: `dataDir=/data\nclientPort=2181\n${lines}`,
    myid: { file: "myid", text: "1" },
    jaas: lines.includes(SASL) ? JAAS : undefined,
  });
  return checkConfluentVariables({
    environment: { ZOOKEEPER_CLIENT_PORT: "2181", ...environment },
    config,
    appliedProperties: [],
    exists: (directory) => directories.includes(directory),
  });
}

const REFUSED: readonly [name: string, value: string, providing: string, lacking?: string][] = [
  ["ZOOKEEPER_SERVERS", "a:2888:3888;b:2888:3888;c:2888:3888:observer", MEMBERS],
  ["ZOOKEEPER_SERVERS", "a:2888:3888;b:2888:3888;c:2888:3888", MEMBERS, ONE_MEMBER],
  ["ZOOKEEPER_SERVER_ID", "2", "", MEMBERS],
  ["ZOOKEEPER_GROUPS", "1:2:3", `${MEMBERS}group.1=1:2:3`, MEMBERS],
  ["ZOOKEEPER_WEIGHTS", "1;1;0", `${MEMBERS}group.1=1:2:3\nweight.3=0`, MEMBERS],
  ["ZOOKEEPER_DATA_DIR", "/zk", "dataDir=/zk/data"],
  ["ZOOKEEPER_DATA_LOG_DIR", "/log/", "dataLogDir=/log"],
  ["ZOOKEEPER_AUTH_PROVIDER_SASL", PROVIDER, SASL],
  ["ZOOKEEPER_AUTH_PROVIDER_1", "com.example.Provider", "authProvider.1=example"],
  ["ZOOKEEPER_REQUIRE_CLIENT_AUTH_SCHEME", "sasl", `${SASL}sessionRequireClientSASLAuth=true`, SASL],
  ["ZOOKEEPER_SECURE_CLIENT_PORT", "2182", TLS],
  ["ZOOKEEPER_SSL_KEYSTORE_PASSWORD", "secret", "ssl.keyStore.password=other"],
  ["ZOOKEEPER_SSL_CIPHER_SUITES", "TLS_AES_256_GCM_SHA384", "ssl.ciphersuites=TLS_AES_256_GCM_SHA384"],
  ["ZOOKEEPER_SSL_CLIENT_AUTH", "need", "", "ssl.clientAuth=want"],
  ["ZOOKEEPER_SSL_HOSTNAME_VERIFICATION", "true", "", "ssl.hostnameVerification=false"],
  ["ZOOKEEPER_SSL_OCPS", "true", "ssl.ocsp=true"],
  ["ZOOKEEPER_SSL_QUORUM", "true", "sslQuorum=true\nssl.quorum.keyStore.location=a.p12"],
  ["ZOOKEEPER_SKIP_ACL", "no", "", "skipACL=yes"],
  ["ZOOKEEPER_CLIENT_PORT_ADDRESS", "127.0.0.1", "clientPortAddress=127.0.0.1"],
  ["ZOOKEEPER_ADMIN_ENABLE_SERVER", "false", "admin.enableServer=false", "admin.enableServer=true"],
  ["ZOOKEEPER_ADMIN_SERVER_ADDRESS", "127.0.0.1", "admin.serverAddress=127.0.0.1"],
  ["ZOOKEEPER_4LW_COMMANDS_WHITELIST", "ruok", "", "4lw.commands.whitelist=*"],
  ["KAFKA_OPTS", "-Xmx1g -Djava.security.auth.login.config=/secret", SASL],
  ["KAFKA_OPTS", `-Dzookeeper.authProvider.1=${PROVIDER}`, SASL],
  ["KAFKA_OPTS", "-Dzookeeper.sessionRequireClientSASLAuth=true", `${SASL}sessionRequireClientSASLAuth=true`, SASL],
  ["EXTRA_ARGS", "-Dzookeeper.requireClientAuthScheme=sasl", `${SASL}sessionRequireClientSASLAuth=true`, SASL],
];

for (const [name, value, providing, lacking = ""] of REFUSED) {
  test(`${name}=${value} is refused unless the configuration provides it`, () => {
    const problems = check({ [name]: value }, lacking);
    assert.deepEqual(
      problems.map(({ key }) => key.split(" ").at(-1)),
      [name],
    );
    assert.doesNotMatch(JSON.stringify(problems), /secret/);
    assert.deepEqual(check({ [name]: value }, providing), []);
  });
}

test("variables that lose no member, protection or data are ignored", () => {
  const environments: Record<string, string>[] = [
    { ZOOKEEPER_TICK_TIME: "2000", ZOOKEEPER_SERVER_ID: "2", ZOOKEEPER_SERVERS: "zk:2888:3888", ZOOKEEPER_GROUPS: "" },
    { ZOOKEEPER_SERVERS: "zk1:2181,zk2:2181,[::1:2]:2181", ZOOKEEPER_HOME: "/opt", ZOOKEEPER_SASL_ENABLED: "false" },
    { ZOOKEEPER_SSL_QUORUM: "false", ZOOKEEPER_SSL_CLIENT_AUTH: "none", ZOOKEEPER_SKIP_ACL: "yes" },
    { ZOOKEEPER_SSL_HOSTNAME_VERIFICATION: "false", ZOOKEEPER_CLIENT_PORT_ADDRESS: "0.0.0.0" },
    { ZOOKEEPER_ADMIN_ENABLE_SERVER: "true", ZOOKEEPER_ADMIN_SERVER_PORT: "9090" },
    { KAFKA_OPTS: "-Dzookeeper.4lw.commands.whitelist=* -Dzookeeper.sasl.client=true", KAFKA_HEAP_OPTS: "-Xmx1g" },
    // A broker on the same machine.
    { ZOOKEEPER_CLIENT_PORT: "", KAFKA_OPTS: "-Djava.security.auth.login.config=/kafka.conf" },
  ];
  for (const environment of environments) assert.deepEqual(check(environment), []);
});

test("the variables that Kubernetes sets for a Service are ignored", () => {
  for (const service of ["ZOOKEEPER", "ZOOKEEPER_CLIENT", "ZOOKEEPER_SECURE_CLIENT", "ZOOKEEPER_ADMIN_SERVER"]) {
    const environment = {
      ZOO_DATA_DIR: "/data",
      ZOOKEEPER_CLIENT_PORT: "",
      [`${service}_SERVICE_HOST`]: "10.0.0.1",
      [`${service}_SERVICE_PORT`]: "2181",
      [`${service}_SERVICE_PORT_SECURE_CLIENT`]: "2181",
      [`${service}_PORT`]: "tcp://10.0.0.1:2181",
      [`${service}_PORT_2181_TCP_ADDR`]: "10.0.0.1",
    };
    assert.deepEqual(check(environment, "", ["/var/lib/zookeeper/data"]), []);
  }
});

test("a plaintext port is refused if the variables ask only for a secure one", () => {
  const [problem] = check({ ZOOKEEPER_CLIENT_PORT: "", ZOOKEEPER_SECURE_CLIENT_PORT: "2281" }, TLS);
  assert.match(problem?.message ?? "", /plaintext port/);
});

test("the volumes of Confluent's image are refused unless the server uses them", () => {
  const directories = ["/var/lib/zookeeper/data", "/var/lib/zookeeper/log"];
  const image = { ZOO_DATA_DIR: "/data" };
  assert.deepEqual(check({}, "", directories), [], "outside the image, the directories may serve another purpose");
  assert.deepEqual(
    check(image, "", directories).map(({ hint }) => hint.split(",")[0]),
    [`Set ZOO_DATA_DIR=${directories[0]}`, `Set ZOO_DATA_LOG_DIR=${directories[1]}`],
  );
  assert.deepEqual(check(image, `dataDir=${directories[0]}\ndataLogDir=${directories[1]}`, directories), []);
});
