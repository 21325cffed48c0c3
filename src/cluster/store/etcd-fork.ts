// SPDX-License-Identifier: Apache-2.0
/**
 * Resolves a fork of the store: etcd was restored and lacks changes that this server's file has,
 * but has received other changes since. The changes in etcd win.
 *
 * Both sides have used the same versions and serials for different contents. So this server builds
 * the store of etcd in a second file, raises its serials and its version above those of its own
 * file, and only then adopts it. That way no serial goes back, neither here nor on a follower that
 * waits for that version.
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

/** Relative to the state folder. */
const FORK_FOLDER = "cluster/fork";
const ZONES_AT_ONCE = 1000;

export type ForkOptions = Omit<EtcdApplierOptions, "onResults" | "onReplaced" | "leaveFork"> &
  Pick<EtcdRequestsOptions, "stateKey" | "isInDoubt">;

/** It can be repeated after a failure. */
export async function leaveFork(options: ForkOptions): Promise<void> {
  const { file: ownFile, signal } = options;
  const stateFolder = join(options.stateFolder, FORK_FOLDER);
  const removeFolder = (): void => rmSync(stateFolder, { recursive: true, force: true });
  removeFolder();
  makeFolder(join(stateFolder, "cluster"), 0o700);
  const file = ownFile.openOther(stateFolder);

  const parts = { ...options, stateFolder, file };
  const applier = createEtcdApplier({
    ...parts,
    onResults: (id, results) => requests.onResults(id, results),
    onReplaced: () => requests.onReplaced(),
    leaveFork: () => Promise.reject(new Error("etcd was restored again")),
  });
  const requests = createEtcdRequests({ ...parts, applier, inTurn: createTurns(), onGrown() {} });

  /** Returns false after a conflict with another change. */
  const raiseSerials = async (scopes: readonly string[]): Promise<boolean> => {
    const writes = scopes.flatMap((scope) => planSerialRaise(file.reader, ownFile.reader, scope));
    if (writes.length === 0) return true;
    const batch = await encodeBatch([{ base: file.head().version, reads: [], writes }]);
    return (await requests.apply(batch))[0]!.kind === "done";
  };

  try {
    await applier.catchUp();
    const scopes = ownFile.reader.scopes(ZONE_SCOPES);
    for (let start = 0; start < scopes.length; await turn()) {
      signal.throwIfAborted();
      if (await raiseSerials(scopes.slice(start, start + ZONES_AT_ONCE))) start += ZONES_AT_ONCE;
    }

    while (!(await requests.raise(raisedVersion(ownFile.head().version)))) {
      signal.throwIfAborted();
      await applier.catchUp();
    }
    await ownFile.replace(file.page);
  } finally {
    await file.close();
    removeFolder();
  }
}

/**
 * Returns the writes that raise a zone's serial in the store of etcd above the one in this server's
 * file.
 */
function planSerialRaise(etcdStore: StoreReader, ownStore: StoreReader, scope: string): Write[] {
  const apex = apexOfScope(scope);
  const { file, serial } = readZoneHead(ownStore, scope);
  if (apex === null || file === null) return [];

  const etcdHead = readZoneHead(etcdStore, scope);
  // A zone that was created only on this side gets its serial when it is merged.
  if (etcdHead.file === null)
    return file.digest === NO_FILE ? [] : writesOfSerialAbove(apex, serial);
  return serialNewer(etcdHead.serial, serial) ? [] : [putSerial(scope, nextCount(serial))];
}
