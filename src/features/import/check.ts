// SPDX-License-Identifier: Apache-2.0
/**
 * Checks the result of an import as `azimuth check` will, so that an import does not report success
 * for a configuration that is refused later. It also drops invalid records, and generates failover
 * tests.
 */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { errorsOf, fault, severityOf } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { createScratchFolder } from "../../base/system/scratch.ts";
import { checkConfig } from "../../reconciler/offline/check-config.ts";
import { gatherZoneFiles } from "./gather.ts";
import type { ImportReport, Progress } from "./offline.ts";
import { generateFailoverTests } from "./steering/tests.ts";
import { dropStrays } from "./strays.ts";
import { noteWarnings } from "./warnings.ts";

/** The file name that faults show for the printed configuration. */
const OUTPUT = "(output)";
const NO_ZONES = { file: OUTPUT, line: 0, text: "the configuration has no zones" };

export interface ImportTarget {
  /** The absolute path of the folder for zone files. */
  readonly zonesFolder: string;
  /** The folder to which the paths of zone files are made relative. Without it they stay absolute. */
  readonly home?: string | undefined;
  readonly progress?: Progress | undefined;
}

/**
 * Adds the errors, warnings and generated tests of the configuration to the report. The check runs
 * in a temporary folder, so all paths in the configuration must be absolute. `from` is the kind of
 * the other server.
 */
export async function checkImportReport(
  report: ImportReport,
  from: string,
  target: ImportTarget,
): Promise<ImportReport> {
  if (report.yaml === null) return report;

  let folder: string | null = null;
  try {
    // Only its owner can read this folder, because the configuration has secrets.
    folder = createScratchFolder();
    const checked = await writeAndCheck(join(folder, "azimuth.yaml"), report, from, target);
    const { home, zonesFolder } = target;
    if (home === undefined || checked.errors!.length > 0) return checked;
    return gatherZoneFiles(checked, home, zonesFolder);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    const detail = `it cannot be checked: ${reasonOf(error)}`;
    const place = { file: OUTPUT, line: 0, column: 0 };
    return { ...report, errors: [fault("FILE_UNREADABLE", place, detail)] };
  } finally {
    if (folder !== null) rmSync(folder, { recursive: true, force: true });
  }
}

async function writeAndCheck(
  file: string,
  converted: ImportReport,
  from: string,
  { zonesFolder, progress }: ImportTarget,
): Promise<ImportReport> {
  const check = ({ yaml }: ImportReport) => {
    progress?.("checking the result");
    writeFileSync(file, yaml!);
    return checkConfig(file);
  };

  const firstResult = await check(converted);
  const cleaned = dropStrays(converted, errorsOf(firstResult.faults), zonesFolder);
  const report = cleaned ?? converted;
  const { faults, summary } = cleaned === null ? firstResult : await check(cleaned);

  // No server has looked up hosts for the temporary folder, so that warning is meaningless here.
  const warnings = faults.filter(
    (finding) => severityOf(finding) === "warning" && finding.key !== "CONFIG_NOT_LOOKED_UP",
  );
  const errors = errorsOf(faults);

  const hideTempFile = <T extends { readonly file: string }>(place: T): T =>
    place.file === file ? { ...place, file: OUTPUT } : place;
  const notes = [...report.notes, ...noteWarnings(file, warnings, from).map(hideTempFile)];
  // Without this note, an empty or wrong input file would convert silently.
  if (summary["zones"] === 0) notes.push(NO_ZONES);

  const hasTests = errors.length === 0 && Boolean(summary["policies"]);
  if (hasTests) progress?.("generating failover tests");
  const tests = hasTests ? await generateFailoverTests(file) : null;
  return {
    ...report,
    notes,
    errors: errors.map((finding) => ({ ...finding, place: hideTempFile(finding.place) })),
    warnings: warnings.map((finding) => ({ ...finding, place: hideTempFile(finding.place) })),
    ...(tests !== null && { tests }),
  };
}
