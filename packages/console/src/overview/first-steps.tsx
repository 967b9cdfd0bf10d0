/** What to do with an empty server. `servers` is a connect string. */
export function FirstSteps({ servers }: { readonly servers: string }) {
  const program = [
    'import { connect } from "@vivarium/client";',
    "",
    `const zk = await connect("${servers}");`,
    'await zk.create("/greeting", "hello");',
  ];
  return (
    <>
      <section class="panel first-steps" aria-label="Connect">
        <header>
          <h2>Connect</h2>
        </header>
        <p>This ensemble has no data yet. Use any ZooKeeper client, such as the shell:</p>
        <pre>vivarium shell {servers}</pre>
        <p>Or connect from a program:</p>
        <pre>{program.join("\n")}</pre>
      </section>
      <section class="panel first-steps" aria-label="Add sample data">
        <header>
          <h2>Add sample data</h2>
        </header>
        <p>Run this in a clone of the repository, and this page fills with services, a queue, a leader and a lock:</p>
        <pre>node examples/sample-data.mjs {servers}</pre>
        <p class="muted">It writes only below /shop, and runs until you press Ctrl-C.</p>
      </section>
    </>
  );
}
