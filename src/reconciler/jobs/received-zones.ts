// SPDX-License-Identifier: Apache-2.0
/**
 * Handles the zones that another server signs for this one. They are neither compiled nor edited
 * here. Instead a supplier (src/cluster/signed) delivers whole signed versions, with their unsigned
 * sources, and these take the place of the compilers' results.
 */
import { type Fault, severityOf } from "../../base/common/faults.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { ZoneBasis } from "../../runtime/dataplane/zone-change.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import { builtZoneFromTable } from "../../serving/table/kept-zone.ts";
import type { Lag } from "../../state/store/progress.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { isAwaitingFirstTransfer } from "../core/state.ts";
import { logFaults } from "./log-faults.ts";
import type { LoopParts } from "./parts.ts";

export interface Supplier {
  /**
   * Requests the zone from its signer. With `isAwaited`, it counts as being compiled until `settle`
   * is called.
   */
  want(apex: string, isAwaited: boolean): void;
  /**
   * Why the zone's rows up to this version of the store are not served; null while they are only
   * late. `isOfDisk` means that a server's disk is the cause, and not the change.
   */
  lagOf(apex: string, version: number): Pick<Lag, "reason" | "isOfDisk"> | null;
  /**
   * Returns the reason why no change of the zone can be prepared now, "" if one can, and null if
   * the caller must wait. `hasBasis` is false if the zone's basis is still unknown. `isSameFile`
   * tells whether this server's file is the one that the served version was made from.
   */
  obstacleOf(apex: string, hasBasis: boolean, isSameFile: () => boolean): string | null;
}

export interface ReceivedZones extends Omit<Supplier, "want"> {
  /** `open` is called when the first zone is to be received. */
  use(open: () => Promise<Supplier>): void;
  /** Whether this zone is received. `any` tells whether at least one is. */
  has(apex: string): boolean;
  any(): boolean;
  /**
   * Whether missing signed zones count as a failure of the revision. They do unless all received zones
   * come from the API and are not served yet.
   */
  concernsRevision(): boolean;
  /** A signed version is in force, or waits. */
  isSigned(apex: string): boolean;
  /** Its signer has no keys for it, and serves it unsigned. So does this server, until there are keys. */
  isUnsigned(apex: string): boolean;
  markUnsigned(apex: string): void;
  /** Sets the one listener for zones that are marked as unsigned. */
  onUnsigned(listener: (apexes: readonly string[]) => void): void;
  /** Takes a version from the signer. `built` is null if the signer has none. */
  put(apex: string, built: BuiltZone | null, origin: Origin): void;
  /**
   * Ends the compilation of the zone with these faults. Returns false if there is neither a signed
   * version nor an error.
   */
  settle(apex: string, faults: readonly Fault[]): boolean;
}

/** The state of the zone on its signer. */
interface Origin {
  /** The file and the version of the store that the zone was made from. */
  readonly basis?: ZoneBasis | undefined;
  /** Why the signer cannot sign the zone as it is wanted. */
  readonly signingFault?: Fault | undefined;
}

/** The further methods that only the loop calls. */
export interface ReceivedStage extends ReceivedZones {
  /** Takes over the zones that are to be received, and returns the others, which are to be compiled. */
  take(zones: readonly Zone[], isToReceive: (zone: Zone) => boolean): readonly Zone[];
  forget(apexes: readonly string[]): void;
}

export function createReceivedZones(context: LoopParts): ReceivedStage {
  const { core, bases, queue, filesRead, feed, now, onFiles } = context;
  const receivedApexes = new Set<string>();
  const unsigned = new Set<string>();
  let onUnsigned: ((apexes: readonly string[]) => void) | null = null;
  let openSupplier: (() => Promise<Supplier>) | null = null;
  let supplierPromise: Promise<Supplier> | null = null;
  let supplier: Supplier | null = null;

  const requestFromSupplier = async (
    taken: readonly string[],
    signedInSavedTable: ReadonlyMap<string, unknown>,
  ) => {
    supplierPromise ??= openSupplier!();
    supplier = await supplierPromise;
    // A zone that the saved table has signed is served meanwhile, so it is not awaited.
    for (const apex of taken) supplier.want(apex, !signedInSavedTable.has(apex));
  };

  return {
    use(open) {
      openSupplier = open;
    },
    has: (apex) => receivedApexes.has(apex),
    any: () => receivedApexes.size > 0,
    concernsRevision: () =>
      receivedApexes.values().some((apex) => {
        const record = core.zones.get(apex);
        return record !== undefined && (record.inForce || !record.zone.isFromApi);
      }),
    isSigned: (apex) => findLatestSigned(context, apex) !== null,
    isUnsigned: (apex) => unsigned.has(apex),
    markUnsigned(apex) {
      if (unsigned.has(apex)) return;
      unsigned.add(apex);
      onUnsigned?.([apex]);
    },
    onUnsigned(listener) {
      onUnsigned = listener;
    },
    lagOf: (apex, version) => supplier?.lagOf(apex, version) ?? null,
    obstacleOf: (...question) => supplier?.obstacleOf(...question) ?? null,
    put(apex, built, { basis, signingFault = null }) {
      feed({ kind: "zone-signed", now: now(), apex, built, fault: signingFault });
      // A received basis stays valid when this server's store is replaced by a copy, so it matches
      // any number of resets.
      if (built) bases.expect(apex, basis && { ...basis, resets: Number.POSITIVE_INFINITY });
    },
    settle: (apex, faults) => settleCompilation(context, apex, faults),
    take(zones, isToReceive) {
      // Without a supplier, all zones are compiled here.
      if (openSupplier === null) return zones;
      const toReceive = new Set(zones.filter(isToReceive).map(({ apex }) => apex));
      if (toReceive.size === 0 && receivedApexes.size === 0) return zones;

      // A zone that was received so far, and is now compiled here, loses its signer's fault.
      const toCompile = zones.filter(({ apex }) => !toReceive.has(apex));
      for (const { apex } of toCompile)
        if (receivedApexes.delete(apex)) core.signingFaults.delete(apex);
      if (toReceive.size === 0) return zones;

      const newlyReceived = [...toReceive].filter((apex) => !receivedApexes.has(apex));
      for (const apex of newlyReceived) {
        receivedApexes.add(apex);
        unsigned.delete(apex);
      }
      // This server's jobs for the newly received zones end, and their files are no longer watched.
      queue.cancel(newlyReceived);
      onFiles([], filesRead.zones.forget(newlyReceived));

      const saved = findSavedSigned(context, newlyReceived);
      void requestFromSupplier([...toReceive], saved);
      if (saved.size > 0) feed({ kind: "zones-known", now: now(), zones: [...saved.values()] });
      return toCompile;
    },
    forget(removed) {
      if (receivedApexes.size > 0) for (const apex of removed) receivedApexes.delete(apex);
      if (unsigned.size > 0) for (const apex of removed) unsigned.delete(apex);
    },
  };
}

/** Finds the zones that are signed in the saved table. A start serves them without waiting for the cluster. */
function findSavedSigned({ core, table }: LoopParts, apexes: readonly string[]) {
  const saved = new Map<string, { apex: string; owners: number; faults: Fault[] }>();
  for (const apex of apexes) {
    const awaitsFirstLoad = core.zones.get(apex)?.loadedAt === null;
    const header = awaitsFirstLoad ? table.zoneOf(apex)?.header : undefined;
    if (header?.signing) saved.set(apex, { apex, owners: header.ownerCount, faults: [] });
  }
  return saved;
}

/** The signed version that waits, else the one in force. */
function findLatestSigned({ core, table }: LoopParts, apex: string): BuiltZone | null {
  const waiting = core.zones.get(apex)?.waiting ?? null;
  if (waiting !== null) return waiting.signing ? waiting : null;

  const zone = table.zoneOf(apex);
  const signing = zone?.header.signing;
  if (zone === null || signing === undefined) return null;
  const source = builtZoneFromTable({ ...zone, header: signing.source });
  return { ...builtZoneFromTable(zone), signing: { source, facts: signing.facts } };
}

/** Reports the latest signed version, or the errors, as the result of a compilation. */
function settleCompilation(context: LoopParts, apex: string, faults: readonly Fault[]): boolean {
  const { core, last, log, feed, now } = context;
  const hasFailed = faults.some((fault) => severityOf(fault) === "error");
  const built = hasFailed ? null : findLatestSigned(context, apex);
  if (built === null && !hasFailed) return false;

  const isNew = !sameValue(faults, core.zones.get(apex)?.faults);
  if (isNew && !isAwaitingFirstTransfer(core, { apex, faults }))
    logFaults(log, `zone ${apex}`, faults);
  last.compilations += 1;
  feed({ kind: "zone-compiled", now: now(), apex, built, faults });
  return true;
}
