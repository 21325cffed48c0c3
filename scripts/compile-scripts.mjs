// SPDX-License-Identifier: Apache-2.0
/**
 * Turns the modules that the bundler makes into scripts, which workers/loader.ts runs. A script is one function:
 *
 *   import{a as b}from"./x.js";f(import("./y.js"));export{f};
 *   (function(__host,require){const{a:b}=__host.load("x.js");f(__host.import("./y.js"));return{__proto__:null,f};})
 *
 * The bundler's own format for that, CommonJS, cannot be split, and calls a getter at each use of an import.
 * Without a prototype V8 makes the exports a dictionary at once, and not a new shape for each of thousands.
 * Here an import is a constant, so no module may assign to an export after it has run.
 */
import { basename } from "node:path";

/** The name of a script's `Host`. */
export const HOST = "__host";

/** The bundler writes this statement last, before the comments with licences. */
const EXPORTS =
  /export\s*(?:(\{[\w$,\s]*\})|default\s+([\w$]+\(\s*\)));(?=\s*(?:$|\/\*! Bundled license))/;

/** `imports` are those that the bundler lists for this file. Only a file that `mayAwait` can await at its top level. */
export function moduleToScript(text, imports, mayAwait) {
  const listed = new Set(
    imports.map(({ path, external }) => (external ? path : `./${basename(path)}`)),
  );
  const body = text
    .replace(
      /\bimport\s*(?:(\{[\w$,\s]*\})\s*from\s*)?"([^"]+)";/g,
      (statement, names = "{}", path) => {
        if (!listed.has(path)) return statement;
        const exports = path.startsWith("./")
          ? `${HOST}.load("${path.slice(2)}")`
          : `require("${path}")`;
        return `const${names.replace(/\s+as\s+/g, ":")}=${exports};`;
      },
    )
    .replace(/\bimport(?=\(\s*"([^"]+)")/g, (word, path) =>
      listed.has(path) ? `${HOST}.import` : word,
    )
    .replace(EXPORTS, (_, names, value) =>
      names === undefined
        ? `return{default:${value}};`
        : `return{__proto__:null,${names.slice(1).replace(/([\w$]+)\s+as\s+([\w$]+)/g, "$2:$1")};`,
    );
  return `(${mayAwait ? "async " : ""}function(${HOST},require){"use strict";${body}\n})`;
}

/** The file by which a thread is started, or a module imported. `loader` is the path from there to the loader. */
export function describeEntry({ script, exports, loader, isModule, readAhead }) {
  if (isModule) {
    const require = 'process.getBuiltinModule("node:module").createRequire(import.meta.url)';
    return `export const { ${exports.join(", ")} } = ${require}("${loader}").load("${script}");\n`;
  }
  if (exports.length > 0) return `module.exports = require("${loader}").load("${script}");\n`;
  return `require("${loader}").runEntry("${script}", ${JSON.stringify(readAhead)});\n`;
}

/** Names the scripts that an `import()` of the matching modules runs. `outputs` are those that the bundler lists. */
export function listScriptsOf(pattern, outputs) {
  const files = new Set(
    Object.keys(outputs).filter((file) => pattern.test(outputs[file].entryPoint ?? "")),
  );
  for (const file of files) {
    for (const { path, kind, external } of outputs[file].imports)
      if (kind === "import-statement" && !external) files.add(path);
  }
  return [...files].map((file) => basename(file));
}
