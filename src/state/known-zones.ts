// SPDX-License-Identifier: Apache-2.0
/**
 * Remembers from which files the zones of the saved table were compiled. So a start compiles only
 * zones that have changed since then.
 *
 * Invariants
 *   K1  A row is valid if the table has the zone's digest, its files have the recorded stamps, and
 *       the same program would compile it. So it does not matter whether this file or the table is
 *       newer.
 *       For the same reason a changed zone is only appended: the last row of a zone counts.
 *   K2  It is a cache: an unreadable file is ignored, and the zones are compiled.
 */
import { appendFile, constants } from "node:fs/promises";
import { join } from "node:path";
import type { Fault } from "../base/faults.ts";
import { readRegular } from "../system/file.ts";
import { replaceFile } from "./write-file.ts";

export const KNOWN_ZONES_NAME = "zones.known";

/** Form of the file. */
const FORMAT = 1;
/** A million zones have about a quarter of it. */
const SIZE_MAX = 1024 * 1024 * 1024;
/** Rows that are written at once: a millisecond of the thread. */
const SLICE_ROWS = 500;

/** A file as it was when it was read. */
interface Stamp {
  readonly file: string;
  readonly stamp: string;
  readonly endsLine?: boolean;
}

export interface KnownZone {
  readonly apex: string;
  /** Of its header in the table, and so of all that is below it. Hexadecimal. */
  readonly digest: string;
  /** The other inputs of its compilation: its options, and how it is steered. */
  readonly settings: string;
  readonly files: readonly Stamp[];
  readonly owners: number;
  readonly faults: readonly Fault[];
}

/** Writes the rows without blocking the thread. Rejects with errors of the file system. */
export async function writeKnownZones(
  stateFolder: string,
  program: string,
  zones: Iterable<KnownZone>,
): Promise<void> {
  // Not forced to the disk: what a power cut leaves of it is no JSON (K2).
  await replaceFile(join(stateFolder, KNOWN_ZONES_NAME), 0o600, async (handle) => {
    let lines = [JSON.stringify({ format: FORMAT, program })];
    for (const zone of zones) {
      lines.push(JSON.stringify(zone));
      if (lines.length < SLICE_ROWS) continue;
      await handle.appendFile(`${lines.join("\n")}\n`);
      lines = [];
    }
    if (lines.length > 0) await handle.appendFile(`${lines.join("\n")}\n`);
  });
}

/** Adds rows to a file that `writeKnownZones` has written; false if that fails. */
export async function appendKnownZones(
  stateFolder: string,
  zones: readonly KnownZone[],
): Promise<boolean> {
  const text = zones.map((zone) => `${JSON.stringify(zone)}\n`).join("");
  const flag = constants.O_WRONLY | constants.O_APPEND;
  return appendFile(join(stateFolder, KNOWN_ZONES_NAME), text, { flag }).then(
    () => true,
    () => false,
  );
}

/** The rows that `program` has written, by apex; empty if there is nothing that can be read. */
export function readKnownZones(stateFolder: string, program: string): Map<string, KnownZone> {
  const octets = readRegular(join(stateFolder, KNOWN_ZONES_NAME), SIZE_MAX);
  if (typeof octets === "string") return new Map();
  try {
    const [head = "", ...lines] = new TextDecoder().decode(octets).split("\n");
    const { format, program: writer } = JSON.parse(head);
    if (format !== FORMAT || writer !== program || lines.pop() !== "") return new Map();
    const zones = lines.map((line): KnownZone => JSON.parse(line));
    return new Map(zones.every(isSound) ? zones.map((zone) => [zone.apex, zone]) : []);
  } catch {
    return new Map();
  }
}

function isSound({ apex, digest, settings, files, owners, faults }: Partial<KnownZone>): boolean {
  return (
    [apex, digest, settings].every((one) => typeof one === "string") &&
    Number.isSafeInteger(owners) &&
    Array.isArray(faults) &&
    Array.isArray(files) &&
    files.every(({ file, stamp }) => typeof file === "string" && typeof stamp === "string")
  );
}
