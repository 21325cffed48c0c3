// SPDX-License-Identifier: Apache-2.0
/**
 * Produces the catalog zones (RFC 9432) of this server. It commits the transactions that keep their
 * records in the store up to date, and adds each catalog to the served zones once its records are
 * complete.
 *
 * A catalog lists the zones of the files and of the API, on which all servers agree. Members of
 * received catalogs are left out: each server learns those by itself, and one that is behind would
 * remove them.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { reasonOf } from "../../base/common/reason.ts";
import { withChanges } from "../../base/common/sorted-list.ts";
import { createProducer, type Producer } from "../../reconciler/desired/catalog-producer.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import { symptomsFromWarnings } from "../../state/documents/symptom.ts";
import { CATALOGS_SCOPE, readCatalogStates } from "../../state/store/catalog-rows.ts";
import { apexOf, diffZones, findZoneByApex } from "../../steering/resource/changes.ts";
import type { DesiredState, ProducedCatalog, Zone } from "../../steering/resource/types.ts";
import { openLossGuard } from "./loss.ts";

/** The pause between a failure and the next attempt. Milliseconds. */
const RETRY_MS = 2000;

const HELD_BACK_TEXT =
  "is held back: the store was lost, so the catalog would lack the zones that were made by API, and secondaries would delete them. Restore a backup, or add these zones again and confirm with `azimuth reload --force`";

export const service = defineService("catalogs", (host): Service => {
  const { configuration, storedZones } = host;
  // After a loss of the store, a catalog is held back until the operator confirms it (loss.ts).
  const loss = openLossGuard(host);
  const producer = createProducer(Date.now, loss.isLost);
  const writer = createWriter(host, producer);
  const served = createServedCatalogs(host);

  // The zones of the files and of the API, without the members of received catalogs.
  const readOwnState = (): DesiredState => storedZones.extend(configuration.state.loaded.state);
  const listHeldBack = (): string[] =>
    (configuration.state.loaded.state.catalogs ?? []).map(({ apex }) => apex).filter(loss.isLost);

  // The composer builds the desired state. It calls `read` with the changed rows of the store, or
  // with null if any row may have changed; `doubt` then has all zones checked again. `read` returns
  // whether the state must be built again.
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
      producer.want(readOwnState());
      // Without a configured catalog, there is work only if rows of an earlier one must be removed.
      if (readOwnState().catalogs === undefined && !served.hasRows()) return;
      loss.update();
      writer.wake();
      for (const catalog of listHeldBack())
        host.log.warn({ catalog }, `a catalog ${HELD_BACK_TEXT}`);
    },
    confirmed() {
      if (listHeldBack().length === 0) return;
      loss.confirm();
      writer.wake();
    },
    tick: writer.retry,
    stopping: writer.stop,
    symptoms() {
      return symptomsFromWarnings("catalogs", this.warnings!());
    },
    warnings() {
      const { catalogs = [] } = configuration.state.loaded.state;
      const clashing = catalogs.filter(
        ({ apex }) => findZoneByApex(readOwnState(), apex) !== undefined,
      );
      const texts = clashing.map(
        ({ apex }) => `the catalog ${apex} is not produced: a zone has the same name`,
      );
      return [
        ...texts,
        ...listHeldBack().map((apex) => `the catalog ${apex} ${HELD_BACK_TEXT}`),
        ...writer.troubles(),
      ];
    },
  };
});

/** Adds the complete catalogs to the desired state, as zones that are served from the store. */
function createServedCatalogs({ store }: Host) {
  // The apexes of the catalogs whose records are complete in the store.
  let complete = new Set<string>();
  // Whether the store has any catalog that is not removed yet.
  let hasRows = false;
  /**
   * A cache of the zones of the complete catalogs. `of` is the list of configured catalogs that it
   * was made from.
   */
  let ready: { readonly of: readonly ProducedCatalog[]; readonly zones: readonly Zone[] } | null;
  // A cache of the last input and result of `extend`.
  let last: { readonly given: DesiredState; readonly state: DesiredState } | null = null;

  const readPhases = (): void => {
    ready = null;
    try {
      const states = [...readCatalogStates(store.reader)];
      complete = new Set(states.flatMap(([apex, { phase }]) => (phase === "complete" ? apex : [])));
      hasRows = states.some(([, { phase }]) => phase !== "removed");
    } catch {
      // The store reports the error itself. When it can be read again, all its rows count as
      // changed.
    }
  };

  readPhases();

  const extend = (given: DesiredState): DesiredState => {
    const { catalogs } = given;
    if (catalogs === undefined) return given;
    if (ready?.of !== catalogs) {
      ready = {
        of: catalogs,
        zones: catalogs.filter(({ apex }) => complete.has(apex)).map(catalogToZone),
      };
      last = null;
    }

    if (last?.given === given) return last.state;

    // The result is built as a change of the last list, so that its users need not compare all
    // zones with the previous ones.
    const { removed = [], put = [] } = last === null ? {} : diffZones(last.given, given);
    const catalogZones = ready.zones.filter(
      ({ apex }) => findZoneByApex(given, apex) === undefined,
    );
    const changes = { removed, put: [...put, ...catalogZones] };
    const zones = withChanges((last?.state ?? given).zones, changes, apexOf);
    last = { given, state: { ...given, zones } };
    return last.state;
  };
  return { read: readPhases, extend, hasRows: () => hasRows };
}

function catalogToZone({ apex, transfer }: ProducedCatalog): Zone {
  return { apex, file: "", steered: [], transfer, isFromStore: true };
}

/** Commits the producer's changes, one at a time. A follower never writes. */
function createWriter(host: Host, producer: Producer) {
  const { store, configuration, log } = host;
  const { cluster } = host.data.node;
  let isRunning = false;
  let isStopped = Boolean(cluster && "follow" in cluster);
  // The last failure and its time; null after a success.
  let trouble: { readonly reason: string; readonly at: number } | null = null;

  // Gives the store the next change, or declines if there is none any more.
  const prepare = () => {
    const change = producer.next(store.reader);
    if (typeof change === "string") return { declined: null };
    const { revision } = configuration.state.loaded;
    return { transaction: cluster ? { ...change, revision: revision! } : change };
  };

  const commitAllChanges = async (): Promise<void> => {
    // Until a cluster has a revision, each of its servers may have other zones.
    while (!isStopped && !(cluster && configuration.state.loaded.revision === undefined)) {
      store.poll();
      // "more" means that this call found nothing to change, but other zones remain to be checked.
      const nextChange = producer.next(store.reader);
      if (nextChange === "done") return;
      const result = nextChange === "more" ? await nextTurn() : await store.commit(prepare);
      if (result?.kind === "unavailable") throw new Error(result.reason);
    }
  };

  const run = async (): Promise<void> => {
    // The work must not run within `configured`, because a poll of the store may call that again.
    await nextTurn();
    try {
      await commitAllChanges();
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
