// SPDX-License-Identifier: Apache-2.0
/** Checks the result of an import as `azimuth check` will, so that an import never succeeds in vain. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { errorsOf, type Fault, fault, severityOf } from "../../base/faults.ts";
import { reasonOf } from "../../base/reason.ts";
import { checkConfig } from "../../offline/offline.ts";
import { createScratchFolder } from "../../system/scratch.ts";
import type { ImportReport } from "./offline.ts";
import { failoverTests } from "./steering/tests.ts";

/** The name of the printed configuration in places of faults. */
const OUTPUT = "(output)";
const NO_ZONES = { file: OUTPUT, line: 0, text: "the configuration has no zones" };

/** The report with the findings of its configuration, or with its tests. All paths in that are absolute. */
export async function withErrors(report: ImportReport): Promise<ImportReport> {
  if (report.yaml === null) return report;
  let folder: string | null = null;
  try {
    // Only its owner can read this folder: the text has secrets.
    folder = createScratchFolder();
    const file = join(folder, "azimuth.yaml");
    writeFileSync(file, report.yaml);
    const { faults, summary } = await checkConfig(file);
    const renamed = (one: Fault): Fault =>
      one.place.file === file ? { ...one, place: { ...one.place, file: OUTPUT } } : one;
    const errors = errorsOf(faults).map(renamed);
    const warnings = faults
      .filter((found) => severityOf(found) === "warning" && /^(ZONE|DNSSEC)_/.test(found.key))
      .map(renamed);
    // An empty or wrong file converts without any other note.
    const notes = summary["zones"] === 0 ? [...report.notes, NO_ZONES] : report.notes;
    const tests = errors.length === 0 && summary["policies"] ? await failoverTests(file) : null;
    return { ...report, notes, errors, warnings, ...(tests !== null && { tests }) };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    const detail = `it cannot be checked: ${reasonOf(error)}`;
    const place = { file: OUTPUT, line: 0, column: 0 };
    return { ...report, errors: [fault("FILE_UNREADABLE", place, detail)] };
  } finally {
    if (folder !== null) rmSync(folder, { recursive: true, force: true });
  }
}
