// SPDX-License-Identifier: Apache-2.0
/**
 * Recompiles only the edited lines of a large zone file. For this, the zone's text and steered
 * names are kept after it was compiled (its "source"), and are compared with the new ones. A
 * compiled zone consists of shards, each with a digest, and an edit rewrites only the shards that
 * it touches.
 *
 * Sources are kept in the control thread, because the jobs of the compiler threads are stateless.
 * The edit runs there too. Most of it is reading and comparing the text, which takes a hundredth of
 * a second for a million records, and handing the text to another thread would cost as much.
 *
 * Invariants
 *   Z1  A source is used only while the shards in the table have the digests that it was compiled
 *       to. The table then holds exactly the records of the text.
 *   Z2  Only a zone without any error or warning has a source. After an edit that might cause one,
 *       the whole zone is compiled.
 */

import { hash } from "node:crypto";
import { closeSync, fstatSync, readSync } from "node:fs";
import { sameValue } from "../../base/common/same-value.ts";
import { requireRoom } from "../../base/system/budget/room.ts";
import { sha256 } from "../../base/system/digest.ts";
import { openRegular } from "../../base/system/file.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { APPENDABLE_SIZE_MIN, DIFFERENCE_MARK } from "../../dns/zone/appended.ts";
import { isSoundKind } from "../../dns/zone/check-steered.ts";
import {
  type Checkpoint,
  type EqualOctets,
  listAddressedServers,
  readEdit,
  type ZoneText,
} from "../../dns/zone/edit.ts";
import { decodeMasterFile, findZoneFileRefusal } from "../../dns/zone/encoding.ts";
import type { ZoneIndex } from "../../dns/zone/owner-index.ts";
import type { ZoneValue } from "../../dns/zone/value.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import { listSteeredTypes } from "../../serving/table/build/zone-nodes.ts";
import type { Children } from "../../serving/table/edit/edit-tree.ts";
import { editZone, type SteeringEdit } from "../../serving/table/edit/edit-zone.ts";
import type { ZoneInTable } from "../../serving/table/kept-zone.ts";
import { apexKey } from "../../serving/table/table-image.ts";
import {
  diffSteeredNames,
  isPacked,
  listSteeredPolicyIds,
} from "../../steering/resource/steered-names.ts";
import type { SteeredNames } from "../../steering/resource/types.ts";
import { steeredKind, steeredSize } from "./steered-owners.ts";

/** A zone with a shorter text is compiled as quickly as it is edited. Octets. */
export const SOURCE_SIZE_MIN = 256 * 1024;
/** Octets beyond which an edit would keep the control thread busy for too long. */
export const SOURCE_SIZE_MAX = 128 * 1024 * 1024;

export interface ZoneSource {
  readonly text: ZoneText;
  readonly recordCount: number;
  /** Digests of the shards that it was compiled to. */
  readonly digests: Uint8Array;
  readonly steered: SteeredNames;
  /** The keys of the owners that an edit must not touch: the zone's name servers. */
  readonly fixed: ReadonlySet<string>;
  /** The counts of the names below each name. They are null until an edit first needs them. */
  readonly children: Children;
}

/** The parts of a compiled zone from which its source is made. */
export interface CompiledZone {
  readonly file: string;
  readonly text: Uint8Array;
  /** Positions in the text from which it can be scanned again. */
  readonly checkpoints: readonly Checkpoint[];
  readonly zone: ZoneValue;
  readonly index: ZoneIndex;
  readonly steered: SteeredNames;
  readonly built: BuiltZone;
}

/** Returns a string that is equal only for equal sets of steered names. */
export function steeringKey(steered: SteeredNames): string {
  // A long list of names is packed into pages, and is hashed to keep the key short.
  if (isPacked(steered)) return hash("sha256", JSON.stringify(steered));
  return JSON.stringify(steered.map(({ owner, types, policy }) => [owner, types, policy]));
}

/**
 * Makes the source of a zone that was compiled without a fault. Returns null if the zone is too
 * small, too large or otherwise unsuitable.
 */
export function createZoneSource(compiled: CompiledZone): ZoneSource | null {
  const { text, zone, steered, built } = compiled;
  const size = text.length + steeredSize(steered);
  if (size < SOURCE_SIZE_MIN || text.length === 0 || text.length > SOURCE_SIZE_MAX) return null;
  // Includes cannot be edited, nor can the differences that a secondary has appended to its copy.
  if (zone.files.length > 1 || findDifferences(text) >= 0) return null;

  // These are the name servers inside the zone; null if one of them has no address.
  const servers = listAddressedServers(zone, compiled.index);
  if (servers === null) return null;

  const { file, checkpoints } = compiled;
  // A short text is copied, since it may share its buffer with others.
  const octets = text.length < SOURCE_SIZE_MIN ? new Uint8Array(text) : text;
  return {
    text: { apex: zone.apex.slice(), file, octets, checkpoints },
    recordCount: zone.recordCount,
    digests: built.shards.digests.slice(),
    steered,
    fixed: new Set(servers.map(apexKey)),
    children: { counts: null },
  };
}

/**
 * Replaces the steered names in the source of a result. The control thread has them, so a compiler
 * thread does not send them back.
 */
export function withSteered<T extends { readonly source: ZoneSource | null }>(
  result: T,
  steered: SteeredNames,
): T {
  return result.source === null ? result : { ...result, source: { ...result.source, steered } };
}

/** The served zone, as the control thread sees it. */
export type ZoneInForce = ZoneInTable;

export interface SourceEdit {
  readonly built: BuiltZone;
  readonly source: ZoneSource;
}

/** The sources of all zones, in the control thread. */
export interface Sources {
  /** Keeps the source of a compiled zone. With null, the zone is forgotten. */
  keep(apex: string, source: ZoneSource | null): void;
  has(apex: string): boolean;
  /** Forgets all zones that are not wanted. */
  retain(isWanted: (apex: string) => boolean): void;
  /**
   * Applies the changes of the zone's file to the zone in force. `text` is the path of a temporary
   * file to read instead. Returns null if the whole zone must be compiled. Only the thread that
   * publishes may call this, because the table must not be reclaimed meanwhile.
   */
  edit(
    zone: { apex: string; file: string; text?: string; steered: SteeredNames },
    inForce: () => ZoneInForce | null,
  ): SourceEdit | null;
}

export function createSources(): Sources {
  const sources = new Map<string, ZoneSource>();
  // The buffer of the last replaced text is reused for the next one, because fresh memory costs as
  // much as reading the file.
  let spareBuffer: Uint8Array = new Uint8Array(0);
  return {
    keep(apex, source) {
      if (source === null) sources.delete(apex);
      else sources.set(apex, source);
    },
    has: (apex) => sources.has(apex),
    retain(isWanted) {
      for (const apex of [...sources.keys()]) if (!isWanted(apex)) sources.delete(apex);
    },
    edit({ apex, file, text: temporaryFile, steered }, inForce) {
      const source = sources.get(apex);
      if (source === undefined || source.text.file !== file) return null;

      const zone = inForce();
      if (zone === null || !isInForce(source, zone)) return null;
      const octets = readInto(spareBuffer, temporaryFile ?? file);
      if (octets === null) return null;

      // The buffer is in use now. After the edit, the text that is not kept, old or new, becomes
      // the spare one.
      spareBuffer = new Uint8Array(0);
      const edit = editSource(source, octets, zone, steered);
      const unusedText = edit === null ? octets : source.text.octets;
      if (edit !== null) sources.set(apex, edit.source);
      spareBuffer = new Uint8Array(unusedText.buffer);
      return edit;
    },
  };
}

/** Whether the table holds exactly the records of the source (Z1). */
function isInForce(source: ZoneSource, zone: ZoneInForce): boolean {
  return Buffer.compare(source.digests, zone.header.shardDigests) === 0;
}

/**
 * Applies the difference between `source` and the new text to `zone`, which must match the source
 * (Z1). Returns null if the whole zone must be compiled.
 */
export function editSource(
  source: ZoneSource,
  octets: Uint8Array,
  zone: ZoneInForce,
  steered = source.steered,
): SourceEdit | null {
  if (findDifferences(octets) >= 0) return null;
  const { text, fixed, children } = source;

  // Either result is null if its change cannot be made in place.
  const steeringEdits = listSteeringEdits(source.steered, steered, zone.policies);
  const textEdit = steeringEdits && readEdit(text, octets, equalOctets);
  if (steeringEdits === null || textEdit === null) return null;

  const { removed, added, checkpoints } = textEdit;
  const steering = { edits: steeringEdits, children };
  const built = editZone({ ...zone, removed, added, steering, fixed, digest: sha256 });
  if (built === null) return null;
  return {
    built,
    source: {
      ...source,
      steered,
      text: { ...text, octets, checkpoints },
      recordCount: source.recordCount + textEdit.recordDelta,
      digests: built.shards.digests.slice(),
    },
  };
}

/**
 * More edits would keep the control thread from other changes for too long. Each name may touch
 * another shard.
 */
const STEERING_EDITS_MAX = 256;

/**
 * Lists the edits that turn one set of steered names into another. Returns null if the zone has to
 * be compiled as a whole.
 */
export function listSteeringEdits(
  before: SteeredNames,
  after: SteeredNames,
  policies: readonly string[],
): SteeringEdit[] | null {
  const changes = [...diffSteeredNames(before, after).take(STEERING_EDITS_MAX + 1)];
  if (changes.length === 0) return [];
  if (changes.length > STEERING_EDITS_MAX) return null;

  // Shards refer to a policy by its index in the zone's list, so that list must stay the same.
  if (!sameValue(listSteeredPolicyIds(after).toSorted(), policies)) return null;
  // A change is [owner, steering before, steering after]. A "kind" lists the policies of one owner
  // with their types. If a kind is inconsistent, the full compilation reports it.
  const kinds = changes.map(([, , steering = []]) => steeredKind(steering));
  if (!kinds.every(isSoundKind)) return null;
  return changes.map(([owner], i) => ({
    owner: nameFromText(owner)!,
    types: listSteeredTypes(kinds[i]!, (id) => policies.indexOf(id)),
  }));
}

/** The most octets for one read call. The system returns no more than 2 GiB at once. */
const READ_SIZE_MAX = 64 * 1024 * 1024;

/** Extra room in a new buffer, so that it can be reused when the text has grown by some lines. */
const SLACK_SIZE = 64 * 1024;

/**
 * Reads a file, into `memory` if it fits, and otherwise into a new buffer. Returns null if the file
 * cannot be read, grows meanwhile, is not plain text (zone/encoding.ts), or needs a new buffer of
 * more than SOURCE_SIZE_MAX.
 */
export function readInto(memory: Uint8Array, file: string): Uint8Array | null {
  let fd: number;
  try {
    fd = openRegular(file);
  } catch {
    return null;
  }

  try {
    const { size } = fstatSync(fd);
    // `memory` must have an octet to spare, so that a growing file is noticed.
    if (memory.length <= size && size > SOURCE_SIZE_MAX) return null;
    if (memory.length <= size) requireRoom(size);

    const buffer = memory.length > size ? memory : new Uint8Array(size + SLACK_SIZE);
    let offset = 0;
    // Reads until the end of the file, where a read returns 0.
    for (;;) {
      const readSize = readSync(
        fd,
        buffer,
        offset,
        Math.min(buffer.length - offset, READ_SIZE_MAX),
        null,
      );
      if (readSize === 0) {
        const octets = buffer.subarray(0, offset);
        return decodeMasterFile(octets) === octets ? octets : null;
      }
      // A large file that is not text is given up early. The normal reader then reports the error.
      if (
        readSize === READ_SIZE_MAX &&
        findZoneFileRefusal(buffer.subarray(offset, offset + readSize), offset) !== null
      )
        return null;
      offset += readSize;
      // The file has grown during the read, so its writer has not finished.
      if (offset === buffer.length) return null;
    }
  } catch {
    return null;
  } finally {
    closeSync(fd);
  }
}

/**
 * Returns the offset of the differences that a secondary has appended to its copy of a zone, or -1
 * if there are none.
 */
export function findDifferences(text: Uint8Array): number {
  if (text.length <= APPENDABLE_SIZE_MIN) return -1;
  const octets = Buffer.from(text.buffer, text.byteOffset, text.length);
  let offset = octets.indexOf(DIFFERENCE_MARK);
  // The mark counts only at the start of a line (after 0x0a).
  while (offset > 0 && octets[offset - 1] !== 0x0a)
    offset = octets.indexOf(DIFFERENCE_MARK, offset + 1);
  return offset;
}

/** Compares with `Buffer.equals`, which uses memcmp. */
const equalOctets: EqualOctets = (a, aAt, b, bAt, size) => {
  const left = Buffer.from(a.buffer, a.byteOffset + aAt, size);
  const right = Buffer.from(b.buffer, b.byteOffset + bAt, size);
  return left.equals(right);
};
