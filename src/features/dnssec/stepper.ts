// SPDX-License-Identifier: Apache-2.0
/**
 * The stepper moves the DNSSEC keys of each zone through their life cycle, one step at a time. A
 * step is a change of the zone's key state, such as the next phase of a rollover. The key state is
 * one row of the store, and the key book (key-book.ts) is a copy of these rows in memory. This file
 * keeps the key states, and marks the zones that are due for a check. The steps are made by the
 * runner in stepping/, which only a signer (a server with private keys) loads.
 *
 * Invariants
 *   S1  A step is a transaction on the state that it was computed from. One signer is chosen to make the
 *       steps, but a second one does no harm: its transaction conflicts.
 *   S2  All that a step depends on is in the store, so another signer can continue from the row.
 *   S3  No step is made while the clock is not trusted.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { Fault } from "../../base/common/faults.ts";
import { diffSortedLists, findRow, type SortedList } from "../../base/common/sorted-list.ts";
import { createAlarms } from "../../reconciler/jobs/alarms.ts";
import type { Host, OtherRows, Service } from "../../reconciler/service-host/service.ts";
import { KEYS_FOLDER, zoneFileName } from "../../runtime/keys/key-folder.ts";
import type { KeyPair } from "../../runtime/keys/key-pair.ts";
import { isKeyState, type KeyState } from "../../serving/sign/key-state.ts";
import { clearKeyObservations } from "../../serving/sign/key-steps.ts";
import { SERIAL_STEP } from "../../serving/sign/windows.ts";
import { keyRowWrite, readKeyRow, unreadableKeyState } from "../../state/store/key-rows.ts";
import { apexOf, findEnclosingZone, parentOf } from "../../steering/resource/changes.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { KeyImport } from "./import/adopt.ts";
import { OTHER_ZONES_SCOPE, openKeyBook } from "./key-book.ts";
import type { Keyring } from "./keyring.ts";
import { RemovedKeys } from "./removed-keys.ts";
import type { Clock, Confirmation, Outcome, Shared } from "./stepping/context.ts";
import type { Runner } from "./stepping/runner.ts";

export type { Clock, Confirmation, Outcome };

type Hooks = "configured" | "tick" | "onStore" | "storeLags" | "reportPart" | "rowsOfDeletion";

export interface Stepper extends Required<Pick<Service, Hooks | "close">> {
  /** Returns null if the zone has no key state, and a fault if its state cannot be read. */
  stateOf(apex: string): KeyState | Fault | null;
  /** All key states by apex, including those of removed zones. */
  states(): ReadonlyMap<string, KeyState | Fault>;
  /** Whether the zone has key files, but no key state. */
  isOrphan(apex: string): boolean;
  /** Why a zone gets no first keys. */
  obstacleOf(apex: string): Fault | null;
  /**
   * Returns the obstacle of a zone whose first key files this machine cannot write or read, or must not
   * make because of a follower. Without an apex, it returns the first such obstacle among the zones that do not
   * come from the API.
   */
  findKeyFileFault(apex?: string): Fault | null;
  onChange(listener: (apexes: readonly string[]) => void): void;
  /** Begins a rollover. This and the following methods are the commands of `azimuth dnssec`. */
  roll(apex: string, kind: "zsk" | "ksk" | "algorithm"): Promise<Outcome>;
  abort(apex: string): Promise<Outcome>;
  forget(apex: string, isForced: boolean): Promise<Outcome>;
  confirm(apex: string, confirmation: Confirmation): Promise<Outcome>;
  /** Gives a zone the state of `createImportedKeyState`, and the private keys that it names. */
  adopt(apex: string, state: KeyState, keys: readonly KeyPair[]): Promise<Outcome>;
  /** Like `adopt`, but derives the state from the records that another signer serves. */
  importKeys(apex: string, request: KeyImport): Promise<Outcome>;
}

export function createStepper(host: Host, keyring: Keyring, clock: Clock): Stepper {
  const shared = createShared(host, keyring, clock);
  const { book, due, alarms } = shared;

  let loading: Promise<Runner> | null = null;
  let runner: Runner | null = null;
  const loadRunner = (): Promise<Runner> => {
    loading ??= import("./stepping/runner.ts").then(({ createRunner }) => {
      runner = createRunner(shared);
      return runner;
    });
    return loading;
  };

  const markDue = (apexes: Iterable<string>): void => {
    for (const apex of apexes) due.add(apex);
    if (runner !== null) runner.run();
    else if (due.size > 0 && keyring.isSigner()) void loadRunner().then((loaded) => loaded.run());
  };

  // A new version of a zone is served. That may end a wait of its key state.
  host.loop.signing.onServed((apex) => {
    book.check(apex);
    const state = book.states.get(apex);
    if (!isKeyState(state)) return;

    if (noteServedVersion(shared, apex, state) || shared.delegating.has(apex)) markDue([apex]);
    if (isSerialAhead(shared, apex, state))
      void loadRunner().then((loaded) => loaded.raiseSerial(apex, state.step));
  });
  keyring.onChange(markDue);
  // `false`: without force.
  const retire = async (apex: string) => (await loadRunner()).forget(apex, false);
  const removedKeys = new RemovedKeys(shared, retire);
  const findKeyFileFault = watchKeyFileFaults(shared);

  return {
    stateOf: shared.stateOf,
    states: () => book.states,
    isOrphan: shared.isOrphan,
    obstacleOf: (apex) => shared.obstacles.get(apex) ?? null,
    findKeyFileFault,
    onChange: (listener) => void shared.listeners.push(listener),

    roll: async (apex, kind) => (await loadRunner()).roll(apex, kind),
    abort: async (apex) => (await loadRunner()).abort(apex),
    forget: async (apex, isForced) => (await loadRunner()).forget(apex, isForced),
    confirm: async (apex, confirmation) => (await loadRunner()).confirm(apex, confirmation),
    adopt: async (apex, state, keys) => (await loadRunner()).adopt(apex, state, keys),
    importKeys: async (apex, request) => (await loadRunner()).importKeys(apex, request),

    configured(_, { zones }) {
      const { removed, put } = diffSortedLists(shared.zones, zones, apexOf);
      // At the first configuration, check all zones with keys. One may have been removed while the
      // server was stopped, and have left its DS behind. Later, only delegations may have to change.
      const affected =
        shared.zones.length === 0 || book.states.size === 0
          ? book.states.keys()
          : listParents(zones, [...removed, ...put.map(apexOf)]);
      for (const apex of affected) if (book.states.has(apex)) due.add(apex);
      shared.zones = zones;

      const hasStateOrObstacle = (apex: string): boolean =>
        shared.stateOf(apex) !== null || shared.obstacles.has(apex);
      // `put` has the zones that are new or changed.
      const edited = put.filter(
        ({ apex, dnssec }) => dnssec !== undefined || hasStateOrObstacle(apex),
      );
      const apexes = [...removed.filter(hasStateOrObstacle), ...edited.map(apexOf)];
      for (const apex of apexes) book.check(apex);
      for (const { apex } of edited) removedKeys.endAbsence(apex);
      markDue(apexes);
    },
    onStore(changes) {
      const apexes = book.take(changes);
      for (const apex of apexes) shared.settle(apex);
      if (apexes.length > 0) for (const listener of shared.listeners) listener(apexes);

      // The roster of absent servers is stored in this scope too. `changes` is null if anything may
      // have changed.
      const mayChangeRoster = changes?.some(({ scope }) => scope === OTHER_ZONES_SCOPE) ?? true;
      if (mayChangeRoster) runner?.onRoster();
      markDue(apexes);
    },
    tick() {
      markDue(alarms.ringing());
      void removedKeys.sweepIfDue();
    },
    storeLags: book.lags,
    reportPart: () => ({
      signing: keyring.isSigner() ? "signer" : "receiver",
      /** After a key could not be saved, the cluster should choose another signer for the steps. */
      ...(host.now() < shared.cannotAddUntil && { cannotAddKeys: true }),
    }),
    rowsOfDeletion: async (apex) => keepKeysAfterDeletion(host, apex),
    async close() {
      shared.isClosed = true;
      (await loading)?.close();
    },
  };
}

/**
 * Returns `findKeyFileFault`. Three obstacles count: a key that cannot be saved, an unreadable key
 * of a zone without a state, and first keys that are held back because of a follower.
 */
function watchKeyFileFaults(shared: Shared): Stepper["findKeyFileFault"] {
  // Thousands of zones may have other obstacles. Each leaves this set at the first search, so searches stay short.
  const candidates = new Set<string>();
  shared.listeners.push((apexes) => {
    for (const apex of apexes) if (shared.obstacles.has(apex)) candidates.add(apex);
  });

  return (onlyApex) => {
    for (const apex of onlyApex === undefined ? candidates : [onlyApex]) {
      const fault = shared.obstacles.get(apex);
      const isUnreadable = fault?.key === "DNSSEC_KEY_UNREADABLE" && shared.stateOf(apex) === null;
      const isHeldBack = fault?.key === "DNSSEC_EARLIER_KEYS";
      if (fault?.key !== "DNSSEC_KEY_UNSAVED" && !isUnreadable && !isHeldBack) {
        candidates.delete(apex);
        continue;
      }

      // A zone that is no longer signed keeps its obstacle, except on the signer that makes the
      // steps. So the zone must still have a policy.
      const zone = shared.zoneOf(apex);
      if (typeof zone?.dnssec === "object" && (onlyApex || !zone.isFromApi)) return fault;
    }
    return null;
  };
}

const listParents = (zones: SortedList<Zone>, apexes: readonly string[]): string[] =>
  apexes.flatMap((apex) => findEnclosingZone({ zones }, parentOf(apex))?.apex ?? []);

function createShared(host: Host, keyring: Keyring, clock: Clock): Shared {
  // The key book needs the zones before the other fields exist. They are added to this object below.
  const shared = { zones: [] as SortedList<Zone> };
  const zoneOf = (apex: string): Zone | undefined => findRow(shared.zones, apex, apexOf);
  const book = openKeyBook(host, (apex) => zoneOf(apex) !== undefined);
  const obstacles = new Map<string, Fault>();

  /**
   * The orphans: key folders whose zones have no state in the store, for example after the store
   * was lost.
   */
  const orphans = listKeyFolders(host.stateFolder);
  for (const apex of book.states.keys()) orphans.delete(zoneFileName(apex));
  const isOrphan = (apex: string): boolean => orphans.size > 0 && orphans.has(zoneFileName(apex));

  const stateOf: Shared["stateOf"] = (apex) => {
    const state = book.states.get(apex);
    if (state !== undefined) return state;

    // While the store cannot be read, a zone that may have a state gets the store's fault.
    const storeFault = book.trouble();
    if (storeFault !== null) return isOrphan(apex) || zoneOf(apex)?.dnssec ? storeFault : null;
    if (!isOrphan(apex)) return null;

    // The fault keeps an orphan from being served unsigned. With a policy it waits for its keys anyway.
    const hasPolicy = typeof zoneOf(apex)?.dnssec === "object";
    if (hasPolicy || !keyring.isSigner()) return null;
    const detail = `${apex} has key files, but the store has no state for them yet`;
    return obstacles.get(apex) ?? unreadableKeyState(detail);
  };

  // Forgets that the zone had an obstacle or was an orphan, once its row has changed or it needs
  // none.
  const settle = (apex: string): void => {
    obstacles.delete(apex);
    if (orphans.size > 0) orphans.delete(zoneFileName(apex));
  };

  return Object.assign(shared, {
    host,
    keyring,
    clock,
    book,
    obstacles,
    zoneOf,
    stateOf,
    isOrphan,
    settle,
    due: new Set<string>(),
    delegating: new Set<string>(),
    alarms: createAlarms(),
    cannotAddUntil: 0,
    listeners: [],
    largestTtls: new Map<string, number>(),
    isClosed: false,
  });
}

function listKeyFolders(stateFolder: string): Set<string> {
  try {
    return new Set(readdirSync(join(stateFolder, KEYS_FOLDER)));
  } catch {
    // If the folder exists but cannot be read, the keyring reports that before a key is made.
    return new Set();
  }
}

/** Notes the largest TTL of a newly served version. Returns true if this version may change the key state. */
function noteServedVersion({ host, largestTtls }: Shared, apex: string, state: KeyState): boolean {
  const ttl = host.loop.signing.factsOf(apex)?.largestTtl ?? 0;
  // The TTL may be lowered again before the next step, while resolvers still cache records with this one.
  if (ttl > Math.max(state.zoneTtl.ttlSecs, largestTtls.get(apex) ?? 0)) largestTtls.set(apex, ttl);

  // `servedAt` is null until all servers were seen to serve the phase of a rollover.
  const waitsToBeServed = state.servedAt === null && state.phase !== "steady";
  return ttl !== state.zoneTtl.ttlSecs || waitsToBeServed;
}

/**
 * Whether this signer has raised the serial by itself. It does so when flattened records change,
 * when a zone gets fewer slices (groups of signatures that are renewed together), when a primary
 * lowers its serial, and when the clock is set back. The row must then get a higher serial.
 * Otherwise a signer that has missed the change, or a start without the saved table, would serve an
 * older serial.
 */
function isSerialAhead({ host, keyring }: Shared, apex: string, state: KeyState): boolean {
  const facts = host.loop.signing.factsOf(apex);
  // Only a signed version that was made from this very state can be compared.
  if (!facts?.windows.length || facts.step !== state.step) return false;
  // Each renewal of signatures adds `SERIAL_STEP` to the offset. Any remainder was added by this
  // signer alone.
  return (
    keyring.isSigner() && (facts.serialOffset - state.schedule.serialOffset) % SERIAL_STEP !== 0
  );
}

/** A deleted zone keeps its keys, because the parent may keep the DS. If it is added again, they sign it. */
function keepKeysAfterDeletion({ store }: Host, apex: string): OtherRows {
  const state = readKeyRow(store.reader, apex)?.state;
  return {
    reads: [],
    writes: isKeyState(state) ? [keyRowWrite(apex, clearKeyObservations(state))] : [],
  };
}
