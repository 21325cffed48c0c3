// SPDX-License-Identifier: Apache-2.0
/**
 * Follows the target of an ALIAS through the zones of this server, as a resolver would: through CNAME,
 * DNAME, wildcards and further ALIAS records, until it has addresses, a policy, or a name elsewhere.
 *
 * RFC 1034 §4.3.2; RFC 4592 §3.3.1; RFC 6672 §3.2.
 */
import { addressText } from "../../base/common/address.ts";
import { type Alias, type AliasRegions, aliasOf } from "../../base/common/alias-id.ts";
import { NODE_FLAG_CUT, NODE_FLAG_DNAME } from "../../base/layout/gen/enums.ts";
import { NAME_SIZE_MAX } from "../../base/layout/limits.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { concat } from "../../dns/protocol/message.ts";
import { lowerName, nameFromText, nameToText, parentName } from "../../dns/protocol/names.ts";
import type { ShardNode } from "../table/shard-nodes.ts";

export interface LocalZone {
  /** The ids of the zone's policies. A steered type of a node holds an index into this list. */
  readonly policies: readonly string[];
  /** The node with this name; null if it does not exist. */
  nodeAt(name: Uint8Array): ShardNode | null;
}

/**
 * Finds the zone with this apex. Null: this server has no such zone. "forwarded": the zone is
 * forwarded to another server. "empty": it has no data. "private": the ALIAS would show its
 * addresses to clients that may not query it.
 */
export type ZoneAt = (apex: string) => LocalZone | "forwarded" | "empty" | "private" | null;

/**
 * Where a chain ends, with the lowest TTL on the way. `steered`: a policy answers for the name.
 * `remote`: a resolver must look it up; `by` lists the regions that get a lookup of their own.
 * `broken`: the ALIAS cannot be answered.
 */
export type ChainEnd = { readonly name: string; readonly ttlSecs: number } & Ending;

type Ending =
  /** Fixed addresses in a zone of this server. `isMissing`: the name does not exist. */
  | { readonly kind: "static"; readonly addresses: readonly string[]; readonly isMissing?: true }
  | { readonly kind: "steered"; readonly policy: string }
  | { readonly kind: "remote"; readonly by?: AliasRegions | undefined }
  | { readonly kind: "broken"; readonly reason: string };

/** The result for one name: the end of the chain, or the next name to follow. */
type Step = { readonly ttlSecs?: number } & (
  | Ending
  | { readonly kind: "next"; readonly name: Uint8Array; readonly by?: AliasRegions | undefined }
);

/** The most names in a chain, the target included. */
const CHAIN_MAX = 16;
/** The label `*` in wire form. */
const STAR = Uint8Array.of(1, 0x2a);

export function followAlias({ type, target, ...record }: Alias, zoneAt: ZoneAt): ChainEnd {
  let { ttlSecs, by } = record;
  const visited: string[] = [];
  // Each round follows one name. The loop ends at any step but `next`, at a repeated name, or at
  // CHAIN_MAX.
  for (let name = target; ; ) {
    const isLoop = visited.includes(name);
    if (visited.push(name) > CHAIN_MAX || isLoop) {
      const problem = isLoop ? "a loop" : `a chain of more than ${CHAIN_MAX} names`;
      return {
        kind: "broken",
        name,
        ttlSecs,
        reason: `it leads into ${problem}: ${visited.join(" → ")}`,
      };
    }

    const step = followName(nameFromText(name)!, Type[type], zoneAt);
    ttlSecs = Math.min(ttlSecs, step.ttlSecs ?? ttlSecs);
    if (step.kind === "remote") return { kind: "remote", name, ttlSecs, by };
    if (step.kind !== "next") return { ...step, name, ttlSecs };

    // The first ALIAS of the chain that has regions decides them.
    by ??= step.by;
    name = nameToText(lowerName(step.name));
  }
}

/**
 * Takes one step of the chain: finds the closest zone that encloses `name`, and looks the name up
 * there.
 */
function followName(name: Uint8Array, type: number, zoneAt: ZoneAt): Step {
  /**
   * The names from the zone's apex down to `name`. The list grows as the loop climbs towards the
   * root.
   */
  const path: Uint8Array[] = [];
  for (let ancestor: Uint8Array | null = name; ancestor !== null; ancestor = parentName(ancestor)) {
    path.unshift(ancestor);
    const zone = zoneAt(nameToText(ancestor));
    if (zone === "forwarded") break;
    if (zone === "empty")
      return { kind: "broken", reason: `${nameToText(ancestor)} is not loaded` };
    if (zone === "private") {
      const reason = `${nameToText(ancestor)} is private, and a zone with this ALIAS admits other clients`;
      return { kind: "broken", reason };
    }
    if (zone !== null) return lookUpInZone(zone, path, type);
  }
  return { kind: "remote" };
}

/** Descends along `path` from the apex, and stops early at a delegation, a DNAME or a wildcard. */
function lookUpInZone(zone: LocalZone, path: readonly Uint8Array[], type: number): Step {
  const name = path.at(-1)!;
  let node: ShardNode | null = null;
  for (const [i, ancestor] of path.entries()) {
    node = zone.nodeAt(ancestor);
    // If the name does not exist, the wildcard below its parent answers for it and for all names
    // below it. The apex always exists, so `i` is then at least 1.
    const isWildcard = node === null;
    node ??= zone.nodeAt(concat([STAR, path[i - 1]!]));
    if (node === null) return { kind: "static", addresses: [], isMissing: true };
    if ((node.flags & NODE_FLAG_CUT) !== 0) return { kind: "remote" };
    if (isWildcard) break;
    // A DNAME redirects only the names below its owner.
    if ((node.flags & NODE_FLAG_DNAME) === 0 || ancestor === name) continue;

    const { ttl, rdatas } = node.rrsets.get(Type.DNAME)!;
    const next = concat([name.subarray(0, -ancestor.length), rdatas[0]!]);
    if (next.length <= NAME_SIZE_MAX) return { kind: "next", name: next, ttlSecs: ttl };
    return { kind: "broken", reason: `the DNAME ${nameToText(ancestor)} makes the name too long` };
  }

  return readStepOfNode(node!, zone.policies, type);
}

/**
 * Reads the node that answers for the name. The first match wins: a policy for the type, a steered
 * CNAME (an error), a static CNAME, the static addresses.
 */
function readStepOfNode(
  { name, rrsets, steered }: ShardNode,
  policies: readonly string[],
  type: number,
): Step {
  const steeredType = steered.find((entry) => entry.type === type);
  if (steeredType !== undefined) {
    const policy = policies[steeredType.policy]!;
    // A further ALIAS is stored as a steered type, and its policy id encodes its target.
    const alias = aliasOf(policy);
    if (alias === null) return { kind: "steered", policy };
    return {
      kind: "next",
      name: nameFromText(alias.target)!,
      ttlSecs: alias.ttlSecs,
      by: alias.by,
    };
  }

  if (steered.some((entry) => entry.type === Type.CNAME)) {
    const reason = `${nameToText(name)} is a steered CNAME; give its endpoints a host instead of a target`;
    return { kind: "broken", reason };
  }

  const cname = rrsets.get(Type.CNAME);
  if (cname !== undefined) return { kind: "next", name: cname.rdatas[0]!, ttlSecs: cname.ttl };

  const addressSet = rrsets.get(type);
  if (addressSet === undefined) return { kind: "static", addresses: [] };
  return { kind: "static", addresses: addressSet.rdatas.map(addressText), ttlSecs: addressSet.ttl };
}
