/** Finds the public constructors, methods and functions that take data which their caller can change afterwards. */
import { removeNested } from "./public-api.ts";

const DECLARATION = /^(?:export )?(?:declare )?(?:abstract )?(class|interface|type|function) (\w+)(.*(?:\n[ }].*)*)/gm;
/** Types that are declared elsewhere, and that hold no data. */
const WITHOUT_DATA = ["AbortSignal", "ZooKeeper", "Transaction", "CreateMode", "Omit", "Pick", "Partial", "Zxid"];
/** These are used for their behaviour, so they are shared on purpose. */
const SHARED = /\b(DataCodec|StandardSchema)<[^<>]*(<[^<>]*>)?[^<>]*>|\btypeof [\w.]+|"[^"]*"|\b\w+\??:/g;

/** Splits a text at the separators that are outside brackets. */
function split(text: string, separators: string): string[] {
  const parts = [""];
  let depth = 0;
  for (const character of text) {
    if ("([{<".includes(character)) depth++;
    if (")]}>".includes(character)) depth--;
    if (depth === 0 && separators.includes(character)) parts.push("");
    else parts[parts.length - 1] += character;
  }
  return parts;
}

/** Returns the parameters of a signature that begins with its type parameters or its parameter list. */
function parametersOf(signature: string): string[] {
  const [head = ""] = split(signature, ":;");
  const list = head.startsWith("<") ? head.slice(head.indexOf(">(") + 1) : head;
  return split(list.slice(1, -1), ",");
}

const bodyOf = (text: string): string => /^(?:.*?\n\}[^\n]*\{|[^\n]*)\n(.*)\}$/s.exec(text)?.[1] ?? "";

/**
 * Returns their names, as "new Class", "Class.method" or "function". A type counts as data unless it is known to consist
 * of primitives, callbacks and handles, so a new type is not overlooked. The `acl` option of a recipe's constructor does
 * not count, because the check `changed options` covers it for every entry.
 * @param index The declarations of the package's `index.ts`.
 */
export function findDataParameters(index: string, declarationText: string): string[] {
  const text = declarationText.replace(/ *\/\*\*.*?\*\/\n?/gs, "").replaceAll("=>", "→");
  const declarations = [...text.matchAll(DECLARATION)].map(([, kind, name = "", rest = ""]) => ({ kind, name, rest }));
  const hasData = (type: string, ignoresAcl: boolean, seen: readonly string[] = []): boolean => {
    if (split(type, "→").length > 1) return false;
    const withoutCallbacks = removeNested(type, /\([^()]*\) →[^;()]*|\([^()→]*:[^()→]*\)(?! →)/g);
    const rest = withoutCallbacks.replace(SHARED, "").replaceAll("ACL[]", ignoresAcl ? "" : "[]");
    if (/\[\]|\b(unknown|any|object)\b/.test(rest)) return true;
    // The arguments of a generic type count only where its members use them.
    const words = rest.replace(/(Options|Listener|Strategy)<\w+>/g, "$1").match(/\b[A-Z]\w*/g) ?? [];
    return words.some((word) => {
      if (WITHOUT_DATA.includes(word) || seen.includes(word)) return false;
      const declared = declarations.find(({ name }) => name === word);
      if (declared?.kind === "class") return false;
      const definition = declared?.rest.replace(/^<[^<>]*>/, "");
      return definition === undefined || hasData(definition, ignoresAcl, [...seen, word]);
    });
  };
  const takesData = (signature: string, ignoresAcl = false): boolean =>
    parametersOf(signature).some((parameter) => hasData(parameter, ignoresAcl));

  const exported = new Set(index.replace(/"[^"]*"/g, "").match(/\w+/g));
  const found = declarations.flatMap(({ kind, name, rest }) => {
    if (!exported.has(name) || name.endsWith("Error")) return [];
    if (kind === "function") return takesData(rest) ? [name] : [];
    return bodyOf(rest)
      .split(/^ {4}(?=\S)(?![})])/m)
      .flatMap((member) => {
        const [, method, signature = ""] = /^(?:abstract |static )?(\w+)([<(].*)/s.exec(member) ?? [];
        if (method === undefined || !takesData(signature, method === "constructor")) return [];
        return method === "constructor" ? `new ${name}` : `${name}.${method}`;
      });
  });
  return [...new Set(found)];
}
