// SPDX-License-Identifier: Apache-2.0
/**
 * Creates the event loop of the reconciler in a running server, and connects its parts. effects.ts
 * passes events to the core (src/reconciler/core/core.ts), and carries out the effects that come
 * back. runner.ts connects the queue of zones with the jobs that build, edit and sign.
 *
 * Invariants
 *   one-by-one     Events are handled one after the other. An effect that takes time returns its result as an event.
 *   no-throw       No effect can throw into the loop: a failure becomes a fault, a note or a log line.
 *   closed-quiet   After close() no event is handled, and a job that is interrupted by the end is not a fault.
 */

import type { Fault } from "../../base/common/faults.ts";
import type { ReceivedPack } from "../../runtime/dataplane/transfer-link.ts";
import { createFailover, type Failover } from "../../runtime/failover/link.ts";
import { EMPTY_HEAD } from "../../state/store/database.ts";
import { openStoreReader } from "../../state/store/reader.ts";
import type { ZoneVersion } from "../../state/store/saved-zones.ts";
import { type ForcedState } from "../../steering/health/verdict.ts";
import { placeNowhere } from "../../steering/resource/place.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { CompiledZone, VersionCheck } from "../compile/batches.ts";
import { type Compilers, createCompilers } from "../compile/compilers.ts";
import { fitsPacked, readPack } from "../compile/secondary-zone.ts";
import type { ZoneInForce } from "../compile/zone-source.ts";
import { createCore } from "../core/core.ts";
import type { ControlEvent } from "../core/event.ts";
import { createServingView, type ServingView } from "../core/serving.ts";
import { type CoreView } from "../core/state.ts";
import { createAdviser } from "./advice.ts";
import { createBases } from "./bases.ts";
import { type Builds, createBuilds } from "./builds.ts";
import { createEdits, type Edits } from "./edits.ts";
import { feed, recordTransitions } from "./effects.ts";
import { createFilesRead } from "./files-read.ts";
import { logFaults } from "./log-faults.ts";
import { findFollowedStates, type LoopOptions, type LoopState } from "./loop-state.ts";
import { type LoopParts, sourceInForce } from "./parts.ts";
import { createQueue } from "./queue.ts";
import { createReceivedZones, type ReceivedZones } from "./received-zones.ts";
import { createRunner } from "./runner.ts";
import { createServedRows, type ServedRows } from "./served-rows.ts";
import { createSigning, type Signing } from "./signing.ts";
import { createSignedTable } from "./table-zones.ts";
import { type RowParts } from "./wanted-rows.ts";

export interface Loop extends Pick<LoopParts, "publisher" | "feed" | "filesRead" | "last"> {
  readonly core: CoreView;
  /** The rows of the store that zones are served with. */
  readonly rows: ServedRows;
  /** By apex: the RRsets whose changes at run time the zone's file overrides. */
  readonly overridden: RowParts["overridden"];
  readonly signing: Signing;
  /** The zones that another server signs for this one. */
  readonly received: ReceivedZones;
  /** The forced states, such as drains, that also apply to the steered addresses in zone transfers. */
  followedStates(): readonly ForcedState[];
  /** Checks a received version of a zone. It is acceptable if none of the faults is an error. */
  check(zone: Zone, version: ZoneVersion): Promise<readonly Fault[]>;
  readonly expectLarge: Compilers["expectLarge"];
  readonly tryMap: Compilers["tryMap"];
  readonly editAhead: Edits["ahead"];
  /** The served zone. Null if it is not in the table, another version waits, or another server signs it. */
  inForce(apex: string): ZoneInForce | null;
  /** Replaces the served zone with an edited version of it. */
  readonly put: Edits["put"];
  /** Serves the saved versions of these secondaries. Those in `pack` share one publication. */
  loadSaved(apexes: readonly string[], pack?: ReceivedPack): void;
  /** Sets the version of a secondary that could not be saved. Null means that it is saved. */
  setUnsaved(apex: string, version: ZoneVersion | null): void;
  /** The link to the failover thread, which judges health and writes the plans. */
  readonly failover: Omit<Failover, "steer">;
  /** Tells whether a change is served, pending or failed. */
  readonly serving: ServingView;
  /**
   * Sets the two hooks that track ALIAS records. `listener` is called with the policy ids of each
   * new version of a zone, and with none when the zone has changed in the table. `admit` may refuse
   * a version.
   */
  watchZones(listener: Required<LoopState>["onZone"], admit: Builds["admit"]): void;
  /** Ends the compilers; results that are still on their way are dropped at once. */
  close(): Promise<void>;
}

export function createLoop(options: LoopOptions): Loop {
  const loop = createState(options);
  const { core, queue, signing, received, builds, compilers } = loop;
  queue.use(createRunner(loop));

  return {
    core,
    signing,
    received,
    followedStates: () => findFollowedStates(loop),
    publisher: loop.publisher,
    filesRead: loop.filesRead,
    last: loop.last,
    overridden: loop.overridden,
    feed: loop.feed,
    failover: loop.failover,
    rows: createServedRows(loop),
    serving: createServingView(core, {
      isRunning: queue.isWorking,
      awaitsKeys: (apex) => signing.keys.areAwaited(apex),
      isReceived: (apex) => loop.received.has(apex),
    }),
    expectLarge: compilers.expectLarge,
    tryMap: compilers.tryMap,
    check: (zone, version) => checkReceived(loop, zone, version),
    editAhead: loop.edits.ahead,
    watchZones(onZone, admit) {
      loop.onZone = onZone;
      builds.admit = admit;
    },
    inForce: (apex) => (received.has(apex) ? null : sourceInForce(loop, apex)),
    put: loop.edits.put,
    loadSaved: (apexes, pack) => loadSaved(loop, apexes, pack),
    setUnsaved(apex, version) {
      if (version) builds.unsaved.set(apex, version);
      else builds.unsaved.delete(apex);
    },
    close() {
      for (const part of [loop.failover, loop.adviser, builds]) part.close();
      loop.isClosed = true;
      queue.use(null);
      return compilers.close();
    },
  };
}

async function checkReceived({ queue }: LoopState, zone: Zone, version: ZoneVersion) {
  const { promise, resolve: done } = Promise.withResolvers<CompiledZone>();
  const check: VersionCheck = { version, done };
  queue.want([zone.apex], (work) => {
    work.checks = [...work.checks, { ...zone, check }];
  });

  const { faults } = await promise;
  // Releases the records of the transfer, which the job might keep alive (src/reconciler/compile/checked.ts).
  check.version = undefined;
  return faults;
}

function loadSaved(loop: LoopState, apexes: readonly string[], pack?: ReceivedPack): void {
  const { core, builds, signing } = loop;
  loop.feed({ kind: "files-changed", now: loop.now(), zones: apexes, maps: [] });
  // `pack` has versions that the transfer thread has compiled already. A start ignores it: all results then stay in
  // memory until the first table, and only ordinary builds wait for the memory budget.
  if (pack === undefined || !core.hasStarted) return;

  const results = readPack(pack);
  for (const [apex, result] of results) {
    const zone = core.zones.get(apex)?.zone;
    // `runNow` handles all these zones in one turn, so those that need signing are left to ordinary builds.
    const isQuick = zone && fitsPacked(zone, result) && signing.orderOf(zone).kind === "plain";
    if (!isQuick) results.delete(apex);
  }

  // A zone that has to wait for another job is compiled from its saved version later.
  builds.packed = results;
  loop.queue.runNow([...results.keys()]);
  builds.packed = null;
}

/** The health options of a server without a cluster. */
const ALONE: Required<LoopOptions>["health"] = { node: { name: "" }, post() {}, onProbes() {} };

const NO_STORE: RowParts["store"] = {
  reader: openStoreReader("/dev/null"),
  head: () => EMPTY_HEAD,
  isHeldBack: () => false,
  report() {},
};

function createState(options: LoopOptions): LoopState {
  const { publisher, log, now, store = NO_STORE, places = () => placeNowhere("") } = options;
  const core = createCore();
  const parts = {
    ...options,
    core,
    feed: (event: ControlEvent): void => feed(loop, event),
    queue: createQueue(),
    bases: createBases(core, options.stateFolder ?? ""),
    compilers: options.compilers ?? createCompilers(options.compilerEntry),
    table: createSignedTable(() => publisher.image),
    filesRead: { zones: createFilesRead(), maps: createFilesRead() },
    last: { publications: 0, placedOctets: 0, refused: 0, wordsWritten: 0, compilations: 0 },
  };

  const rowParts = {
    ...parts,
    store,
    received: createReceivedZones(parts),
    basisWaiters: new Map(),
    overridden: new Map(),
  };

  const edits = createEdits(rowParts);
  const loop: LoopState = {
    ...rowParts,
    edits,
    builds: createBuilds(rowParts, edits),
    signing: createSigning(parts, rowParts.received.has),
    adviser: createAdviser((faults) => logFaults(log, "steering", faults), places),
    failover: createFailover({
      ...(options.health ?? ALONE),
      core,
      writer: publisher,
      now,
      onNotes(notes) {
        for (const note of notes) recordTransitions(loop, note);
      },
      onWritten(words) {
        loop.last.wordsWritten += words;
        // A restart answers from the saved plans until its own probes have results, so they must be saved.
        loop.onTableChanged();
      },
    }),
    retriedMaps: new Set(),
    hasReadZones: false,
    isClosed: false,
  };
  return loop;
}
