// SPDX-License-Identifier: Apache-2.0
/** The unit tests of threads and of their parts in one process. Some start programs: see all-loop.test.ts. */
import { globSync } from "node:fs";
import { runTogether } from "./support/one-process.ts";

const pattern = "unit/{desired,host,offline,reload,workers}/**/*.test.ts";
await runTogether(globSync(pattern, { cwd: import.meta.dirname }));
