// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the compiled program in each thread, also in the main one. Its files are scripts
 * (scripts/compile-scripts.mjs), because only a script can have a code cache with the functions that
 * have run. Nor does a thread then need Node's loader of modules.
 *
 * The sources run without this file.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { compileWithCache } from "../src/base/system/code-cache.ts";

const SCRIPTS = join(__dirname, "../src/shared");
const CACHE = join(__dirname, "../.cache");

/** What a script has in the place of `import`, `import()` and `import.meta`. */
interface Host {
  readonly load: typeof load;
  readonly import: (specifier: string) => Promise<unknown>;
  readonly url: string;
  readonly dirname: string;
}

const exportsByName = new Map<string, unknown>();
const textsByName = new Map<string, Buffer>();

/** Runs a script, unless it has run, and returns its exports. Scripts do not import each other in a circle. */
export function load(name: string): unknown {
  if (!exportsByName.has(name)) exportsByName.set(name, runScript(name));
  return exportsByName.get(name);
}

/**
 * Runs an entry that may await at its top level. A failure ends the thread, whatever listens for errors.
 * The scripts of `readAhead` can run even after their files were removed.
 */
export async function runEntry(name: string, readAhead: readonly string[]): Promise<void> {
  try {
    for (const script of readAhead) textsByName.set(script, readFileSync(join(SCRIPTS, script)));
    await runScript(name);
  } catch (error) {
    process.nextTick(() => {
      process.removeAllListeners("uncaughtException");
      throw error;
    });
  }
}

function runScript(name: string): unknown {
  const file = join(SCRIPTS, name);
  const url = pathToFileURL(file).href;
  const text = textsByName.get(name) ?? readFileSync(file);
  textsByName.delete(name);
  const script = compileWithCache(text, url, join(CACHE, name));
  const host: Host = { load, import: importOnDemand, url, dirname: SCRIPTS };
  return script.runInThisContext()(host, require);
}

async function importOnDemand(specifier: string): Promise<unknown> {
  // As with `import()`, the caller goes on before the module runs.
  await null;
  if (specifier.startsWith("./")) return load(specifier.slice(2));
  return specifier.startsWith("node:") ? require(specifier) : import(specifier);
}
