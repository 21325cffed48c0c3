// SPDX-License-Identifier: Apache-2.0
/** What is wrong with zones because they, or their parents, are signed. For `check` and for a reload. */
import type { FaultKey } from "../base/faults.ts";
import { Type, typeText } from "../dns/iana.ts";
import { equalName, nameFromText, nameToText, parentName } from "../dns/names.ts";
import { get32 } from "../dns/sink.ts";
import { parentOf, zoneAbove } from "../resource/changes.ts";
import type { DesiredState, SigningPolicy, Zone } from "../resource/types.ts";
import { steeredHints } from "../sign/hint-variants.ts";
import { openSource, shardCount, tailoredNodes, type ZoneInTable } from "../sign/source.ts";
import { hasHints, hintSourceOf } from "../sign/steered.ts";
import { findZone, readZoneHeader, sourceOf, type TableImage } from "../table/table-image.ts";
import { zoneNode, zoneSoa } from "../table/zone-records.ts";

/** The zone is the signed one, whose file has to be changed. */
type Finding = readonly [zone: Zone, key: FaultKey, detail: string];

/** Only of the zones that `isWanted` picks, and of their children. */
export function* signingFindings(
  image: TableImage,
  state: Pick<DesiredState, "zones">,
  isWanted: (apex: string) => boolean,
): Generator<Finding> {
  const signed = [...state.zones].filter(({ dnssec }) => typeof dnssec === "object");
  for (const zone of signed) {
    const data = isWanted(zone.apex) ? dataOf(image, zone) : null;
    if (data !== null) yield* [...hintFindings(zone, data), ...expireFindings(zone, data)];
  }
  const known = new Set(signed.map(({ apex }) => apex));
  for (const child of signed.length === 0 ? [] : state.zones) {
    // No resolver asks for a catalog.
    if (child.apex === "." || child.transfer.catalog || child.transfer.isProduced) continue;
    const above = nearest(known, parentOf(child.apex));
    if (above === null || !(isWanted(above) || isWanted(child.apex))) continue;
    const parent = zoneAbove(state, parentOf(child.apex))!;
    if (parent.apex === above) yield* delegationFindings(parent, dataOf(image, parent), child.apex);
  }
}

function nearest(apexes: ReadonlySet<string>, name: string): string | null {
  return apexes.has(name) ? name : name === "." ? null : nearest(apexes, parentOf(name));
}

function dataOf(image: TableImage, { apex }: Zone): ZoneInTable | null {
  const entry = findZone(image, nameFromText(apex)!);
  const header = entry && sourceOf(readZoneHeader(image.views, entry.header.ref));
  if (entry === null || header === null || header.negativeSoa.length === 0) return null;
  return { views: image.views, header, policies: entry.policies };
}

function hintFindings(zone: Zone, data: ZoneInTable): Finding[] {
  if (!data.header.hinted || data.policies.length === 0) return [];
  const source = openSource(null, data);
  const shards = Array.from({ length: shardCount(source) }, (_, i) => tailoredNodes(source, i));
  const rrsets = shards.flat().flatMap(({ rrsets }) => [...rrsets.values()].filter(hasHints));
  return rrsets.flatMap((rrset): Finding[] => {
    const [first, ...others] = steeredHints(rrset, hintSourceOf(source)).map(
      ({ target }) => target,
    );
    const other = others.find((target) => !equalName(target, first!));
    if (other === undefined) return [];
    const what = `${nameToText(rrset.owner)} ${typeText(rrset.type)}`;
    const detail = `${what} gets hints for ${nameToText(first!)}, but none for ${nameToText(other)}`;
    return [[zone, "DNSSEC_HINT_TARGETS", detail]];
  });
}

/** A secondary that is cut off just before a renewal has signatures for the rest of their validity. */
function expireFindings(zone: Zone, { views, header }: ZoneInTable): Finding[] {
  if (zone.transfer.allowTransfer.length === 0) return [];
  const { validitySecs, renewSecs } = zone.dnssec as SigningPolicy;
  const rdata = zoneSoa(views, header).rdatas[0]!;
  const [expireSecs, leftSecs] = [get32(rdata, rdata.length - 8), validitySecs - renewSecs];
  if (expireSecs <= leftSecs) return [];
  const what = `the SOA of ${zone.apex} expires after ${expireSecs} seconds, but its signatures may last only ${leftSecs}`;
  return [[zone, "DNSSEC_SOA_EXPIRE", `${what}; lower the expire time, or raise validityDays`]];
}

/** Unsigned, a zone needs no delegation in a parent on the same servers. A signed parent proves it absent. */
function delegationFindings(parent: Zone, data: ZoneInTable | null, child: string): Finding[] {
  if (data === null) return [];
  const { views, header } = data;
  for (let name = nameFromText(child)!; name.length > header.apex.length; name = parentName(name)!)
    if (zoneNode(views, header, name)?.rrsets.has(Type.NS)) return [];
  const detail = `${parent.apex} is signed and has no NS records for ${child}, so validating resolvers reject that zone`;
  return [[parent, "DNSSEC_NO_DELEGATION", detail]];
}
