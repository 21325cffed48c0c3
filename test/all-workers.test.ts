// SPDX-License-Identifier: Apache-2.0
/** The unit tests of features, reloads and threads in one process, beside `all-units.test.ts`, which has the others. */
import { globSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import fc from "fast-check";

fc.configureGlobal({ seed: Number(process.env["SEED"] ?? 20_261_219) });

const files = globSync("unit/{features,reload,workers}/**/*.test.ts", {
  cwd: import.meta.dirname,
}).sort();
for (const file of files) await import(pathToFileURL(join(import.meta.dirname, file)).href);
