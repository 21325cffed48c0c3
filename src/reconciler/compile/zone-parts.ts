// SPDX-License-Identifier: Apache-2.0
/**
 * Splits the compilation of a large zone into independent parts, which two threads share
 * (shared-work.ts). A node is one name with its records, and its hash chooses its shard. A range is
 * a run of shards that is built as one part. There are four stages:
 *
 *   scan      parses chunks of the text
 *   examine   checks the zone, while the other thread makes the nodes and their order (`ZoneDraft`)
 *   deal      distributes pieces of the zone's nodes to ranges of shards
 *   build     builds and verifies ranges of shards
 *
 * Between the first two stages, one thread joins the chunks and builds the owner index. All large
 * data is in shared memory that is allocated at its greatest possible size. The system provides
 * pages only when they are written, and nothing is copied between threads.
 */

import type { Fault } from "../../base/common/faults.ts";
import { sha256 } from "../../base/system/digest.ts";
import { checkFittedZone } from "../../dns/zone/check.ts";
import { type ChunkMemory, type ChunkScan, scanChunk } from "../../dns/zone/chunks.ts";
import { type ChunkOptions, measureChunkMemory, type ZoneChunk } from "../../dns/zone/cut-zone.ts";
import {
  indexData,
  openIndex,
  type ZoneIndex,
  type ZoneIndexData,
} from "../../dns/zone/owner-index.ts";
import type { Steered } from "../../dns/zone/steered.ts";
import { RECORD_WORDS, type ZoneValue } from "../../dns/zone/value.ts";
import {
  buildRange,
  estimateShardOctets,
  type ShardRange,
} from "../../serving/table/build/build-shard.ts";
import { prepareZone } from "../../serving/table/build/build-zone.ts";
import {
  type DealtNodes,
  dealNodes,
  type ZoneDraft,
} from "../../serving/table/build/zone-draft.ts";
import { isFault } from "./job-faults.ts";
import { type DoPart, doParts, type WorkLink } from "./shared-work.ts";

interface ScanWork {
  readonly kind: "scan";
  readonly text: Uint8Array;
  readonly options: ChunkOptions;
  readonly chunks: readonly ZoneChunk[];
  readonly memory: ChunkMemory;
}

interface ZoneWork {
  readonly zone: ZoneValue;
  readonly index: ZoneIndexData;
  readonly steered: Steered;
}

interface ExamineWork extends ZoneWork {
  readonly kind: "examine";
  /** The zone with only those records that go into nodes. `zone` has all, for the checks. */
  readonly served: { readonly zone: ZoneValue; readonly index: ZoneIndexData };
}

interface DealWork extends ZoneWork {
  readonly kind: "deal";
  readonly draft: ZoneDraft;
}

interface BuildWork {
  readonly kind: "build";
  readonly zone: ZoneValue;
  readonly draft: ZoneDraft;
  readonly pieces: readonly DealtNodes[];
  /** The digests of the shards in force. Equal shards are left out of the result. */
  readonly known: Uint8Array | null;
  /** The output memory, with an equal slice for each range. */
  readonly memory: Uint8Array;
}

type Work = ScanWork | ExamineWork | DealWork | BuildWork;
type Part = ChunkScan | null | readonly Fault[] | ZoneDraft | DealtNodes | ShardRange | Fault;

/** The part of the stage "examine" that checks the zone. Part 0 makes the draft. */
const CHECK_PART = 1;
/** The parts of the stage "deal". Each has an equal share of the nodes. */
const PIECES = 4;

export const doZonePart: DoPart<Work, Part> = (work, part) => {
  switch (work.kind) {
    case "scan":
      return scanChunk(work.text, work.options, work.chunks[part]!, work.memory);
    case "examine": {
      const { zone, steered, served } = work;
      if (part === CHECK_PART) return checkFittedZone(zone, openIndex(zone, work.index), steered);
      const index = openIndex(served.zone, served.index);
      return prepareZone({ zone: served.zone, index, steered }, allocateSharedWords);
    }
    case "deal": {
      const { zone, index, draft } = work;
      const { count } = draft.nodes;
      const from = Math.floor((count * part) / PIECES);
      const to = Math.floor((count * (part + 1)) / PIECES);
      return dealNodes(zone, index, draft, from, to, allocateSharedWords);
    }
    case "build":
      return buildPart(work, part);
  }
};

function buildPart(work: BuildWork, part: number): ShardRange | Fault {
  const { zone, draft, pieces, known, memory } = work;
  const input = { zone, digest: sha256, ...(known === null ? {} : { known }) };
  const room = memory.length / 2 ** draft.rangeBits;
  return buildRange(input, draft, pieces, part, memory.subarray(part * room, (part + 1) * room));
}

export function allocateSharedWords(length: number): Uint32Array {
  return new Uint32Array(new SharedArrayBuffer(length * 4));
}

/** Memory for all chunks, as large as the largest text could need. */
export function allocateChunkMemory(chunks: readonly ZoneChunk[]): ChunkMemory {
  const { octets, words } = measureChunkMemory(chunks);
  return {
    octets: new Uint8Array(new SharedArrayBuffer(octets)),
    records: allocateSharedWords(words),
    hashes: new Int32Array(new SharedArrayBuffer((words / RECORD_WORDS) * 4)),
  };
}

export function scanChunks(
  link: WorkLink | null,
  work: Omit<ScanWork, "kind">,
): readonly (ChunkScan | null)[] {
  const results = doParts(link, { kind: "scan", ...work }, work.chunks.length, doZonePart);
  return results as readonly (ChunkScan | null)[];
}

/**
 * Checks a zone and prepares it for building. The draft is meaningless if the checks have found
 * errors.
 */
export function examineZone(
  link: WorkLink | null,
  { zone, index }: { zone: ZoneValue; index: ZoneIndex },
  served: { zone: ZoneValue; index: ZoneIndex },
  steered: Steered,
): { readonly draft: ZoneDraft | Fault; readonly faults: readonly Fault[] } {
  const work: ExamineWork = {
    kind: "examine",
    zone,
    index: indexData(index),
    steered,
    served: { zone: served.zone, index: indexData(served.index) },
  };
  const [draft, faults] = doParts(link, work, 2, doZonePart);
  return { draft: draft as ZoneDraft | Fault, faults: faults as readonly Fault[] };
}

const PAGE_SIZE = 4096;

export function buildRanges(
  link: WorkLink | null,
  zone: ZoneValue,
  index: ZoneIndex,
  draft: ZoneDraft,
  known: Uint8Array | null,
): readonly ShardRange[] | Fault {
  const deal: DealWork = { kind: "deal", zone, index: indexData(index), steered: [], draft };
  const pieces = doParts(link, deal, PIECES, doZonePart) as readonly DealtNodes[];

  const ranges = 2 ** draft.rangeBits;
  // Shards are of about equal size. Each range gets its share of the estimate, with a quarter and
  // 16 pages to spare. A range that does not fit into that moves to other memory.
  const room = (estimateShardOctets(zone.recordCount, draft.nodes.count) * 1.25) / ranges;
  const sliceSize = (Math.ceil(room / PAGE_SIZE) + 16) * PAGE_SIZE;
  const memory = new Uint8Array(new SharedArrayBuffer(sliceSize * ranges));

  const work: BuildWork = { kind: "build", zone, draft, pieces, known, memory };
  const results = doParts(link, work, ranges, doZonePart) as readonly (ShardRange | Fault)[];

  const builtRanges: ShardRange[] = [];
  for (const result of results) {
    if (isFault(result)) return result;
    builtRanges.push(result);
  }
  return builtRanges;
}
