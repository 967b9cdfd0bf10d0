import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FileMode } from "@vivarium/core/runtime";
import { selfSigned } from "@vivarium/server/internal/tls";

/** A self-signed certificate and key for one test server. They stay the same across restarts. */
export class TestCertificate {
  readonly #own = selfSigned();

  /** The certificate that clients must trust. */
  get pem(): string {
    return this.#own.certificate;
  }

  /** Writes the key to a temporary file while `start` runs, because the server loads keys only from files. */
  async lendTo<T>(start: (settings: Record<string, string>) => Promise<T>): Promise<T> {
    const directory = await mkdtemp(join(tmpdir(), "vivarium-testkit-"));
    try {
      const file = join(directory, "server.pem");
      await writeFile(file, this.#own.key + this.pem, { mode: FileMode.secretFile });
      // Use port unification, because `seed` connects through the in-memory network, which has no TLS.
      return await start({ "client.portUnification": "true", "ssl.keyStore.location": file, "ssl.clientAuth": "none" });
    } finally {
      await rm(directory, { recursive: true });
    }
  }
}
