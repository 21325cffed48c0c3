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
  readonly policies: readonly string[];
  /** Null if it does not exist. */
  nodeAt(name: Uint8Array): ShardNode | null;
}

/**
 * Null: there is no such zone here. "forwarded": its names are elsewhere. "empty": it has no data. "private": the ALIAS
 * would show its addresses to clients that may not query it.
 */
export type ZoneAt = (apex: string) => LocalZone | "forwarded" | "empty" | "private" | null;

/** Where a chain ends, with the lowest TTL on the way. */
export type ChainEnd = { readonly name: string; readonly ttlSecs: number } & Ending;

type Ending =
  | { readonly kind: "static"; readonly addresses: readonly string[]; readonly isMissing?: true }
  | { readonly kind: "steered"; readonly policy: string }
  | { readonly kind: "remote"; readonly by?: AliasRegions | undefined }
  | { readonly kind: "broken"; readonly reason: string };

type Step = { readonly ttlSecs?: number } & (
  | Ending
  | { readonly kind: "next"; readonly name: Uint8Array; readonly by?: AliasRegions | undefined }
);

/** Names of a chain. */
const CHAIN_MAX = 16;
const STAR = Uint8Array.of(1, 0x2a);

export function followAlias({ type, target, ...record }: Alias, zoneAt: ZoneAt): ChainEnd {
  let { ttlSecs, by } = record;
  const passed: string[] = [];
  for (let name = target; ; ) {
    const isCircle = passed.includes(name);
    if (passed.push(name) > CHAIN_MAX || isCircle) {
      const what = isCircle ? "a loop" : `a chain of more than ${CHAIN_MAX} names`;
      return {
        kind: "broken",
        name,
        ttlSecs,
        reason: `it leads into ${what}: ${passed.join(" → ")}`,
      };
    }
    const step = stepFrom(nameFromText(name)!, Type[type], zoneAt);
    ttlSecs = Math.min(ttlSecs, step.ttlSecs ?? ttlSecs);
    if (step.kind === "remote") return { kind: "remote", name, ttlSecs, by };
    if (step.kind !== "next") return { ...step, name, ttlSecs };
    by ??= step.by;
    name = nameToText(lowerName(step.name));
  }
}

function stepFrom(name: Uint8Array, type: number, zoneAt: ZoneAt): Step {
  /** From the apex down to the name. */
  const path: Uint8Array[] = [];
  for (let top: Uint8Array | null = name; top !== null; top = parentName(top)) {
    path.unshift(top);
    const zone = zoneAt(nameToText(top));
    if (zone === "forwarded") break;
    if (zone === "empty") return { kind: "broken", reason: `${nameToText(top)} is not loaded` };
    if (zone === "private") {
      const reason = `${nameToText(top)} is private, and a zone with this ALIAS admits other clients`;
      return { kind: "broken", reason };
    }
    if (zone !== null) return stepIn(zone, path, type);
  }
  return { kind: "remote" };
}

function stepIn(zone: LocalZone, path: readonly Uint8Array[], type: number): Step {
  const name = path.at(-1)!;
  let node: ShardNode | null = null;
  for (const [i, above] of path.entries()) {
    node = zone.nodeAt(above);
    const isWildcard = node === null;
    node ??= zone.nodeAt(concat([STAR, path[i - 1]!]));
    if (node === null) return { kind: "static", addresses: [], isMissing: true };
    if ((node.flags & NODE_FLAG_CUT) !== 0) return { kind: "remote" };
    if (isWildcard) break;
    if ((node.flags & NODE_FLAG_DNAME) === 0 || above === name) continue;
    const { ttl, rdatas } = node.rrsets.get(Type.DNAME)!;
    const next = concat([name.subarray(0, -above.length), rdatas[0]!]);
    if (next.length <= NAME_SIZE_MAX) return { kind: "next", name: next, ttlSecs: ttl };
    return { kind: "broken", reason: `the DNAME ${nameToText(above)} makes the name too long` };
  }
  return stepAt(node!, zone.policies, type);
}

function stepAt(
  { name, rrsets, steered }: ShardNode,
  policies: readonly string[],
  type: number,
): Step {
  const own = steered.find((one) => one.type === type);
  if (own !== undefined) {
    const policy = policies[own.policy]!;
    const alias = aliasOf(policy);
    if (alias === null) return { kind: "steered", policy };
    return {
      kind: "next",
      name: nameFromText(alias.target)!,
      ttlSecs: alias.ttlSecs,
      by: alias.by,
    };
  }
  if (steered.some((one) => one.type === Type.CNAME)) {
    const reason = `${nameToText(name)} is a steered CNAME; give its endpoints a host instead of a target`;
    return { kind: "broken", reason };
  }
  const cname = rrsets.get(Type.CNAME);
  if (cname !== undefined) return { kind: "next", name: cname.rdatas[0]!, ttlSecs: cname.ttl };
  const found = rrsets.get(type);
  if (found === undefined) return { kind: "static", addresses: [] };
  return { kind: "static", addresses: found.rdatas.map(addressText), ttlSecs: found.ttl };
}
