// SPDX-License-Identifier: Apache-2.0
/** The unit tests of features in one process, but for those in `all-cluster.test.ts`. */
import { globSync } from "node:fs";
import { runTogether } from "./support/one-process.ts";

const found = globSync("unit/features/**/*.test.ts", { cwd: import.meta.dirname });
await runTogether(found.filter((file) => !file.startsWith("unit/features/cluster/")));
