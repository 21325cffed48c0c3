// SPDX-License-Identifier: Apache-2.0
/**
 * The service that imports changes into the store that were kept elsewhere: the journals of
 * releases 0.1.0 and 0.2.0, and the store that a server had before it joined a cluster. It retries
 * until all are imported. Most servers have neither, and load none of that code. While a server
 * joins, it "holds": it keeps serving its former table until its old store is merged.
 */

import { existsSync } from "node:fs";
import { reasonOf } from "../../base/common/reason.ts";
import { serialNewer } from "../../dns/zone/serial.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import { symptomsFromWarnings } from "../../state/documents/symptom.ts";
import { findJournals, updatesPath } from "../../state/files/updates-file.ts";
import type { ZoneSerial } from "../../state/revision/served.ts";
import { listReplacedStores } from "../../state/store/database.ts";
import { readZoneHead, zoneScope } from "../../state/store/zone-rows.ts";
import { hasOwnFile } from "../../steering/resource/roles.ts";
import type { Takeover } from "./journals.ts";
import { openUnmerged } from "./unmerged.ts";

/** The delay after a failure. Milliseconds. */
const RETRY_MS = 2000;
const ZONES_AT_ONCE = 100;
/** The most serials in one report to the cluster. */
const SERIALS_MAX = 10;
/** The most by which a follower can have a serial raised. Followers are not trusted with more. */
const RAISE_MAX = 1_000_000;

export const service = defineService("takeover", (host): Service => {
  const { cluster = null } = host.data.node;
  const isFollower = cluster !== null && "follow" in cluster;
  // The files that list for the operator what could not be merged.
  const unmerged = openUnmerged(host.stateFolder, host.log);
  const takeover: Takeover = { host, unmerged, isFollower, serials: new Map(), shown: new Map() };

  const journals = findJournals(host.stateFolder);
  // The file names of the old stores that are not merged yet.
  let stores = cluster === null ? [] : listReplacedStores(host.stateFolder);
  /** While an upgrade is on trial, the old program may resume, and then needs its journals. */
  let isOnTrial = true;
  // Infinite while an attempt runs.
  let nextTryAt = 0;
  // Why the last attempt has failed; "" if it has not.
  let trouble = "";

  const warnings = (): readonly string[] => [
    ...(trouble === ""
      ? []
      : [`changes from before the upgrade or join are not in the store yet: ${trouble}`]),
    ...unmerged.warnings(),
  ];

  const takeAll = async (): Promise<void> => {
    if (!host.joining.isHolding()) await takeJournals(takeover, journals);
    for (const name of stores) {
      // False: the cluster's store has not replaced this one yet. A later tick tries again.
      if (!(await (await import("./replaced-store.ts")).takeStore(takeover, name))) return;
      stores = stores.filter((other) => other !== name);
    }
  };

  const recordAttempt = (reason: string): void => {
    if (reason !== trouble && reason !== "")
      host.log.warn(
        { reason },
        "changes from before the upgrade or join cannot be imported into the store yet",
      );
    trouble = reason;
    nextTryAt = reason === "" ? 0 : performance.now() + RETRY_MS;
  };

  return {
    onCommand(command) {
      if (command.kind === "upgrade") isOnTrial = command.isOnTrial === true;
      if (command.kind === "follower-serials")
        for (const zoneSerial of command.serials) raiseSerialForFollower(host, zoneSerial);
    },
    onStore(changes) {
      // Null means that anything may have changed, as when the store was replaced by a copy.
      if (changes === null && cluster !== null) stores = listReplacedStores(host.stateFolder);
    },
    tick() {
      unmerged.poll();
      const isHolding = host.joining.isHolding();
      if (isHolding) stores = listReplacedStores(host.stateFolder);
      if (isOnTrial || journals.size + stores.length === 0 || performance.now() < nextTryAt) return;
      // An import needs a configuration in force, except during a hold, which itself waits for the
      // merge.
      if (!host.configuration.state.isConfigured && !isHolding) return;

      nextTryAt = Number.POSITIVE_INFINITY;
      takeAll().then(
        () => recordAttempt(""),
        (error) => recordAttempt(reasonOf(error)),
      );
    },
    warnings,
    symptoms: () => symptomsFromWarnings("stored-changes", warnings()),
    reportPart: () => ({ warnings: warnings(), ...reportAwaitedSerials(takeover) }),
  };
});

/**
 * Imports the journals, and removes the finished ones from `journals`, which maps paths to zones. A
 * journal whose zone has no file here is left for later.
 */
async function takeJournals(
  takeover: Takeover,
  journals: Map<string, string | null>,
): Promise<void> {
  const { loop, stateFolder } = takeover.host;
  const due = [...journals].flatMap(([path, named]) => {
    // `named` is null if the zone cannot be told from the file's name. Then the zone whose journal
    // has this path is searched.
    const apex =
      named ??
      [...loop.core.zones.keys()].find((candidate) => updatesPath(stateFolder, candidate) === path);
    const zone = loop.core.zones.get(apex ?? "")?.zone;
    return zone !== undefined && hasOwnFile(zone) ? { path, apex: zone.apex } : [];
  });
  if (due.length === 0) return;

  const { takeJournal } = await import("./journals.ts");
  const take = async ({ path, apex }: (typeof due)[number]): Promise<void> => {
    if (!existsSync(path)) {
      // The operator has removed it.
      loop.feed({ kind: "files-changed", now: takeover.host.now(), zones: [apex], maps: [] });
    } else if (!(await takeJournal(takeover, apex))) return;
    journals.delete(path);
  };

  for (let offset = 0; offset < due.length; offset += ZONES_AT_ONCE) {
    const results = await Promise.allSettled(due.slice(offset, offset + ZONES_AT_ONCE).map(take));
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }
}

/**
 * For a follower's report: the serials that the cluster has not exceeded yet. The others are
 * forgotten.
 */
function reportAwaitedSerials({ host, serials }: Takeover): { serials?: ZoneSerial[] } {
  for (const [zone, serial] of serials) {
    // During a hold the table still has this server's own serial, so the cluster's is read from the
    // store.
    const clusterSerial = host.joining.isHolding()
      ? readStoredSerial(host, zone)
      : host.loop.core.zones.get(zone)?.serial;
    if (serialNewer(clusterSerial ?? serial, serial)) serials.delete(zone);
  }

  const first = [...serials].slice(0, SERIALS_MAX);
  return first.length === 0 ? {} : { serials: first.map(([zone, serial]) => ({ zone, serial })) };
}

function readStoredSerial({ store }: Host, zone: string): number | undefined {
  try {
    const { file, serial } = readZoneHead(store.reader, zoneScope(zone));
    return file === null ? undefined : serial;
  } catch {
    // The store reports that it cannot be read.
  }
}

/**
 * Raises a serial at the request of a follower. A failure is ignored, because the follower repeats
 * its report.
 */
function raiseSerialForFollower({ loop, transfer }: Host, { zone, serial }: ZoneSerial): void {
  const served = loop.core.zones.get(zone)?.serial ?? null;
  // Do nothing if the zone is not served, is ahead already, or would rise by too much. `>>> 0`
  // gives the distance modulo 2^32.
  if (served === null || serialNewer(served, serial) || (serial - served) >>> 0 > RAISE_MAX) return;
  const by = "the journal of a follower";
  // An empty change, which only raises the serial.
  void transfer.change(zone, { serial: null, sets: [], records: [], by, serialAbove: serial });
}
