// SPDX-License-Identifier: Apache-2.0
/**
 * Makes a copy of a scanned zone in which given RRsets replace those of its file. It does not read
 * the store: the caller chooses the rows and the serial, as stored-rows.ts does.
 */

import { estimateBuild } from "../../base/system/budget/estimates.ts";
import { MIB, requireRoom } from "../../base/system/budget/room.ts";
import { collectGarbage } from "../../base/system/garbage.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { isSteeredAway } from "../../dns/zone/exclusion.ts";
import { findRRset, indexZone, rrsetEnd } from "../../dns/zone/owner-index.ts";
import {
  type RRset,
  recordOwner,
  recordType,
  valueSize,
  zoneOfRRsets,
} from "../../dns/zone/records.ts";
import { soaWithSerial } from "../../dns/zone/serial.ts";
import { createSteeredTypes, type Steered } from "../../dns/zone/steered.ts";
import {
  RECORD_FILE_RDATA_SIZE,
  RECORD_OWNER,
  RECORD_RDATA,
  RECORD_WORDS,
  type ZoneValue,
} from "../../dns/zone/value.ts";
import { measureScanned } from "../../dns/zone/volume.ts";
import { listFileRRsetsAt, type ScannedFile } from "../../state/merge/records/zone-file.ts";
import type { ChangedFile } from "../../state/merge/records/zone-past.ts";
import { STORE_FILE } from "../../state/store/database.ts";

export interface OverlayInput extends ScannedFile, ChangedFile {
  readonly apex: string;
  readonly steered: Steered;
}

/** The room is checked whenever the need of the rows has grown by this many octets. */
const CHECK_STEP = 2 * MIB;
/** Reading rows leaves several copies of them behind, which the build needs back from this size on. */
const COLLECT_SIZE_MIN = 4 * MIB;

export function applyRowsAndSerial(
  file: OverlayInput,
  rows: Iterable<RRset>,
  serial: number,
): ScannedFile {
  const value = replaceRRsets(file, withinRoom(file.value, rows));
  if (valueSize(value) - valueSize(file.value) >= COLLECT_SIZE_MIN) collectGarbage();

  const zone = { value, index: indexZone(value) };
  writeSerial(zone, serial);
  return zone;
}

/**
 * Passes the rows on while there is room for the copy and its build. It must be known beforehand,
 * because copying cannot be interrupted.
 */
function* withinRoom(file: ZoneValue, rows: Iterable<RRset>): Generator<RRset> {
  let need = valueSize(file) + estimateBuild(measureScanned(file));
  let checkedNeed = need;
  requireRoom(need);

  for (const row of rows) {
    const octets = row.rdatas.reduce((sum, { length }) => sum + length, row.owner.length);
    need += estimateBuild({ records: row.rdatas.length, octets });
    if (need >= checkedNeed + CHECK_STEP) {
      requireRoom(need);
      checkedNeed = need;
    }
    yield row;
  }
}

/** Each row replaces its RRset in the file. The other records keep their lines, so that findings still point to them. */
function replaceRRsets({ value, index, steered }: OverlayInput, rows: Iterable<RRset>): ZoneValue {
  const { typesOf } = createSteeredTypes(steered);
  // One flag for each record of the file: 1 if a row replaces it.
  const isReplaced = new Uint8Array(value.recordCount);

  // The rows can be read only once, so this also marks the records that they replace.
  function* listServedRows(): Generator<RRset> {
    for (const row of rows) {
      const owner = index.find(row.owner, 0, row.owner.length);
      // A position in `index.order`, which is negative if the file lacks the RRset.
      const from = findRRset(value, index, owner, row.type);
      const to = from < 0 ? from : rrsetEnd(value, index, owner, from);
      for (let i = from; i < to; i += 1) isReplaced[index.order[i]!] = 1;
      if (!isSteeredAway(typesOf(row.owner), row.type)) yield row;
    }
  }
  const added = zoneOfRRsets(value.apex, listServedRows());

  // A record that is written twice is in the index only once. Its duplicates are replaced with it.
  for (const copy of index.duplicates) {
    const name = recordOwner(value, copy);
    const from = findRRset(value, index, index.find(name, 0, name.length), recordType(value, copy));
    isReplaced[copy] = isReplaced[index.order[from]!]!;
  }

  return joinRecords(value, isReplaced, added);
}

/** Returns a zone with the records of `value` that are not replaced, followed by those of `added`. */
function joinRecords(value: ZoneValue, isReplaced: Uint8Array, added: ZoneValue): ZoneValue {
  const octets = new Uint8Array(value.octets.length + added.octets.length);
  octets.set(value.octets);
  octets.set(added.octets, value.octets.length);

  const records = new Uint32Array((value.recordCount + added.recordCount) * RECORD_WORDS);
  let offset = 0;
  for (let i = 0; i < value.recordCount; i += 1) {
    if (isReplaced[i] === 1) continue;
    for (let k = 0; k < RECORD_WORDS; k += 1)
      records[offset + k] = value.records[i * RECORD_WORDS + k]!;
    offset += RECORD_WORDS;
  }

  // The owners and data of the added records now lie behind the octets of the file. They get the
  // store as their file, whose index in `files` is in the upper 16 bits of a word.
  records.set(added.records, offset);
  const end = offset + added.records.length;
  for (; offset < end; offset += RECORD_WORDS) {
    records[offset + RECORD_OWNER]! += value.octets.length;
    records[offset + RECORD_RDATA]! += value.octets.length;
    records[offset + RECORD_FILE_RDATA_SIZE]! |= value.files.length << 16;
  }

  const files = [...value.files, STORE_FILE];
  const recordCount = end / RECORD_WORDS;
  return { apex: value.apex, octets, records: records.subarray(0, end), recordCount, files };
}

/** Changes the SOA in place. The checks report a zone without one. */
function writeSerial(zone: ScannedFile, serial: number): void {
  const soa = listFileRRsetsAt(zone, zone.value.apex).find(({ type }) => type === Type.SOA);
  for (const rdata of soa?.rdatas ?? []) rdata.set(soaWithSerial(rdata, serial));
}
