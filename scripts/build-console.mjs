// SPDX-License-Identifier: Apache-2.0
/**
 * Bundles the console into src/app/api/gen/page.ts: its files as texts in the program, which so
 * needs no files beside it.
 *
 * The bundle is not checked in, because each change of the console rewrites half a megabyte that
 * nobody can review or merge. `npm ci`, `npm run gen`, the compiler and the test runner build it.
 *
 * Plain JavaScript, because `npm install` may run it with a Node that cannot read types.
 */
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build } from "esbuild";

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const SOURCES = join(root, "src/app/console");
const BUNDLE = join(root, "src/app/api/gen/page.ts");
const HEAD = `// SPDX-License-Identifier: Apache-2.0
/** Generated from src/app/console by scripts/build-console.mjs. Not edited. */
`;

/** Brings the bundle up to date. The same sources always give the same bytes. */
export async function buildConsole() {
  const texts = {
    html: readFileSync(join(SOURCES, "index.html"), "utf8"),
    css: await bundle("page.css"),
    script: await bundle("main.tsx"),
    apiHtml: readFileSync(join(SOURCES, "requests/index.html"), "utf8"),
    apiScript: await bundle("requests/main.tsx"),
    beaconScript: await bundle("beacon/beacon.ts", "iife"),
  };
  const rows = Object.entries(texts).map(
    ([name, text]) => `export const ${name}: string =\n  ${JSON.stringify(text)};\n`,
  );
  const content = `${HEAD}${rows.join("")}`;
  if (existsSync(BUNDLE) && readFileSync(BUNDLE, "utf8") === content) return;

  // Tests build it side by side, and none may read half a file.
  const fresh = `${BUNDLE}.${process.pid}`;
  writeFileSync(fresh, content);
  renameSync(fresh, BUNDLE);
}

/** The outlines of the map as JSON, once they are drawn. */
let land;

/** A script or style sheet with all that it imports, and the map; as small as it gets. */
export async function bundle(entry, format = "esm") {
  land ??= await drawLand();
  const { outputFiles } = await build({
    entryPoints: [join(SOURCES, entry)],
    bundle: true,
    minify: true,
    write: false,
    format,
    target: "es2024",
    define: { LAND: land },
  });
  return outputFiles[0].text;
}

/** The map shares its projection with the console, so it is TypeScript, and is compiled before it runs. */
async function drawLand() {
  const source = join(root, "scripts/gen/world.ts");
  const { outputFiles } = await build({
    entryPoints: [source],
    bundle: true,
    write: false,
    platform: "node",
    format: "esm",
    define: { "import.meta.url": JSON.stringify(pathToFileURL(source).href) },
  });
  const code = encodeURIComponent(outputFiles[0].text);
  const { countryPaths } = await import(`data:text/javascript,${code}`);
  return JSON.stringify(countryPaths());
}

if (process.argv[1] !== undefined && resolve(process.argv[1]) === fileURLToPath(import.meta.url)) {
  await buildConsole();
}
