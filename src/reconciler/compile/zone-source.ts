// SPDX-License-Identifier: Apache-2.0
/**
 * Recompiles only the edited lines of a large zone file. For this, the zone's text and steered
 * names are kept after it was compiled (its "source"), and are compared with the new ones.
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

import { sha256 } from "../../base/system/digest.ts";
import { type Checkpoint, type EqualOctets, type ZoneText } from "../../dns/zone/checkpoints.ts";
import { readEdit } from "../../dns/zone/edit.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import type { Children } from "../../serving/table/edit/edit-tree.ts";
import { editZone } from "../../serving/table/edit/edit-zone.ts";
import type { ZoneInTable } from "../../serving/table/kept-zone.ts";
import { apexKey } from "../../serving/table/table-image.ts";
import type { SteeredNames } from "../../steering/resource/types.ts";
import { steeredSize } from "./steered-owners.ts";
import { listSteeringEdits } from "./steering-diff.ts";
import { readInto, SOURCE_SIZE_MAX } from "./zone-text.ts";

/** A zone with a shorter text is compiled as quickly as it is edited. Octets. */
export const SOURCE_SIZE_MIN = 256 * 1024;

export interface ZoneSource {
  readonly text: ZoneText;
  readonly recordCount: number;
  /** Digests of the shards that it was compiled to. */
  readonly digests: Uint8Array;
  readonly steered: SteeredNames;
  /** The keys of the owners that an edit must not touch: the name servers, which could lose their glue. */
  readonly fixed: ReadonlySet<string>;
  readonly children: Children;
}

/** What the scan of a text has found, beside its records. */
export interface TextFacts {
  readonly recordCount: number;
  /** Positions in the text from which it can be scanned again. */
  readonly checkpoints: readonly Checkpoint[];
  /** The name servers inside the zone. All have an address. */
  readonly servers: readonly Uint8Array[];
}

export interface CompiledZone {
  readonly apex: Uint8Array;
  readonly file: string;
  readonly text: Uint8Array;
  readonly steered: SteeredNames;
  readonly built: BuiltZone;
}

/** The zone must have been compiled without a fault. Null if it is too small or large, or has no facts. */
export function createZoneSource(
  { apex, file, text, steered, built }: CompiledZone,
  findFacts: () => TextFacts | null,
): ZoneSource | null {
  const size = text.length + steeredSize(steered);
  if (size < SOURCE_SIZE_MIN || text.length === 0 || text.length > SOURCE_SIZE_MAX) return null;
  const facts = findFacts();
  if (facts === null) return null;

  // A short text is copied, since it may share its buffer with others.
  const octets = text.length < SOURCE_SIZE_MIN ? new Uint8Array(text) : text;
  return {
    text: { apex: apex.slice(), file, octets, checkpoints: facts.checkpoints },
    recordCount: facts.recordCount,
    digests: built.shards.digests.slice(),
    steered,
    fixed: new Set(facts.servers.map(apexKey)),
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

export interface Sources {
  /** Keeps the source of a compiled zone. With null, the zone is forgotten. */
  keep(apex: string, source: ZoneSource | null): void;
  has(apex: string): boolean;
  retain(isWanted: (apex: string) => boolean): void;
  /**
   * Applies the changes of the zone's file to the zone in force.
   * Returns null if the whole zone must be compiled. Only the thread that
   * publishes may call this, because the table must not be reclaimed meanwhile.
   */
  edit(
    zone: { apex: string; file: string; steered: SteeredNames },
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
    edit({ apex, file, steered }, inForce) {
      const source = sources.get(apex);
      if (source === undefined || source.text.file !== file) return null;

      const zone = inForce();
      if (zone === null || !isInForce(source, zone)) return null;
      const octets = readInto(spareBuffer, file);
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
  const { text, fixed, children } = source;

  const steeringEdits = listSteeringEdits(source.steered, steered, zone.policies);
  if (steeringEdits === null) return null;
  const textEdit = readEdit(text, octets, equalOctets);
  if (textEdit === null) return null;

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

/** Compares with `Buffer.equals`, which uses memcmp. */
const equalOctets: EqualOctets = (a, aAt, b, bAt, size) => {
  const left = Buffer.from(a.buffer, a.byteOffset + aAt, size);
  const right = Buffer.from(b.buffer, b.byteOffset + bAt, size);
  return left.equals(right);
};
