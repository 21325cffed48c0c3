// SPDX-License-Identifier: Apache-2.0
/**
 * Signs the static ("flattened") RRset that a zone transfer sends in the place of a steered one, or
 * of one with `auto` hints (table/flattened.ts).
 *
 * It gets signatures of its own, even where a variant has the same records. The Original TTL of a
 * variant's RRSIG is the highest TTL of any plan, but in an ordinary signed zone it is the TTL of
 * the RRset (RFC 4034 §3.1.4).
 */
import { fillHints } from "../../dns/protocol/fill-hints.ts";
import { isSubdomain } from "../../dns/protocol/names.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { appendFlattened, readFlattened } from "../table/flattened.ts";
import type { ShardNode } from "../table/shard-nodes.ts";
import type { Window } from "../table/signed-facts.ts";
import { type Batch, canonicalizeRdatas, signRRset } from "./batch.ts";
import type { Basis } from "./draft.ts";
import { type FlatRecords, getCachedFlattening } from "./flatten.ts";
import { findSourceNode, isAuthoritative } from "./source.ts";

/** Null if the zone is not flattened, or the policy has no such records. */
export function flattenSteeredType(basis: Basis, policy: number, type: number): FlatRecords | null {
  if (basis.flattened === undefined) return null;
  return getCachedFlattening(basis.states).recordsOf(basis.source.built.policies[policy]!, type);
}

/**
 * Fills the hints with the addresses that the transfer has for each target, and lowers the TTL to
 * theirs. Null if the zone has policies and is not flattened.
 */
export function flattenHintedRRset(basis: Basis, template: RRset): FlatRecords | null {
  const { source, flattened } = basis;
  if (flattened === undefined && source.built.policies.length > 0) return null;

  const findAddresses = (target: Uint8Array, type: number): FlatRecords | null => {
    const node = isSubdomain(target, source.built.apex) ? findSourceNode(source, target) : null;
    if (node === null || !isAuthoritative(node.flags, type)) return null;
    const steered = node.steered.find((entry) => entry.type === type);
    return steered
      ? flattenSteeredType(basis, steered.policy, type)
      : (node.rrsets.get(type) ?? null);
  };

  let { ttl } = template;
  const rdatas = template.rdatas.map((rdata) =>
    fillHints(template.owner, rdata, (target, type) => {
      const addresses = findAddresses(target, type);
      ttl = Math.min(ttl, addresses?.ttl ?? ttl);
      return addresses?.rdatas ?? null;
    }),
  );
  return { ttl, rdatas: canonicalizeRdatas(template.type, rdatas) };
}

/**
 * Queues `flat` for signing. Returns a function that adds it to a block of variants, to be called
 * after the batch is signed. `old` is the published node.
 */
export function signForTransfer(
  { draft, batch, window }: { draft: Basis; batch: Batch; window: Window },
  { owner, type }: Pick<RRset, "owner" | "type">,
  flat: FlatRecords | null,
  old: ShardNode | null,
): (block: Uint8Array) => Uint8Array {
  if (flat === null) return (block) => block;

  const blocks = [...(old?.steered ?? []), ...(old?.hinted ?? [])];
  const before = blocks.find((entry) => entry.type === type)?.signed;
  const reusable = before === undefined ? null : readFlattened(before);
  const signatures = signRRset(
    batch,
    { owner, type, ...flat },
    draft.zoneSigners,
    window,
    reusable,
  );
  return (block) => appendFlattened(block, type, { ...flat, signatures });
}
