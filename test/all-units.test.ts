// SPDX-License-Identifier: Apache-2.0
/**
 * All tests of `test/unit` in one process: in one each, most of the time goes into reading the
 * program again. One of them alone: `npx node --test test/unit/dns/names.test.ts`.
 *
 * Properties get the same inputs at each run, or those of SEED; alone each test has new ones.
 */
import { globSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import fc from "fast-check";

fc.configureGlobal({ seed: Number(process.env["SEED"] ?? 20_261_219) });

const found = globSync("unit/**/*.test.ts", { cwd: import.meta.dirname }).sort();
// These take as long as all others: all-workers.test.ts has them.
const files = found.filter((file) => !/^unit\/(features|reload|workers)\//.test(file));
for (const file of files) await import(pathToFileURL(join(import.meta.dirname, file)).href);
