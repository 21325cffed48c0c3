// SPDX-License-Identifier: Apache-2.0
/**
 * Checks a master file without a server, and shows what it would change.
 *
 * The check runs the same job as the server's compiler threads, so it finds the same errors, even
 * those that appear only when the table is built. For the difference, the served zone is read from
 * the text of a dump like any other master file, so equal records are equal bytes.
 */

import { createReadStream, createWriteStream, rmSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import type { Fault } from "../../base/common/faults.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { createScratchFolder } from "../../base/system/scratch.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { diffZones } from "../../dns/zone/diff.ts";
import { diffLines } from "../../dns/zone/master.ts";
import { scanZone } from "../../dns/zone/scan.ts";
import { compileZone, readZone } from "../../reconciler/compile/zone.ts";
import { withStored } from "../../reconciler/desired/stored-steering.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { loadConfig } from "../../state/config/load.ts";
import type { ZoneStatus } from "../../state/documents/documents.ts";
import type { SteeredNames } from "../../steering/resource/types.ts";

/** The result of checking a master file. */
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
  /** Null if the faults forbid the file; in canonical order, what goes before what comes. */
  readonly lines: null | readonly { readonly sign: "-" | "+"; readonly text: string }[];
}

/** A zone, and a file that may be its text; the path is absolute. */
export interface MasterFile {
  readonly apex: string;
  readonly file: string;
  /** The text comes from standard input, as if it stood in `file`. */
  readonly isInput?: boolean;
}

export interface CheckRequest extends MasterFile {
  /** A configuration, for the names that it steers in the zone. */
  readonly config: string | null;
  readonly strict: boolean;
}

export interface DiffRequest extends MasterFile {
  /** The zone in force, as a master file. */
  readonly served: string;
  readonly steered: ZoneStatus["steered"];
}

/** A server without `limits.tableMiB` has as much. */
const TABLE_OCTETS = 1024 * 2 ** 20;

/**
 * Calls `run` with the file that holds the text, if that is not `file` itself: standard input and
 * pipes can be read once and only by waiting, so what they bring is put aside first.
 */
export async function withText<T>(
  { file, isInput = false }: { readonly file: string; readonly isInput?: boolean },
  run: (text?: string) => T,
): Promise<T> {
  const found = isInput ? null : statSync(file, { throwIfNoEntry: false });
  // The zone reader reports a missing file.
  if (found === undefined || found?.isFile() || found?.isDirectory()) return run();
  const folder = createScratchFolder();
  try {
    const text = join(folder, "text");
    // Opened by its path, standard input that is a socket cannot be read.
    const source = isInput || file === "/dev/stdin" ? process.stdin : createReadStream(file);
    await pipeline(source, createWriteStream(text, { mode: 0o600 }));
    return run(text);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** `azimuth zone check`; `text` is where the text of the file lies, if not in it. */
export function checkZoneFile(request: CheckRequest, text?: string): ZoneReport | Refusal {
  const apex = canonical(request.apex);
  const { file, strict } = request;
  const steered = request.config === null ? [] : steeredBy(request.config, apex);
  if ("error" in steered) return steered;
  const nowSecs = Math.floor(Date.now() / 1000);
  const tableOctets = TABLE_OCTETS;
  const from = { apex, file, ...textAt(text) };
  const job = { ...from, steered, known: null, strict, isCheck: true, nowSecs, tableOctets };
  const { built, faults, recordCount } = compileZone(job);
  if (built === null) return { faults, zone: null };
  const { serial, ownerCount, signed } = built;
  return { faults, zone: { apex, serial, records: recordCount, owners: ownerCount, signed } };
}

/** What a configuration steers in a zone of its. */
function steeredBy(config: string, apex: string): SteeredNames | Refusal {
  const loaded = loadConfig(resolve(config), { defaultCountryFile: defaultCountryFile() });
  if (loaded.value === null) return { error: `${config} has errors`, faults: loaded.faults };
  const { state } = withStored(config, loaded.value, loaded.value.node.stateFolder);
  const zone = state.zones.find((one) => one.apex === apex);
  return zone?.steered ?? { error: `there is no zone ${apex} in ${config}` };
}

const textAt = (text: string | undefined) => (text === undefined ? {} : { text });

/** `azimuth zone diff`; `text` as above. */
export function diffZoneFile(request: DiffRequest, text?: string): ZoneDiffReport {
  const { file, served, steered } = request;
  const apex = canonical(request.apex);
  const { zone, faults } = readZone({ apex, file, ...textAt(text), steered });
  if (zone === null) return { faults, lines: null };
  const before = scanZone(new TextEncoder().encode(served), {
    apex: zone.value.apex,
    file: "the served zone",
  });
  const diff = diffZones(before.value, zone.value, undefined, zone.index);
  return { faults, lines: diffLines(diff) };
}

/** Lower case, with a final dot; the command line has seen that it is a name. */
function canonical(apex: string): string {
  const name = nameFromText(apex);
  return name === null ? apex : nameToText(lowerName(name));
}
