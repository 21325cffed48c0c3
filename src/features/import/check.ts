// SPDX-License-Identifier: Apache-2.0
/** Checks the result of an import as `azimuth check` will, so that an import never succeeds in vain. */
import { rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { errorsOf, fault, severityOf } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { createScratchFolder } from "../../base/system/scratch.ts";
import { checkConfig } from "../../reconciler/offline/offline.ts";
import type { ImportReport, Progress } from "./offline.ts";
import { failoverTests } from "./steering/tests.ts";
import { dropStrays } from "./strays.ts";
import { noteWarnings } from "./warnings.ts";

/** The name of the printed configuration in places of faults. */
const OUTPUT = "(output)";
const NO_ZONES = { file: OUTPUT, line: 0, text: "the configuration has no zones" };

export interface CheckOptions {
  /** The kind of the other server. */
  readonly from?: string;
  /** For copies of zones with stray records. */
  readonly zonesFolder?: string;
  readonly progress?: Progress | undefined;
}

/** The report with the findings of its configuration, and with its tests. All paths in that are absolute. */
export async function withErrors(
  report: ImportReport,
  options: CheckOptions = {},
): Promise<ImportReport> {
  if (report.yaml === null) return report;
  let folder: string | null = null;
  try {
    // Only its owner can read this folder: the text has secrets.
    folder = createScratchFolder();
    return await checkAs(join(folder, "azimuth.yaml"), report, options);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    const detail = `it cannot be checked: ${reasonOf(error)}`;
    const place = { file: OUTPUT, line: 0, column: 0 };
    return { ...report, errors: [fault("FILE_UNREADABLE", place, detail)] };
  } finally {
    if (folder !== null) rmSync(folder, { recursive: true, force: true });
  }
}

async function checkAs(
  file: string,
  converted: ImportReport,
  { from, zonesFolder = "azimuth-zones", progress }: CheckOptions,
): Promise<ImportReport> {
  const check = ({ yaml }: ImportReport) => {
    progress?.("checking the result");
    writeFileSync(file, yaml!);
    return checkConfig(file);
  };
  const first = await check(converted);
  const cleaned = dropStrays(converted, errorsOf(first.faults), resolve(zonesFolder));
  const report = cleaned ?? converted;
  const { faults, summary } = cleaned === null ? first : await check(cleaned);

  // That no server has looked up hosts for the scratch folder says nothing about the result.
  const warnings = faults.filter(
    (found) => severityOf(found) === "warning" && found.key !== "CONFIG_NOT_LOOKED_UP",
  );
  const errors = errorsOf(faults);
  const rename = <T extends { readonly file: string }>(place: T): T =>
    place.file === file ? { ...place, file: OUTPUT } : place;
  const notes = [...report.notes, ...noteWarnings(file, warnings, from).map(rename)];
  // An empty or wrong file converts without any other note.
  if (summary["zones"] === 0) notes.push(NO_ZONES);

  const hasTests = errors.length === 0 && Boolean(summary["policies"]);
  if (hasTests) progress?.("generating failover tests");
  const tests = hasTests ? await failoverTests(file) : null;
  return {
    ...report,
    notes,
    errors: errors.map((found) => ({ ...found, place: rename(found.place) })),
    warnings: warnings.map((found) => ({ ...found, place: rename(found.place) })),
    ...(tests !== null && { tests }),
  };
}
