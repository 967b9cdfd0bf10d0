/** A text with holes that nodes fill. The template is a program, in JavaScript: use only those that you would run. */
import { NoNodeError, type ReadOptions } from "@vivarium/client";
import { replaceFile } from "@vivarium/core/runtime";
import { Eta } from "eta";
import type { Shell } from "../commands/command.ts";
import { UsageError } from "../language/usage-error.ts";
import { readText } from "../read-text.ts";

export interface Rendered {
  readonly text: string;
  /** Resolves at the first change of what was read, if it was to be watched. */
  readonly changed: Promise<void>;
}

export class Template {
  readonly #file: string;
  readonly #text: string;

  private constructor(file: string, text: string) {
    this.#file = file;
    this.#text = text;
  }

  /** @throws UsageError */
  static async read(file: string): Promise<Template> {
    return new Template(file, await readText(file));
  }

  /** @throws UsageError that says what is wrong with the template; RequestError of a node that cannot be read */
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
      children: async (path: string): Promise<string[]> => (await zk.getChildren(path, options)).children.sort(),
      exists: async (path: string): Promise<boolean> => (await zk.exists(path, options)) !== null,
    };
    // What comes out is no HTML.
    const eta = new Eta({ useWith: true, autoEscape: false, autoTrim: false });
    try {
      return { text: await eta.renderStringAsync(this.#text, nodes), changed };
    } catch (error) {
      if (error instanceof NoNodeError || !(error instanceof Error)) throw error;
      throw new UsageError(`${this.#file}: ${error.message}`);
    }
  }

  /** Replaces the file atomically. It keeps its mode. */
  write(file: string, text: string): Promise<void> {
    return replaceFile(file, text);
  }
}
