// SPDX-License-Identifier: Apache-2.0
/**
 * All tests of `test/unit` in one process: in one each, most of the time goes into reading the
 * program again. One of them alone, with new inputs for its properties:
 * `npx node --test test/unit/dns/names.test.ts`.
 */
import { globSync } from "node:fs";
import { runTogether } from "./support/one-process.ts";

const found = globSync("unit/**/*.test.ts", { cwd: import.meta.dirname });
// These take as long as all others: the other files all-*.test.ts have them.
const elsewhere = /^unit\/(desired|features|host|loop|offline|reload|workers)\//;
await runTogether(found.filter((file) => !elsewhere.test(file)));
