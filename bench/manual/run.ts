// SPDX-License-Identifier: Apache-2.0
/**
 * `npm run bench:manual`: runs the benchmarks of docs/reference/benchmarks.md and writes its tables.
 *
 * A part is published as soon as it ends. An incomplete result does not replace a former one. With
 * `--smoke` the page is printed and not written.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../support/kit.ts";
import { benchmarkFiles } from "./page.ts";
import { PART_NAMES } from "./parts.ts";
import { publish, readPublished, readResult } from "./results.ts";
import { runSuite } from "./runner.ts";

let results = readPublished();
let smokePage = "";

process.exitCode = await runSuite({
  script: "bench:manual",
  names: PART_NAMES,
  take(name, file, { smoke, complete }) {
    if (!complete && name in results) throw new Error("the result is incomplete");
    const updated = { ...results, [name]: readResult(file) };
    const files = benchmarkFiles(updated);
    results = updated;
    if (smoke) {
      smokePage = files["docs/reference/benchmarks.md"]!;
      return;
    }
    publish(name, file);
    for (const [path, text] of Object.entries(files)) writeFileSync(join(ROOT, path), text);
  },
});
process.stdout.write(smokePage);
