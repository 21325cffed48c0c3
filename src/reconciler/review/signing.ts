// SPDX-License-Identifier: Apache-2.0
/** What is wrong with signed zones, and with their delegations. For `check`, a reload and a revision. */
import { type Fault, type FaultKey, fault } from "../../base/common/faults.ts";
import { Type, typeText } from "../../dns/protocol/iana.ts";
import { equalName, nameFromText, nameToText, parentName } from "../../dns/protocol/names.ts";
import { get32 } from "../../dns/protocol/sink.ts";
import { steeredHints } from "../../serving/sign/hint-variants.ts";
import {
  openSource,
  type Source,
  shardCount,
  sourceNode,
  tailoredNodes,
} from "../../serving/sign/source.ts";
import { hasHints, hintSourceOf } from "../../serving/sign/steered.ts";
import { policyIds } from "../../serving/table/alias-nodes.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { servedZone } from "../../serving/table/zone-records.ts";
import type { SigningPolicy, Zone } from "../../steering/resource/types.ts";
import type { SignedZone } from "./signed-zones.ts";

type Finding = readonly [key: FaultKey, detail: string];

/** `source`: its records, null if it has none yet. `place`: of its file. */
export function signingFindings(
  { zone, children }: SignedZone,
  source: Source | null,
  place: Fault["place"],
): Fault[] {
  if (source === null) return [];
  const found = [
    ...hintFindings(source),
    ...expireFindings(zone, source),
    ...children.flatMap((child) => delegationFindings(zone, source, child)),
  ];
  return found.map(([key, detail]) => fault(key, place, detail));
}

/** The records of a zone in the table of `root`. */
export function servedSource(views: TableViews, root: number, apex: string): Source | null {
  const header = servedZone(views, root, nameFromText(apex)!);
  if (header === null) return null;
  return openSource(null, { views, header, policies: policyIds(views, root, header.policies) });
}

function hintFindings(source: Source): Finding[] {
  if (!source.built.hinted || source.built.policies.length === 0) return [];
  const shards = Array.from({ length: shardCount(source) }, (_, i) => tailoredNodes(source, i));
  const rrsets = shards.flat().flatMap(({ rrsets }) => [...rrsets.values()].filter(hasHints));
  return rrsets.flatMap((rrset): Finding[] => {
    const [first, ...others] = steeredHints(rrset, hintSourceOf(source)).map(
      ({ target }) => target,
    );
    const other = others.find((target) => !equalName(target, first!));
    if (other === undefined) return [];
    const what = `${nameToText(rrset.owner)} ${typeText(rrset.type)}`;
    const detail = `${what} gets automatic address hints for ${nameToText(first!)}, but none for ${nameToText(other)}, because in a signed zone only one steered target of an RRset gets them`;
    return [["DNSSEC_HINT_TARGETS", detail]];
  });
}

/** A secondary that is cut off just before a renewal has signatures for the rest of their validity. */
function expireFindings(zone: Zone, source: Source): Finding[] {
  if (zone.transfer.allowTransfer.length === 0) return [];
  const { validitySecs, renewSecs } = zone.dnssec as SigningPolicy;
  const rdata = sourceNode(source, source.built.apex)!.rrsets.get(Type.SOA)!.rdatas[0]!;
  const [expireSecs, leftSecs] = [get32(rdata, rdata.length - 8), validitySecs - renewSecs];
  if (expireSecs <= leftSecs) return [];
  const what = `the SOA of ${zone.apex} expires after ${expireSecs} seconds, but its signatures may last only ${leftSecs}`;
  return [["DNSSEC_SOA_EXPIRE", `${what}; lower the expire time, or raise validityDays`]];
}

/** Unsigned, a zone needs no delegation in a parent on the same servers. A signed parent proves it absent. */
function delegationFindings(parent: Zone, source: Source, child: string): Finding[] {
  const { apex } = source.built;
  for (let name = nameFromText(child)!; name.length > apex.length; name = parentName(name)!)
    if (sourceNode(source, name)?.rrsets.has(Type.NS)) return [];
  const detail = `${parent.apex} is signed and has no NS records for ${child}, so validating resolvers reject that zone`;
  return [["DNSSEC_NO_DELEGATION", detail]];
}
