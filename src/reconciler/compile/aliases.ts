// SPDX-License-Identifier: Apache-2.0
/**
 * Turns the ALIAS records of a zone that is being compiled into steered names, with
 * src/dns/zone/aliases.ts. The ALIAS records of a secondary are only checked.
 *
 * The type of such a record is spelled with a name (ALIAS or ANAME) or a number (TYPE65401). An ALIAS
 * that cannot be followed can be an error only if named, since the number is for private use,
 * and may be any data. The parsed zone does not keep the spelling, so it is read from the source line.
 */
import type { Fault } from "../../base/common/faults.ts";
import {
  type AliasedZone,
  checkReceivedAliases,
  readSpelling,
  type SteeredAliases,
  steerAliases,
} from "../../dns/zone/aliases.ts";
import { recordFile, recordLine } from "../../dns/zone/records.ts";
import type { ZoneValue } from "../../dns/zone/value.ts";
import { STORE_FILE } from "../../state/store/database.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { isFault } from "./job-faults.ts";

export interface AliasJob extends Pick<Zone, "aliases"> {
  /** Its records come from another server, which must not make this one look up names. */
  readonly isSecondary?: boolean;
}

interface ZoneTexts {
  readonly job: AliasJob & { readonly file: string };
  /** The contents of `job.file`. */
  readonly text: Uint8Array;
  /** Reads an included file. */
  readonly read: (file: string) => Uint8Array | Fault;
}

export function applyAliasRecords(aliased: AliasedZone, texts: ZoneTexts): SteeredAliases {
  const { job } = texts;
  if (job.isSecondary)
    return { ...aliased, faults: checkReceivedAliases(aliased), opaqueOwners: new Set() };

  const { zone } = aliased;
  const { isNamed, isNumbered } = readSpelling(createSourceLineReader(zone, texts));
  const isShared = zone.octets.buffer instanceof SharedArrayBuffer;
  const allocate = isShared ? (size: number) => new SharedArrayBuffer(size) : undefined;
  return steerAliases(aliased, { regions: job.aliases, isNamed, isNumbered, make: allocate });
}

/** The reader returns "" for a record of the store, or of a file that cannot be read. */
function createSourceLineReader(
  zone: ZoneValue,
  { job, text, read }: ZoneTexts,
): (record: number) => string {
  const linesByFile = new Map<string, readonly string[]>();
  return (record) => {
    const file = recordFile(zone, record);
    if (file === STORE_FILE) return "";
    if (!linesByFile.has(file)) {
      const octets = file === job.file ? text : read(file);
      linesByFile.set(
        file,
        isFault(octets) ? [] : Buffer.from(octets).toString("latin1").split("\n"),
      );
    }
    return linesByFile.get(file)![recordLine(zone, record) - 1] ?? "";
  };
}
