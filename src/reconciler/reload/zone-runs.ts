// SPDX-License-Identifier: Apache-2.0
/**
 * Compacts the zones of large folders for the saved last good configuration. A "run" of consecutive
 * zones with the same settings is stored as two strings, of apexes and of paths. As objects, a
 * million zones would take the control thread seconds to write.
 */
import { pickDnssec } from "../../steering/resource/signing.ts";
import type { Zone } from "../../steering/resource/types.ts";

export interface ZoneRun extends Pick<Zone, "steered" | "transfer" | "dnssec"> {
  readonly strict: boolean;
  readonly apexes: string;
  readonly files: string;
}

/** This character occurs in no path and no apex. */
const SEPARATOR = "\0";

export function zonesToRuns(zones: readonly Zone[]): readonly (Zone | ZoneRun)[] {
  const runs: (Zone | ZoneRun)[] = [];
  for (let from = 0, to = 1; from < zones.length; from = to, to += 1) {
    const first = zones[from]!;
    while (to < zones.length && areAlike(first, zones[to]!)) to += 1;
    runs.push(to - from === 1 ? first : runOf(zones.slice(from, to)));
  }
  return runs;
}

/** A zone that is only a file in a folder has no other fields than these, its apex and its file. */
function areAlike(a: Zone, b: Zone): boolean {
  const isSame = a.transfer === b.transfer && a.steered === b.steered && a.strict === b.strict;
  return isSame && a.dnssec === b.dnssec && a.isFromFolder === true && b.isFromFolder === true;
}

function runOf(zones: readonly Zone[]): ZoneRun {
  const { steered, transfer, strict = false } = zones[0]!;
  const apexes = zones.map(({ apex }) => apex).join(SEPARATOR);
  return {
    steered,
    transfer,
    strict,
    ...pickDnssec(zones[0]!),
    apexes,
    files: zones.map(({ file }) => file).join(SEPARATOR),
  };
}

export function zonesFromRuns(runs: readonly (Zone | ZoneRun)[]): readonly Zone[] {
  return runs.flatMap((run): Zone | Zone[] => {
    if ("apex" in run) return run;
    const { steered, transfer, strict, dnssec } = run;
    const files = run.files.split(SEPARATOR);
    return run.apexes.split(SEPARATOR).map((apex, i) => {
      const zone: Zone = { apex, file: files[i]!, steered, transfer, strict, isFromFolder: true };
      return dnssec === undefined ? zone : { ...zone, dnssec };
    });
  });
}
