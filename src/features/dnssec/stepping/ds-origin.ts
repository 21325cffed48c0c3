// SPDX-License-Identifier: Apache-2.0
/**
 * Decides whether a DS record in a parent zone of this server was added by Azimuth or by the
 * operator. Only Azimuth's may be removed with the child zone. The origin is normally listed in
 * src/state/store/own-ds-rows.ts, but release 0.4.0 kept no such list, so it has to be inferred.
 *
 * That release wrote the DS into the store in a transaction of its own, with the TTL of the keys,
 * and without an entry in the history of changes. An operator's change has an entry, unless 0.3.0
 * made it or the entry was overwritten since. Then it is still in the audit log, unless it came by
 * UPDATE or through another server.
 *
 * Invariant
 *   doubt-keeps  A DS that the operator may have added counts as the operator's.
 */
import { glob, open } from "node:fs/promises";
import { join } from "node:path";
import type { RRset } from "../../../dns/zone/records.ts";
import { DS_SHA256 } from "../../../serving/sign/key-records.ts";
import { HISTORY_SCOPE, hasGapAfter } from "../../../state/store/history-rows.ts";
import { decodeRRset, RRSET_KEYS, rowKey, zoneScope } from "../../../state/store/zone-rows.ts";
import type { Tools } from "./tools.ts";

export interface Delegation {
  readonly apex: string;
  readonly parent: string;
  /** The DS RRset as the parent serves it; without records if it has none. */
  readonly ds: RRset;
}

export async function wasAddedByAzimuth(
  tools: Tools,
  { apex, parent, ds }: Delegation,
  dnskeyTtlSecs: number,
): Promise<boolean> {
  const { store, data, stateFolder } = tools.shared.host;
  const { reader } = store;
  const [scope, key] = [zoneScope(parent), rowKey(ds)];
  const { value, version = 0 } = reader.get({ scope, key }) ?? {};

  // Without a row, or with a base, the zone file has a DS.
  if (!value || decodeRRset({ key, value }).base !== "") return false;
  if (ds.ttl !== dnskeyTtlSecs || ds.rdatas.some((rdata) => rdata[3] !== DS_SHA256)) return false;
  if (reader.keysBetween(scope, RRSET_KEYS, version - 1, version).length > 1) return false;

  // An entry for this version shows an operator's change. A complete history without one shows
  // Azimuth's.
  const entry = reader.newest(HISTORY_SCOPE, "").find((row) => row.version <= version);
  if (entry?.version === version) return false;
  if (entry !== undefined && !hasGapAfter(reader, version)) return true;

  // Otherwise only the audit log can decide, and only if it covers all ways to change the parent.
  if (data.node.cluster || tools.shared.zoneOf(parent)!.transfer.allowUpdate.length > 0)
    return false;
  tools.auditedDs ??= readAuditedDs(stateFolder).catch(() => null);
  const requests = await tools.auditedDs;
  // The entry of an import names only the zone that it changes.
  const mayHaveAdded = (line: string): boolean =>
    line.includes((line.includes("importrecords") ? parent : apex).slice(0, -1));
  return requests !== null && !requests.some(mayHaveAdded);
}

/**
 * Reads the lines of the audit log that may have added a DS, in lower case. Earlier releases wrote
 * them too, so the pattern must not change: `importRecords` is the id of a route, and types and
 * names appear in the path or the body of a request.
 */
async function readAuditedDs(stateFolder: string): Promise<string[]> {
  const lines: string[] = [];
  for await (const name of glob("audit*.jsonl", { cwd: stateFolder })) {
    const file = await open(join(stateFolder, name));
    for await (const line of file.readLines()) {
      if (/\b(DS|TYPE43|importRecords)\b/i.test(line)) lines.push(line.toLowerCase());
    }
  }
  return lines;
}
