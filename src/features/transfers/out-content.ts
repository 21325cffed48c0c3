// SPDX-License-Identifier: Apache-2.0
/**
 * Collects the content of an outgoing transfer (out.ts): the whole zone, or the steps since the
 * client's serial.
 */
import { addressFromText } from "../../base/common/address.ts";
import { lookUp, withEntries } from "../../base/common/packed-map.ts";
import { Type } from "../../dns/protocol/iana.ts";
import type { Message, ResourceRecord } from "../../dns/protocol/message.ts";
import { equalName, nameFromText } from "../../dns/protocol/names.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { soaSerial } from "../../dns/zone/serial.ts";
import type { AliasRecords } from "../../runtime/dataplane/transfer-wanted.ts";
import { rrsetToTransferRecord } from "../../runtime/threads/transfer/served-soa.ts";
import { listAliasOwners } from "../../serving/table/alias-nodes.ts";
import { hasOwnSignatures, isWholeInTable } from "../../serving/table/flattened.ts";
import type { ZoneCopy } from "../../serving/table/zone-copy.ts";
import { zoneNode, zoneSoa } from "../../serving/table/zone-records.ts";
import type { Flattened } from "../../serving/transfer/hints.ts";
import { entriesFrom } from "../../serving/transfer/journal.ts";
import type { TransferRecord, TransferStep } from "../../serving/transfer/receive.ts";
import type { WholeZone } from "../../serving/transfer/wire.ts";
import type { ZoneVersions } from "./zone-versions.ts";

/**
 * Collects the content of an AXFR. Steered names are sent flattened, that is, as fixed records.
 * Returns null for a zone signed here whose flattened RRsets are not signed yet, because its NSEC
 * or NSEC3 chain would claim that they exist.
 */
export function assembleWholeZone(
  { views, zone }: ZoneCopy,
  flatten: () => Flattened,
): WholeZone | null {
  const soa = rrsetToTransferRecord(zoneSoa(views, zone));
  if (!hasOwnSignatures(zone)) return { views, zone, soa, flattened: flatten() };
  return isWholeInTable(zone) ? { views, zone, soa, flattened: null } : null;
}

/**
 * Adds the addresses of ALIAS targets to the flattened records. A target without addresses does not
 * stop the transfer. If its owner would then have no record at all, a secondary would deny the
 * name, so the ALIAS record itself is sent. `ids` are the ids of the zone's policies.
 */
export function withAliasAddresses(
  { copy, ids }: { readonly copy: ZoneCopy; readonly ids: readonly string[] | undefined },
  flattened: Flattened,
  records: AliasRecords | undefined,
): Flattened {
  if (ids === undefined) return flattened;

  const added = new Map<string, readonly Omit<RRset, "owner">[]>();
  const unresolvedOwners = new Set<string>();
  for (const { owner, type, policy } of listAliasOwners(copy.views, copy.zone, ids)) {
    const resolved = records?.get(policy);
    if (resolved === undefined) {
      unresolvedOwners.add(owner);
      continue;
    }
    const rdatas = resolved.addresses.map((address) => addressFromText(address)!);
    const others = added.get(owner) ?? lookUp(flattened, owner) ?? [];
    added.set(owner, [...others, { type, ttl: resolved.ttl, rdatas }]);
  }

  for (const owner of unresolvedOwners) {
    if (added.has(owner) || lookUp(flattened, owner)?.length) continue;
    const { rrsets } = zoneNode(copy.views, { ...copy.zone, aliases: ids }, nameFromText(owner)!)!;
    // Its only RRset is the ALIAS.
    if (rrsets.size === 1) added.set(owner, [...rrsets.values()]);
  }
  return withEntries(flattened, added);
}

/**
 * Returns the serial in the authority section of an IXFR request (RFC 1995 §3), or null if that is
 * malformed.
 */
export function readClientSerial({ questions, authorities }: Message): number | null {
  const [soa, ...more] = authorities as readonly ResourceRecord[];
  if (soa === undefined || more.length > 0 || soa.type !== Type.SOA) return null;
  // The smallest SOA RDATA has 22 octets: two root names and five 32-bit numbers.
  if (!equalName(soa.owner, questions[0]!.name) || soa.rdata.length < 22) return null;
  return soaSerial(soa.rdata);
}

/**
 * Reads the steps from `serial` to the current version. Returns null if the journal lacks any of
 * them.
 */
export function readJournalSteps(
  versions: ZoneVersions,
  apex: string,
  serial: number,
  soa: TransferRecord,
): TransferStep[] | null {
  const journal = versions.journalOf(apex);
  const entries = journal === null ? null : entriesFrom(journal.entries, serial);
  if (journal === null || entries === null || entries.length === 0) return null;
  // A version that was published a moment ago may not be in the journal yet.
  if (entries.at(-1)!.to !== soaSerial(soa.rdata)) return null;
  return journal.read(entries);
}
