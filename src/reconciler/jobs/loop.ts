// SPDX-License-Identifier: Apache-2.0
/**
 * Passes events to the core, and carries out its effects in a running server.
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
import { plansOf } from "../../steering/planning/plan-contents.ts";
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
import { nextJob, type ZoneFacts } from "../core/next-job.ts";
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
import { answerQuestions, createServedRows, retryEarly, type ServedRows } from "./served-rows.ts";
import { createSigning, type Signing, type SigningStage } from "./signing.ts";
import { signedTable } from "./table-zones.ts";
import { awaitZones, type RowParts, rowFacts } from "./wanted-rows.ts";

export interface Loop extends Pick<LoopParts, "publisher" | "feed" | "filesRead" | "last"> {
  readonly core: CoreView;
  /** The rows of the store that zones are served with. */
  readonly rows: ServedRows;
  readonly overridden: RowParts["overridden"];
  readonly signing: Signing;
  readonly received: ReceivedZones;
  /** The forced states that transfers follow. */
  followedStates(): readonly ForcedState[];
  /** What is wrong with a text that is to become the file of a zone; no fault is an error if nothing. */
  check(zone: Zone, text: ReceivedText, value?: ReceivedValue): Promise<readonly Fault[]>;
  readonly expectLarge: Compilers["expectLarge"];
  /** Null if the zone is not in the table, or another version waits. */
  inForce(apex: string): ZoneInForce | null;
  /** Has the zone in force replaced by an edit of it. */
  put(apex: string, built: BuiltZone): void;
  /** The text of a secondary that could not be saved; null if its file is up to date. */
  setUnsaved(apex: string, text: Uint8Array | null): void;
  readonly failover: Omit<Failover, "steer">;
  readonly serving: ServingView;
  /** For one listener: a version with these policies waits, or the table has changed for the zone. */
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
   * Splits off the zones that the saved table has unchanged. Only the first call finds any. If they are
   * many, they come in later turns. `onOthers` is called once, at the end.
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
  /** Where things stand in the configuration in force; without it faults of steering have no place. */
  readonly places?: () => PlaceOf;
  readonly transitions: TransitionRing;
  /** What the first configuration need not compile; without it everything is compiled. */
  readonly known?: UnchangedZones;
  /** Without it the server is in no cluster, and nobody listens to the prober or to its needs. */
  readonly health?: Pick<FailoverOptions, "node" | "post" | "onProbes">;
}

interface LoopState extends RowParts, Pick<LoopOptions, "known" | "transitions"> {
  readonly received: ReceivedStage;
  readonly signing: SigningStage;
  readonly edits: Edits;
  readonly builds: Builds;
  readonly adviser: Adviser;
  readonly failover: Failover;
  onZone?: (apex: string, policies: readonly string[]) => void;
  /** Maps that are about to be read again. */
  readonly retriedMaps: Set<string>;
  hasReadZones: boolean;
  isClosed: boolean;
}

export function createLoop(options: LoopOptions): Loop {
  const s = createState(options);
  const { core, queue, signing, received, builds, compilers } = s;
  queue.use(createRunner(s));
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
    followedStates: () => findFollowedStates(s),
    publisher: s.publisher,
    filesRead: s.filesRead,
    last: s.last,
    overridden: s.overridden,
    feed: s.feed,
    failover: s.failover,
    rows: createServedRows(s),
    serving: createServingView(core, {
      isRunning: queue.isWorking,
      awaitsKeys: (apex) => signing.keys.areAwaited(apex),
      isReceived: (apex) => s.received.has(apex),
    }),
    expectLarge: compilers.expectLarge,
    check: async (zone, text, value) => (await checks.add(zone, text, value)).faults,
    watchZones(onZone, admit) {
      s.onZone = onZone;
      builds.admit = admit;
    },
    inForce: (apex) => (received.has(apex) ? null : sourceInForce(s, apex)),
    put: s.edits.put,
    setUnsaved: (apex, text) =>
      void (text ? builds.unsaved.set(apex, text) : builds.unsaved.delete(apex)),
    close() {
      for (const part of [s.failover, s.adviser, checks, builds]) part.close();
      s.isClosed = true;
      queue.use(null);
      return compilers.close();
    },
  };
}

function findFollowedStates({ core, revision }: LoopState): readonly ForcedState[] {
  return listFollowedStates(core.forced, revision?.() !== undefined);
}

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
    feed: (event: ControlEvent): void => feed(s, event),
    queue: createQueue(),
    bases: createBases(core, options.stateFolder ?? ""),
    compilers: options.compilers ?? createCompilers(options.compilerEntry),
    table: signedTable(() => publisher.image),
    filesRead: { zones: createFilesRead(), maps: createFilesRead() },
    last: { publications: 0, placedOctets: 0, refused: 0, wordsWritten: 0, compilations: 0 },
  };
  const withRows = {
    ...parts,
    store,
    received: createReceivedZones(parts),
    questions: new Map(),
    overridden: new Map(),
  };
  const edits = createEdits(withRows);
  const s: LoopState = {
    ...withRows,
    edits,
    builds: createBuilds(withRows, edits),
    signing: createSigning(parts, withRows.received.has),
    adviser: createAdviser((faults) => logFaults(log, "steering", faults), places),
    failover: createFailover({
      ...(options.health ?? ALONE),
      core,
      writer: publisher,
      now,
      onNotes: (notes) => notes.forEach((one) => void record(s, one)),
      onWritten(words) {
        s.last.wordsWritten += words;
        // The saved plans are what a restart answers from until its own probes have spoken.
        s.onTableChanged();
      },
    }),
    retriedMaps: new Set(),
    hasReadZones: false,
    isClosed: false,
  };
  return s;
}

/** Every version of a zone that this server makes begins here. */
function createRunner(s: LoopState): Runner {
  const { builds, edits, signing } = s;
  const facts: ZoneFacts = {
    ...rowFacts(s),
    now: s.now,
    orderOf: (zone) => signing.orderOf(zone),
    zoneOf: s.table.zoneOf,
    followedStates: () => findFollowedStates(s),
    isReceived: s.received.has,
    canEditFiles: builds.canEdit,
  };
  let hasSeenRows = false;
  return {
    step(work) {
      hasSeenRows ||= work.rows !== null;
      const { kind, isCancelled } = work.running ?? {};
      if (kind === "build" && (work.isOutdated || isCancelled)) builds.interrupt(work);
      if (kind === "sign" && isCancelled) work.abort?.abort();
      const job = nextJob(s.core, work, facts);
      if (job === null) return false;
      switch (job.kind) {
        case "reload":
          reloadZone(s, work.apex);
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
        default:
          return signing.run(work, job);
      }
    },
    flush(isUrgent, backlog) {
      builds.flush(isUrgent, backlog);
      answerQuestions(s);
      // A report lists all zones that lag. If they are many, those of ticks and publications are enough.
      if (hasSeenRows && (isUrgent || s.queue.works.size < REPORTED_ZONES_MAX)) s.store.report();
      hasSeenRows = false;
    },
  };
}

const REPORTED_ZONES_MAX = 1000;

function feed(s: LoopState, event: ControlEvent): void {
  if (s.isClosed) return;
  if ("built" in event && "apex" in event) s.onZone?.(event.apex, event.built?.policies ?? []);
  if (event.kind === "configured") freeRemovedMaps(s.core, event.state);
  for (const effect of step(s.core, event, s.failover.steer)) {
    carryOut(s, effect);
    if (event.kind === "configured" && effect.kind === "compile-zones")
      holdExpired(s, effect.zones);
  }
  if (event.kind === "configured") {
    s.compilers.retainMaps(s.core.maps);
    s.signing.configured();
  }
  if (event.kind === "turn-ended" && !s.core.isPublishScheduled) s.queue.afterPublication();
  if (event.kind !== "tick" && event.kind !== "publication-tick") return;
  reclaimAll(s.publisher);
  if (s.core.policies.size > 0 && lacksSpareRows(s.publisher)) renewPlanRows(s);
  s.bases.floors.save();
  retryEarly(s);
  s.signing.tick();
  s.queue.tick(s.now());
}

/** A save may hold the memory that this needs. Then the next tick tries again. */
function renewPlanRows(s: LoopState): void {
  const turned: NoteEffect[] = [];
  const done = renewSharedRows(s.publisher, {
    plans: plansOf(s.core),
    fill: (layout) => turned.push(...s.failover.steer({ kind: "tick", now: s.now() }, layout)),
  });

  for (const notes of turned) record(s, notes);
  if ("epoch" in done) s.onTableChanged();
  else logFaults(s.log, "plan rows were not renewed", done);
}

/** Expired data on disk does not come back for the moment until the transfer thread reports it. */
function holdExpired(s: LoopState, zones: readonly Zone[]): void {
  for (const { apex, file } of zones.filter(isSecondary)) {
    const kept = s.core.zones.get(apex)?.inForce === false ? peekSavedZone(file) : null;
    if (kept === null || kept.expiresAt > Date.now()) continue;
    feed(s, { kind: "zone-expired", now: s.now(), apex, expired: true });
  }
}

function carryOut(s: LoopState, effect: ControlEffect): void {
  const endTurn = (): void => feed(s, { kind: "turn-ended", now: s.now() });
  switch (effect.kind) {
    case "compile-zones":
      readZones(s, effect.zones);
      break;
    case "compile-map":
      void compileMap(s, { map: effect.map, pops: effect.pops, bounds: s.bounds?.() });
      break;
    case "publish":
      publishAndReport(s, effect);
      break;
    case "call-again":
      // The end of the turn, and not a timer of zero: a single edit must not wait a millisecond.
      if (effect.afterMs > 0) setTimeout(endTurn, effect.afterMs);
      else setImmediate(endTurn);
      break;
    case "note":
      record(s, effect);
      break;
  }
}

async function compileMap(s: LoopState, job: MapJob): Promise<void> {
  s.tracer?.()?.compiling(`map ${job.map.id}`);
  const isBare = s.core.maps.get(job.map.id)?.bare === true;
  const result = await s.compilers.map(job);
  if (result === null || s.isClosed) return;
  const { id, built, regions, latencies, faults, files } = result;
  s.last.compilations += 1;
  // A map that is compiled without its unusable databases must still notice their repair.
  if (!isBare) {
    const readBefore = s.filesRead.maps.get(id) ?? [];
    s.filesRead.maps.set(id, files);
    s.onFiles(files, readBefore);
  }
  logFaults(s.log, `map ${id}`, faults);
  s.tracer?.()?.compiled(`map ${id}`, built === null ? (faults[0]?.detail ?? "refused") : "");
  feed(s, { kind: "map-compiled", now: s.now(), id, built, regions, latencies, faults });
  // The watcher does not report a file again that met, say, a lack of descriptors.
  const isShort = faults.some(lacksMemory);
  if (s.retriedMaps.has(id) || !(isShort || faults.some(({ detail }) => isTransient(detail))))
    return;
  s.retriedMaps.add(id);
  await pause(isShort ? MEMORY_RETRY_MS : TRANSIENT_RETRY_MS, null, { ref: false });
  s.retriedMaps.delete(id);
  feed(s, { kind: "files-changed", now: s.now(), zones: [], maps: [id] });
}

function publishAndReport(s: LoopState, effect: PublishEffect): void {
  const { core } = s;
  const { remove, hold, steering } = effect;
  const apexes = [...remove, ...(core.publishing?.put.map(({ zone }) => zone.apex) ?? [])];
  if (remove.length > 0 || effect.keep !== null) forgetZones(s, remove);
  s.bases.floors.save();
  const turned: NoteEffect[] = [];
  const work = () =>
    publishTable(s, effect, (layout) => {
      turned.push(...s.failover.steer({ kind: "commit", now: s.now() }, layout));
    });
  const report = s.tracer?.()?.publish(work, ({ faults }) => faults[0]?.detail ?? "") ?? work();
  for (const notes of turned) record(s, notes);
  feed(s, { kind: "publication-done", now: s.now(), ...report });
  s.queue.wake(apexes);
  if (report.faults.length > 0) return;
  if (steering !== null && !report.unchanged) s.adviser.published(core);
  const changed = [...apexes, ...hold];
  s.bases.published(changed);
  for (const apex of changed) s.onZone?.(apex, []);
  s.signing.published(steering === null ? apexes : [...apexes, ...core.signedVersions.keys()]);
}

function forgetZones(s: LoopState, removed: readonly string[]): void {
  s.queue.cancel(removed);
  s.received.forget(removed);
  s.edits.retain((apex) => s.core.zones.get(apex)?.expired === false);
  const unread = s.filesRead.zones.forget(removed);
  if (unread.length > 0) s.onFiles([], unread);
}

/** Each zone comes from its signer, stays as the saved table has it, or goes into the queue. */
function readZones(s: LoopState, wanted: readonly Zone[]): void {
  awaitZones(s, wanted, !s.hasReadZones);
  const zones = s.received.take(wanted, (zone) => s.signing.orderOf(zone).kind === "receive");
  const isFirst = !s.hasReadZones;
  s.hasReadZones = true;
  if (!isFirst || s.known === undefined) return void outdate(s, zones);
  let count = 0;
  // A change between the turns of the search has been passed on by itself.
  const isDue = ({ apex }: Zone): boolean =>
    s.core.zones.compiling.has(apex) && !s.queue.isReplaced(apex) && !s.received.has(apex);
  const onKnown = (found: readonly UnchangedZone[]): void => {
    count += found.length;
    takeKnown(
      s,
      found.filter(({ zone }) => isDue(zone)),
    );
  };
  s.known.take(zones, onKnown, (others) => {
    const text = "zone files are as they were when the saved table was built";
    if (count > 0) s.log.info({ zones: count }, text);
    outdate(s, others.filter(isDue));
  });
}

function takeKnown(s: LoopState, known: readonly UnchangedZone[]): void {
  if (known.length === 0 || s.isClosed) return;
  const zones = known.map(({ zone: { apex }, files, basis, owners, faults }) => {
    if (basis !== undefined) s.bases.serve(apex, basis);
    s.filesRead.zones.set(apex, files);
    s.onFiles(files, []);
    return { apex, owners, faults };
  });
  feed(s, { kind: "zones-known", now: s.now(), zones });
  s.queue.wake(zones.map(({ apex }) => apex));
}

function outdate(s: LoopState, zones: readonly Zone[]): void {
  const tracer = s.tracer?.();
  if (tracer) for (const { apex } of zones) tracer.compiling(`zone ${apex}`);
  s.queue.outdate(zones.map(apexOf));
}

function record({ transitions, now }: LoopState, { notes, at }: NoteEffect): void {
  const atMs = Date.now() - (at === undefined ? 0 : Math.round(now() - at));
  for (const { subject: about, name: subject, from, to, reason } of notes) {
    const kind = about === "configuration" || about === "table" ? "server" : about;
    if (!isHidden(subject)) transitions.record({ atMs, kind, subject, from, to, reason });
  }
}
