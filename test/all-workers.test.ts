// SPDX-License-Identifier: Apache-2.0
/** The unit tests of features, reloads and threads in one process, beside `all-units.test.ts`, which has the others. */
import { globSync } from "node:fs";
import { runTogether } from "./support/one-process.ts";

await runTogether(
  globSync("unit/{features,reload,workers}/**/*.test.ts", { cwd: import.meta.dirname }),
);
