// SPDX-License-Identifier: Apache-2.0
/**
 * Warns when the records of a zone have changed and its serial has not increased.
 *
 * The zone is still served, because the file is what the operator wants. But secondaries, tools and
 * people compare serials, and a file that was read while half written looks the same. A changed
 * policy alters a zone without its file, so only changes of files are checked.
 */
import { type Fault, fault } from "../../base/common/faults.ts";
import { serialNewer } from "../../dns/zone/serial.ts";
import { shardDigestsOf } from "../../serving/table/packed-zone.ts";
import type { CompiledZone } from "./batches.ts";
import type { FileStamp } from "./stamps.ts";

/** The previous version of a zone, which is in force or about to be. */
export interface ZoneVersion {
  readonly serial: number;
  /** The digests of its shards. Equal digests mean equal records. */
  readonly digests: Uint8Array;
}

/**
 * Returns one warning or none. `filesBefore` are the files that `before` was read from, if they are
 * known.
 */
export function warnOfUnraisedSerial(
  before: ZoneVersion | null,
  filesBefore: readonly FileStamp[] | undefined,
  { built, files }: Pick<CompiledZone, "built" | "files">,
): readonly Fault[] {
  const [zoneFile] = files;
  if (before === null || filesBefore === undefined || built === null || !zoneFile) return [];
  if (sameFiles(filesBefore, files) || serialNewer(built.serial, before.serial)) return [];
  if (Buffer.compare(before.digests, shardDigestsOf(built)) === 0) return [];

  const detail =
    built.serial === before.serial
      ? `the records have changed, but the serial is still ${built.serial}`
      : `the records have changed, but serial ${built.serial} is not newer than ${before.serial}`;
  return [fault("ZONE_SERIAL", { file: zoneFile.file, line: 0, column: 0 }, detail)];
}

export function sameFiles(a: readonly FileStamp[], b: readonly FileStamp[]): boolean {
  return (
    a.length === b.length &&
    a.every(({ file, stamp }, i) => file === b[i]!.file && stamp === b[i]!.stamp)
  );
}
