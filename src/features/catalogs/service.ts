// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the produced catalogs up to date, and serves those that are complete.
 *
 * They list the zones of the files and of the API, on which all servers agree. Members of received
 * catalogs are left out: each server learns those by itself, and one that is behind would remove them.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { reasonOf } from "../../base/common/reason.ts";
import { withChanges } from "../../base/common/sorted-list.ts";
import { createProducer, type Producer } from "../../reconciler/desired/catalog-producer.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import { warned } from "../../state/documents/symptom.ts";
import { CATALOGS_SCOPE, readStates } from "../../state/store/catalog-rows.ts";
import { apexOf, zoneAt, zoneChanges } from "../../steering/resource/changes.ts";
import type { DesiredState, ProducedCatalog, Zone } from "../../steering/resource/types.ts";
import { openLossGuard } from "./loss.ts";

/** From a failure to the next attempt. Milliseconds. */
const RETRY_MS = 2000;

const HELD =
  "is held back: the store was lost, so the catalog would lack the zones that were made by API, and secondaries would delete them. Restore a backup, or add these zones again and confirm with `azimuth reload`";

export const service = defineService("catalogs", (host): Service => {
  const { configuration, storedZones } = host;
  const loss = openLossGuard(host);
  const producer = createProducer(Date.now, loss.isLost);
  const writer = createWriter(host, producer);
  const served = createServed(host);
  const own = (): DesiredState => storedZones.extend(configuration.state.loaded.state);
  const held = (): string[] =>
    (configuration.state.loaded.state.catalogs ?? []).map(({ apex }) => apex).filter(loss.isLost);
  host.composer.use("produced catalogs", {
    extend: served.extend,
    read(changes) {
      if (changes === null) producer.doubt();
      else if (!changes.some(({ scope }) => scope === CATALOGS_SCOPE)) return false;
      served.read();
      return true;
    },
  });
  return {
    configured() {
      producer.want(own());
      // Without any catalog there is only one to be removed, at most.
      if (own().catalogs === undefined && !served.hasRows()) return;
      loss.update();
      writer.wake();
      for (const catalog of held()) host.log.warn({ catalog }, `a catalog ${HELD}`);
    },
    confirmed() {
      if (held().length === 0) return;
      loss.confirm();
      writer.wake();
    },
    tick: writer.retry,
    stopping: writer.stop,
    symptoms() {
      return warned("catalogs", this.warnings!());
    },
    warnings() {
      const { catalogs = [] } = configuration.state.loaded.state;
      const taken = catalogs.filter(({ apex }) => zoneAt(own(), apex) !== undefined);
      const texts = taken.map(
        ({ apex }) => `the catalog ${apex} is not produced: a zone has the same name`,
      );
      return [
        ...texts,
        ...held().map((apex) => `the catalog ${apex} ${HELD}`),
        ...writer.troubles(),
      ];
    },
  };
});

function createServed({ store }: Host) {
  let complete = new Set<string>();
  let hasRows = false;
  /** The zone of each complete catalog of `of`. */
  let ready: { readonly of: readonly ProducedCatalog[]; readonly zones: readonly Zone[] } | null;
  let last: { readonly given: DesiredState; readonly state: DesiredState } | null = null;
  const read = (): void => {
    ready = null;
    try {
      const states = [...readStates(store.reader)];
      complete = new Set(states.flatMap(([apex, { phase }]) => (phase === "complete" ? apex : [])));
      hasRows = states.some(([, { phase }]) => phase !== "removed");
    } catch {
      // The store reports that, and all its rows count as changed when it can be read again.
    }
  };
  read();
  const extend = (given: DesiredState): DesiredState => {
    const { catalogs } = given;
    if (catalogs === undefined) return given;
    if (ready?.of !== catalogs) {
      ready = {
        of: catalogs,
        zones: catalogs.filter(({ apex }) => complete.has(apex)).map(zoneOf),
      };
      last = null;
    }
    if (last?.given === given) return last.state;
    // As a change of the last list, so that nobody has to compare all zones with those before.
    const { removed = [], put = [] } = last === null ? {} : zoneChanges(last.given, given);
    const free = ready.zones.filter(({ apex }) => zoneAt(given, apex) === undefined);
    const changes = { removed, put: [...put, ...free] };
    const zones = withChanges((last?.state ?? given).zones, changes, apexOf);
    last = { given, state: { ...given, zones } };
    return last.state;
  };
  return { read, extend, hasRows: () => hasRows };
}

function zoneOf({ apex, transfer }: ProducedCatalog): Zone {
  return { apex, file: "", steered: [], transfer, isFromStore: true };
}

/** Commits the producer's changes, one at a time. */
function createWriter(host: Host, producer: Producer) {
  const { store, configuration, log } = host;
  const { cluster } = host.data.node;
  let isRunning = false;
  let isStopped = Boolean(cluster && "follow" in cluster);
  let trouble: { readonly reason: string; readonly at: number } | null = null;

  const prepare = () => {
    const change = producer.next(store.reader);
    if (typeof change === "string") return { declined: null };
    const { revision } = configuration.state.loaded;
    return { transaction: cluster ? { ...change, revision: revision! } : change };
  };
  const write = async (): Promise<void> => {
    // Until a cluster has a revision, each of its servers may have other zones.
    while (!isStopped && !(cluster && configuration.state.loaded.revision === undefined)) {
      store.poll();
      const found = producer.next(store.reader);
      if (found === "done") return;
      const result = found === "more" ? await nextTurn() : await store.commit(prepare);
      if (result?.kind === "unavailable") throw new Error(result.reason);
    }
  };
  const run = async (): Promise<void> => {
    // Not within `configured`: a poll may lead there again.
    await nextTurn();
    try {
      await write();
      trouble = null;
    } catch (error) {
      const reason = reasonOf(error);
      if (trouble === null && !isStopped) log.error({ reason }, "a catalog cannot be changed");
      trouble = { reason, at: host.now() };
    }
    isRunning = false;
  };
  const wake = (): void => {
    if (isRunning) return;
    isRunning = true;
    void run();
  };
  return {
    wake,
    retry: () => void (trouble !== null && host.now() > trouble.at + RETRY_MS && wake()),
    stop(): void {
      isStopped = true;
    },
    troubles: () => (trouble === null ? [] : [`a catalog is out of date: ${trouble.reason}`]),
  };
}
