/** The key and certificate of a test server that speaks TLS: made for it alone, and the same after each restart. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FileMode } from "@vivarium/core/runtime";
import { selfSigned } from "@vivarium/server/internal/tls";

export class TestCertificate {
  readonly #own = selfSigned();

  /** What clients have to trust. */
  get pem(): string {
    return this.#own.certificate;
  }

  /** Servers take keys from files, so there is one while `start` runs with the settings that name it. */
  async lendTo<T>(start: (settings: Record<string, string>) => Promise<T>): Promise<T> {
    const directory = await mkdtemp(join(tmpdir(), "vivarium-testkit-"));
    try {
      const file = join(directory, "server.pem");
      await writeFile(file, this.#own.key + this.pem, { mode: FileMode.secretFile });
      // One port for both, because `seed` comes through memory, where there is no TLS.
      return await start({ "client.portUnification": "true", "ssl.keyStore.location": file, "ssl.clientAuth": "none" });
    } finally {
      await rm(directory, { recursive: true });
    }
  }
}
