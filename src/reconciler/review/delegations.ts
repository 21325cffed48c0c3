// SPDX-License-Identifier: Apache-2.0
/**
 * The rules for the delegation of a child zone in a signed parent on the same server. An unsigned
 * parent needs none. A signed one would prove that the child does not exist.
 */
import { Type } from "../../dns/protocol/iana.ts";
import { nameFromText, parentName } from "../../dns/protocol/names.ts";
import { findSourceNode, type Source } from "../../serving/sign/source.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";

export type ChildZone = Pick<Zone, "apex" | "transfer">;

/** Resolvers do not query a catalog zone, whether this server consumes it (`catalog`) or produces it. */
export const needsDelegation = ({ transfer }: ChildZone): boolean =>
  !transfer.catalog && !transfer.isProduced;

/** A delegation at the child's apex, or at any name between the two apexes, will do. */
export function hasDelegation(parent: Source, child: string): boolean {
  const { apex } = parent.built;
  for (let name = nameFromText(child)!; name.length > apex.length; name = parentName(name)!)
    if (findSourceNode(parent, name)?.rrsets.has(Type.NS)) return true;
  return false;
}

/** Why Azimuth cannot add the delegation to `parent`, whose records are `source`; null if it can. */
export function findDelegationObstacle(
  parent: Zone,
  source: Source,
  child: ChildZone,
): string | null {
  if (source.built.signed) return "the parent is signed elsewhere";
  if (!isPrimary(parent)) return "the parent comes from a primary";
  if (child.transfer.allowQuery && !parent.transfer.allowQuery)
    return "they would publish the name of a private zone";

  const owner = nameFromText(child.apex)!;
  const node = findSourceNode(source, owner);
  if (node?.rrsets.has(Type.CNAME)) return "the parent has a CNAME there";
  if (node?.steered.length) return "the parent steers that name";

  for (let name = owner; name.length > source.built.apex.length; ) {
    name = parentName(name)!;
    if (findSourceNode(source, name)?.rrsets.has(Type.DNAME)) return "a DNAME covers that name";
  }
  return null;
}

/** Describes a missing delegation that the operator has to add; null if there is none. */
export function describeMissingDelegation(
  parent: Zone,
  source: Source,
  child: ChildZone,
): string | null {
  if (hasDelegation(source, child.apex)) return null;

  const obstacle = findDelegationObstacle(parent, source, child);
  if (obstacle === null) return null;
  return `${child.apex}: validators reject it until its signed parent ${parent.apex} has NS records for it. Azimuth adds none, because ${obstacle}`;
}
