// SPDX-License-Identifier: Apache-2.0
/**
 * What a new zone needs from a signed parent on this server. The delegation itself is added by a
 * signer (src/features/dnssec/stepping/own-ns.ts).
 */
import { attempts } from "../../base/system/attempts.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import type { RRset } from "../../dns/zone/records.ts";
import {
  describeMissingDelegation,
  findDelegationObstacle,
  hasDelegation,
  needsDelegation,
} from "../../reconciler/review/delegations.ts";
import { openServedSource } from "../../reconciler/review/signing.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { findSourceNode } from "../../serving/sign/source.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { findEnclosingZone, parentOf } from "../../steering/resource/changes.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";

/** The signer may be down, and adds the delegation when it returns. */
const DELEGATION_WAIT_MS = 5000;

/** Why validators would reject a new zone. `records` are those of a primary. */
export function findBrokenTrust(host: Host, zone: Zone, records: readonly RRset[] = []): string[] {
  const parent = openSignedParent(host, zone);
  if (parent === null) return [];

  const missing = describeMissingDelegation(parent.zone, parent.source, zone);
  if (missing !== null) return [missing];

  const hasDs = findSourceNode(parent.source, nameFromText(zone.apex)!)?.rrsets.has(Type.DS);
  const mayBeSigned =
    !isPrimary(zone) ||
    typeof zone.dnssec === "object" ||
    records.some(({ type }) => type === Type.DNSKEY);
  if (!hasDs || mayBeSigned) return [];
  return [`${zone.apex}: validators reject it, because it is not signed and its parent has a DS`];
}

/** Resolves when the zone has the delegation that Azimuth adds for it. */
export async function awaitDelegation(host: Host, zone: Zone): Promise<void> {
  for await (const _ of attempts({ ms: DELEGATION_WAIT_MS })) {
    const parent = openSignedParent(host, zone);
    if (parent === null || hasDelegation(parent.source, zone.apex)) return;
    if (findDelegationObstacle(parent.zone, parent.source, zone) !== null) return;
  }
}

function openSignedParent({ loop, memory }: Host, child: Zone) {
  if (child.apex === "." || !needsDelegation(child)) return null;
  const zone = findEnclosingZone(loop.core.desired, parentOf(child.apex));
  const source = zone && openServedSource(memory.table, currentRoot(memory.control), zone.apex);
  if (!zone || !source) return null;

  const isSigned = source.built.signed || loop.signing.factsOf(zone.apex)?.windows.length;
  return isSigned ? { zone, source } : null;
}
