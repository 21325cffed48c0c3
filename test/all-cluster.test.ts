// SPDX-License-Identifier: Apache-2.0
/** The unit tests of the cluster in one process. They mostly wait, so they run beside the others. */
import { globSync } from "node:fs";
import { runTogether } from "./support/one-process.ts";

await runTogether(globSync("unit/features/cluster/**/*.test.ts", { cwd: import.meta.dirname }));
