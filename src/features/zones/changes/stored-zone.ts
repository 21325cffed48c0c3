// SPDX-License-Identifier: Apache-2.0
/**
 * Shows a zone as the next change must see it, in three layers: the served table, the rows of the
 * store on top of it, and on top of those the changes that are about to be committed. The view
 * records what was read, so that a transaction conflicts only with changes that affect it.
 *
 * The table may lack the latest rows. But an RRset without a row is the same in the table as in the
 * zone file, so table and store together are exact, and a change need not wait until the previous
 * one is published.
 */
import { ALIAS_TYPES } from "../../../base/common/alias-id.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { isSubdomain } from "../../../dns/protocol/names.ts";
import type { ZoneDiff } from "../../../dns/zone/diff.ts";
import type { RRset } from "../../../dns/zone/records.ts";
import { soaSerial, soaWithSerial } from "../../../dns/zone/serial.ts";
import type { ZoneBasis } from "../../../runtime/dataplane/zone-change.ts";
import type { TableViews } from "../../../serving/table/reader.ts";
import { readNames } from "../../../serving/table/shard-nodes.ts";
import type { ZoneHeader } from "../../../serving/table/table-image.ts";
import { readZoneRRsets, wholeNode, zoneNode } from "../../../serving/table/zone-records.ts";
import type { UpdateView } from "../../../serving/transfer/update.ts";
import { putStaged } from "../../../state/merge/records/zone-past.ts";
import type { StoreReader } from "../../../state/store/reader.ts";
import type { Put, Range, Write } from "../../../state/store/transaction.ts";
import {
  type Base,
  baseOf,
  decodeRRset,
  describeBase,
  FILE_KEY,
  nameOfKey,
  ownerKeys,
  putRRset,
  type RRsetRow,
  rowKey,
  SERIAL_KEY,
  type ZoneHead,
} from "../../../state/store/zone-rows.ts";

/** Thrown if the table has to catch up with the store first. */
export class TableBehind extends Error {}

export interface StoredZone extends UpdateView {
  serial(): number;
  /**
   * An upper bound of the number of distinct ALIAS records. It omits those that are stored but not
   * yet in the table.
   */
  aliasesAtMost(): number;
  /** Whether the table has this name, or names below it. */
  hasNode(owner: Uint8Array): boolean;
  /** All RRsets. Like `below`, it reads the whole zone. */
  all(): Iterable<RRset>;
  /**
   * Records that the result depends on the serial, so that the transaction conflicts with every
   * other change of the zone.
   */
  readSerial(): void;
  readonly isSerialRead: boolean;
  /** Later reads see this difference. */
  apply(diff: ZoneDiff): void;
  /** The keys and ranges of the store that the result depends on. */
  reads(): Range[];
  /**
   * The writes of the changed RRsets, and of the notes that a later merge with an edited file
   * needs.
   */
  writes(): Write[];
}

export interface StoredZoneInput {
  readonly table: TableViews;
  /** The zone in the table. `aliases` has one entry for each ALIAS target and address type. */
  readonly header: ZoneHeader & { readonly aliases?: readonly string[] | undefined };
  readonly store: StoreReader;
  readonly scope: string;
  readonly head: ZoneHead;
  /**
   * The table has this version of the zone, or a later one. `staged` is the digest of a new zone
   * file that is being rolled out, if any.
   */
  readonly basis: Pick<ZoneBasis, "version" | "staged">;
}

interface OwnerState {
  readonly name: Uint8Array;
  /** The RRsets in the table and the store, before the pending changes. */
  readonly stored: ReadonlyMap<number, RRset>;
  /** The RRsets after the pending changes. */
  readonly now: Map<number, RRset>;
  /** For each type that has a row in the store, its base. */
  readonly bases: ReadonlyMap<number, Base>;
  readonly changed: Set<number>;
  /** Types that were looked up; Type.ANY if all were. */
  readonly read: Set<number>;
}

export function openStoredZone(input: StoredZoneInput): StoredZone {
  const { table, header, scope, head, basis } = input;
  const { apex } = header;
  // The names that were looked up so far, by the key prefix of their rows.
  const owners = new Map<string, OwnerState>();
  const lookUpOwner = (name: Uint8Array, type: number): OwnerState => {
    const prefix = ownerKeys(name);
    const owner = owners.get(prefix) ?? readOwner(input, name, prefix);
    owners.set(prefix, owner);
    owner.read.add(type);
    return owner;
  };

  let isSerialRead = false;
  let aliasesAdded = 0;
  // A read of the whole zone takes its names from the table, so the table must have every row. The
  // result then depends on any change of the zone, and every change writes the serial.
  const noteWholeZoneRead = (): void => {
    if (basis.version !== head.version) throw new TableBehind();
    isSerialRead = true;
  };

  return {
    apex,
    rrset: (name, type) => lookUpOwner(name, type).now.get(type) ?? null,
    types: (name) => [...lookUpOwner(name, Type.ANY).now.keys()],
    serial: () => soaSerial(lookUpOwner(apex, Type.SOA).now.get(Type.SOA)!.rdatas[0]!),
    aliasesAtMost: () => (header.aliases?.length ?? 0) / ALIAS_TYPES.length + aliasesAdded,
    hasNode: (owner) => zoneNode(table, header, owner) !== null,
    *below(top) {
      noteWholeZoneRead();

      const isBelow = (name: Uint8Array): boolean =>
        name.length > top.length && isSubdomain(name, top);
      // The names that were looked up come first, because pending changes may have added them. A
      // name may be yielded twice.
      yield* [...owners.values()].map(({ name }) => name).filter(isBelow);
      for (const ref of header.shardRefs) {
        for (const labels of readNames(table, ref)) {
          const name = new Uint8Array([...labels, ...apex]);
          if (isBelow(name)) yield name;
        }
      }
    },
    *all() {
      noteWholeZoneRead();
      for (const rrset of readZoneRRsets(table, header))
        if (!owners.has(ownerKeys(rrset.owner))) yield rrset;
      for (const { now } of owners.values()) yield* now.values();
    },
    readSerial() {
      isSerialRead = true;
    },
    get isSerialRead() {
      return isSerialRead;
    },
    apply({ removed, added }) {
      aliasesAdded += added.filter(({ type }) => type === Type.ALIAS).length;
      for (const { owner, type } of [...removed, ...added])
        lookUpOwner(owner, type).changed.add(type);
      for (const { owner, type } of removed) lookUpOwner(owner, type).now.delete(type);
      for (const rrset of added) lookUpOwner(rrset.owner, rrset.type).now.set(rrset.type, rrset);
    },
    reads: () => [
      { scope, key: FILE_KEY },
      ...(isSerialRead ? [{ scope, key: SERIAL_KEY }] : listReads(scope, owners)),
    ],
    writes: () => [...owners.values()].flatMap((owner) => listOwnerWrites(input, owner)),
  };
}

function readOwner(input: StoredZoneInput, name: Uint8Array, prefix: string): OwnerState {
  const { table, header, store, scope, head, basis } = input;
  const stored = new Map(wholeNode(table, header, name)?.rrsets);
  const bases = new Map<number, Base>();

  // Version 0 means that the zone has no rows.
  for (const { key, value, version } of head.version === 0 ? [] : store.range(scope, prefix)) {
    // A rebase has deleted this row, so the RRset of the zone file applies again, and only the
    // table has it (R3 in zone-rows.ts).
    if (value === null && version <= head.fileVersion) {
      if (version > basis.version) throw new TableBehind();
      continue;
    }

    // Any other row without a value counts as a deleted RRset.
    const { base, baseTtl, ...rrset }: RRsetRow =
      value === null
        ? { ...nameOfKey(key), ttl: 0, rdatas: [], base: "" }
        : decodeRRset({ key, value });
    bases.set(rrset.type, { base, baseTtl });
    if (rrset.rdatas.length === 0) stored.delete(rrset.type);
    else stored.set(rrset.type, rrset);
  }

  // The serial has a row of its own, which overrides that in the SOA.
  const soa = stored.get(Type.SOA);
  if (soa !== undefined && head.file !== null) {
    stored.set(Type.SOA, { ...soa, rdatas: [soaWithSerial(soa.rdatas[0]!, head.serial)] });
  }
  return { name, stored, now: new Map(stored), bases, changed: new Set(), read: new Set() };
}

function listReads(scope: string, owners: ReadonlyMap<string, OwnerState>): Range[] {
  return [...owners].flatMap(([prefix, { name: owner, read }]): Range[] =>
    read.has(Type.ANY)
      ? [{ scope, prefix }]
      : [...read].map((type) => ({ scope, key: rowKey({ owner, type }) })),
  );
}

function listOwnerWrites(
  { store, scope, basis: { staged } }: StoredZoneInput,
  { name: owner, stored, now, bases, changed }: OwnerState,
): Put[] {
  return [...changed].flatMap((type) => {
    const before = stored.get(type) ?? null;
    const after = now.get(type) ?? null;
    // No row is needed for a SOA in which only the serial changes, because the serial has a row of
    // its own. Nor for an RRset that was added and removed again.
    if ((type === Type.SOA || after === null) && baseOf(before) === baseOf(after)) return [];

    const base = bases.get(type) ?? describeBase(before);
    const put = putRRset(scope, { ...(after ?? { owner, type, ttl: 0, rdatas: [] }), ...base });
    // During the rollout of a new zone file, also note which RRset the change has replaced.
    return staged === undefined
      ? put
      : [put, ...putStaged(store, put, staged, describeBase(before))];
  });
}
