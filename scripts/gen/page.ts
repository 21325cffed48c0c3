// SPDX-License-Identifier: Apache-2.0
/** The files of the console as texts in the program, which so needs no files beside it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { buildSync } from "esbuild";
import { countryPaths } from "./world.ts";

const FOLDER = join(import.meta.dirname, "../../src/app/console");

export function files(): Record<string, string> {
  const texts = {
    html: readFileSync(join(FOLDER, "index.html"), "utf8"),
    css: bundle("page.css"),
    script: bundle("main.tsx"),
    apiHtml: readFileSync(join(FOLDER, "requests/index.html"), "utf8"),
    apiScript: bundle("requests/main.tsx"),
    beaconScript: bundle("beacon/beacon.ts", "iife"),
  };
  const rows = Object.entries(texts).map(
    ([name, text]) => `export const ${name}: string =\n  ${JSON.stringify(text)};\n`,
  );
  const head =
    "// SPDX-License-Identifier: Apache-2.0\n/** Generated from src/app/console by scripts/gen.ts. Not edited. */\n";
  return { "src/app/api/gen/page.ts": `${head}${rows.join("")}` };
}

/** A script or style sheet with all that it imports, and the map; as small as it gets. */
export function bundle(entry: string, format: "esm" | "iife" = "esm"): string {
  const { outputFiles } = buildSync({
    entryPoints: [join(FOLDER, entry)],
    bundle: true,
    minify: true,
    write: false,
    format,
    target: "es2024",
    define: { LAND: JSON.stringify(countryPaths()) },
  });
  return outputFiles[0]!.text;
}
