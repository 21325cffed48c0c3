// SPDX-License-Identifier: Apache-2.0
/**
 * Writes a zone as it is served into its file, on a single server. The file then says what the rows say,
 * so they leave the store as after any other edit.
 *
 * Invariants
 *   F1  The digest of the new file is in the store before the file is in its place. So whenever the
 *       machine stops, the zone has the same records and the same serial afterwards.
 *   F2  An edit that is not in force is never overwritten.
 */
import { createHash } from "node:crypto";
import { realpathSync, statSync } from "node:fs";
import { reasonOf } from "../../../base/common/reason.ts";
import {
  COUNTER_UPDATE_FAILED,
  COUNTER_UPDATE_FLUSHED,
} from "../../../base/layout/gen/counters.ts";
import { nameFromText } from "../../../dns/protocol/names.ts";
import { masterFile } from "../../../dns/zone/master.ts";
import { digestOfFiles, stampOf } from "../../../reconciler/compile/zone.ts";
import type { WantedZone } from "../../../runtime/dataplane/transfer-link.ts";
import type { TransferContext } from "../../../runtime/threads/transfer/context.ts";
import { sourceZone, zoneRRsets, zoneSoa } from "../../../serving/table/zone-records.ts";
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

/** Why it was not done, in words, or null. */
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
      const stamp = stampOf(zone.file);
      const head = await servedHead(context, zone, settle);
      if (typeof head === "string") return head;
      if (isInFile(context, apex, head)) return null;
      if (!(await rewrite(context, zone, head, stamp)))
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
  if (file === null) return true;
  const first = store.list(zoneScope(apex), RRSET_KEYS, { after: "", limit: 1 });
  return first.length === 0 && file.serial === serial;
}

/** The head of the zone, once the table has its file and all its rows; or why it does not. */
async function servedHead(
  { store, storeLog, basisOf }: TransferContext,
  { apex, file }: WantedZone,
  settle: () => Promise<unknown>,
): Promise<ZoneHead | string> {
  const scope = zoneScope(apex);
  const first = await basisOf(apex);
  if (typeof first === "string") return first;
  if (first?.rebase !== undefined) await settle();
  const head = readZoneHead(store, scope);
  if (head.file === null) return head;
  const [unserved] = await storeLog.served({ version: head.version, scopes: [scope] });
  if (unserved !== undefined) return unserved.reason;
  const basis = await basisOf(apex);
  if (typeof basis === "string") return basis;
  // F2
  const isServed = basis?.file === head.file.digest && !basis.isStale && basis.rebase === undefined;
  return isServed
    ? head
    : `${file} has edits that are not in service yet, and a flush would overwrite them: reload the zone first`;
}

/** False if the file has changed since `stamp`. Keeps its owner, its mode, and a link to it. */
async function rewrite(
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
      for (const piece of masterFile(zoneSoa(table, header), zoneRRsets(table, header))) {
        hash.update(piece);
        writer.write(piece);
      }
    });
    // F1
    const writes = [
      putFile(zoneScope(apex), { ...head.file!, flushed: digestOfFiles([hash.digest()]) }),
    ];
    const result = await storeLog.submit({ base: store.head().version, reads: [], writes });
    if (result.kind !== "done" || stampOf(file) !== stamp) return false;
    writer.commit();
    return true;
  } finally {
    writer.discard();
  }
}
