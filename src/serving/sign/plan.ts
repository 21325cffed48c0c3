// SPDX-License-Identifier: Apache-2.0
/**
 * Plans the signing of a zone: finds which names must be signed to get from the published signed
 * zone to the desired one. It signs nothing. The plan is either an edit of the names below, or the
 * whole zone.
 *
 *   changed shard of the source   its changed names, and their predecessors in the chain
 *   changed policy                the names that have it
 *   slice with another window     all of its shards, and its hashes
 *   always                        the apex
 *
 * Other signing keys, another form or TTL of denial, or another number of shards change every node.
 * Then the chain is built anew, and signatures are still reused where they fit.
 *
 * Words
 *   source     the unsigned zone. `source.built` is the new one, and `source.kept` the published one
 *   before     the published signed zone
 *   slice      a share of the zone whose signatures have one validity period, its "window"
 *   link       one NSEC or NSEC3 record. It is sorted by its "chain key", a hash or an encoded name
 *   variant    one RRset that a policy can answer with. Each has its own signature
 *   hints      the `auto` addresses of SVCB and HTTPS records, filled in from their target
 *   tailored   a name that has variants, because it is steered or has hints
 *
 * Despite its name, `apexKey` turns any octets, here names and chain keys, into a string for a Map.
 */

import { ZONE_FLAG_NSEC, ZONE_FLAG_NSEC3 } from "../../base/layout/gen/enums.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { segmentLength } from "../table/reader.ts";
import type { ShardNode } from "../table/shard-nodes.ts";
import type { SignedFacts } from "../table/signed-facts.ts";
import { apexKey } from "../table/table-image.ts";
import { zoneNode, zoneSoa } from "../table/zone-records.ts";
import { denialTtlOf } from "./apex.ts";
import { isOfKey } from "./batch.ts";
import {
  type Chain,
  chainKeyFromLabels,
  chainKeyFromName,
  collectSortedKeys,
  type Denial,
  findKeptKeyBefore,
  isLink,
  nameFromChainKey,
} from "./chain.ts";
import type { Basis } from "./draft.ts";
import { COST, estimateSigningCost, type Spend } from "./effort.ts";
import { findSignedRecords } from "./node.ts";
import {
  findSourceNode,
  flagsAt,
  forEachNode,
  isShardKept,
  listChangedNames,
  locateSourceShard,
  readRelativeLabels,
  shardCount,
  shardOfName,
  typeCountAt,
} from "./source.ts";
import { countVariantSignatures, hasHints } from "./steered.ts";
import { sameWindow } from "./windows.ts";
import { checkZoneVariantBudget, findTailored } from "./zone-budget.ts";

export interface WholePlan {
  readonly kind: "whole";
  readonly chain: Chain;
  /**
   * Two words for each key of the chain, in the order of insertion: the shard of its node, and the
   * node's offset there.
   */
  readonly nodes: Uint32Array;
}

export interface EditPlan {
  readonly kind: "edit";
  readonly chain: Chain;
  /** The slices whose signatures are due for renewal (windows.ts). */
  readonly dueSlices: ReadonlySet<number>;
  /** The names to sign again or to remove, by shard and apexKey. */
  readonly names: ReadonlyMap<number, ReadonlyMap<string, Uint8Array>>;
  /**
   * Chain keys of published links: those that are removed, and those that stay but get another
   * successor (`relinked`).
   */
  readonly removed: readonly Uint8Array[];
  readonly relinked: readonly Uint8Array[];
  /** The number of published variant signatures, without those of removed names. */
  readonly variantsKept: number;
}

export interface PlanInput {
  /** The source, the signing keys, the windows, and the published zone (`before`). */
  readonly basis: Basis;
  /**
   * By policy id, digests of the variants that the policy has, one for each steering state. A
   * change shows that its names must be signed again.
   */
  readonly versions: SignedFacts["versions"];
  /** The most variants that the zone may have. */
  readonly variantsMax: number;
  /** Reports the estimated cost of work that the plan causes (effort.ts). */
  readonly spend: Spend;
}

/**
 * An edit holds its names as objects, which is costly. So the whole zone is signed if more than
 * EDIT_NAMES_MAX names have changed, and they are more than this share of the zone.
 */
const EDIT_NAMES_MAX = 1024;
const EDIT_SHARE_MAX = 1 / 8;

export const denialFlag = (denial: Denial): number =>
  denial === "nsec" ? ZONE_FLAG_NSEC : ZONE_FLAG_NSEC3;

export function planSigning(input: PlanInput): WholePlan | EditPlan {
  const changed = canEdit(input.basis) ? findChangedNames(input) : null;
  return changed === null ? planWhole(input) : planEdit(input, changed);
}

/**
 * Whether the published zone has the same shards, slices, denial and signing keys, so that it can
 * be edited.
 */
function canEdit({ before, source, denial, denialTtl, zoneSigners, windows }: Basis): boolean {
  if (before === null) return false;
  const { views, header } = before;
  // The RRSIGs of the SOA show which keys have signed the published zone.
  const { signatures } = findSignedRecords(zoneNode(views, header, header.apex), Type.SOA)!;
  return (
    header.shardBits === source.built.shardBits &&
    header.signing!.facts.windows.length === windows.length &&
    header.denialFlag === denialFlag(denial) &&
    denialTtlOf(zoneSoa(views, header)) === denialTtl &&
    signatures.length === zoneSigners.length &&
    zoneSigners.every((key) => signatures.some((rrsig) => isOfKey(rrsig, key)))
  );
}

function planWhole({ basis, variantsMax, spend }: PlanInput): WholePlan {
  const { source, denial } = basis;
  const { apex, ownerCount } = source.built;
  const cost = estimateSigningCost(basis.zoneSigners);

  // About two signatures for each name: one RRset and its link.
  spend(2 * ownerCount * cost);
  // Tailored names are those with steered types or with hints that follow steering.
  const tailored = findTailored(basis, spend);
  checkZoneVariantBudget(basis, tailored, variantsMax);
  for (const { variants } of tailored) spend(variants * cost);

  const nodes = new Uint32Array(2 * ownerCount);
  let nextWord = 0;
  const added = collectSortedKeys((add) => {
    for (let shard = 0; shard < shardCount(source); shard += 1) {
      const place = locateSourceShard(source, shard);
      const { views } = place;
      forEachNode(place, (node) => {
        if (!isLink(denial, flagsAt(views, node), typeCountAt(views, node))) return;
        add(chainKeyFromLabels(denial, readRelativeLabels(views, node), apex));
        nodes[nextWord++] = shard;
        nodes[nextWord++] = node - place.ref;
      });
    }
  });

  return { kind: "whole", chain: { kept: null, added }, nodes };
}

/** The changed names, by apexKey; null if there are too many for an edit. */
function findChangedNames({ basis: { source }, spend }: PlanInput): Map<string, Uint8Array> | null {
  const namesMax = Math.max(EDIT_NAMES_MAX, source.built.ownerCount * EDIT_SHARE_MAX);
  const changed = new Map<string, Uint8Array>();
  for (let shard = 0; shard < shardCount(source); shard += 1) {
    if (isShardKept(source, shard)) continue;
    spend(COST.compare);
    for (const name of listChangedNames(source, shard)) {
      spend(COST.differ);
      changed.set(apexKey(name), name);
    }
    if (changed.size > namesMax) return null;
  }
  return changed;
}

/** An edit plan under construction. */
interface Edit extends PlanInput {
  /** The names that are marked for signing so far, by shard and apexKey. */
  readonly names: Map<number, Map<string, Uint8Array>>;
  /** Names, by apexKey, whose steered types have changed. */
  readonly resteered: Set<string>;
}

function planEdit(input: PlanInput, changed: ReadonlyMap<string, Uint8Array>): EditPlan {
  const { basis, spend } = input;
  const { source, denial, windows } = basis;
  const { apex, ownerCount } = source.built;
  const { views, header } = basis.before!;
  const { facts } = header.signing!;

  // A slice is due if its window differs from the one that it was signed for.
  const dueSlices = new Set(
    windows.keys().filter((i) => !sameWindow(windows[i]!, facts.windows[i])),
  );
  const signatureCount = 2 * ownerCount + facts.variants;
  spend(
    (signatureCount * estimateSigningCost(basis.zoneSigners) * dueSlices.size) / windows.length,
  );

  const edit: Edit = { ...input, names: new Map(), resteered: new Set() };
  // Three RRsets are signed again: DNSKEY, CDS and CDNSKEY.
  if (!basis.isSameSpec) spend(3 * estimateSigningCost(basis.keySigners));
  markForSigning(edit, apex);
  const { inserted, removed, variantsKept } = markChangedNames(edit, changed);

  // The link in front of an inserted or removed one gets another successor.
  const publishedChain = { views, refs: header.denialRefs, removed: new Set(removed.map(apexKey)) };
  const predecessors = [...inserted, ...removed].map((key) =>
    findKeptKeyBefore(publishedChain, key),
  );
  const relinkedKeys = new Map(predecessors.map((key) => [apexKey(key), key.slice()]));
  // A predecessor may be removed by this edit too, and then needs no successor.
  for (const key of publishedChain.removed) relinkedKeys.delete(key);
  // An NSEC is part of its node, so that name is signed again. An NSEC3 is in a denial segment. But
  // the node of a steered name has a copy of its NSEC3, to prove NODATA for the steered type, and
  // `markTailoredNames` finds such nodes.
  if (denial === "nsec") {
    for (const key of relinkedKeys.values()) markForSigning(edit, nameFromChainKey(key, apex));
  }
  markTailoredNames(edit, changed.size > 0, denial === "nsec" ? new Map() : relinkedKeys);

  const added = collectSortedKeys((add) => inserted.forEach(add));
  const { names } = edit;
  return {
    kind: "edit",
    chain: { kept: publishedChain, added },
    dueSlices,
    names,
    removed,
    relinked: [...relinkedKeys.values()],
    variantsKept,
  };
}

/**
 * Marks the changed names for signing. Returns the chain keys that join and leave the chain, and
 * the number of published variant signatures without those of removed names.
 */
function markChangedNames(edit: Edit, changed: ReadonlyMap<string, Uint8Array>) {
  const { source, denial } = edit.basis;
  const { apex } = source.built;
  const { views, header } = edit.basis.before!;
  const hasLink = (node: ShardNode | null): boolean =>
    node !== null && isLink(denial, node.flags, node.rrsets.size + node.steered.length);

  const inserted: Uint8Array[] = [];
  const removed: Uint8Array[] = [];
  let variantsKept = header.signing!.facts.variants;
  for (const [nameKey, name] of changed) {
    markForSigning(edit, name);
    // `source.kept` is the source that the published zone was signed from.
    const oldNode = zoneNode(views, source.kept!.header, name);
    const newNode = findSourceNode(source, name);
    if (hasLink(oldNode) !== hasLink(newNode)) {
      (hasLink(newNode) ? inserted : removed).push(chainKeyFromName(denial, name, apex));
    }

    if (newNode === null) variantsKept -= countVariantSignatures(zoneNode(views, header, name));
    else if (newNode.steered.length > 0 && steeringToText(oldNode) !== steeringToText(newNode)) {
      edit.resteered.add(nameKey);
    }
  }
  return { inserted, removed, variantsKept };
}

/** A text by which the steered types of two nodes are compared. */
function steeringToText(node: ShardNode | null): string {
  return node === null ? "" : JSON.stringify([node.flags, node.steered]);
}

function markForSigning({ basis, names, spend }: Edit, name: Uint8Array): void {
  const { source, before, zoneSigners } = basis;
  const shard = shardOfName(source, name);
  if (!names.has(shard)) {
    spend(segmentLength(before!.views, before!.header.shardRefs[shard]!) * COST.octet);
    names.set(shard, new Map());
  }

  const key = apexKey(name);
  if (names.get(shard)!.has(key)) return;
  names.get(shard)!.set(key, name);
  // Usually one RRset of the name has changed, and its NSEC or NSEC3.
  spend(2 * estimateSigningCost(zoneSigners));
}

/**
 * Marks the tailored names whose variants must be signed again, although their own node may be
 * unchanged. That is so if their policy has changed, if a target of their hints may have, or if
 * their NSEC3 gets another successor (`relinkedHashes`). A hash cannot be turned back into its
 * name, so each tailored name is hashed and looked up.
 */
function markTailoredNames(
  edit: Edit,
  hasSourceChanged: boolean,
  relinkedHashes: ReadonlyMap<string, Uint8Array>,
): void {
  const { basis, versions, resteered, spend } = edit;
  const { apex, policies, hinted } = basis.source.built;
  const { header, policies: publishedPolicies } = basis.before!;
  const { versions: signedVersions, flattened } = header.signing!.facts;

  // A policy has changed if its index now means another policy, if it can give other answers, or if
  // secondaries get other records for it. The lists of versions are compared as text.
  const isPolicyChanged = policies.map(
    (id, i) =>
      id !== publishedPolicies[i] ||
      `${versions[id]}` !== `${signedVersions[id]}` ||
      basis.flattened?.[i] !== flattened?.[i],
  );

  const hasChangedPolicy = isPolicyChanged.includes(true);
  // Hints follow other names of the zone, so any change may affect them.
  const mayHaveNewHints = hinted && (hasChangedPolicy || hasSourceChanged);
  const mayHaveNewVariants = hasChangedPolicy || mayHaveNewHints || resteered.size > 0;
  if (!mayHaveNewVariants && relinkedHashes.size === 0) return;

  const tailored = findTailored(basis, spend);
  if (mayHaveNewVariants) checkZoneVariantBudget(basis, tailored, edit.variantsMax);
  for (const { node, variants } of tailored) {
    const hasNewVariants =
      resteered.has(apexKey(node.name)) ||
      node.steered.some(({ policy }) => isPolicyChanged[policy]) ||
      (mayHaveNewHints && node.rrsets.values().some(hasHints));
    if (hasNewVariants) spend(variants * estimateSigningCost(basis.zoneSigners));
    const isRelinked =
      relinkedHashes.size > 0 &&
      relinkedHashes.has(apexKey(chainKeyFromName("nsec3", node.name, apex)));
    if (hasNewVariants || isRelinked) markForSigning(edit, node.name);
  }
}
