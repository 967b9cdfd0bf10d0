// Checks the doc comments of the public API. It reads the built declaration files, which are what editors show to
// users, so the build must be up to date: `npm run check -- types docComments docExamples`.
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join, relative } from "node:path";
import process from "node:process";
import { parseSync } from "oxc-parser";
import { root } from "./setup.mjs";

const PACKAGES = ["client", "recipes", "testkit", "server"];

/** Returns the import specifier and declaration file of each public entry point. */
function entryPoints() {
  return PACKAGES.flatMap((folder) => {
    const directory = join(root, "packages", folder);
    const { name, exports } = JSON.parse(readFileSync(join(directory, "package.json"), "utf8"));
    return Object.entries(exports)
      .filter(([subpath, target]) => !subpath.startsWith("./internal") && target.types !== undefined)
      .map(([subpath, { types }]) => ({ specifier: name + subpath.slice(1), file: join(directory, types) }));
  });
}

function resolveDeclarationFile(specifier, importer) {
  const file = createRequire(importer).resolve(specifier.replace(/\.ts$/, ".js"));
  return file.replace(/\.js$/, ".d.ts");
}

/** Returns the names that a statement or binding pattern declares. */
function declaredNames(node) {
  if (!node) return [];
  if (node.type === "Identifier") return [node.name];
  const parts = node.declarations ?? node.specifiers ?? node.properties ?? node.elements;
  if (parts !== undefined) return parts.flatMap(declaredNames);
  if (node.type === "Property") return declaredNames(node.value);
  if (node.type === "AssignmentPattern") return declaredNames(node.left);
  if (node.type === "RestElement") return declaredNames(node.argument);
  return declaredNames(node.id ?? node.local ?? node.declaration);
}

const exportsByFile = new Map();

/**
 * Returns a module's exports by name, following re-exports. A name has several declarations if it is overloaded, or is
 * both a type and a value.
 */
function exportsOf(file) {
  if (exportsByFile.has(file)) return exportsByFile.get(file);
  const exports = new Map();
  exportsByFile.set(file, exports);
  const source = readFileSync(file, "utf8");
  const { program, comments } = parseSync(file, source);
  const docOf = ({ start }) => {
    const comment = comments.findLast(({ end }) => end <= start);
    const isAttached = comment?.value.startsWith("*") && source.slice(comment.end, start).trim() === "";
    return isAttached ? comment.value : undefined;
  };
  const importedFrom = (statement) => exportsOf(resolveDeclarationFile(statement.source.value, file));
  const findLocal = (name) =>
    program.body.flatMap((statement) => {
      if (statement.type === "ImportDeclaration") {
        const specifier = statement.specifiers.find(({ local }) => local.name === name);
        return specifier ? (importedFrom(statement).get(specifier.imported.name)?.declarations ?? []) : [];
      }
      const node = statement.declaration ?? statement;
      if (node.type.startsWith("Export") || !declaredNames(node).includes(name)) return [];
      return [{ file, node, doc: docOf(statement), members: publicMembers(node, docOf) }];
    });

  for (const statement of program.body) {
    const isTypeOnly = statement.exportKind === "type";
    if (statement.type === "ExportAllDeclaration") {
      for (const [name, entry] of importedFrom(statement)) {
        exports.set(name, { ...entry, isTypeOnly: isTypeOnly || entry.isTypeOnly });
      }
    } else if (statement.type === "ExportNamedDeclaration") {
      for (const name of declaredNames(statement.declaration)) {
        exports.set(name, { declarations: findLocal(name), isTypeOnly: false });
      }
      for (const { local, exported, exportKind } of statement.specifiers) {
        const entry = statement.source ? importedFrom(statement).get(local.name) : undefined;
        exports.set(exported.name, {
          declarations: entry?.declarations ?? findLocal(local.name),
          isTypeOnly: isTypeOnly || exportKind === "type" || entry?.isTypeOnly === true,
        });
      }
    }
  }
  return exports;
}

/** Returns the named public members of a class, interface or object type. Well-known symbols are excluded. */
function publicMembers(node, docOf) {
  const members = node.body?.body ?? node.typeAnnotation?.members ?? [];
  return members
    .filter(({ key, computed }) => key !== undefined && key.type !== "PrivateIdentifier" && !computed)
    .filter(({ accessibility }) => accessibility !== "private" && accessibility !== "protected")
    .map((member) => ({ name: member.key.name ?? member.key.value, kind: member.kind, doc: docOf(member) }));
}

/** Returns every public export with its import specifier. */
function publicApi() {
  return entryPoints().flatMap(({ specifier, file }) =>
    [...exportsOf(file)].map(([name, entry]) => ({ specifier, name, ...entry })),
  );
}

/**
 * Whether users create instances of this declaration. False for error classes and for classes exported only as types.
 */
function isConstructedByUsers(node, isTypeOnly) {
  return node.type === "ClassDeclaration" && !node.abstract && !isTypeOnly && !node.id.name.endsWith("Error");
}

/** Lists the exports and public members without a doc comment, and the classes without an `@example`. */
export function docCommentProblems() {
  const problems = new Set();
  for (const { specifier, name, declarations, isTypeOnly } of publicApi()) {
    const report = (problem) => problems.add(`${specifier}: ${problem}`);
    if (!declarations.some(({ doc }) => doc !== undefined)) report(`${name} has no doc comment`);
    for (const { node, doc, members } of declarations) {
      if (isConstructedByUsers(node, isTypeOnly) && !doc?.includes("@example")) report(`${name} has no @example`);
      for (const member of members) {
        // The class comment covers the constructor, and a getter's comment covers its setter.
        const needsDoc = member.kind !== "constructor" && member.kind !== "set";
        if (needsDoc && member.doc === undefined) report(`${name}.${member.name} has no doc comment`);
      }
    }
  }
  return [...problems];
}

/** Returns the code of each `@example` in a doc comment, without any Markdown fence. */
function examplesIn(doc = "") {
  return doc
    .replace(/^[ \t]*\* ?/gm, "")
    .split(/^(?=@\w)/m)
    .filter((section) => section.startsWith("@example"))
    .map((section) => /```\w*\n(.*?)```/s.exec(section)?.[1] ?? section.slice("@example".length));
}

/** Turns an example into a module: imports the public names that it uses, and declares `zk`. */
function exampleModule(code, api) {
  const inScope = new Set(parseSync("example.mts", code).program.body.flatMap(declaredNames));
  const lines = inScope.has("zk") ? [] : ['declare const zk: import("@vivarium/client").ZooKeeper;'];
  const words = new Set(code.match(/\w+/g));
  for (const { specifier, name } of api) {
    if (!words.has(name) || inScope.has(name)) continue;
    inScope.add(name);
    lines.push(`import { ${name} } from "${specifier}";`);
  }
  return [code, ...lines, "export {};"].join("\n");
}

/** Type-checks each `@example` as the body of a module in which `zk` and all public exports are in scope. */
export function docExampleProblems() {
  const api = publicApi();
  const origins = new Map();
  for (const { name, declarations } of api) {
    for (const { file, doc, members } of declarations) {
      const sourceFile = relative(root, file).replace("/dist/", "/src/").replace(".d.ts", ".ts");
      for (const code of examplesIn(doc)) origins.set(code, `${sourceFile}: ${name}`);
      for (const member of members) {
        for (const code of examplesIn(member.doc)) origins.set(code, `${sourceFile}: ${name}.${member.name}`);
      }
    }
  }

  // The directory is inside the repository, so that the examples resolve the workspace packages.
  const cache = join(root, "node_modules", ".cache");
  mkdirSync(cache, { recursive: true });
  const directory = mkdtempSync(join(cache, "doc-examples-"));
  try {
    const files = [...origins.keys()].map((code, index) => {
      writeFileSync(join(directory, `${index}.mts`), exampleModule(code, api));
      return `${index}.mts`;
    });
    const compilerOptions = {
      module: "nodenext",
      target: "esnext",
      strict: true,
      noEmit: true,
      skipLibCheck: true,
      types: ["node"],
    };
    writeFileSync(join(directory, "tsconfig.json"), JSON.stringify({ compilerOptions, files }));
    const tsc = join(root, "node_modules", "typescript", "bin", "tsc");
    const { status, stdout, stderr } = spawnSync(process.execPath, [tsc, "--pretty", "false"], {
      cwd: directory,
      encoding: "utf8",
    });
    if (status === 0) return [];
    const labels = [...origins.values()];
    return `${stdout}${stderr}`
      .replace(/^(\d+)\.mts\(\d+,\d+\)/gm, (_, index) => `${labels[index]}, @example`)
      .trim()
      .split("\n");
  } finally {
    rmSync(directory, { recursive: true });
  }
}
