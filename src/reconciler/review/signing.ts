// SPDX-License-Identifier: Apache-2.0
/**
 * Checks a signed zone for three problems: SVCB and HTTPS records that cannot get all their address
 * hints, an SOA expire time that outlasts the signatures, and child zones without a delegation. It
 * is used by `azimuth check`, by a reload, and by the review of a revision.
 */
import { type Fault, type FaultKey, fault } from "../../base/common/faults.ts";
import { Type, typeText } from "../../dns/protocol/iana.ts";
import { equalName, nameFromText, nameToText, parentName } from "../../dns/protocol/names.ts";
import { get32 } from "../../dns/protocol/sink.ts";
import { listSteeredHints } from "../../serving/sign/hint-variants.ts";
import {
  findSourceNode,
  listTailoredNodes,
  openSource,
  type Source,
  shardCount,
} from "../../serving/sign/source.ts";
import { createHintSource, hasHints } from "../../serving/sign/steered.ts";
import { readPolicyIds } from "../../serving/table/alias-nodes.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { servedZone } from "../../serving/table/zone-records.ts";
import type { SigningPolicy, Zone } from "../../steering/resource/types.ts";
import type { SignedZone } from "./signed-zones.ts";

type Finding = readonly [key: FaultKey, detail: string];

/**
 * `source` has the records of the zone, and is null if there are none yet. `place` is that of the
 * zone's file.
 */
export function findSigningFaults(
  { zone, children }: SignedZone,
  source: Source | null,
  place: Fault["place"],
): Fault[] {
  if (source === null) return [];
  const findings = [
    ...checkAddressHints(source),
    ...checkSoaExpire(zone, source),
    ...children.flatMap((child) => checkDelegation(zone, source, child)),
  ];
  return findings.map(([key, detail]) => fault(key, place, detail));
}

/** Opens the records of a zone in the table of `root`. */
export function openServedSource(views: TableViews, root: number, apex: string): Source | null {
  const header = servedZone(views, root, nameFromText(apex)!);
  if (header === null) return null;
  return openSource(null, { views, header, policies: readPolicyIds(views, root, header.policies) });
}

/**
 * Finds the SVCB and HTTPS RRsets with more than one steered target. Their address hints
 * (`ipv4hint`, `ipv6hint`) are filled in for each answer, but in a signed zone only for the first
 * such target.
 */
function checkAddressHints(source: Source): Finding[] {
  // `hinted` means that some RRset of the zone has such hints.
  if (!source.built.hinted || source.built.policies.length === 0) return [];

  // Tailored nodes are those whose answers depend on the client.
  const nodesByShard = Array.from({ length: shardCount(source) }, (_, i) =>
    listTailoredNodes(source, i),
  );
  const rrsets = nodesByShard.flat().flatMap(({ rrsets }) => [...rrsets.values()].filter(hasHints));
  return rrsets.flatMap((rrset): Finding[] => {
    const [first, ...others] = listSteeredHints(rrset, createHintSource(source)).map(
      ({ target }) => target,
    );
    const other = others.find((target) => !equalName(target, first!));
    if (other === undefined) return [];

    const subject = `${nameToText(rrset.owner)} ${typeText(rrset.type)}`;
    const detail = `${subject} gets automatic address hints for ${nameToText(first!)}, but none for ${nameToText(other)}, because in a signed zone only one steered target of an RRset gets them`;
    return [["DNSSEC_HINT_TARGETS", detail]];
  });
}

/**
 * A secondary that loses its primary just before signatures are renewed serves the old ones. The
 * zone must expire there before they do.
 */
function checkSoaExpire(zone: Zone, source: Source): Finding[] {
  if (zone.transfer.allowTransfer.length === 0) return [];

  const { validitySecs, renewSecs } = zone.dnssec as SigningPolicy;
  const rdata = findSourceNode(source, source.built.apex)!.rrsets.get(Type.SOA)!.rdatas[0]!;
  // EXPIRE is the last field but one of the SOA. `leftSecs` is the validity that a signature has
  // left when it is renewed.
  const [expireSecs, leftSecs] = [get32(rdata, rdata.length - 8), validitySecs - renewSecs];
  if (expireSecs <= leftSecs) return [];

  const problem = `the SOA of ${zone.apex} expires after ${expireSecs} seconds, but its signatures may last only ${leftSecs}`;
  return [["DNSSEC_SOA_EXPIRE", `${problem}; lower the expire time, or raise validityDays`]];
}

/**
 * An unsigned parent on the same servers needs no delegation for a child zone. A signed parent
 * does, because it would otherwise prove that the child does not exist.
 */
function checkDelegation(parent: Zone, source: Source, child: string): Finding[] {
  const { apex } = source.built;
  // A delegation at the child's apex, or at any name between the two apexes, will do.
  for (let name = nameFromText(child)!; name.length > apex.length; name = parentName(name)!)
    if (findSourceNode(source, name)?.rrsets.has(Type.NS)) return [];

  const detail = `${parent.apex} is signed and has no NS records for ${child}, so validating resolvers reject that zone`;
  return [["DNSSEC_NO_DELEGATION", detail]];
}
