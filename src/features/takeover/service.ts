// SPDX-License-Identifier: Apache-2.0
/**
 * Merges the store that a server had before it joined a cluster into that of the cluster, and retries
 * until that is done. Most servers have none, and load none of that code. Meanwhile the server
 * "holds": it keeps serving its former table.
 */

import { reasonOf } from "../../base/common/reason.ts";
import { serialNewer } from "../../dns/zone/serial.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import { symptomsFromWarnings } from "../../state/documents/symptom.ts";
import type { ZoneSerial } from "../../state/revision/served.ts";
import { listReplacedStores } from "../../state/store/database.ts";
import { readZoneHead, zoneScope } from "../../state/store/zone-rows.ts";
import type { Takeover } from "./merge.ts";
import { openUnmerged } from "./unmerged.ts";

/** The delay after a failure. Milliseconds. */
const RETRY_MS = 2000;
/** The most serials in one report to the cluster. */
const SERIALS_MAX = 10;
/** The most by which a follower can have a serial raised. Followers are not trusted with more. */
const RAISE_MAX = 1_000_000;

export const service = defineService("takeover", (host): Service => {
  const { cluster = null } = host.data.node;
  const isFollower = cluster !== null && "follow" in cluster;
  const unmerged = openUnmerged(host.stateFolder, host.log);
  const takeover: Takeover = { host, unmerged, isFollower, serials: new Map() };

  let stores = cluster === null ? [] : listReplacedStores(host.stateFolder);
  // Infinite while an attempt runs.
  let nextTryAt = 0;
  // Why the last attempt has failed; "" if it has not.
  let trouble = "";

  const warnings = (): readonly string[] => [
    ...(trouble === ""
      ? []
      : [`changes from before the join are not in the store yet: ${trouble}`]),
    ...unmerged.warnings(),
  ];

  const takeAll = async (): Promise<void> => {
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
        "changes from before the join cannot be imported into the store yet",
      );
    trouble = reason;
    nextTryAt = reason === "" ? 0 : performance.now() + RETRY_MS;
  };

  return {
    onCommand(command) {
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
      if (stores.length === 0 || performance.now() < nextTryAt) return;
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
  const by = "the former store of a follower";
  // An empty change, which only raises the serial.
  void transfer.change(zone, { serial: null, sets: [], records: [], by, serialAbove: serial });
}
