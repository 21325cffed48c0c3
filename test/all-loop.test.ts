// SPDX-License-Identifier: Apache-2.0
/**
 * The unit tests of the loop in one process. The runner keeps the servers of finished tests, whose tables
 * reserve more memory than the machine has. Linux then starts no program from this process, so tests
 * that start one belong elsewhere.
 */
import { globSync } from "node:fs";
import { runTogether } from "./support/one-process.ts";

await runTogether(globSync("unit/loop/**/*.test.ts", { cwd: import.meta.dirname }));
