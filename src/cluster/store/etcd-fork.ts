// SPDX-License-Identifier: Apache-2.0
/**
 * Replaces a file whose changes a restored etcd lacks, while etcd has got others.
 *
 * Both sides have used the same versions and serials for different contents. So this server builds the
 * store of etcd in a second file, raises its serials and its version above the own ones, and only then
 * takes it. No serial falls, neither here nor on a follower that waits for that version.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as turn } from "node:timers/promises";
import { makeFolder } from "../../base/system/folder.ts";
import { serialNewer } from "../../dns/zone/serial.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import { nextCount, type Write } from "../../state/store/transaction.ts";
import {
  apexOfScope,
  NO_FILE,
  putSerial,
  readZoneHead,
  writesOfSerialAbove,
  ZONE_SCOPES,
} from "../../state/store/zone-rows.ts";
import { createTurns } from "../thread/notifier.ts";
import { encodeBatch } from "./batch.ts";
import { createEtcdApplier, type EtcdApplierOptions } from "./etcd-applier.ts";
import { createEtcdRequests, type EtcdRequestsOptions } from "./etcd-requests.ts";
import { raisedVersion } from "./file.ts";

/** Below the state folder. */
const FORK_FOLDER = "cluster/fork";
const ZONES_AT_ONCE = 1000;

export type ForkOptions = Omit<EtcdApplierOptions, "onResults" | "onReplaced" | "leaveFork"> &
  Pick<EtcdRequestsOptions, "stateKey" | "isInDoubt">;

/** Can be repeated after a failure. */
export async function leaveFork(options: ForkOptions): Promise<void> {
  const { file: own, signal } = options;
  const stateFolder = join(options.stateFolder, FORK_FOLDER);
  const remove = (): void => rmSync(stateFolder, { recursive: true, force: true });
  remove();
  makeFolder(join(stateFolder, "cluster"), 0o700);
  const file = own.openOther(stateFolder);
  const parts = { ...options, stateFolder, file };
  const applier = createEtcdApplier({
    ...parts,
    onResults: (id, results) => requests.onResults(id, results),
    onReplaced: () => requests.onReplaced(),
    leaveFork: () => Promise.reject(new Error("etcd was restored again")),
  });
  const requests = createEtcdRequests({ ...parts, applier, inTurn: createTurns(), onGrown() {} });
  /** False after a conflict. */
  const raiseSerials = async (scopes: readonly string[]): Promise<boolean> => {
    const writes = scopes.flatMap((scope) => writesOfLaterSerial(file.reader, own.reader, scope));
    if (writes.length === 0) return true;
    const batch = await encodeBatch([{ base: file.head().version, reads: [], writes }]);
    return (await requests.apply(batch))[0]!.kind === "done";
  };
  try {
    await applier.catchUp();
    const scopes = own.reader.scopes(ZONE_SCOPES);
    for (let at = 0; at < scopes.length; await turn()) {
      signal.throwIfAborted();
      if (await raiseSerials(scopes.slice(at, at + ZONES_AT_ONCE))) at += ZONES_AT_ONCE;
    }
    while (!(await requests.raise(raisedVersion(own.head().version)))) {
      signal.throwIfAborted();
      await applier.catchUp();
    }
    await own.replace(file.page);
  } finally {
    await file.close();
    remove();
  }
}

function writesOfLaterSerial(theirs: StoreReader, own: StoreReader, scope: string): Write[] {
  const apex = apexOfScope(scope);
  const { file, serial } = readZoneHead(own, scope);
  if (apex === null || file === null) return [];
  const other = readZoneHead(theirs, scope);
  // A zone that only this side has made gets its serial when it is merged.
  if (other.file === null) return file.digest === NO_FILE ? [] : writesOfSerialAbove(apex, serial);
  return serialNewer(other.serial, serial) ? [] : [putSerial(scope, nextCount(serial))];
}
