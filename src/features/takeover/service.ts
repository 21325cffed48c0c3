// SPDX-License-Identifier: Apache-2.0
/**
 * Takes changes into the store that were kept elsewhere: the journals of released versions, and the store
 * that a server had before it joined a cluster. Most servers have neither, and load none of that code.
 */

import { existsSync } from "node:fs";
import { reasonOf } from "../../base/common/reason.ts";
import { serialNewer } from "../../dns/zone/serial.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import { warned } from "../../state/documents/symptom.ts";
import { findJournals, updatesPath } from "../../state/files/updates-file.ts";
import type { ZoneSerial } from "../../state/revision/served.ts";
import { replacedStores } from "../../state/store/database.ts";
import { readZoneHead, zoneScope } from "../../state/store/zone-rows.ts";
import { hasOwnFile } from "../../steering/resource/roles.ts";
import type { Takeover } from "./journals.ts";
import { openUnmerged } from "./unmerged.ts";

/** After a failure. Milliseconds. */
const RETRY_MS = 2000;
const ZONES_AT_ONCE = 100;
/** In one report. */
const SERIALS_MAX = 10;
/** By how much a follower can have a serial raised: followers are not trusted with more. */
const RAISE_MAX = 1_000_000;

export const service = defineService("takeover", (host): Service => {
  const { cluster = null } = host.data.node;
  const isFollower = cluster !== null && "follow" in cluster;
  const unmerged = openUnmerged(host.stateFolder, host.log);
  const t: Takeover = { host, unmerged, isFollower, serials: new Map(), shown: new Map() };
  const journals = findJournals(host.stateFolder);
  let stores = cluster === null ? [] : replacedStores(host.stateFolder);
  /** During an upgrade the old program may go on, and then needs its journals. */
  let isOnTrial = true;
  let nextTryAt = 0;
  let trouble = "";
  const warnings = (): readonly string[] => [
    ...(trouble === ""
      ? []
      : [`changes from before the upgrade or join are not in the store yet: ${trouble}`]),
    ...unmerged.warnings(),
  ];
  const takeAll = async (): Promise<void> => {
    if (!host.joining.isHolding()) await takeJournals(t, journals);
    for (const name of stores) {
      if (!(await (await import("./replaced-store.ts")).takeStore(t, name))) return;
      stores = stores.filter((one) => one !== name);
    }
  };
  const ended = (reason: string): void => {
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
      if (command.kind === "follower-serials") for (const one of command.serials) raise(host, one);
    },
    onStore(changes) {
      if (changes === null && cluster !== null) stores = replacedStores(host.stateFolder);
    },
    tick() {
      unmerged.poll();
      const isHolding = host.joining.isHolding();
      if (isHolding) stores = replacedStores(host.stateFolder);
      if (isOnTrial || journals.size + stores.length === 0 || performance.now() < nextTryAt) return;
      if (!host.configuration.state.isConfigured && !isHolding) return;
      nextTryAt = Number.POSITIVE_INFINITY;
      takeAll().then(
        () => ended(""),
        (error) => ended(reasonOf(error)),
      );
    },
    warnings,
    symptoms: () => warned("stored-changes", warnings()),
    reportPart: () => ({ warnings: warnings(), ...serialsOf(t) }),
  };
});

/** `journals`: their zones by path. Those that are done are removed. The journal of no zone file rests. */
async function takeJournals(t: Takeover, journals: Map<string, string | null>): Promise<void> {
  const { loop, stateFolder } = t.host;
  const due = [...journals].flatMap(([path, named]) => {
    const apex =
      named ?? [...loop.core.zones.keys()].find((one) => updatesPath(stateFolder, one) === path);
    const zone = loop.core.zones.get(apex ?? "")?.zone;
    return zone !== undefined && hasOwnFile(zone) ? { path, apex: zone.apex } : [];
  });
  if (due.length === 0) return;
  const { takeJournal } = await import("./journals.ts");
  const take = async ({ path, apex }: (typeof due)[number]): Promise<void> => {
    if (!existsSync(path)) {
      // The operator has removed it.
      loop.feed({ kind: "files-changed", now: t.host.now(), zones: [apex], maps: [] });
    } else if (!(await takeJournal(t, apex))) return;
    journals.delete(path);
  };
  for (let at = 0; at < due.length; at += ZONES_AT_ONCE) {
    const results = await Promise.allSettled(due.slice(at, at + ZONES_AT_ONCE).map(take));
    for (const one of results) if (one.status === "rejected") throw one.reason;
  }
}

/** Those that the cluster has not passed yet. */
function serialsOf({ host, serials }: Takeover): { serials?: ZoneSerial[] } {
  for (const [zone, serial] of serials) {
    const passed = host.joining.isHolding()
      ? storedSerial(host, zone)
      : host.loop.core.zones.get(zone)?.serial;
    if (serialNewer(passed ?? serial, serial)) serials.delete(zone);
  }
  const first = [...serials].slice(0, SERIALS_MAX);
  return first.length === 0 ? {} : { serials: first.map(([zone, serial]) => ({ zone, serial })) };
}

function storedSerial({ store }: Host, zone: string): number | undefined {
  try {
    const { file, serial } = readZoneHead(store.reader, zoneScope(zone));
    return file === null ? undefined : serial;
  } catch {
    // The store reports that it cannot be read.
  }
}

/** The follower repeats its report until that has worked. */
function raise({ loop, transfer }: Host, { zone, serial }: ZoneSerial): void {
  const served = loop.core.zones.get(zone)?.serial ?? null;
  if (served === null || serialNewer(served, serial) || (serial - served) >>> 0 > RAISE_MAX) return;
  const by = "the journal of a follower";
  void transfer.change(zone, { serial: null, sets: [], records: [], by, serialAbove: serial });
}
