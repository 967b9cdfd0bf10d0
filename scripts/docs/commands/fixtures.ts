// The preconditions of each documentation page, and how its commands are adapted for testing. A page without an entry
// only needs a running server.
import { freeEnsemblePort } from "../../../tests/support/src/processes/index.ts";

/** How to run a command. The first matching rule applies: the page's rules, then `commonRules`. */
export interface Rule {
  when: RegExp;
  /** Replaces the matched text. */
  as?: string;
  /** For a command that does not exit: it succeeds once it prints this. */
  until?: RegExp;
  /** The command starts a server, so it runs in a separate sandbox. */
  isolated?: boolean;
  /** The expected exit code. Default: 0. curl exits with 22 on any HTTP error. */
  code?: number;
  /** The reason to skip the command. */
  skip?: string;
}

export interface Fixture {
  /** Another test file that runs the page's fenced blocks, because they need more setup. */
  testedBy?: string;
  /** Commands to run before the server starts. */
  before?: string;
  /** Commands to run once the server is ready. */
  given?: string;
  rules?: Rule[];
}

const SERVER_READY = /serving clients/;
const GATEWAY_READY = /gateway: listening|http:\/\/127/;
const npm = 'npm --prefix "$CHECKOUT"';
const explicitOptions = '--port 2181 --http 9998 --set admin.serverPort=8080 --data-dir "$PWD/data"';

export const commonRules: Rule[] = [
  { when: /^npm start$/, as: `${npm} start -- ${explicitOptions}`, isolated: true, until: GATEWAY_READY },
  { when: /^(npx )?vivarium server.*/, as: "$& --port 2181", isolated: true, until: SERVER_READY },
  { when: /^(npx )?vivarium gateway.*/, as: "$& --port 0", until: GATEWAY_READY },
  { when: /^npm (run sim .*--count) \d+/, as: `${npm} $1 2` },
  { when: /^npm(?= run sim )/, as: npm },
  {
    when: /\bnpm (test|run (check|docs|packages|interop))\b|^\.ci\/run/,
    skip: "covered by .ci/run or the release tests",
  },
  { when: /^npm run test:(release|nightly)/, skip: "takes hours, and runs this test" },
  { when: /\bnpm run bench\b/, skip: "takes minutes and needs an idle machine" },
  { when: /^npm run soak\b/, skip: "takes minutes; the release tests run it" },
  { when: /^npm run test:platforms/, skip: "takes minutes; the release tests run it" },
  { when: /^npm run test:kubernetes/, skip: "needs a Kubernetes cluster; the release tests run it" },
  { when: /^npm install/, skip: "nothing is published yet; npm run packages installs the tarballs" },
];

const nodes = (...paths: string[]) => `printf 'create %s 1\\n' ${paths.join(" ")} | vivarium shell zk1:2181`;
const scripts = (...names: string[]) =>
  `for name in ${names.join(" ")}; do printf '#!/bin/sh\\necho ran\\n' >$name; chmod +x $name; done`;
const settings = (...lines: string[]) => `printf '%s\\n' ${lines.join(" ")} >>zoo.cfg`;
const ensembleOfOne = `mkdir data; echo 1 >data/myid
  ${settings("initLimit=10", "syncLimit=5", "standaloneEnabled=false", "server.1=zk1:2888:3888")}`;
const threeServers = "tests/integration/src/cli/deploy-page.test.ts";
const runbook = "tests/integration/src/cli/disaster-recovery-page.test.ts";
const shownCommands = "tests/integration/src/cli/documented-commands.test.ts";

export const fixtures: Record<string, Fixture> = {
  "CONTRIBUTING.md": { rules: [{ when: /^npm run (fix|api)/, skip: "modifies the checkout" }] },
  "docs/operations/authorization.md": {
    given: `${nodes("/apps", "/apps/web", "/apps/web/config")}; echo super:secret >super.txt
      sed -n '/^...json$/,/^}$/p' "$CHECKOUT"/docs/operations/authorization.md | tail -n +2 >roles.json`,
  },
  "docs/operations/backup.md": { testedBy: "tests/integration/src/cli/backup-page.test.ts" },
  "docs/guide/bindings.md": { testedBy: "tests/interop/bindings.test.mjs" },
  "docs/reference/compatibility.md": {
    rules: [{ when: /^node tests\/interop/, skip: "needs Java; npm run interop runs it with fewer seeds" }],
  },
  "docs/operations/deploy.md": {
    rules: [
      { when: /^(docker|helm) /, skip: "needs Docker or Kubernetes" },
      { when: /^npm (ci|pack)/, skip: "covered by npm run packages" },
      { when: /^vivarium \w+ zoo\.cfg/, skip: "covered by tests/integration/src/cli/service-command.test.ts" },
      { when: /^/, skip: `covered by ${threeServers}` },
    ],
  },
  "docs/operations/bitnami.md": { rules: [{ when: /^(helm|kubectl) /, skip: "needs Kubernetes" }] },
  "docs/operations/kubernetes.md": { rules: [{ when: /^(helm|kubectl) /, skip: "needs Kubernetes" }] },
  "docs/operations/rolling-upgrade.md": { testedBy: threeServers },
  "docs/operations/monitoring.md": {
    before: ensembleOfOne,
    given: "echo super:secret >super.txt",
    // The response does not end with a newline.
    rules: [{ when: /readyz$/, as: "$& && echo" }],
  },
  "docs/operations/disaster-recovery.md": { testedBy: runbook },
  "docs/operations/doctor.md": {
    given: "for n in 1 2 3; do cp zoo.cfg member$n.cfg; done",
    // The exit code depends on this machine's disk, so check only the output.
    rules: [
      { when: /^(vivarium doctor data$|rm data)/, skip: `needs sample data; covered by ${shownCommands}` },
      { when: /zk1\.cfg.*/, as: "member?.cfg", until: /No problems found|\d problem|checks could not run/ },
      { when: /^vivarium doctor/, until: /No problems found|\d problem|checks could not run/ },
    ],
  },
  "docs/guide/embedded-ensemble.md": { testedBy: "scripts/docs/embedded-ensemble.slow.test.ts" },
  "docs/operations/files.md": { testedBy: shownCommands },
  "docs/guide/installation.md": {
    rules: [
      { when: /^npm run (tarballs|single-file)/, skip: "rebuilds the checkout; npm run packages tests the same build" },
      { when: /^docker /, skip: "needs Docker" },
      { when: /^(pnpm|yarn) /, skip: "covered by npm run test:platforms" },
      { when: /git\+URL/, skip: "covered by scripts/git-install.slow.test.ts" },
      { when: /^node vivarium\.mjs/, skip: "npm run packages builds and runs the single file" },
    ],
  },
  "docs/guide/rest-api.md": {
    given: `echo '{}' | tee app.json new.json; ${nodes("/leader", "/log", "/members")}
      printf 'set /leader %s\\n' 1 2 3 | vivarium shell zk1:2181
      etag() { curl -i localhost:9998/v1/nodes/config/app | grep -i ^etag | grep -o '".*"'; }`,
    rules: [
      { when: /^curl -N/, until: /"ready"/ },
      { when: /'If-Match: .*?'/, as: '"If-Match: $(etag)"' },
      { when: /If-None-Match/, code: 22 },
      { when: /.*\/v1\/sessions$/, as: "id=$($& | cut -d '\"' -f 4)" },
      { when: /ID'/, as: "'$id" },
      { when: /ID$/, as: "$id" },
    ],
  },
  "docs/operations/membership.md": {
    rules: [
      {
        when: /learner_master/,
        skip: "needs an observer connected to a follower; covered by the admin server's tests",
      },
      { when: /^/, skip: "covered by tests/integration/src/cli/membership-page.test.ts" },
    ],
  },
  "docs/internals/memory.md": {
    rules: [{ when: /^node .*/, as: '(cd "$CHECKOUT"; $&)' }],
  },
  "docs/operations/migrate.md": {
    before: ensembleOfOne,
    rules: [
      {
        when: /vivarium migrate|zkServer/,
        skip: "needs Apache ZooKeeper; covered by tests/interop/membership/migrate.mjs",
      },
      { when: /^systemctl /, skip: "needs systemd" },
    ],
  },
  "docs/operations/server.md": {
    rules: [
      // The sandbox server already has a superuser with this password.
      { when: /openssl rand -hex 16/, as: "echo secret" },
      { when: /--log-file.*/, as: "$& --port 2181 & tail -F vivarium.log", isolated: true, until: SERVER_READY },
    ],
  },
  "docs/reference/performance.md": {
    given: nodes("/team"),
    rules: [
      { when: /--seconds 10/, as: "--seconds 0.1 --connections 2" },
      { when: /^npx vivarium bench.*/, as: "$& --seconds 0.1 --only reads,mixed --connections 2" },
    ],
  },
  "docs/internals/releasing.md": {
    given:
      '(cd "$CHECKOUT"; git ls-files "*package*.json" "scripts/*.ts" "*/version.ts" "*deploy*" | tar c -T -) | tar x',
    rules: [{ when: /^git /, skip: "publishes a release" }],
  },
  "SECURITY.md": {
    rules: [{ when: /^npm audit/, skip: "needs npm's advisory service; npm run packages runs it against a local one" }],
  },
  "docs/operations/tools.md": {
    rules: [{ when: /^vivarium ensemble$/, as: `$& --port ${await freeEnsemblePort()}`, until: /^ready: /m }],
  },
  "docs/operations/repair.md": { testedBy: "tests/integration/src/cli/repair-command.test.ts" },
  "docs/operations/shell.md": {
    given: `${nodes("/app", "/app/port", "/app/config")}; ${scripts("backup.sh", "report.sh", "reload.sh")}
      echo 'ls /' >commands.txt; vivarium shell zk1:2181 create /json '{"server":{"port":80}}'`,
    rules: [
      { when: /^vivarium shell( host-1(?!:)|$)/, as: "vivarium shell zk1:2181" },
      {
        when: /HOSTS( watch.*)/,
        as: "zk1:2181$1 & while vivarium shell zk1:2181 set /app/config 2; do :; done",
        until: /^ran/m,
      },
      { when: /^ssh |127\.0\.0\.1:12181/, skip: "needs an SSH server" },
      { when: /HOSTS/, as: "zk1:2181" },
      { when: /\.100000001/, as: ".?" },
    ],
  },
  "docs/operations/tenants.md": {
    before: `openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=admin -addext subjectAltName=IP:zk1 -keyout key.pem -out ca.pem
      cat key.pem ca.pem >admin.pem
      ${settings("secureClientPort=2888", "secureClientPortAddress=zk1", "X509AuthenticationProvider.superUser=CN=admin")}
      ${settings("ssl.keyStore.location=admin.pem", "ssl.trustStore.location=ca.pem")}`,
    rules: [{ when: /127\.0\.0\.1:2281\S+/, as: "zk1:2888" }],
  },
  "docs/operations/tls.md": {
    before: `openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=admin -addext subjectAltName=IP:zk1 -keyout key.pem -out quorum-ca.pem
      cat key.pem quorum-ca.pem >operator.pem
      ${settings("ssl.quorum.keyStore.location=operator.pem", "ssl.quorum.trustStore.location=quorum-ca.pem")}
      ${settings("admin.forceHttps=true", "admin.needClientAuth=true")}
      ${settings("authProvider.x509=org.apache.zookeeper.server.auth.X509AuthenticationProvider")}
      ${settings("X509AuthenticationProvider.superUser=CN=admin")}`,
    rules: [{ when: /^(?!curl )/, skip: `sets up three servers; covered by ${runbook}` }],
  },
  "docs/operations/troubleshooting.md": { testedBy: shownCommands },
  "docs/guide/tutorial.md": { testedBy: "scripts/docs/tutorial.slow.test.ts" },
};
