// Gives a bundle its constants back. V8 compiles a value into the code that uses it (constant folding) only if it is a `const`
// of that module, and neither imported nor exported; esbuild makes a `var` of each. Every offset, op code and table would be
// loaded and checked at each use: docs/performance.md has what that costs.
//
//   var A = 1;                    ─►  const A = 1;
//   import { B } from "./b.js";   ─►  import { B as B$in } from "./b.js"; const B = B$in;
//   export { A };                 ─►  export { A$out as A }; const A$out = A;
//
// A name to which anything in its chunk assigns stays as it is, there and where it is imported. No line moves, so source maps hold.
// It counts on two things that esbuild does: its chunks import each other without cycles, and exports stand last.
import { parseSync, Visitor } from "oxc-parser";

/**
 * @param {Map<string, string>} chunks their code, by the names under which they import each other
 * @returns {Map<string, string>} the same, rewritten
 */
export function withConstantBindings(chunks) {
  const parsed = new Map([...chunks].map(([name, code]) => [name, parse(name, code)]));
  return new Map(
    [...parsed].map(([name, chunk]) => {
      const edits = chunk.body.flatMap((statement) => editsOf(statement, chunk, parsed));
      return [name, edited(chunks.get(name), edits)];
    }),
  );
}

function parse(name, code) {
  const { program, errors } = parseSync(name, code, { sourceType: "module" });
  if (errors.length > 0) throw new Error(`${name}: ${errors[0].message}`);
  const { body } = program;
  const constants = new Set(body.flatMap(namesDeclaredBy));
  const assigned = ({ left, argument }) => {
    for (const variable of namesIn(left ?? argument)) constants.delete(variable);
  };
  const kinds = ["AssignmentExpression", "UpdateExpression", "ForInStatement", "ForOfStatement"];
  new Visitor(Object.fromEntries(kinds.map((kind) => [kind, assigned]))).visit(program);
  const exports = body
    .flatMap(({ type, specifiers }) => (type === "ExportNamedDeclaration" ? specifiers : []))
    .filter(({ local }) => constants.has(local.name));
  return { body, constants, exports };
}

function namesDeclaredBy({ type, id, declarations = [] }) {
  if (type === "FunctionDeclaration") return [id.name];
  return declarations.flatMap((declared) => (declared.init === null ? [] : namesIn(declared.id)));
}

/** The variables of a pattern. */
function namesIn(node) {
  if (!node) return [];
  if (node.type === "Identifier") return [node.name];
  return (node.elements ?? node.properties ?? [node.value ?? node.left ?? node.argument]).flatMap(namesIn);
}

function editsOf(statement, { constants, exports }, chunks) {
  const { type, start, end, specifiers } = statement;
  if (statement.kind === "var") {
    const names = statement.declarations.flatMap(({ id }) => namesIn(id));
    return names.every((name) => constants.has(name)) ? [{ start, end: start + "var".length, text: "const" }] : [];
  }
  const replacing = (specifier, text, constant) => [
    { start: specifier.start, end: specifier.end, text },
    { start: end, end, text: ` const ${constant};` },
  ];
  if (type === "ImportDeclaration") {
    const offered = chunks.get(statement.source.value)?.exports.map(({ exported }) => exported.name) ?? [];
    return specifiers.flatMap((specifier) => {
      const [theirs, own] = [specifier.imported?.name, specifier.local.name];
      return offered.includes(theirs) ? replacing(specifier, `${theirs} as ${own}$in`, `${own} = ${own}$in`) : [];
    });
  }
  if (type !== "ExportNamedDeclaration") return [];
  return specifiers.flatMap((specifier) => {
    const [theirs, own] = [specifier.exported.name, specifier.local.name];
    return exports.includes(specifier)
      ? replacing(specifier, `${theirs}$out as ${theirs}`, `${theirs}$out = ${own}`)
      : [];
  });
}

function edited(code, edits) {
  let result = "";
  let at = 0;
  for (const { start, end, text } of edits.toSorted((one, other) => one.start - other.start)) {
    result += code.slice(at, start) + text;
    at = end;
  }
  return result + code.slice(at);
}
