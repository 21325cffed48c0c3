// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the records of gdnsd's plugin reflect, which answer with the client's own address, to
 * REFLECT records (gdnsd-plugin-reflect(8)).
 */
import { type Draft, ImportError, normalizeImportedName, note } from "../draft.ts";
import { describeShorterDenial } from "../reflect.ts";
import type { GdnsdOptions } from "./options.ts";
import type { DynamicRecord } from "./zone.ts";

/** The mode of the REFLECT record, by the plugin's resource. */
const MODES: ReadonlyMap<string, string> = new Map([
  ["best", "client"],
  ["dns", "resolver"],
  ["edns", "subnet"],
  ["both", "both"],
]);

export const isReflecting = ({ source }: DynamicRecord): boolean => /^reflect(?:!|$)/.test(source);

interface ReflectingZone {
  readonly draft: Draft;
  readonly id: string;
  readonly negativeTtlSecs: number;
  readonly options: GdnsdOptions;
}

/** Returns a line of a zone file. Throws an ImportError. */
export function writeReflectLine(record: DynamicRecord, zone: ReflectingZone): string {
  const { draft, options } = zone;
  const resource = record.source.slice("reflect!".length) || "best";
  const mode = MODES.get(resource.toLowerCase());
  if (mode === undefined) {
    const known = [...MODES.keys()].join(", ");
    throw new ImportError(record.at, `reflect has no resource ${resource}, only ${known}`);
  }

  const ttl = Math.min(Math.max(record.ttlMax, options.ttlMin), options.ttlMax);
  const head = `${record.owner} ${ttl} IN`;
  // Without `clientSubnet`, gdnsd answers as if no query had a subnet.
  if (!options.clientSubnet && mode === "subnet") return `${head} A 0.0.0.0\n`;

  const text = describeShorterDenial(ttl, zone.negativeTtlSecs);
  const name = normalizeImportedName(record.owner);
  if (text !== null)
    note(draft, record.at, `${name}: ${text}`, { kind: "approximated", zone: zone.id, name });
  return `${head} REFLECT ${options.clientSubnet ? mode : "resolver"}\n`;
}
