// SPDX-License-Identifier: Apache-2.0
/**
 * Turns the ALIAS records of a zone that is being compiled into steered names, with
 * src/dns/zone/aliases.ts. The ALIAS records of a secondary are only checked.
 */
import type { Fault } from "../../base/common/faults.ts";
import {
  type AliasedZone,
  checkReceivedAliases,
  readSpelling,
  steerAliases,
} from "../../dns/zone/aliases.ts";
import { recordFile, recordLine } from "../../dns/zone/records.ts";
import { STORE_FILE } from "../../state/store/database.ts";
import type { Zone } from "../../steering/resource/types.ts";

export interface AliasJob extends Pick<Zone, "aliases"> {
  /** Its records come from another server, which must not make this one look up names. */
  readonly isSecondary?: boolean;
}

interface Texts {
  readonly job: AliasJob & { readonly file: string };
  readonly text: Uint8Array;
  readonly read: (file: string) => Uint8Array | Fault;
}

export function applyAliasRecords(
  aliased: AliasedZone,
  { job, text, read }: Texts,
): ReturnType<typeof steerAliases> {
  if (job.isSecondary)
    return { ...aliased, faults: checkReceivedAliases(aliased), opaqueOwners: new Set() };

  const { zone } = aliased;
  const linesByFile = new Map<string, readonly string[]>();
  const readSourceLine = (record: number): string => {
    const file = recordFile(zone, record);
    if (file === STORE_FILE) return "";
    if (!linesByFile.has(file)) {
      const octets = file === job.file ? text : read(file);
      linesByFile.set(
        file,
        "key" in octets ? [] : Buffer.from(octets).toString("latin1").split("\n"),
      );
    }
    return linesByFile.get(file)![recordLine(zone, record) - 1] ?? "";
  };

  const isShared = zone.octets.buffer instanceof SharedArrayBuffer;
  const make = isShared ? (size: number) => new SharedArrayBuffer(size) : undefined;
  return steerAliases(aliased, { regions: job.aliases, ...readSpelling(readSourceLine), make });
}
