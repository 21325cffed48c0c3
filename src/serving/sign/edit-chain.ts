// SPDX-License-Identifier: Apache-2.0
/**
 * Updates the segments that hold the NSEC or NSEC3 chain of a signed zone, after an edit (plan.ts).
 * A "link" is one record of the chain, and its "key" the value that it is sorted by: the hash for
 * NSEC3, the encoded name for NSEC. An unchanged segment is returned with its digest and without
 * octets.
 */
import { assert } from "../../base/common/assert.ts";
import { sameOctets } from "../../base/common/octets.ts";
import { Type } from "../../dns/protocol/iana.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { BuiltSegment } from "../table/build/writer.ts";
import { denialEntryCount, denialEntryKey } from "../table/denial-entries.ts";
import { DIGEST_SIZE, equalDigests } from "../table/digest.ts";
import { editDenial } from "../table/edit/edit-denial.ts";
import { viewsOf } from "../table/reader.ts";
import { apexKey } from "../table/table-image.ts";
import { createBatch, signBatch } from "./batch.ts";
import {
  chainKeyFromName,
  isLink,
  NSEC3_BITMAP_AT,
  nameFromChainKey,
  sortedKeyAt,
} from "./chain.ts";
import { type Draft, sliceOfHash, type Tools } from "./draft.ts";
import { buildLinkRecord } from "./node.ts";
import { buildNsec3Record, findPublishedNsec3, signNsec3Record } from "./parts.ts";
import type { EditPlan } from "./plan.ts";
import { findSourceNode, type Place, type ZoneInTable } from "./source.ts";

export interface EditedChain {
  readonly segments: readonly BuiltSegment[];
  /** The segments with NSEC3 records whose signatures are due for renewal, by index. */
  readonly due: ReadonlyMap<number, Place>;
  /** The number of signatures made. */
  readonly made: number;
}

/** The removed and the added records, as `editDenial` takes them. */
interface Changes {
  readonly before: readonly RRset[];
  readonly after: readonly RRset[];
  readonly made: number;
}

export function editChain(draft: Draft, plan: EditPlan, tools: Tools): EditedChain {
  const { views, header } = draft.before!;
  const isHashed = draft.denial === "nsec3";
  const { before, after, made } = isHashed
    ? signChangedNsec3(draft, plan, tools)
    : listChangedNsecOwners(draft, plan);

  const edited = editDenial({ views, header, before, after, digest: tools.digest });
  assert(edited !== null, "the chain in force has the links of its source");
  const { segments } = edited;

  // Signatures are renewed in "slices", and for NSEC3 each slice is a range of hashes. A segment is
  // due if its hashes reach into a slice that is due. NSEC segments have no signatures.
  const due = new Map<number, Place>();
  if (!isHashed || plan.dueSlices.size === 0) return { segments, due, made };

  for (const [i, place] of locateSegments(segments, draft.before!).entries()) {
    const sliceAt = (entry: number) =>
      sliceOfHash(draft, denialEntryKey(place.views, place.ref, entry));
    const [first, last] = [sliceAt(0), sliceAt(denialEntryCount(place.views, place.ref) - 1)];
    if (plan.dueSlices.values().some((slice) => first <= slice && slice <= last)) due.set(i, place);
  }
  return { segments, due, made };
}

/**
 * Lists the NSEC links that are removed and added. The segments hold only their owners, because the
 * records are in the nodes. So dummy records are enough.
 */
function listChangedNsecOwners({ source, chain }: Draft, { removed }: EditPlan): Changes {
  const toPlaceholder = (key: Uint8Array): RRset => {
    const owner = nameFromChainKey(key, source.built.apex);
    return { owner, type: Type.NSEC, ttl: 0, rdatas: [owner] };
  };
  const after = Array.from(chain.added.order, (_, i) => toPlaceholder(sortedKeyAt(chain.added, i)));
  return { before: removed.map(toPlaceholder), after, made: 0 };
}

/** Builds and signs the NSEC3 records that the edit changes. */
function signChangedNsec3(draft: Draft, plan: EditPlan, { signer }: Tools): Changes {
  const { source } = draft;
  const { apex } = source.built;
  const links = new Map<string, { hash: Uint8Array; record: RRset }>();
  // These links get another successor, and keep their types and TTL.
  for (const hash of plan.relinked) {
    const { ttl, rdatas } = findPublishedNsec3(draft, hash)[0]!;
    const bitmap = rdatas[0]!.subarray(NSEC3_BITMAP_AT);
    links.set(apexKey(hash), { hash, record: { ...buildLinkRecord(draft, hash, bitmap), ttl } });
  }

  // The links of changed names are built anew. With NSEC3 the number of types does not matter, so 0
  // is passed.
  for (const name of plan.names.values().flatMap((names) => names.values())) {
    const node = findSourceNode(source, name);
    if (node === null || !isLink("nsec3", node.flags, 0)) continue;
    const hash = chainKeyFromName("nsec3", name, apex);
    links.set(apexKey(hash), { hash, record: buildNsec3Record(draft, hash, node) });
  }

  const batch = createBatch(apex);
  const before = plan.removed.flatMap((hash) => findPublishedNsec3(draft, hash));
  const after: RRset[] = [];
  for (const { hash, record } of links.values()) {
    // The published NSEC3 and its RRSIGs, or empty. A link that has not changed is left alone.
    const old = findPublishedNsec3(draft, hash);
    if (old[0]?.ttl === record.ttl && sameOctets(old[0].rdatas[0]!, record.rdatas[0]!)) continue;
    before.push(...old);
    after.push(record, signNsec3Record(draft, batch, hash, record, old));
  }
  return { before, after, made: signBatch(batch, signer) };
}

/**
 * Finds where each segment is in memory. A new segment has its own octets. One without octets is a
 * published segment of `zone`, and is found by its digest. Both lists are in the same order, so the
 * search never goes back.
 */
export function locateSegments(segments: readonly BuiltSegment[], zone: ZoneInTable): Place[] {
  const { views, header } = zone;
  let publishedIndex = 0;
  return segments.map(({ octets, digest }) => {
    if (octets.length > 0) return { views: viewsOf(octets), ref: 0 };
    while (!equalDigests(header.denialDigests, publishedIndex * DIGEST_SIZE, digest, 0)) {
      publishedIndex += 1;
      assert(publishedIndex < header.denialRefs.length, "a segment without octets is in the table");
    }
    return { views, ref: header.denialRefs[publishedIndex]! };
  });
}
