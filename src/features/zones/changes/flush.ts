// SPDX-License-Identifier: Apache-2.0
/**
 * Flushes a zone on a single server: writes the zone, as it is served, into its zone file. The file
 * then contains the changes that were kept as rows of the store, so a rebase (see prepare.ts)
 * deletes those rows, as after any edit of the file.
 *
 * Invariants
 *   F1  The digest of the new file is in the store before the file is in its place. So whenever the
 *       machine stops, the zone has the same records and the same serial afterwards.
 *   F2  An edit of the file that has not been loaded is never overwritten.
 */
import { createHash } from "node:crypto";
import { realpathSync, statSync } from "node:fs";
import { reasonOf } from "../../../base/common/reason.ts";
import {
  COUNTER_UPDATE_FAILED,
  COUNTER_UPDATE_FLUSHED,
} from "../../../base/layout/gen/counters.ts";
import { readFileStamp } from "../../../base/system/file-stamp.ts";
import { nameFromText } from "../../../dns/protocol/names.ts";
import { generateMasterFile } from "../../../dns/zone/master.ts";
import { digestOfFiles } from "../../../reconciler/compile/zone-digest.ts";
import type { WantedZone } from "../../../runtime/dataplane/transfer-wanted.ts";
import type { TransferContext } from "../../../runtime/threads/transfer/context.ts";
import { readZoneRRsets, sourceZone, zoneSoa } from "../../../serving/table/zone-records.ts";
import { beginFile } from "../../../state/files/write-file.ts";
import {
  putFile,
  RRSET_KEYS,
  readZoneHead,
  type ZoneHead,
  zoneScope,
} from "../../../state/store/zone-rows.ts";
import { isPrimary, verifiesZonemd } from "../../../steering/resource/roles.ts";
import type { Commits } from "./commit.ts";

/** Returns why the zone was not flushed, or null on success. */
export async function flushZone(
  context: TransferContext,
  commits: Commits,
  apex: string,
): Promise<string | null> {
  const zone = context.zoneOf(apex);
  if (zone === undefined) return "the zone does not exist";
  if (!isPrimary(zone) || zone.isFromStore) return "the zone has no file of its own";
  if (verifiesZonemd(zone)) return "the file would no longer match its ZONEMD";

  try {
    return await commits.alone(apex, async (settle) => {
      // The stamp is taken first, so that `rewriteZoneFile` notices any later edit of the file.
      const stamp = readFileStamp(zone.file);
      const head = await awaitServedHead(context, zone, settle);
      if (typeof head === "string") return head;
      if (isInFile(context, apex, head)) return null;

      if (!(await rewriteZoneFile(context, zone, head, stamp)))
        return `${zone.file} or its zone changed during the flush: try again`;

      context.count(COUNTER_UPDATE_FLUSHED);
      context.log.info({ zone: apex, serial: head.serial }, "updates written to the file");
      await settle();
      return null;
    });
  } catch (error) {
    context.count(COUNTER_UPDATE_FAILED);
    return reasonOf(error);
  }
}

function isInFile({ store }: TransferContext, apex: string, { file, serial }: ZoneHead): boolean {
  // The zone has no rows in the store, so it has no changes.
  if (file === null) return true;

  const firstRows = store.list(zoneScope(apex), RRSET_KEYS, { after: "", limit: 1 });
  return firstRows.length === 0 && file.serial === serial;
}

/**
 * Waits until the zone is served from its current file and all its rows, and returns its head: the
 * serial, and the digest of the file, as the store has them. Returns the reason as a string if that
 * fails. `settle` stores a pending rebase.
 */
async function awaitServedHead(
  { store, storeLog, basisOf }: TransferContext,
  { apex, file }: WantedZone,
  settle: () => Promise<unknown>,
): Promise<ZoneHead | string> {
  const scope = zoneScope(apex);
  const initialBasis = await basisOf(apex);
  if (typeof initialBasis === "string") return initialBasis;
  if (initialBasis?.rebase !== undefined) await settle();

  const head = readZoneHead(store, scope);
  if (head.file === null) return head;

  const [unserved] = await storeLog.served({ version: head.version, scopes: [scope] });
  if (unserved !== undefined) return unserved.reason;

  const basis = await basisOf(apex);
  if (typeof basis === "string") return basis;

  // An edit that has not been loaded must not be overwritten (F2). `isStale` means that the file
  // was edited and then refused.
  const isServed = basis?.file === head.file.digest && !basis.isStale && basis.rebase === undefined;
  return isServed
    ? head
    : `${file} has edits that are not in service yet, and a flush would overwrite them: reload the zone first`;
}

/**
 * Replaces the zone file, and keeps its owner, its mode and any symbolic link to it. Returns false
 * if the file has changed since `stamp` was taken, or if the store rejects the new digest.
 */
async function rewriteZoneFile(
  { watch, memory: { table }, store, storeLog }: TransferContext,
  { apex, file }: WantedZone,
  head: ZoneHead,
  stamp: string,
): Promise<boolean> {
  const target = realpathSync(file);
  const writer = beginFile(target);
  try {
    writer.takeRights(statSync(target));

    const hash = createHash("sha256");
    watch.read((root) => {
      const header = sourceZone(table, root, nameFromText(apex)!)!;
      for (const piece of generateMasterFile(
        zoneSoa(table, header),
        readZoneRRsets(table, header),
      )) {
        hash.update(piece);
        writer.write(piece);
      }
    });

    // The digest is stored before the new file replaces the old one (F1).
    const writes = [
      putFile(zoneScope(apex), { ...head.file!, flushed: digestOfFiles([hash.digest()]) }),
    ];
    const result = await storeLog.submit({ base: store.head().version, reads: [], writes });
    if (result.kind !== "done" || readFileStamp(file) !== stamp) return false;

    writer.commit();
    return true;
  } finally {
    writer.discard();
  }
}
