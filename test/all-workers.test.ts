// SPDX-License-Identifier: Apache-2.0
/**
 * The unit tests of reloads and threads in one process. The runner keeps the servers of finished tests,
 * and together with those of the features they would reserve too much memory.
 */
import { globSync } from "node:fs";
import { runTogether } from "./support/one-process.ts";

await runTogether(globSync("unit/{reload,workers}/**/*.test.ts", { cwd: import.meta.dirname }));
