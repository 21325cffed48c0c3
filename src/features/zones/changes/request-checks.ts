// SPDX-License-Identifier: Apache-2.0
/**
 * The checks that can refuse a change of records. `evaluateChange` in change.ts runs them in order.
 * A steered name is one that a policy answers instead of records.
 */
import { Class, Rcode, Type, typeText } from "../../../dns/protocol/iana.ts";
import type { ResourceRecord } from "../../../dns/protocol/message.ts";
import { equalName, lowerName, nameToText, parentName } from "../../../dns/protocol/names.ts";
import { equalRdata } from "../../../dns/protocol/rdata.ts";
import { isSteeredAway } from "../../../dns/zone/exclusion.ts";
import { type RRset, rrsetKey } from "../../../dns/zone/records.ts";
import type { UpdateView } from "../../../serving/transfer/update.ts";
import { rrsetText } from "../../../state/merge/records/zone-file.ts";
import { baseOf } from "../../../state/store/zone-rows.ts";
import type { ChangeContext, Steering } from "./pending-change.ts";
import { type Applied, aboutSet, type ChangeRequest, refuseChange, refuseSet } from "./request.ts";

export function checkConditions(
  view: UpdateView,
  serial: number,
  request: ChangeRequest,
): Applied | null {
  if (request.serial !== null && request.serial !== serial) {
    return refuseChange(
      Rcode.NXRRSET,
      `the zone has the serial ${serial}, but the request expects ${request.serial}: read the records again`,
      "conflict",
    );
  }

  // The tag of an RRset is the digest of its TTL and records (`baseOf`).
  const changed = request.expected?.find(
    ({ owner, type, tag }) => baseOf(view.rrset(owner, type)) !== tag,
  );
  if (changed === undefined) return null;

  const reason = `${rrsetText(changed)} has changed since you read it`;
  return { ...refuseChange(Rcode.NXRRSET, reason, "conflict"), about: aboutSet(changed, "ifTag") };
}

export function checkSets(
  view: UpdateView,
  sets: readonly RRset[],
  { onlyNew }: ChangeRequest,
): Applied | null {
  const duplicate = findDuplicate(sets);
  if (duplicate !== null)
    return refuseChange(Rcode.REFUSED, `${rrsetText(duplicate)} is given twice`);

  const existing = onlyNew && sets.find(({ owner, type }) => view.rrset(lowerName(owner), type));
  return existing
    ? refuseChange(Rcode.YXRRSET, `${rrsetText(existing)} exists already`, "conflict")
    : null;
}

export function whyReadOnly(
  { isSigned, zone }: ChangeContext,
  { sets, records, pin }: ChangeRequest,
): string | null {
  if (zone.transfer.isProduced)
    return "the zone is a catalog, which is generated from the list of zones";

  // DNSKEY records alone do not count as signed: an update may have added them, and the next may
  // remove them. A `pin` without records only writes the present serial to the store, so the
  // signatures stay valid.
  const isOnlyPin = pin && sets.length + records.length === 0;
  if (isSigned && !isOnlyPin)
    return "the zone is signed elsewhere, and the change would invalidate its signatures";
  return null;
}

export function checkSteeredNames(
  { sets, records }: ChangeRequest,
  before: Steering,
  after: Steering,
): Applied | null {
  if (after.names.length === 0) return null;

  const blockedChange = [...sets, ...records].find((change) => {
    const owner = lowerName(change.owner);
    const [typesBefore, typesAfter] = [before.typesOf(owner), after.typesOf(owner)];
    // Only a single record has a `class`. A whole RRset adds records unless it is empty.
    const isAdded = "class" in change ? change.class === Class.IN : change.rdatas.length > 0;
    if (isAdded) return isSteeredAway(typesAfter, change.type);

    // A removal is allowed in the same change in which a policy takes the place of the records.
    const isRemoved = (type: number): boolean => change.type === Type.ANY || change.type === type;
    return typesAfter.some((type) => typesBefore.includes(type) && isRemoved(type));
  });
  if (blockedChange === undefined) return null;

  const name = nameToText(blockedChange.owner);
  const types = after.typesOf(lowerName(blockedChange.owner)).map(typeText).join(", ");
  return refuseSet(
    blockedChange,
    "name",
    `${name} is answered by a policy (${types}), so these records cannot be changed while it is steered`,
  );
}

function findDuplicate(sets: readonly RRset[]): RRset | null {
  const seen = new Set<string>();
  for (const set of sets) {
    const key = rrsetKey({ owner: lowerName(set.owner), type: set.type });
    if (seen.has(key)) return set;
    seen.add(key);
  }
  return null;
}

/** Refuses a change if the rules of an UPDATE have silently ignored one of its records (RFC 2136 §3.4.2). */
export function checkNothingIgnored(
  after: UpdateView,
  records: readonly ResourceRecord[],
): Applied | null {
  for (const { owner, type, class: cls, rdata } of records) {
    const set = { owner, type };
    const rdatas = after.rrset(lowerName(owner), type)?.rdatas ?? [];
    const isPresent = rdatas.some((other) => equalRdata(type, other, rdata));

    if (cls !== Class.IN) {
      const isRemoved = cls === Class.ANY ? rdatas.length === 0 : !isPresent;
      if (isRemoved) continue;
      return refuseSet(
        set,
        "name",
        `${rrsetText(set)} cannot be removed: a zone needs its SOA and at least one NS record at the apex`,
      );
    }

    if (isPresent) continue;
    if (type === Type.SOA) {
      const reason = "the new SOA needs a newer serial, and is allowed at the apex only";
      return refuseSet(set, "data", reason);
    }
    const reason = `${rrsetText(set)} cannot be added beside a CNAME, nor a CNAME beside other records`;
    return refuseSet(set, "name", reason);
  }
  return null;
}

/**
 * Refuses the first set that no query would get. At and below a zone cut, a zone serves only the delegation
 * and the addresses of name servers (RFC 1034 §4.2.1).
 */
export function checkZoneCuts(
  after: UpdateView,
  sets: readonly RRset[],
  isZone: (name: Uint8Array) => boolean,
): Applied | null {
  for (const set of sets.filter(({ rdatas }) => rdatas.length > 0)) {
    const { owner, type } = set;
    const isAddress = type === Type.A || type === Type.AAAA;
    const isDelegation = type === Type.NS || type === Type.DS;

    for (let cut = owner; cut.length > after.apex.length; cut = parentName(cut)!) {
      // NS and DS records belong to the parent side of their own cut.
      if (cut === owner && isDelegation) continue;

      const servers = after.rrset(cut, Type.NS)?.rdatas ?? [];
      if (isZone(cut)) {
        const isGlue = isAddress && servers.some((server) => equalName(lowerName(server), owner));
        if (isGlue) continue;
        const reason = `${rrsetText(set)} belongs in the child zone ${nameToText(cut)}, which this server also serves: add it there`;
        return refuseSet(set, "name", reason);
      }

      // Any address may be glue, for another delegation too.
      if (servers.length > 0 && !isAddress) {
        const reason = `${rrsetText(set)} would not be served: ${nameToText(cut)} is delegated`;
        return refuseSet(set, "name", reason);
      }
    }
  }
  return null;
}
