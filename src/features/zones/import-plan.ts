// SPDX-License-Identifier: Apache-2.0
/**
 * Plans an import into an existing zone: compares the zone with the records of the uploaded file,
 * and lists the RRsets that must be replaced, added or deleted.
 *
 * Invariant
 *   own-parts-stay   The import keeps the parts that make the zone work on this server: its SOA, its name
 *                    servers with their addresses, steered names, and running ACME challenges.
 */

import { NEW_RECORDS_MAX } from "../../base/common/new-zone.ts";
import { estimateObjects } from "../../base/system/budget/estimates.ts";
import { requireRoom } from "../../base/system/budget/room.ts";
import { orderChange, withWork } from "../../base/system/budget/work.ts";
import type { Export } from "../../dns/formats/convert.ts";
import type { RecordNote } from "../../dns/formats/records.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { equalName, lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { equalRdata } from "../../dns/protocol/rdata.ts";
import { isSteeredAway } from "../../dns/zone/exclusion.ts";
import { equalRecords, type RRset, rrsetKey } from "../../dns/zone/records.ts";
import { typesOfKind } from "../../dns/zone/steered.ts";
import { steeredKind } from "../../reconciler/compile/steered-owners.ts";
import { givesAddress } from "../../reconciler/review/records.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { finishInSlices } from "../../runtime/http/work-queue.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { copiedRRsets, sourceZone } from "../../serving/table/zone-records.ts";
import { measureZone } from "../../serving/table/zone-volume.ts";
import { createChallengeFilter } from "../../state/store/challenge-rows.ts";
import { baseOf } from "../../state/store/zone-rows.ts";
import { findSteeredRows } from "../../steering/resource/steered-names.ts";
import type { SteeredNames } from "../../steering/resource/types.ts";
import { convertExport, summarizeImport } from "./exports.ts";
import {
  type GivenRecords,
  makeRecordNote,
  measureGivenRecords,
  readGivenRecords,
  refuseOversized,
  SIGNER_TYPES,
} from "./given-records.ts";
import { DEFAULT_TEMPLATE, withNameservers } from "./new-records.ts";
import { makeZoneRefusal, type ZoneFailure } from "./resource.ts";
import type { Imported } from "./schemas.ts";

export interface ImportRequest extends Export {
  readonly nameservers?: readonly string[] | undefined;
  readonly dropSignatures?: boolean | undefined;
  readonly acceptDifferences?: boolean | undefined;
}

export interface ImportPlan extends Pick<GivenRecords, "warnings" | "reported"> {
  readonly serial: number;
  /** The changed RRsets with their new contents. A set without records is deleted. */
  readonly sets: readonly RRset[];
  /** Those of `sets` that the zone does not have yet. */
  readonly added: readonly RRset[];
  /** The detected format and the notes on single records, for the reply. */
  readonly imported: Imported;
}

/**
 * The most names of a zone that accepts an import. Deleting more is not a repeated import, and
 * would not fit into the history.
 */
const OWNERS_MAX = 2 * NEW_RECORDS_MAX;

const OWN_APEX = "Left out, because the zone keeps its own SOA and name servers";
const STEERED = "Left out, because a policy steers these names";
const GLUE = "Kept although the file lacks them, because they are addresses of the name servers";

/**
 * Converts and checks the file once. Returns a refusal, or a function that compares the records
 * with the current zone, and that can be called again after a conflict.
 */
export async function readImport(host: Host, zone: string, request: ImportRequest) {
  const converted = await convertExport(request, zone);
  if ("outcome" in converted) return converted;

  const { dropSignatures, acceptDifferences } = request;
  const sizeMax = host.memory.table.u8.length;
  const file = { text: converted.text, converted, dropSignatures, acceptDifferences, sizeMax };
  const oversized = refuseOversized(nameFromText(zone)!, file);
  if (oversized !== null) return oversized;

  const order = orderChange(zone, estimateObjects(measureGivenRecords(file)));
  // The `false` is `strict`: warnings do not refuse the file.
  const fileRecords = await withWork(order, () =>
    finishInSlices(readGivenRecords(nameFromText(zone)!, file, false)),
  );
  if ("outcome" in fileRecords) return fileRecords;
  if (fileRecords.sets.length === 0)
    return makeZoneRefusal(fileRecords.warnings[0] ?? "The file has no records");

  return async (): Promise<ImportPlan | ZoneFailure> => {
    const plan = await finishInSlices(compareWithZone(host, zone, fileRecords.sets, request));
    if ("outcome" in plan) return plan;
    const imported = summarizeImport(converted, [...fileRecords.notes, ...plan.notes]);
    return { ...plan, warnings: fileRecords.warnings, reported: fileRecords.reported, imported };
  };
}

interface Compared extends Pick<ImportPlan, "serial" | "sets" | "added"> {
  readonly notes: readonly RecordNote[];
}

/**
 * Lists the RRsets that must change so that the served zone matches `fileSets`. It yields after
 * each RRset, so that other work can run.
 */
function* compareWithZone(
  { memory, loop, store, configuration }: Host,
  zone: string,
  fileSets: readonly RRset[],
  { nameservers = [], dropSignatures }: ImportRequest,
): Generator<void, Compared | ZoneFailure> {
  const apex = nameFromText(zone)!;
  const steered = loop.core.zones.get(zone)?.zone.steered;
  if (steered === undefined)
    return {
      outcome: "missing",
      reason: `There is no zone ${zone} Create it with \`azimuth zone add\``,
    };

  const header = sourceZone(memory.table, currentRoot(memory.control), apex);
  if (header === null) return makeZoneRefusal(`The zone ${zone} has no data`);
  if (header.ownerCount > OWNERS_MAX)
    return makeZoneRefusal(
      `The zone has more than ${OWNERS_MAX} names, which is too many for an import`,
    );
  requireRoom(estimateObjects(measureZone(memory.table, header)));

  const dropChallenges = createChallengeFilter(store.reader);
  const served = new Map<string, RRset>();
  for (const set of copiedRRsets(memory.table, header)) {
    served.set(rrsetKey(set), set);
    yield;
  }

  // The zone keeps its SOA and NS, unless the request names new name servers.
  const template = configuration.desired().zoneTemplate ?? DEFAULT_TEMPLATE;
  const apexRecords = withNameservers(
    apex,
    [...served.values()].filter((set) => isApexSoaOrNs(set, apex)),
    nameservers,
    template,
  );
  if ("outcome" in apexRecords) return apexRecords;
  const goal = beginGoal(apexRecords.sets, apexRecords.notes);

  for (const set of fileSets) {
    takeFileSet(goal, set, apex, steered);
    yield;
  }

  // Replace or delete the served RRsets that differ. The rest of `wanted` is new.
  const { wanted, serversWithoutAddress, notes } = goal;
  const sets: RRset[] = [];
  for (const [key, old] of served) {
    yield;
    const replacement = withRunningChallenges(
      old,
      dropChallenges(zone, old),
      wanted.get(key) ?? { ...old, rdatas: [] },
    );
    wanted.delete(key);
    // Two kinds of RRsets stay as they are: with `dropSignatures` the zone's own keys and
    // signatures, and the addresses of a name server for which the file has none.
    if (dropSignatures && SIGNER_TYPES.has(old.type)) continue;
    if (givesAddress(old.type) && serversWithoutAddress.has(nameToText(old.owner)))
      notes.push(makeRecordNote(GLUE, old));
    else if (replacement.ttl !== old.ttl || !equalRecords(replacement, old)) sets.push(replacement);
  }

  const added = [...wanted.values()];
  return { serial: header.serial, sets: [...sets, ...added], added, notes };
}

const isApexSoaOrNs = ({ owner, type }: RRset, apex: Uint8Array): boolean =>
  (type === Type.SOA || type === Type.NS) && equalName(owner, apex);

interface Goal {
  /** By `rrsetKey`. */
  readonly wanted: Map<string, RRset>;
  /** The name servers for which the file has no address. */
  readonly serversWithoutAddress: Set<string>;
  readonly notes: RecordNote[];
}

function beginGoal(apexSets: readonly RRset[], notes: readonly RecordNote[]): Goal {
  const servers = apexSets.find(({ type }) => type === Type.NS)?.rdatas ?? [];
  return {
    wanted: new Map(apexSets.map((set) => [rrsetKey(set), set])),
    serversWithoutAddress: new Set(servers.map((name) => nameToText(lowerName(name)))),
    notes: [...notes],
  };
}

function takeFileSet(
  { wanted, serversWithoutAddress, notes }: Goal,
  set: RRset,
  apex: Uint8Array,
  steered: SteeredNames,
): void {
  const name = nameToText(set.owner);
  if (isApexSoaOrNs(set, apex)) {
    const isDifferent = baseOf(set) !== baseOf(wanted.get(rrsetKey(set)) ?? null);
    if (isDifferent) notes.push(makeRecordNote(OWN_APEX, set));
  } else if (isSteeredAway(typesOfKind(steeredKind(findSteeredRows(steered, name))), set.type)) {
    notes.push(makeRecordNote(STEERED, set));
  } else {
    wanted.set(rrsetKey(set), set);
  }
  if (givesAddress(set.type)) serversWithoutAddress.delete(name);
}

/**
 * Adds the records of running ACME challenges to `next`. Those are the records that `old` has and
 * `lasting`, the same RRset without challenges, lacks.
 */
function withRunningChallenges(old: RRset, lasting: RRset, next: RRset): RRset {
  if (lasting.rdatas.length === old.rdatas.length) return next;

  const known = [...lasting.rdatas, ...next.rdatas];
  const running = old.rdatas.filter(
    (rdata) => !known.some((other) => equalRdata(old.type, rdata, other)),
  );
  return { ...old, rdatas: [...next.rdatas, ...running] };
}
