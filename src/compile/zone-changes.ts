// SPDX-License-Identifier: Apache-2.0
/**
 * Finds and applies what was changed in a zone at run time: its rows in the store or, as long as it has
 * none, the journal that an earlier version has left.
 *
 * Invariant
 *   C1  If either cannot be read, the zone is not compiled. Its file alone would be a version that has
 *       lost acknowledged changes.
 */
import { join } from "node:path";
import { type Fault, fault } from "../base/faults.ts";
import { reasonOf } from "../base/reason.ts";
import { Type } from "../dns/iana.ts";
import { readUpdatesFile } from "../state/updates-file.ts";
import { STORE_FILE } from "../store/database.ts";
import { rrsetsAt } from "../store/zone-rule.ts";
import { sha256 } from "../system/digest.ts";
import { patchRRsets } from "../transfer/steps.ts";
import { readUpdates, replayUpdates, type UpdateLog } from "../transfer/updates.ts";
import { indexZone, rrsetsOf } from "../zone/owner-index.ts";
import { type RRset, zoneOfRRsets } from "../zone/records.ts";
import { soaSerial } from "../zone/serial.ts";
import {
  type Overlaid,
  type OverlayInput,
  overlayRows,
  peekRows,
  type StoreJob,
} from "./stored-rows.ts";

/** The fields of a ZoneJob that matter here. */
interface Job {
  readonly apex: string;
  readonly file: string;
  readonly store?: StoreJob | undefined;
  readonly updates?: string | null;
  readonly updatable?: boolean;
}

export interface Changes {
  readonly hasRows: boolean;
  readonly journal: UpdateLog | null;
  /** As in a ZoneBasis. */
  readonly version: number;
  readonly resets: number;
  /** The zone has changes, has had some or may get some, so it matters which file it is made from. */
  readonly needsDigest: boolean;
}

/** `onSlow` as for compileZone. */
export function findChanges(job: Job, onSlow: () => void): Changes | Fault {
  const { store } = job;
  const head = store && guarded(store, onSlow, () => peekRows(store, job.apex));
  if (head !== undefined && "key" in head) return head;
  const { version = 0, resets = 0, file = null } = head ?? {};
  const journal = file === null ? readJournal(job, onSlow) : null;
  if (journal !== null && "key" in journal) return journal;
  const needsDigest = version > 0 || journal !== null || job.updatable === true;
  return { hasRows: file !== null, journal, version, resets, needsDigest };
}

export function applyChanges(
  job: Job,
  { hasRows, journal, version, resets }: Changes,
  file: OverlayInput,
  onSlow: () => void,
): Overlaid | Fault {
  if (hasRows) return guarded(job.store!, onSlow, () => overlayRows(job.store!, file, onSlow));
  const { value, index, digest } = file;
  const rrset = (owner: Uint8Array, type: number): RRset | null =>
    rrsetsAt(file, owner).find((one) => one.type === type) ?? null;
  const soa = rrset(value.apex, Type.SOA);
  const serial = soa === null ? 0 : soaSerial(soa.rdatas[0]!);
  const basis = { file: digest, version, resets, counter: null, serial };
  const bare = { value, index, basis, overridden: [] };
  // The check of the zone reports a missing SOA.
  if (journal === null || soa === null) return bare;
  const replay = replayUpdates(journal, Buffer.from(digest, "hex"), soa, rrset);
  if (replay.kind === "refused") {
    return fault("ZONE_UPDATES_EDITED", { file: job.file, line: 0, column: 0 }, replay.detail);
  }
  if (replay.diff === null) return bare;
  const patched = zoneOfRRsets(
    value.apex,
    patchRRsets(rrsetsOf(value, index), replay.diff),
    job.file,
  );
  return { ...bare, value: patched, index: indexZone(patched), basis: { ...basis, file: null } };
}

function guarded<T>({ stateFolder }: StoreJob, onSlow: () => void, read: () => T): T | Fault {
  try {
    return read();
  } catch (error) {
    // If it was `onSlow` that has thrown, it does so again.
    onSlow();
    const place = { file: join(stateFolder, STORE_FILE), line: 0, column: 0 };
    return fault("ZONE_STORE_UNREADABLE", place, `the store cannot be read: ${reasonOf(error)}`);
  }
}

function readJournal({ updates, file }: Job, onSlow: () => void): UpdateLog | Fault | null {
  if (updates === undefined || updates === null) return null;
  onSlow();
  const broken = (detail: string): Fault =>
    fault("ZONE_UPDATES_BROKEN", { file: updates, line: 0, column: 0 }, `${file}: ${detail}`);
  try {
    const octets = readUpdatesFile(updates);
    const log = octets === null ? null : readUpdates(octets, sha256);
    return typeof log === "string" ? broken(log) : log;
  } catch (error) {
    return broken(reasonOf(error));
  }
}
