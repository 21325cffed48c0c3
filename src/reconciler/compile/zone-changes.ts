// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the rows of a zone in the store, and puts them on top of the records of its file.
 *
 * Invariant
 *   C1  If the store cannot be read, the zone is not compiled. Its file alone would be a version that has
 *       lost acknowledged changes.
 */
import { join } from "node:path";
import { type Fault, fault } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { findRefusal } from "../../base/system/budget/room.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { soaSerial } from "../../dns/zone/serial.ts";
import { listFileRRsetsAt } from "../../state/merge/records/zone-file.ts";
import { STORE_FILE } from "../../state/store/database.ts";
import type { OverlayInput } from "./apply-rows.ts";
import { isFault } from "./job-faults.ts";
import { type Overlaid, overlayRows, peekRows, type StoreJob } from "./stored-rows.ts";

interface Job {
  readonly apex: string;
  readonly store?: StoreJob | undefined;
  /** The zone may be changed at run time. */
  readonly updatable?: boolean;
}

export interface Changes {
  /** The zone has rows, or is served with a raised serial (`floor`), which will be its first row. */
  readonly hasRows: boolean;
  /**
   * The version of the store that last changed the zone (0 for none), and how often that store was
   * replaced by a copy. Versions are comparable only if `resets` is equal.
   */
  readonly version: number;
  readonly resets: number;
  /** The zone has, had or may get changes, so the digest of its file is needed. */
  readonly needsDigest: boolean;
}

/** `onSlow` is called before slow work, and may throw to give up. */
export function findChanges({ apex, store, updatable }: Job, onSlow: () => void): Changes | Fault {
  if (store === undefined)
    return { hasRows: false, version: 0, resets: 0, needsDigest: updatable === true };

  const head = catchStoreErrors(store, onSlow, () => peekRows(store, apex));
  if (isFault(head)) return head;

  const { version, resets } = head;
  const hasRows = head.file !== null || store.floor !== undefined;
  return { hasRows, version, resets, needsDigest: hasRows || version > 0 || updatable === true };
}

export function applyChanges(
  { store }: Job,
  changes: Changes,
  file: OverlayInput,
  onSlow: () => void,
): Overlaid | Fault {
  if (store === undefined || !changes.hasRows) return overlayNothing(file, changes);
  return catchStoreErrors(store, onSlow, () => overlayRows(store, file, onSlow));
}

function overlayNothing(file: OverlayInput, { version, resets }: Changes): Overlaid {
  const { value, index, digest } = file;
  const soa = listFileRRsetsAt(file, value.apex).find(({ type }) => type === Type.SOA);
  const serial = soa === undefined ? 0 : soaSerial(soa.rdatas[0]!);
  const basis = { file: digest, version, resets, counter: null, serial };
  return { value, index, basis, overridden: [] };
}

function catchStoreErrors<T>(
  { stateFolder }: StoreJob,
  onSlow: () => void,
  read: () => T,
): T | Fault {
  try {
    return read();
  } catch (error) {
    if (findRefusal(error) !== null) throw error;
    // If the error came from `onSlow`, this call throws it again.
    onSlow();
    const place = { file: join(stateFolder, STORE_FILE), line: 0, column: 0 };
    return fault("ZONE_STORE_UNREADABLE", place, `the store cannot be read: ${reasonOf(error)}`);
  }
}
