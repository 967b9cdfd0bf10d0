import { NoNodeError, type ReadOptions } from "@vivarium/client";
import { replaceFile } from "@vivarium/core/runtime";
import { Eta } from "eta";
import type { Shell } from "../commands/command.ts";
import { ShellUsageError } from "../language/shell-usage-error.ts";
import { readText } from "../read-text.ts";

export interface Rendered {
  readonly text: string;
  /** Resolves when a node that the template read changes. Never resolves unless watching was requested. */
  readonly changed: Promise<void>;
}

/** An Eta template that can read nodes. Templates run arbitrary JavaScript, so only trusted files should be used. */
export class Template {
  readonly #file: string;
  readonly #text: string;

  private constructor(file: string, text: string) {
    this.#file = file;
    this.#text = text;
  }

  /**
   * Loads a template file.
   *
   * @throws ShellUsageError if the file cannot be read
   */
  static async read(file: string): Promise<Template> {
    return new Template(file, await readText(file));
  }

  /**
   * Renders the template, and optionally watches the nodes that it reads.
   *
   * @throws NoNodeError if a node does not exist; ShellUsageError for any other failure
   */
  async render({ zk, signal }: Shell, isWatched: boolean): Promise<Rendered> {
    let change = (): void => {};
    const changed = new Promise<void>((resolve) => {
      change = resolve;
    });
    const options: ReadOptions = isWatched ? { signal, watch: () => change() } : { signal };
    const get = async (path: string): Promise<string> => (await zk.getData(path, options)).data?.toString() ?? "";
    const nodes = {
      get,
      json: async (path: string): Promise<unknown> => JSON.parse(await get(path)),
      children: async (path: string): Promise<string[]> => (await zk.listChildren(path, options).all()).children.sort(),
      exists: async (path: string): Promise<boolean> => (await zk.exists(path, options)) !== null,
    };
    // The output is not HTML, so disable escaping.
    const eta = new Eta({ useWith: true, autoEscape: false, autoTrim: false });
    try {
      return { text: await eta.renderStringAsync(this.#text, nodes), changed };
    } catch (error) {
      if (error instanceof NoNodeError || !(error instanceof Error)) throw error;
      throw new ShellUsageError(`${this.#file}: ${error.message}`);
    }
  }

  /** Replaces the file atomically and preserves its permissions. */
  write(file: string, text: string): Promise<void> {
    return replaceFile(file, text);
  }
}
