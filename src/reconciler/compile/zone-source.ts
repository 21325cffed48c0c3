// SPDX-License-Identifier: Apache-2.0
/**
 * The text and the steered names of a large zone, kept after it was compiled, so that an edit of it costs what was edited.
 *
 * It is kept on the control side and not in the compiler threads, whose jobs are stateless; and an
 * edit is done there, too, because reading and comparing a text is the greatest part of it, a
 * hundredth of a second for a million records, and handing it over would cost as much.
 *
 * Invariants
 *   Z1  A source is only used while the table in force has the digests that the source was compiled
 *       to: then the table holds exactly the records of the text.
 *   Z2  Only zones without any finding have a source; an edit that might make one is compiled whole.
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
  addressedServers,
  type Checkpoint,
  type EqualOctets,
  readEdit,
  type ZoneText,
} from "../../dns/zone/edit.ts";
import { masterText, refuseForm } from "../../dns/zone/encoding.ts";
import type { ZoneIndex } from "../../dns/zone/owner-index.ts";
import type { ZoneValue } from "../../dns/zone/value.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import { steeredTypes } from "../../serving/table/build/zone-nodes.ts";
import type { Children } from "../../serving/table/edit/edit-tree.ts";
import { editZone, type SteeringEdit } from "../../serving/table/edit/edit-zone.ts";
import type { ZoneInTable } from "../../serving/table/kept-zone.ts";
import { apexKey } from "../../serving/table/table-image.ts";
import { changedNames, isPacked, policiesIn } from "../../steering/resource/steered-names.ts";
import type { SteeredNames } from "../../steering/resource/types.ts";
import { steeredKind, steeredSize } from "./steered-owners.ts";

/** Octets of a text below which the whole is compiled as quickly. */
export const SOURCE_SIZE_MIN = 256 * 1024;
/** Octets beyond which an edit would keep the control thread busy for too long. */
export const SOURCE_SIZE_MAX = 128 * 1024 * 1024;

export interface ZoneSource {
  readonly text: ZoneText;
  readonly recordCount: number;
  /** Digests of the shards that it was compiled to. */
  readonly digests: Uint8Array;
  readonly steered: SteeredNames;
  /** Keys of owners that an edit leaves alone: the servers of the zone. */
  readonly fixed: ReadonlySet<string>;
  readonly children: Children;
}

/** A compiled zone, as far as a source is made of it. */
export interface CompiledZone {
  readonly file: string;
  readonly text: Uint8Array;
  readonly checkpoints: readonly Checkpoint[];
  readonly zone: ZoneValue;
  readonly index: ZoneIndex;
  readonly steered: SteeredNames;
  readonly built: BuiltZone;
}

/** Equal only for zones that are steered alike. */
export function steeringKey(steered: SteeredNames): string {
  if (isPacked(steered)) return hash("sha256", JSON.stringify(steered));
  return JSON.stringify(steered.map(({ owner, types, policy }) => [owner, types, policy]));
}

/** The source of a zone that was compiled without a finding; null if it is not worth one. */
export function keepSource(compiled: CompiledZone): ZoneSource | null {
  const { text, zone, steered, built } = compiled;
  const size = text.length + steeredSize(steered);
  if (size < SOURCE_SIZE_MIN || text.length === 0 || text.length > SOURCE_SIZE_MAX) return null;
  if (zone.files.length > 1 || findDifferences(text) >= 0) return null;
  const servers = addressedServers(zone, compiled.index);
  if (servers === null) return null;
  const { file, checkpoints } = compiled;
  // A short text may share its memory with others.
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

/** A result with other names in its source. The control side has them, so a thread does not send them back. */
export function withSteered<T extends { readonly source: ZoneSource | null }>(
  result: T,
  steered: SteeredNames,
): T {
  return result.source === null ? result : { ...result, source: { ...result.source, steered } };
}

/** The zone in force, as the control side sees it. */
export type ZoneInForce = ZoneInTable;

export interface SourceEdit {
  readonly built: BuiltZone;
  readonly source: ZoneSource;
}

/** The sources of all zones, on the control side. */
export interface Sources {
  /** Keeps what came with a compiled zone; null forgets. */
  keep(apex: string, source: ZoneSource | null): void;
  has(apex: string): boolean;
  /** Forgets all zones but these. */
  retain(isWanted: (apex: string) => boolean): void;
  /**
   * What the file's present text, which may lie elsewhere for now, makes of the zone in force; null
   * if the whole must be compiled. The views must not be reclaimed meanwhile, so this is for the
   * thread that publishes.
   */
  edit(
    zone: { apex: string; file: string; text?: string; steered: SteeredNames },
    inForce: () => ZoneInForce | null,
  ): SourceEdit | null;
}

export function createSources(): Sources {
  const sources = new Map<string, ZoneSource>();
  // The memory of the text that was replaced last serves for the next one: fresh memory costs as
  // much as reading the file.
  let spare: Uint8Array = new Uint8Array(0);
  return {
    keep(apex, source) {
      if (source === null) sources.delete(apex);
      else sources.set(apex, source);
    },
    has: (apex) => sources.has(apex),
    retain(isWanted) {
      for (const apex of [...sources.keys()]) if (!isWanted(apex)) sources.delete(apex);
    },
    edit({ apex, file, text, steered }, inForce) {
      const source = sources.get(apex);
      if (source === undefined || source.text.file !== file) return null;
      const zone = inForce();
      if (zone === null || !isInForce(source, zone)) return null;
      const octets = readInto(spare, text ?? file);
      if (octets === null) return null;
      spare = new Uint8Array(0);
      const edit = editSource(source, octets, zone, steered);
      const free = edit === null ? octets : source.text.octets;
      if (edit !== null) sources.set(apex, edit.source);
      spare = new Uint8Array(free.buffer);
      return edit;
    },
  };
}

/** Z1. */
function isInForce(source: ZoneSource, zone: ZoneInForce): boolean {
  return Buffer.compare(source.digests, zone.header.shardDigests) === 0;
}

/** What a text makes of the zone in force, which is the one of the source (Z1). */
export function editSource(
  source: ZoneSource,
  octets: Uint8Array,
  zone: ZoneInForce,
  steered = source.steered,
): SourceEdit | null {
  if (findDifferences(octets) >= 0) return null;
  const { text, fixed, children } = source;
  const edits = steeringEdits(source.steered, steered, zone.policies);
  const edit = edits && readEdit(text, octets, equalOctets);
  if (edits === null || edit === null) return null;
  const { removed, added, checkpoints } = edit;
  const steering = { edits, children };
  const built = editZone({ ...zone, removed, added, steering, fixed, digest: sha256 });
  if (built === null) return null;
  return {
    built,
    source: {
      ...source,
      steered,
      text: { ...text, octets, checkpoints },
      recordCount: source.recordCount + edit.recordDelta,
      digests: built.shards.digests.slice(),
    },
  };
}

/** More would keep the control thread from other changes for too long. Each name may touch another shard. */
const STEERING_EDITS_MAX = 256;

/** Null if the zone has to be compiled as a whole. */
export function steeringEdits(
  before: SteeredNames,
  after: SteeredNames,
  policies: readonly string[],
): SteeringEdit[] | null {
  const changes = [...changedNames(before, after).take(STEERING_EDITS_MAX + 1)];
  if (changes.length === 0) return [];
  if (changes.length > STEERING_EDITS_MAX) return null;
  // Shards name a policy by its place among those of the zone.
  if (!sameValue(policiesIn(after).toSorted(), policies)) return null;
  const kinds = changes.map(([, , steering = []]) => steeredKind(steering));
  if (!kinds.every(isSoundKind)) return null;
  return changes.map(([owner], i) => ({
    owner: nameFromText(owner)!,
    types: steeredTypes(kinds[i]!, (id) => policies.indexOf(id)),
  }));
}

/** One read call, octets: the system gives no more than 2 GiB at once. */
const READ_SIZE_MAX = 64 * 1024 * 1024;

/** Room that a new text is given beyond its size, so that it may grow by some lines. */
const SLACK_SIZE = 64 * 1024;

/**
 * The file's octets, in `memory` if they fit; null if it cannot be read, grows meanwhile, is too large
 * for memory and source, or is no text as it stands (zone/encoding.ts).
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
    if (memory.length <= size && size > SOURCE_SIZE_MAX) return null;
    if (memory.length <= size) requireRoom(size);
    const into = memory.length > size ? memory : new Uint8Array(size + SLACK_SIZE);
    let at = 0;
    for (;;) {
      const got = readSync(fd, into, at, Math.min(into.length - at, READ_SIZE_MAX), null);
      if (got === 0) {
        const octets = into.subarray(0, at);
        return masterText(octets) === octets ? octets : null;
      }
      // The normal reader reports the error, also without reading the whole file.
      if (got === READ_SIZE_MAX && refuseForm(into.subarray(at, at + got), at) !== null)
        return null;
      at += got;
      // It grows while it is read: the writer has not finished.
      if (at === into.length) return null;
    }
  } catch {
    return null;
  } finally {
    closeSync(fd);
  }
}

/** Where the differences begin that a secondary has appended to a text; -1 if it has none. */
export function findDifferences(text: Uint8Array): number {
  if (text.length <= APPENDABLE_SIZE_MIN) return -1;
  const octets = Buffer.from(text.buffer, text.byteOffset, text.length);
  let at = octets.indexOf(DIFFERENCE_MARK);
  while (at > 0 && octets[at - 1] !== 0x0a) at = octets.indexOf(DIFFERENCE_MARK, at + 1);
  return at;
}

/** memcmp of the runtime. */
const equalOctets: EqualOctets = (a, aAt, b, bAt, size) => {
  const left = Buffer.from(a.buffer, a.byteOffset + aAt, size);
  const right = Buffer.from(b.buffer, b.byteOffset + bAt, size);
  return left.equals(right);
};
