// SPDX-License-Identifier: Apache-2.0
/** The unit tests of threads in one process. Some start programs: see all-reload.test.ts. */
import { globSync } from "node:fs";
import { runTogether } from "./support/one-process.ts";

await runTogether(globSync("unit/workers/**/*.test.ts", { cwd: import.meta.dirname }));
