// SPDX-License-Identifier: Apache-2.0
/**
 * The journal of accepted updates on disk (format: src/transfer/updates.ts).
 *
 * Every entry is forced to disk, unlike in the journals for IXFR. The client has received NOERROR,
 * and the master file does not have the update.
 *
 * Invariants
 *   K1  Whenever the machine stops, the file has every entry that was appended. The entry that was
 *       being written is complete or absent.
 *   K2  An unreadable journal is left unchanged, and nothing is appended to it.
 *   K3  When the journal is larger than FOLD_SIZE_MIN and than twice the net difference of its
 *       updates, its entries are merged into one.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isTransient, reasonOf } from "../base/reason.ts";
import { hasOwnFile } from "../resource/roles.ts";
import type { Zone } from "../resource/types.ts";
import { sha256 } from "../system/digest.ts";
import { condense } from "../transfer/difference.ts";
import { encodeEntry, MARK_SIZE } from "../transfer/journal.ts";
import type { TransferStep } from "../transfer/receive.ts";
import { encodeUpdatesHead, readUpdates, stepsAfter, type UpdateLog } from "../transfer/updates.ts";
import { serialNewer, soaSerial } from "../zone/serial.ts";
import { appendLog } from "./append-log.ts";
import { journalPath } from "./journal-file.ts";

/** Below the state folder. */
const UPDATES_FOLDER = "updates";
/** Octets up to which a journal is not folded: some thousands of small updates. */
const FOLD_SIZE_MIN = 1024 * 1024;
const NO_MARK = new Uint8Array(MARK_SIZE);

export function updatesPath(stateFolder: string, apex: string): string {
  return journalPath(join(stateFolder, UPDATES_FOLDER), apex);
}

/** The journals that there are, as paths: also of zones that may be updated no more. */
function updatesFound(stateFolder: string): ReadonlySet<string> | "unknown" {
  const folder = join(stateFolder, UPDATES_FOLDER);
  try {
    return new Set(readdirSync(folder).map((name) => join(folder, name)));
  } catch (error) {
    // Without a free descriptor a zone must not lose its updates.
    return isTransient(reasonOf(error)) ? "unknown" : new Set();
  }
}

/** The journal that applies to a zone; null if there is none. */
export type UpdatesFinder = (zone: Pick<Zone, "apex" | "transfer" | "forward">) => string | null;

/**
 * Of the journals that are in `stateFolder` now. A journal belongs to the operator's file: it rests
 * while the zone is a secondary or forwarded.
 */
export function updatesFinder(stateFolder: string | undefined): UpdatesFinder {
  if (stateFolder === undefined) return () => null;
  const found = updatesFound(stateFolder);
  if (found !== "unknown" && found.size === 0) return () => null;
  return (zone) => {
    const path = updatesPath(stateFolder, zone.apex);
    return hasOwnFile(zone) && (found === "unknown" || found.has(path)) ? path : null;
  };
}

/** The octets of a journal; null if there is none. Throws errors of the file system. */
export function readUpdatesFile(path: string): Uint8Array | null {
  try {
    return readFileSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
}

export interface UpdatesFile {
  /** Null if there is none. */
  readonly log: UpdateLog | null;
  /** Why it cannot be used (K2); null if it can. */
  readonly broken: string | null;
  /** Begins anew with these steps, in the place of what there was. */
  begin(base: Uint8Array, flushed: Uint8Array | null, steps: readonly TransferStep[]): void;
  /** Adds a step (K1). `served` is the serial in the table. True if it was folded. */
  append(step: TransferStep, served: number): boolean;
  remove(): void;
}

/** A change that fails throws the error of the file system, and has no effect. */
export function openUpdates(path: string, foldSizeMin: number = FOLD_SIZE_MIN): UpdatesFile {
  let log: UpdateLog | null = null;
  let broken: string | null = null;
  /** Octets after it was folded last. */
  let folded = 0;
  try {
    const octets = readUpdatesFile(path);
    const read = octets === null ? null : readUpdates(octets, sha256);
    if (typeof read === "string") broken = read;
    else log = read;
  } catch (error) {
    broken = reasonOf(error);
  }
  const file = appendLog(path, { size: log?.size ?? 0, isDurable: true });
  const encode = (step: TransferStep): Uint8Array => encodeEntry(step, NO_MARK, sha256);

  const begin: UpdatesFile["begin"] = (base, flushed, steps) => {
    const octets = Buffer.concat([encodeUpdatesHead(base, flushed, sha256), ...steps.map(encode)]);
    file.rewrite(octets);
    log = { base, flushed, steps, size: octets.length };
    folded = octets.length;
  };

  return {
    get log() {
      return log;
    },
    get broken() {
      return broken;
    },
    begin,
    append(step, served) {
      const { base, flushed, steps } = log!;
      file.append(encode(step));
      log = { base, flushed, steps: [...steps, step], size: file.size };
      if (log.size <= Math.max(foldSizeMin, 2 * folded)) return false;
      return fold(log, served);
    },
    remove() {
      file.remove();
      log = null;
      folded = 0;
    },
  };

  /** K3. Steps that are not served yet stay separate, because the next update must see them. */
  function fold({ base, flushed, steps }: UpdateLog, served: number): boolean {
    const waiting = stepsAfter(steps, served) ?? [];
    const done = steps.slice(0, steps.length - waiting.length);
    if (done.length < 2) return false;
    // A journal's serials may have gone round by more than one entry can express (RFC 1982 §3.2).
    const [from, to] = [done[0]!.from, done.at(-1)!.to].map(({ rdata }) => soaSerial(rdata));
    if (!serialNewer(to!, from!)) return false;
    try {
      begin(base, flushed, [condense(done), ...waiting]);
      return true;
    } catch {
      // The entry itself is on disk, so the update counts. The next one tries again.
      return false;
    }
  }
}
