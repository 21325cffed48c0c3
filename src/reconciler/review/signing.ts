// SPDX-License-Identifier: Apache-2.0
/**
 * Checks a signed zone for SVCB and HTTPS records that cannot get all their address hints, and for
 * child zones whose delegation Azimuth cannot add. It is used by `azimuth check`, by a reload, and
 * by the review of a revision.
 */
import { type Fault, type FaultKey, fault } from "../../base/common/faults.ts";
import { typeText } from "../../dns/protocol/iana.ts";
import { equalName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { listSteeredHints } from "../../serving/sign/hint-variants.ts";
import {
  listTailoredNodes,
  openSource,
  type Source,
  shardCount,
} from "../../serving/sign/source.ts";
import { createHintSource, hasHints } from "../../serving/sign/steered.ts";
import { readPolicyIds } from "../../serving/table/alias-nodes.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { servedZone } from "../../serving/table/zone-records.ts";
import { describeMissingDelegation } from "./delegations.ts";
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
    ...children
      .flatMap((child) => describeMissingDelegation(zone, source, child) ?? [])
      .map((detail): Finding => ["DNSSEC_NO_DELEGATION", detail]),
  ];
  return findings.map(([key, detail]) => fault(key, place, detail));
}

/** Opens a zone in the table of `root`, as it was before Azimuth signed it. Null if it has no data. */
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
