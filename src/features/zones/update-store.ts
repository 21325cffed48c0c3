// SPDX-License-Identifier: Apache-2.0
/**
 * The journals of accepted updates for all zones: updates that are not in the table yet, new
 * entries, and the handling of master files that were edited by hand.
 *
 * A journal applies to one file, which it identifies by digest. Before the first entry, and after a
 * manual edit, it must be certain that the zone in force is that file with that journal. Before the
 * first entry the control thread usually knows this, because it had the file compiled. Otherwise
 * the file is compiled here once, and its digests are compared with those in the table. If they
 * differ, an edit is not published yet or was refused. Then updates have no valid base and are
 * refused meanwhile, so that neither the edit nor the updates are lost.
 *
 * Invariants
 *   M1  A new entry is based on the version in force, or on the last update that is not published
 *       yet.
 *   M2  A journal is restarted only while the zone in force is the file with its updates (settle).
 *   M3  A flush first records what it will write, then writes it, then removes the entries. So at
 *       every moment the file with the journal is the zone (W1, W3 of src/transfer/updates.ts).
 */
import { createHash } from "node:crypto";
import { realpathSync, statSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { sameOctets } from "../../base/octets.ts";
import { reasonOf } from "../../base/reason.ts";
import { compileZone, stampOf, type ZoneResult } from "../../compile/zone.ts";
import type { UpdateBase, WantedZone } from "../../dataplane/transfer-link.ts";
import { Type } from "../../dns/iana.ts";
import {
  COUNTER_UPDATE_APPENDED,
  COUNTER_UPDATE_FAILED,
  COUNTER_UPDATE_FLUSHED,
  COUNTER_UPDATE_FOLDED,
} from "../../layout/gen/counters.ts";
import { openUpdates, type UpdatesFile, updatesPath } from "../../state/updates-file.ts";
import { beginFile } from "../../state/write-file.ts";
import { sha256 } from "../../system/digest.ts";
import type { TableViews } from "../../table/reader.ts";
import type { ZoneHeader } from "../../table/table-image.ts";
import { zoneNode, zoneRRsets } from "../../table/zone-records.ts";
import type { TransferContext } from "../../threads/transfer/context.ts";
import { recordOf } from "../../threads/transfer/served-soa.ts";
import { condense } from "../../transfer/difference.ts";
import type { TransferStep } from "../../transfer/receive.ts";
import { diffOfSteps, patchRRsets } from "../../transfer/steps.ts";
import { stepOfUpdate, stepsAfter } from "../../transfer/updates.ts";
import type { ZoneDiff } from "../../zone/diff.ts";
import { masterFile } from "../../zone/master.ts";
import type { RRset } from "../../zone/records.ts";

export interface UpdateStore {
  /** Asks control what the first entry of a journal stands on: to be awaited before `waiting`. */
  prepare(zone: WantedZone): Promise<void>;
  /** What waits on top of the version in force; or why no update can be taken, in words. */
  waiting(zone: WantedZone, header: ZoneHeader): ZoneDiff | string;
  /** Makes an accepted update durable; why not, in words, or null. */
  append(zone: WantedZone, header: ZoneHeader, diff: ZoneDiff): string | null;
  /** Writes what was accepted to the master file; why not, in words, or null. */
  flush(zone: WantedZone, header: ZoneHeader): string | null;
  /** Brings a journal and an edit by hand together, once the edit is in force. */
  settleEdit(zone: WantedZone, header: ZoneHeader): void;
  /**
   * What the journal has and the version in force has not; null for nothing. "unknown" if that is none
   * of the journal's versions.
   */
  unserved(zone: WantedZone, header: ZoneHeader): ZoneDiff | "unknown" | null;
  /** Forgets what was read of a journal: an operator may remove it while it is not in use. */
  close(apex: string): void;
}

const OTHER_VERSION = "the journal belongs to another version than the served one";

export function createUpdateStore(context: TransferContext): UpdateStore {
  const { table } = context.memory;
  const files = new Map<string, UpdatesFile>();
  const fileOf = ({ apex }: WantedZone): UpdatesFile => {
    const file = files.get(apex) ?? openUpdates(updatesPath(context.stateFolder, apex));
    files.set(apex, file);
    return file;
  };
  const stepsOf = (file: UpdatesFile): readonly TransferStep[] => file.log?.steps ?? [];
  const bases = createBases(context);

  const failed = ({ apex }: WantedZone, reason: string): string => {
    context.count(COUNTER_UPDATE_FAILED);
    context.log.error({ zone: apex, reason }, "the journal of updates cannot be used");
    return reason;
  };

  /** M2. Why it cannot be, in words, or null. */
  const settle = (zone: WantedZone, header: ZoneHeader, file: UpdatesFile): string | null => {
    if (bases.begin(zone.apex, header, file)) return null;
    const stood = compiled(context, zone);
    if (stood.stood === undefined) return `${zone.file} has errors or does not fit its journal`;
    const { digest, soa } = stood.stood;
    const steps = stepsOf(file);
    const { base, flushed } = file.log ?? { base: null, flushed: null };
    // A flush that did not come to pass.
    if (base !== null && flushed !== null && sameOctets(base, digest)) {
      file.begin(base, null, steps);
      if (stepsAfter(steps, header.serial) !== null) return null;
    }
    if (!isServed(stood, header)) return `${zone.file} was changed and is not in service yet`;
    const served = recordOf(zoneNode(table, header, header.apex)!.rrsets.get(Type.SOA)!);
    const inFile = steps.length === 0 || (flushed !== null && sameOctets(flushed, digest));
    const net = inFile ? [] : [{ ...condense(steps), from: recordOf(soa), to: served }];
    file.begin(digest, null, net);
    return null;
  };

  const ready = (zone: WantedZone, header: ZoneHeader): UpdatesFile | string => {
    const file = fileOf(zone);
    if (file.broken !== null) return failed(zone, file.broken);
    const steps = stepsOf(file);
    const known = steps.length > 0 && file.log!.flushed === null;
    if (known && stepsAfter(steps, header.serial) !== null) return file;
    try {
      return settle(zone, header, file) ?? file;
    } catch (error) {
      return failed(zone, reasonOf(error));
    }
  };

  return {
    prepare: (zone) => bases.ask(zone.apex, fileOf(zone)),
    waiting(zone, header) {
      const file = ready(zone, header);
      if (typeof file === "string") return file;
      const steps = stepsAfter(stepsOf(file), header.serial);
      const diff = steps === null ? null : diffOf(table, header, steps);
      return diff ?? OTHER_VERSION;
    },
    append(zone, header, diff) {
      const file = fileOf(zone);
      try {
        const folded = file.append(stepOfUpdate(diff), header.serial);
        context.count(COUNTER_UPDATE_APPENDED);
        if (folded) context.count(COUNTER_UPDATE_FOLDED);
        return null;
      } catch (error) {
        return failed(zone, reasonOf(error));
      }
    },
    flush(zone, header) {
      const { log, broken } = fileOf(zone);
      if (log === null && broken === null) return null;
      const before = stampOf(zone.file);
      const file = ready(zone, header);
      if (typeof file === "string") return file;
      const steps = stepsOf(file);
      if (steps.length === 0) return null;
      const { stood } = compiled(context, zone);
      if (stood === undefined || !sameOctets(stood.digest, file.log!.base)) {
        return `${zone.file} was changed and is not in service yet`;
      }
      const diff = diffOf(table, header, stepsAfter(steps, header.serial) ?? []);
      if (diff === null) return OTHER_VERSION;
      try {
        const rrsets = (): Iterable<RRset> => patchRRsets(zoneRRsets(table, header), diff);
        if (!rewrite(zone.file, before, file, rrsets)) return `${zone.file} is being changed`;
      } catch (error) {
        return failed(zone, reasonOf(error));
      }
      context.count(COUNTER_UPDATE_FLUSHED);
      context.log.info({ zone: zone.apex, updates: steps.length }, "updates written to the file");
      return null;
    },
    settleEdit(zone, header) {
      const file = fileOf(zone);
      if (file.broken !== null || stepsOf(file).length === 0) return;
      if (stepsAfter(stepsOf(file), header.serial) === null) ready(zone, header);
    },
    unserved(zone, header) {
      const steps = stepsAfter(stepsOf(fileOf(zone)), header.serial);
      if (steps?.length === 0) return null;
      return (steps === null ? null : diffOf(table, header, steps)) ?? "unknown";
    },
    close: (apex) => void files.delete(apex),
  };
}

function hasEntries({ log }: UpdatesFile): boolean {
  return log !== null && log.steps.length > 0;
}

/** A control thread that is busy for longer is not waited for: the zone is compiled here. Milliseconds. */
const BASE_MS_MAX = 500;

/** The base of the first updates, as the control thread reports it. */
function createBases({ baseOf }: TransferContext) {
  const known = new Map<string, UpdateBase>();
  return {
    async ask(apex: string, file: UpdatesFile): Promise<void> {
      if (hasEntries(file)) return;
      const late = pause(BASE_MS_MAX, null, { ref: false });
      const base = await Promise.race([baseOf(apex), late]);
      if (base !== null) known.set(apex, base);
    },
    /** Begins a journal on the version of `header`; false if nobody knows its file. */
    begin(apex: string, { shardDigests }: ZoneHeader, file: UpdatesFile): boolean {
      const base = known.get(apex);
      known.delete(apex);
      if (base === undefined || hasEntries(file)) return false;
      if (!sameOctets(base.shards, shardDigests)) return false;
      file.begin(base.file, null, []);
      return true;
    },
  };
}

/** What steps change in the version in force; null if they are not steps of it. */
function diffOf(
  table: TableViews,
  header: ZoneHeader,
  steps: readonly TransferStep[],
): ZoneDiff | null {
  const rrset = (owner: Uint8Array, type: number): RRset | null =>
    zoneNode(table, header, owner)?.rrsets.get(type) ?? null;
  return diffOfSteps({ rrset }, steps);
}

/** The file with its journal, as the compilers would serve it. */
function compiled({ stateFolder }: TransferContext, zone: WantedZone): ZoneResult {
  const { apex, file, steeredNames: steered = [] } = zone;
  return compileZone({ apex, file, steered, known: null, updates: updatesPath(stateFolder, apex) });
}

function isServed({ built }: ZoneResult, header: ZoneHeader): boolean {
  return built !== null && sameOctets(built.shards.digests, header.shardDigests);
}

/** M3. False if the file has changed since `stamp`. Keeps its owner, its mode, and a link to it. */
function rewrite(
  path: string,
  stamp: string,
  file: UpdatesFile,
  rrsets: () => Iterable<RRset>,
): boolean {
  const target = realpathSync(path);
  const writer = beginFile(target);
  try {
    writer.takeRights(statSync(target));
    const hash = createHash("sha256");
    let soa: RRset | null = null;
    for (const one of rrsets()) if (one.type === Type.SOA) soa = one;
    for (const piece of masterFile(soa!, rrsets())) {
      hash.update(piece);
      writer.write(piece);
    }
    const { base, steps } = file.log!;
    // As src/compile/zone.ts digests a file without includes.
    file.begin(base, sha256(hash.digest()), steps);
    if (stampOf(path) !== stamp) {
      file.begin(base, null, steps);
      return false;
    }
    writer.commit();
    file.remove();
    return true;
  } finally {
    writer.discard();
  }
}
