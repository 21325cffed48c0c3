// SPDX-License-Identifier: Apache-2.0
/**
 * Implements `azimuth zone check`, which checks a master file without a server, and `azimuth zone
 * diff`, which shows how the file differs from the served zone.
 *
 * The check runs the same job as the server's compiler threads, so it finds the same errors, even
 * those that appear only when the table is built. For the difference, the served zone is read from
 * the text of a dump like any other master file, so equal records are equal bytes.
 */

import { createReadStream, createWriteStream, rmSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import type { Fault } from "../../base/common/faults.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { createScratchFolder } from "../../base/system/scratch.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { diffZones } from "../../dns/zone/diff.ts";
import { diffLines } from "../../dns/zone/master.ts";
import { scanZone } from "../../dns/zone/scan.ts";
import { readZone } from "../../reconciler/compile/unbuilt-zone.ts";
import { compileZone } from "../../reconciler/compile/zone.ts";
import { applyStoredChanges } from "../../reconciler/desired/stored-steering.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { createZoneBounds, findRealPath } from "../../state/config/file-bounds.ts";
import { loadConfig } from "../../state/config/load.ts";
import type { ZoneStatus } from "../../state/documents/documents.ts";
import type { SteeredNames } from "../../steering/resource/types.ts";

export interface ZoneReport {
  readonly faults: readonly Fault[];
  /** Null if a server would refuse it. */
  readonly zone: null | {
    /** Text form, absolute. */
    readonly apex: string;
    readonly serial: number;
    readonly records: number;
    /** Empty non-terminals included. */
    readonly owners: number;
    readonly signed: boolean;
  };
}

/** What a master file would change. */
export interface ZoneDiffReport {
  readonly faults: readonly Fault[];
  /**
   * The removed and added records in canonical order, with removals before additions. Null if the
   * file has errors.
   */
  readonly lines: null | readonly { readonly sign: "-" | "+"; readonly text: string }[];
}

/** The name of a zone, and the absolute path of a master file for it. */
export interface MasterFile {
  readonly apex: string;
  readonly file: string;
  /** The text comes from standard input, and is treated as the content of `file`. */
  readonly isInput?: boolean;
}

export interface CheckRequest extends MasterFile {
  /**
   * The path of a configuration. The names that it steers in the zone are checked for conflicts.
   */
  readonly config: string | null;
  readonly strict: boolean;
}

export interface DiffRequest extends MasterFile {
  /** The zone in force, as a master file. */
  readonly served: string;
  readonly steered: ZoneStatus["steered"];
}

/** The table size of a server that does not set `limits.tableMiB`. */
const TABLE_OCTETS = 1024 * 2 ** 20;

/**
 * Calls `run` with the path of a temporary copy of the text if it comes from standard input or a
 * pipe, which can be read only once and asynchronously. For a regular file, `run` gets no argument.
 */
export async function withSpooledInput<T>(
  { file, isInput = false }: { readonly file: string; readonly isInput?: boolean },
  run: (copyPath?: string) => T,
): Promise<T> {
  // Null for standard input, and undefined for a missing file.
  const stats = isInput ? null : statSync(file, { throwIfNoEntry: false });
  // The zone reader reports a missing file.
  if (stats === undefined || stats?.isFile() || stats?.isDirectory()) return run();

  const folder = createScratchFolder();
  try {
    const copyPath = join(folder, "text");
    // Standard input may be a socket, which cannot be opened by its path.
    const source = isInput || file === "/dev/stdin" ? process.stdin : createReadStream(file);
    await pipeline(source, createWriteStream(copyPath, { mode: 0o600 }));
    return run(copyPath);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Runs `azimuth zone check`. `text` is the path of a copy to read instead of the file. */
export function checkZoneFile(request: CheckRequest, text?: string): ZoneReport | Refusal {
  const apex = normalizeApex(request.apex);
  const { file, strict } = request;
  const steered = request.config === null ? [] : loadSteeredNames(request.config, apex);
  if ("error" in steered) return steered;

  const nowSecs = Math.floor(Date.now() / 1000);
  const tableOctets = TABLE_OCTETS;
  const source = { apex, file, ...textOption(text), bounds: chooseBounds(file) };
  // `known` is null, because there is no earlier version of the zone to reuse.
  const job = { ...source, steered, known: null, strict, isCheck: true, nowSecs, tableOctets };
  const { built, faults, recordCount } = compileZone(job);

  if (built === null) return { faults, zone: null };
  const { serial, ownerCount, signed } = built;
  return { faults, zone: { apex, serial, records: recordCount, owners: ownerCount, signed } };
}

function loadSteeredNames(config: string, apex: string): SteeredNames | Refusal {
  const loaded = loadConfig(resolve(config), { defaultCountryFile: defaultCountryFile() });
  if (loaded.value === null) return { error: `${config} has errors`, faults: loaded.faults };

  const { state } = applyStoredChanges(config, loaded.value, loaded.value.node.stateFolder);
  const zone = state.zones.find((candidate) => candidate.apex === apex);
  return zone?.steered ?? { error: `there is no zone ${apex} in ${config}` };
}

/** The file itself may be a link that leads out of its folder. /dev/stdin is the caller's own. */
const chooseBounds = (file: string) =>
  createZoneBounds(dirname(file.startsWith("/dev/") ? findRealPath(file) : file));

const textOption = (text: string | undefined) => (text === undefined ? {} : { text });

/** Runs `azimuth zone diff`. `text` is the path of a copy to read instead of the file. */
export function diffZoneFile(request: DiffRequest, text?: string): ZoneDiffReport {
  const { file, served, steered } = request;
  const apex = normalizeApex(request.apex);
  const bounds = chooseBounds(file);
  const { zone, faults } = readZone({ apex, file, ...textOption(text), steered, bounds });
  if (zone === null) return { faults, lines: null };

  const before = scanZone(new TextEncoder().encode(served), {
    apex: zone.value.apex,
    file: "the served zone",
  });
  // The served zone has no index of its owners yet, hence `undefined`.
  const diff = diffZones(before.value, zone.value, undefined, zone.index);
  return { faults, lines: diffLines(diff) };
}

/** Returns the name in lower case with a final dot. The command line has already validated it. */
function normalizeApex(apex: string): string {
  const name = nameFromText(apex);
  return name === null ? apex : nameToText(lowerName(name));
}
