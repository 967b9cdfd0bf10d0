// Checks that ordinary searches find the right page. If one fails, use the reader's words in the page's title, in a
// heading, or in the page's description in docs/README.md.
import { globSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { base, site } from "./locations.ts";
import { loadJSON } from "./search-ranking.ts";

/** For each page or section, the searches that must show it among the first three results. */
const SEARCHES = {
  "guide/installation": ["install", "npm install", "installing", "uninstall"],
  "guide/tutorial": ["getting started", "quickstart"],
  "guide/programming": ["watches", "ephemeral nodes", "compare-and-swap", "compare and swap"],
  "guide/guarantees": ["linearizable", "stale reads"],
  "guide/errors": ["retry", "retries", "connection loss"],
  "guide/fencing-tokens": ["fencing token"],
  "guide/graceful-shutdown": ["graceful shutdown", "SIGTERM"],
  "guide/comparison": ["etcd", "ClickHouse Keeper", "Consul"],
  "guide/faq#can-the-data-directory-be-on-nfs": ["NFS"],
  "guide/faq#how-do-i-wipe-all-data-and-start-over": ["wipe all data"],
  "guide/bindings": ["Python", "Java client"],
  "guide/migrate-from-node-clients": ["node-zookeeper-client"],
  "guide/rest-api": ["HTTP API"],
  "guide/testkit": ["unit testing", "Jest", "Vitest", "node:test", "transformIgnorePatterns"],
  "guide/embedded-ensemble": ["embedded ensemble", "embedded server"],
  "guide/redis": ["Redis", "Redlock", "BullMQ"],
  "guide/frameworks#nestjs": ["NestJS"],
  "guide/frameworks#serverless-functions-and-aws-lambda": ["serverless", "AWS Lambda"],
  "guide/frameworks": ["Express", "Next.js", "PM2", "connection pool"],
  "guide/faq": ["expire a key", "rename a node", "maximum znode size", "load balancer"],
  "recipes/timing": ["lost lock", "blocked event loop"],
  "recipes/mutex": ["lock", "distributed lock", "Mutex", "reentrant lock"],
  "recipes/mutex#extend-a-lock": ["extend a lock"],
  "recipes/leader-latch": ["leader election"],
  "recipes/discovery": ["service discovery"],
  "recipes/rate-limiter": ["rate limiting"],
  "recipes/queue#deduplicate-jobs": ["deduplicate jobs"],
  "recipes/queue#cancel-postpone-or-replace-a-job": ["cancel a job"],
  "recipes/queue": ["delayed jobs", "dead letter queue"],
  "recipes/queue#job-timeouts": ["job timeout"],
  "recipes/cluster-job": ["cron job", "cron expression", "croner"],
  "operations/high-availability": ["high availability", "network partition", "split brain", "split-brain", "failover"],
  "operations/monitoring": [
    "health check",
    "healthcheck",
    "Prometheus",
    "Grafana",
    "readiness probe",
    "which server is the leader",
    "list connected clients",
  ],
  "operations/server": ["log rotation", "high CPU", "change log level", "heap size"],
  "operations/server#ports-to-open-in-a-firewall": ["which ports to open", "firewall"],
  "operations/bitnami": ["Bitnami"],
  "operations/kubernetes": ["Kubernetes", "k8s", "Helm"],
  "operations/deploy": ["Docker", "systemd"],
  "operations/production-checklist": ["sizing", "hardware requirements", "clock skew", "NTP"],
  "operations/rolling-upgrade": ["rolling upgrade", "downgrade", "how do I upgrade", "reload configuration"],
  "operations/membership": ["add a server", "reconfig"],
  "operations/migrate": ["migrate from ZooKeeper"],
  "operations/authentication": ["Kerberos", "SASL", "authentic"],
  "operations/authentication#if-you-forgot-a-password": ["forgot password"],
  "operations/authorization": ["authorization", "RBAC", "ACL"],
  "operations/tenants": ["tenant", "multi-tenancy"],
  "operations/tls": ["mTLS", "SSL", "certificate rotation"],
  "operations/tls#a-certificate-has-expired": ["certificate expired"],
  "operations/backup": ["backup", "point-in-time recovery"],
  "operations/disaster-recovery": ["disaster recovery", "quorum loss", "accidentally deleted a node"],
  "operations/sessions": ["session timeout"],
  "operations/troubleshooting": [
    "disk full",
    "out of memory",
    "not in the whitelist",
    "not currently serving requests",
    "myid file is missing",
    "address already in use",
    "client has seen zxid",
    "stuck lock",
    "Cannot open channel",
  ],
  "operations/troubleshooting#a-lock-is-stuck-and-never-released": ["lock stuck after restart"],
  "operations/troubleshooting#too-many-connections": ["too many connections"],
  "operations/troubleshooting#the-leader-keeps-changing": ["leader keeps changing"],
  "operations/troubleshooting#too-many-open-files-emfile": ["too many open files"],
  "operations/security": ["encryption at rest"],
  "operations/shell": ["copy data to another cluster"],
  "reference/platforms": ["macOS", "Windows", "Bun"],
  "reference/performance": ["benchmark"],
  "reference/configuration": ["tickTime"],
  "reference/versioning": ["semver"],
  "reference/powered-by": ["Kafka"],
  "internals/client-protocol": ["wire protocol"],
  "api/client/classes/ZooKeeper": ["getChildren"],
};

const isInternal = (url: string) => url.startsWith("internals/");

/** Loads the built site's index as its search dialog does. */
async function loadIndex() {
  const [file] = globSync("assets/chunks/@localSearchIndex*", { cwd: site });
  if (file === undefined) throw new Error(`${site} has no search index.`);
  return loadJSON((await import(pathToFileURL(join(site, file)).href)).default);
}

/** Returns the searches that miss their page, each with what it finds instead. */
export async function failedSearches() {
  const index = await loadIndex();
  return Object.entries(SEARCHES).flatMap(([target, queries]) =>
    queries.flatMap((query) => {
      const found = index.search(query).map(({ id }) => id.slice(base.length).replace(".html", ""));
      const urls = found.slice(0, 3);
      const early = found.slice(0, found.findLastIndex((url) => !isInternal(url)) + 1).find(isInternal);
      if (early !== undefined && !isInternal(target)) return [`the search "${query}" should rank ${early} last`];
      if (urls.some((url) => url === target || url.startsWith(`${target}#`))) return [];
      return [`the search "${query}" should find ${target}, but finds: ${urls.join(", ") || "nothing"}`];
    }),
  );
}
