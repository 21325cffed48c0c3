// SPDX-License-Identifier: Apache-2.0
/**
 * The event loop of the reconciler in a running server. It passes events to the core
 * (src/reconciler/core/core.ts), and carries out the effects that come back: compiling, publishing
 * and logging. It also connects the queue of zones with the jobs that build, edit and sign.
 *
 * Invariants
 *   one-by-one     Events are handled one after the other. An effect that takes time returns its result as an event.
 *   no-throw       No effect can throw into the loop: a failure becomes a fault, a note or a log line.
 *   closed-quiet   After close() no event is handled, and a job that is interrupted by the end is not a fault.
 */

import { setTimeout as pause } from "node:timers/promises";
import { isHidden } from "../../base/common/alias-id.ts";
import type { Fault } from "../../base/common/faults.ts";
import { isTransient, TRANSIENT_RETRY_MS } from "../../base/common/reason.ts";
import { lacksMemory } from "../../base/system/budget/room.ts";
import type { ReceivedValue } from "../../dns/zone/received.ts";
import { lacksSpareRows, reclaimAll, renewSharedRows } from "../../runtime/dataplane/publisher.ts";
import type { ReceivedText, ZoneBasis } from "../../runtime/dataplane/transfer-link.ts";
import {
  createFailover,
  type Failover,
  type FailoverOptions,
} from "../../runtime/failover/link.ts";
import type { TransitionRing } from "../../runtime/telemetry/transitions.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import type { KnownZone } from "../../state/files/known-zones.ts";
import { peekSavedZone } from "../../state/files/saved-zone.ts";
import { EMPTY_HEAD } from "../../state/store/database.ts";
import { openStoreReader } from "../../state/store/reader.ts";
import { type ForcedState } from "../../steering/health/verdict.ts";
import type { NoteEffect } from "../../steering/planning/effect.ts";
import { buildPlansChange } from "../../steering/planning/plan-contents.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import { type PlaceOf, placeNowhere } from "../../steering/resource/place.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { listFollowedStates } from "../../steering/rules/orders.ts";
import { createCheckQueue } from "../compile/check-queue.ts";
import { type Compilers, createCompilers } from "../compile/compilers.ts";
import type { MapJob } from "../compile/map.ts";
import type { ZoneInForce } from "../compile/zone-source.ts";
import { createCore, step } from "../core/core.ts";
import type { ControlEffect, PublishEffect } from "../core/effect.ts";
import type { ControlEvent } from "../core/event.ts";
import { chooseNextJob, type ZoneFacts } from "../core/next-job.ts";
import { createServingView, type ServingView } from "../core/serving.ts";
import { type CoreView } from "../core/state.ts";
import { type Adviser, createAdviser } from "./advice.ts";
import { createBases } from "./bases.ts";
import { type Builds, createBuilds, MEMORY_RETRY_MS } from "./builds.ts";
import { createEdits, type Edits } from "./edits.ts";
import { createFilesRead } from "./files-read.ts";
import { logFaults } from "./log-faults.ts";
import { type LoopParts, reloadZone, type Surroundings, sourceInForce } from "./parts.ts";
import { freeRemovedMaps, publishTable } from "./publish.ts";
import { createQueue, type Runner } from "./queue.ts";
import { createReceivedZones, type ReceivedStage, type ReceivedZones } from "./received-zones.ts";
import {
  createServedRows,
  recheckBasisWaiters,
  retryZonesAwaitingRevision,
  type ServedRows,
} from "./served-rows.ts";
import { createSigning, type Signing, type SigningStage } from "./signing.ts";
import { createSignedTable } from "./table-zones.ts";
import { createRowFacts, queueRowsOfNewZones, type RowParts } from "./wanted-rows.ts";

export interface Loop extends Pick<LoopParts, "publisher" | "feed" | "filesRead" | "last"> {
  readonly core: CoreView;
  /** The rows of the store that zones are served with. */
  readonly rows: ServedRows;
  /** By apex: the RRsets whose changes at run time the zone's file overrides. */
  readonly overridden: RowParts["overridden"];
  readonly signing: Signing;
  /** The zones that another server signs for this one. */
  readonly received: ReceivedZones;
  /**
   * The forced states of endpoints, pools and POPs (such as drains) that also apply to the steered
   * addresses in zone transfers.
   */
  followedStates(): readonly ForcedState[];
  /**
   * Checks a received text that is to become the file of a zone. The text is acceptable if none of
   * the faults is an error.
   */
  check(zone: Zone, text: ReceivedText, value?: ReceivedValue): Promise<readonly Fault[]>;
  readonly expectLarge: Compilers["expectLarge"];
  /**
   * The served zone. Null if it is not in the table, another version waits, or another server signs
   * it.
   */
  inForce(apex: string): ZoneInForce | null;
  /** Replaces the served zone with an edited version of it. */
  put(apex: string, built: BuiltZone): void;
  /**
   * Sets the text of a secondary that could not be saved. Null means that its file is up to date.
   */
  setUnsaved(apex: string, text: Uint8Array | null): void;
  /**
   * The link to the failover thread, which judges health and writes the plans: the endpoints that
   * each region gets.
   */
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

export type UnchangedZone = Pick<KnownZone, "files" | "owners" | "faults"> & {
  readonly zone: Zone;
  readonly basis: ZoneBasis | undefined;
};

export interface UnchangedZones {
  /**
   * Splits off the zones that are unchanged in the saved table. Only the first call finds any. If
   * there are many, `onKnown` gets them over several turns. `onOthers` is called once, at the end.
   */
  take(
    zones: readonly Zone[],
    onKnown: (known: readonly UnchangedZone[]) => void,
    onOthers: (others: readonly Zone[]) => void,
  ): void;
}

export interface LoopOptions extends Surroundings {
  readonly compilerEntry: URL;
  /** For a simulation that decides when jobs end. */
  readonly compilers?: Compilers;
  readonly store?: RowParts["store"];
  /** Finds places in the configuration in force. Without it, faults of steering have no place. */
  readonly places?: () => PlaceOf;
  /** The history of changes of state, to which the loop adds the core's notes. */
  readonly transitions: TransitionRing;
  /**
   * Finds the zones of the first configuration that need no compiling. Without it, all are
   * compiled.
   */
  readonly known?: UnchangedZones;
  /** Without it, the server is in no cluster, and the messages for the prober are dropped. */
  readonly health?: Pick<FailoverOptions, "node" | "post" | "onProbes">;
}

interface LoopState extends RowParts, Pick<LoopOptions, "known" | "transitions"> {
  readonly received: ReceivedStage;
  readonly signing: SigningStage;
  readonly edits: Edits;
  readonly builds: Builds;
  readonly adviser: Adviser;
  readonly failover: Failover;
  /** The listener of `watchZones`. */
  onZone?: (apex: string, policies: readonly string[]) => void;
  /** The ids of the maps whose retry after a passing failure is scheduled. */
  readonly retriedMaps: Set<string>;
  /** `readZones` has run, so the zones of the start are known. */
  hasReadZones: boolean;
  isClosed: boolean;
}

export function createLoop(options: LoopOptions): Loop {
  const loop = createState(options);
  const { core, queue, signing, received, builds, compilers } = loop;
  queue.use(createRunner(loop));

  const checks = createCheckQueue((zones) => {
    const byApex = Map.groupBy(zones, apexOf);
    queue.want([...byApex.keys()], (work) => {
      work.checks = [...work.checks, ...byApex.get(work.apex)!];
    });
  }, compilers.isBusy);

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
    check: async (zone, text, value) => (await checks.add(zone, text, value)).faults,
    watchZones(onZone, admit) {
      loop.onZone = onZone;
      builds.admit = admit;
    },
    inForce: (apex) => (received.has(apex) ? null : sourceInForce(loop, apex)),
    put: loop.edits.put,
    setUnsaved: (apex, text) =>
      void (text ? builds.unsaved.set(apex, text) : builds.unsaved.delete(apex)),
    close() {
      for (const part of [loop.failover, loop.adviser, checks, builds]) part.close();
      loop.isClosed = true;
      queue.use(null);
      return compilers.close();
    },
  };
}

function findFollowedStates({ core, revision }: LoopState): readonly ForcedState[] {
  return listFollowedStates(core.forced, revision?.() !== undefined);
}

/** The health options of a server without a cluster. */
const ALONE: Required<LoopOptions>["health"] = { node: { name: "" }, post() {}, onProbes() {} };

const NO_STORE: RowParts["store"] = {
  reader: openStoreReader("/dev/null"),
  head: () => EMPTY_HEAD,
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
    /** Counters for the metrics and the status. */
    last: { publications: 0, placedOctets: 0, refused: 0, wordsWritten: 0, compilations: 0 },
  };

  const rowParts = {
    ...parts,
    store,
    received: createReceivedZones(parts),
    /** By apex: the checks of the changes that wait for a basis (served-rows.ts). */
    questions: new Map(),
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
      onNotes: (notes) => notes.forEach((note) => void recordTransitions(loop, note)),
      onWritten(words) {
        loop.last.wordsWritten += words;
        // A restart answers from the saved plans until its own probes have results, so they must be
        // saved.
        loop.onTableChanged();
      },
    }),
    retriedMaps: new Set(),
    hasReadZones: false,
    isClosed: false,
  };
  return loop;
}

/**
 * Creates the runner that carries out the next job of a zone. Every version of a zone that this
 * server makes begins here.
 */
function createRunner(loop: LoopState): Runner {
  const { builds, edits, signing } = loop;
  const facts: ZoneFacts = {
    ...createRowFacts(loop),
    now: loop.now,
    orderOf: (zone) => signing.orderOf(zone),
    zoneOf: loop.table.zoneOf,
    followedStates: () => findFollowedStates(loop),
    isReceived: loop.received.has,
    canEditFiles: builds.canEdit,
  };
  // Whether a zone with changed rows has had a step since the last flush. The flush then reports
  // how far the store is served.
  let hasSeenRows = false;

  return {
    step(work) {
      hasSeenRows ||= work.rows !== null;
      const { kind, isCancelled } = work.running ?? {};
      // A running build is interrupted if its zone has changed again or is gone.
      if (kind === "build" && (work.isOutdated || isCancelled)) builds.interrupt(work);
      if (kind === "sign" && isCancelled) work.abort?.abort();

      // The result is true if the zone can take another step at once, and false if it has to wait.
      const job = chooseNextJob(loop.core, work, facts);
      if (job === null) return false;
      switch (job.kind) {
        case "reload":
          reloadZone(loop, work.apex);
          return false;
        case "build":
          return builds.build(work);
        case "check":
          builds.check(work);
          return true;
        case "edit-files":
          builds.edit(work);
          return true;
        case "edit-rows":
          edits.ofRows(work);
          return true;
        /** All other kinds are steps of signing. */
        default:
          return signing.run(work, job);
      }
    },
    flush(isUrgent, backlog) {
      builds.flush(isUrgent, backlog);
      recheckBasisWaiters(loop);
      // A report lists all zones that lag. If they are many, the reports at ticks and publications
      // are enough.
      if (hasSeenRows && (isUrgent || loop.queue.works.size < REPORTED_ZONES_MAX))
        loop.store.report();
      hasSeenRows = false;
    },
  };
}

/** With this many zones in the queue, only an urgent flush reports how far the store is served. */
const REPORTED_ZONES_MAX = 1000;

/** Passes an event to the core, and carries out its effects. */
function feed(loop: LoopState, event: ControlEvent): void {
  if (loop.isClosed) return;
  // Only the events "zone-compiled" and "zone-signed" have both fields.
  if ("built" in event && "apex" in event) loop.onZone?.(event.apex, event.built?.policies ?? []);
  if (event.kind === "configured") freeRemovedMaps(loop.core, event.state);

  for (const effect of step(loop.core, event, loop.failover.steer)) {
    carryOut(loop, effect);
    if (event.kind === "configured" && effect.kind === "compile-zones")
      expireOldCopies(loop, effect.zones);
  }

  if (event.kind === "configured") {
    loop.compilers.retainMaps(loop.core.maps);
    loop.signing.configured();
  }
  // No publication is scheduled any more, so the signing reviews that have waited for one can go
  // on.
  if (event.kind === "turn-ended" && !loop.core.isPublishScheduled) loop.queue.afterPublication();

  if (event.kind === "tick" || event.kind === "publication-tick") runPeriodicWork(loop);
}

function runPeriodicWork(loop: LoopState): void {
  reclaimAll(loop.publisher);
  if (loop.core.policies.size > 0 && lacksSpareRows(loop.publisher)) renewPlanRows(loop);
  loop.bases.floors.save();
  retryZonesAwaitingRevision(loop);
  loop.signing.tick();
  loop.queue.tick(loop.now());
}

/**
 * Lays out the plan rows anew, because the spare ones have run out. A plan row is the memory that
 * holds the plan of one region, and not a row of the store. A save may hold the memory that this
 * needs, and then the next tick tries again.
 */
function renewPlanRows(loop: LoopState): void {
  const noteEffects: NoteEffect[] = [];
  const result = renewSharedRows(loop.publisher, {
    plans: buildPlansChange(loop.core),
    fill: (layout) =>
      noteEffects.push(...loop.failover.steer({ kind: "tick", now: loop.now() }, layout)),
  });

  for (const notes of noteEffects) recordTransitions(loop, notes);
  // A result with `epoch` is a success. Any other is a list of faults.
  if ("epoch" in result) loop.onTableChanged();
  else logFaults(loop.log, "plan rows were not renewed", result);
}

/**
 * Marks each secondary as expired that is not in the table yet, and whose copy on disk has expired.
 * Otherwise that copy would be served until the transfer thread reports the expiry.
 */
function expireOldCopies(loop: LoopState, zones: readonly Zone[]): void {
  for (const { apex, file } of zones.filter(isSecondary)) {
    const savedCopy = loop.core.zones.get(apex)?.inForce === false ? peekSavedZone(file) : null;
    if (savedCopy === null || savedCopy.expiresAt > Date.now()) continue;
    feed(loop, { kind: "zone-expired", now: loop.now(), apex, expired: true });
  }
}

function carryOut(loop: LoopState, effect: ControlEffect): void {
  const endTurn = (): void => feed(loop, { kind: "turn-ended", now: loop.now() });
  switch (effect.kind) {
    case "compile-zones":
      readZones(loop, effect.zones);
      break;
    case "compile-map":
      void compileMap(loop, { map: effect.map, pops: effect.pops, bounds: loop.bounds?.() });
      break;
    case "publish":
      publishAndReport(loop, effect);
      break;
    case "call-again":
      // `setImmediate` is used instead of a zero timer, so that a single edit does not wait a
      // millisecond.
      if (effect.afterMs > 0) setTimeout(endTurn, effect.afterMs);
      else setImmediate(endTurn);
      break;
    case "note":
      recordTransitions(loop, effect);
      break;
  }
}

async function compileMap(loop: LoopState, job: MapJob): Promise<void> {
  loop.tracer?.()?.compiling(`map ${job.map.id}`);
  // "Bare" means that the map is compiled without its databases.
  const isBare = loop.core.maps.get(job.map.id)?.bare === true;
  const result = await loop.compilers.map(job);
  if (result === null || loop.isClosed) return;
  const { id, built, regions, latencies, faults, files } = result;

  loop.last.compilations += 1;
  // A map that is compiled without its unusable databases must still notice their repair.
  if (!isBare) {
    const readBefore = loop.filesRead.maps.get(id) ?? [];
    loop.filesRead.maps.set(id, files);
    loop.onFiles(files, readBefore);
  }

  logFaults(loop.log, `map ${id}`, faults);
  loop.tracer?.()?.compiled(`map ${id}`, built === null ? (faults[0]?.detail ?? "refused") : "");
  feed(loop, { kind: "map-compiled", now: loop.now(), id, built, regions, latencies, faults });

  // A passing failure, such as a lack of descriptors, needs a retry. The file does not change, so
  // the watcher reports nothing.
  const isShortOfMemory = faults.some(lacksMemory);
  if (
    loop.retriedMaps.has(id) ||
    !(isShortOfMemory || faults.some(({ detail }) => isTransient(detail)))
  )
    return;

  loop.retriedMaps.add(id);
  await pause(isShortOfMemory ? MEMORY_RETRY_MS : TRANSIENT_RETRY_MS, null, { ref: false });
  loop.retriedMaps.delete(id);
  feed(loop, { kind: "files-changed", now: loop.now(), zones: [], maps: [id] });
}

/**
 * Publishes the effect, and reports the result to the core. After a success it also informs the
 * adviser, the bases, the ALIAS listener and signing.
 */
function publishAndReport(loop: LoopState, effect: PublishEffect): void {
  const { core } = loop;
  // `hold` lists the zones that get a placeholder. `steering` is null if it stays as it is.
  const { remove, hold, steering } = effect;
  // The zones that this publication removes or puts into the table.
  const removedOrPut = [...remove, ...(core.publishing?.put.map(({ zone }) => zone.apex) ?? [])];
  // With a `keep` list, every zone that it does not name leaves the table too.
  if (remove.length > 0 || effect.keep !== null) forgetZones(loop, remove);
  loop.bases.floors.save();

  const noteEffects: NoteEffect[] = [];
  // The callback has the plans of new steering written, before the new table comes into force.
  const publish = () =>
    publishTable(loop, effect, (layout) => {
      noteEffects.push(...loop.failover.steer({ kind: "commit", now: loop.now() }, layout));
    });
  // A tracer, if there is one, runs the publication and records its first fault.
  const report =
    loop.tracer?.()?.publish(publish, ({ faults }) => faults[0]?.detail ?? "") ?? publish();
  for (const notes of noteEffects) recordTransitions(loop, notes);

  feed(loop, { kind: "publication-done", now: loop.now(), ...report });
  loop.queue.wake(removedOrPut);
  if (report.faults.length > 0) return;

  if (steering !== null && !report.unchanged) loop.adviser.published(core);
  const changed = [...removedOrPut, ...hold];
  loop.bases.published(changed);
  for (const apex of changed) loop.onZone?.(apex, []);
  // New steering concerns every zone with signed steered answers.
  loop.signing.published(
    steering === null ? removedOrPut : [...removedOrPut, ...core.signedVersions.keys()],
  );
}

function forgetZones(loop: LoopState, removed: readonly string[]): void {
  loop.queue.cancel(removed);
  loop.received.forget(removed);
  // Only zones that are still configured, and have not expired, can be edited.
  loop.edits.retain((apex) => loop.core.zones.get(apex)?.expired === false);
  const unread = loop.filesRead.zones.forget(removed);
  if (unread.length > 0) loop.onFiles([], unread);
}

/**
 * Routes each zone that is to be compiled: it is received from its signer, kept as the saved table
 * has it, or queued.
 */
function readZones(loop: LoopState, wanted: readonly Zone[]): void {
  queueRowsOfNewZones(loop, wanted, !loop.hasReadZones);
  const zones = loop.received.take(wanted, (zone) => loop.signing.orderOf(zone).kind === "receive");

  const isFirst = !loop.hasReadZones;
  loop.hasReadZones = true;
  // Only the zones of the start are compared with the saved table.
  if (!isFirst || loop.known === undefined) return void queueOutdatedZones(loop, zones);

  let unchangedCount = 0;
  // The search for unchanged zones takes several turns. A zone that was changed, removed or handed
  // to its signer meanwhile is left to that change.
  const isStillUnhandled = ({ apex }: Zone): boolean =>
    loop.core.zones.compiling.has(apex) && !loop.queue.isReplaced(apex) && !loop.received.has(apex);
  const onKnown = (unchanged: readonly UnchangedZone[]): void => {
    unchangedCount += unchanged.length;
    acceptUnchangedZones(
      loop,
      unchanged.filter(({ zone }) => isStillUnhandled(zone)),
    );
  };

  loop.known.take(zones, onKnown, (others) => {
    const text = "zone files are as they were when the saved table was built";
    if (unchangedCount > 0) loop.log.info({ zones: unchangedCount }, text);
    queueOutdatedZones(loop, others.filter(isStillUnhandled));
  });
}

function acceptUnchangedZones(loop: LoopState, known: readonly UnchangedZone[]): void {
  if (known.length === 0 || loop.isClosed) return;
  const zones = known.map(({ zone: { apex }, files, basis, owners, faults }) => {
    if (basis !== undefined) loop.bases.serve(apex, basis);
    loop.filesRead.zones.set(apex, files);
    loop.onFiles(files, []);
    return { apex, owners, faults };
  });

  feed(loop, { kind: "zones-known", now: loop.now(), zones });
  loop.queue.wake(zones.map(({ apex }) => apex));
}

function queueOutdatedZones(loop: LoopState, zones: readonly Zone[]): void {
  const tracer = loop.tracer?.();
  if (tracer) for (const { apex } of zones) tracer.compiling(`zone ${apex}`);
  loop.queue.outdate(zones.map(apexOf));
}

/** Adds the notes to the history of transitions, except those about hidden ALIAS resources. */
function recordTransitions({ transitions, now }: LoopState, { notes, at }: NoteEffect): void {
  // `at` is a time of the loop's own clock, and is converted to UNIX time.
  const atMs = Date.now() - (at === undefined ? 0 : Math.round(now() - at));
  for (const { subject: about, name: subject, from, to, reason } of notes) {
    const kind = about === "configuration" || about === "table" ? "server" : about;
    if (!isHidden(subject)) transitions.record({ atMs, kind, subject, from, to, reason });
  }
}
