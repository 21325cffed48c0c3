// SPDX-License-Identifier: Apache-2.0
/**
 * Takes the keys of each zone through their life. This file knows the states, and when a zone is due;
 * the work is in stepping/, which only a signer loads.
 *
 * Invariants
 *   S1  A step is a transaction on the state that it was made from. So a second signer that steps at the
 *       same time does no harm, although one is chosen.
 *   S2  Nothing that a step depends on is in memory only. Another signer goes on from the row.
 *   S3  Nothing steps while the clock is not trusted.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { Fault } from "../../base/faults.ts";
import { changesOf, findRow, type SortedList } from "../../base/sorted-list.ts";
import { createAlarms } from "../../job-loop/alarms.ts";
import { KEYS_FOLDER, zoneFileName } from "../../keys/key-folder.ts";
import type { KeyPair } from "../../keys/key-pair.ts";
import { apexOf } from "../../resource/changes.ts";
import type { Zone } from "../../resource/types.ts";
import type { Host, OtherRows, Service } from "../../service-host/service.ts";
import { isKeyState, type KeyState } from "../../sign/key-state.ts";
import { unobserved } from "../../sign/key-steps.ts";
import { SERIAL_STEP } from "../../sign/windows.ts";
import { keyRowWrite, readKeyRow, unreadableKeyState } from "../../store/key-rows.ts";
import type { KeyImport } from "./import/adopt.ts";
import { OTHER_ZONES_SCOPE, openKeyBook } from "./key-book.ts";
import type { Keyring } from "./keyring.ts";
import { RemovedKeys } from "./removed-keys.ts";
import type { Clock, Confirmation, Outcome, Shared } from "./stepping/context.ts";
import type { Runner } from "./stepping/runner.ts";

export type { Clock, Confirmation, Outcome };

type Hooks = "configured" | "tick" | "onStore" | "storeLags" | "reportPart" | "rowsOfDeletion";

export interface Stepper extends Required<Pick<Service, Hooks | "close">> {
  /** A fault if the zone has a state that cannot be read. */
  stateOf(apex: string): KeyState | Fault | null;
  /** Also of zones that were removed. */
  states(): ReadonlyMap<string, KeyState | Fault>;
  /** Why a zone gets no first keys. */
  obstacleOf(apex: string): Fault | null;
  /** An obstacle that lies with this machine. Without an apex: the first of a zone that the API has not made. */
  unsavedKey(apex?: string): Fault | null;
  /** State or obstacle of these zones has changed. */
  onChange(listener: (apexes: readonly string[]) => void): void;
  roll(apex: string, kind: "zsk" | "ksk" | "algorithm"): Promise<Outcome>;
  abort(apex: string): Promise<Outcome>;
  forget(apex: string, isForced: boolean): Promise<Outcome>;
  confirm(apex: string, confirmation: Confirmation): Promise<Outcome>;
  /** Gives a zone the state of `importedState`, and the private keys that it names. */
  adopt(apex: string, state: KeyState, keys: readonly KeyPair[]): Promise<Outcome>;
  /** The same with the state that follows from what another signer serves. */
  importKeys(apex: string, request: KeyImport): Promise<Outcome>;
}

export function createStepper(host: Host, keyring: Keyring, clock: Clock): Stepper {
  const s = createShared(host, keyring, clock);
  const { book, due, alarms } = s;
  let loading: Promise<Runner> | null = null;
  let runner: Runner | null = null;
  const load = (): Promise<Runner> => {
    loading ??= import("./stepping/runner.ts").then((it) => (runner = it.createRunner(s)));
    return loading;
  };
  const wake = (apexes: Iterable<string>): void => {
    for (const apex of apexes) due.add(apex);
    if (runner !== null) runner.run();
    else if (due.size > 0 && keyring.isSigner()) void load().then((it) => it.run());
  };
  host.loop.signing.onServed((apex) => {
    book.check(apex);
    const state = book.states.get(apex);
    if (!isKeyState(state)) return;
    if (noteServed(s, apex, state)) wake([apex]);
    if (isSerialAhead(s, apex, state)) void load().then((it) => it.raiseSerial(apex, state.step));
  });
  keyring.onChange(wake);
  const removedKeys = new RemovedKeys(s, async (apex) => (await load()).forget(apex, false));
  /** Zones whose obstacle may be that, among possibly thousands with others. */
  const unsaved = new Set<string>();
  s.listeners.push((apexes) => {
    for (const apex of apexes) if (s.obstacles.has(apex)) unsaved.add(apex);
  });
  return {
    stateOf: s.stateOf,
    states: () => book.states,
    obstacleOf: (apex) => s.obstacles.get(apex) ?? null,
    unsavedKey(only) {
      for (const apex of only === undefined ? unsaved : [only]) {
        const [zone, fault] = [s.zoneOf(apex), s.obstacles.get(apex)];
        const isUnreadable = fault?.key === "DNSSEC_KEY_UNREADABLE" && s.stateOf(apex) === null;
        if (fault?.key !== "DNSSEC_KEY_UNSAVED" && !isUnreadable) unsaved.delete(apex);
        // Only the signer that steps drops the obstacle of a zone that is no longer signed.
        else if (typeof zone?.dnssec === "object" && (only || !zone.isFromApi)) return fault;
      }
      return null;
    },
    onChange: (listener) => void s.listeners.push(listener),
    roll: async (apex, kind) => (await load()).roll(apex, kind),
    abort: async (apex) => (await load()).abort(apex),
    forget: async (apex, isForced) => (await load()).forget(apex, isForced),
    confirm: async (apex, confirmation) => (await load()).confirm(apex, confirmation),
    adopt: async (apex, state, keys) => (await load()).adopt(apex, state, keys),
    importKeys: async (apex, request) => (await load()).importKeys(apex, request),
    configured(_, { zones }) {
      const { removed, put } = changesOf(s.zones, zones, apexOf);
      // A zone may have been removed while the server was stopped, and have left its DS behind.
      if (s.zones.length === 0) for (const apex of book.states.keys()) due.add(apex);
      s.zones = zones;
      const isKnown = (apex: string): boolean => s.stateOf(apex) !== null || s.obstacles.has(apex);
      const concerned = put.filter(({ apex, dnssec }) => dnssec !== undefined || isKnown(apex));
      const apexes = [...removed.filter(isKnown), ...concerned.map(apexOf)];
      for (const apex of apexes) book.check(apex);
      for (const { apex } of concerned) removedKeys.endAbsence(apex);
      wake(apexes);
    },
    onStore(changes) {
      const apexes = book.take(changes);
      for (const apex of apexes) s.settle(apex);
      if (apexes.length > 0) for (const listener of s.listeners) listener(apexes);
      if (changes?.some(({ scope }) => scope === OTHER_ZONES_SCOPE) ?? true) runner?.onRoster();
      wake(apexes);
    },
    tick() {
      wake(alarms.ringing());
      void removedKeys.sweepIfDue();
    },
    storeLags: book.lags,
    reportPart: () => ({
      signing: keyring.isSigner() ? "signer" : "receiver",
      ...(host.now() < s.cannotAddUntil && { cannotAddKeys: true }),
    }),
    rowsOfDeletion: async (apex) => rowsOfDeletion(host, apex),
    async close() {
      s.isClosed = true;
      (await loading)?.close();
    },
  };
}

function createShared(host: Host, keyring: Keyring, clock: Clock): Shared {
  const zoneOf = (apex: string): Zone | undefined => findRow(s.zones, apex, apexOf);
  const s = { zones: [] as SortedList<Zone> };
  const book = openKeyBook(host, (apex) => zoneOf(apex) !== undefined);
  const obstacles = new Map<string, Fault>();
  const orphans = keyFolders(host.stateFolder);
  for (const apex of book.states.keys()) orphans.delete(zoneFileName(apex));
  const isOrphan = (apex: string): boolean => orphans.size > 0 && orphans.has(zoneFileName(apex));
  const stateOf: Shared["stateOf"] = (apex) => {
    const state = book.states.get(apex);
    if (state !== undefined) return state;
    const trouble = book.trouble();
    if (trouble !== null) return isOrphan(apex) || zoneOf(apex)?.dnssec ? trouble : null;
    // With a policy the zone waits for its keys anyway.
    if (!isOrphan(apex) || typeof zoneOf(apex)?.dnssec === "object" || !keyring.isSigner()) {
      return null;
    }
    const detail = `${apex} has key files, but the store has no state for them yet`;
    return obstacles.get(apex) ?? unreadableKeyState(detail);
  };
  const settle = (apex: string): void => {
    obstacles.delete(apex);
    if (orphans.size > 0) orphans.delete(zoneFileName(apex));
  };
  const parts = { host, keyring, clock, book, obstacles, zoneOf, stateOf, isOrphan, settle };
  const times = { due: new Set<string>(), alarms: createAlarms(), cannotAddUntil: 0 };
  const rest = { listeners: [], largestTtls: new Map<string, number>(), isClosed: false };
  return Object.assign(s, parts, times, rest);
}

function keyFolders(stateFolder: string): Set<string> {
  try {
    return new Set(readdirSync(join(stateFolder, KEYS_FOLDER)));
  } catch {
    // If the folder is there, the keyring names the cause before a key is made.
    return new Set();
  }
}

/** True if the version in force may change the state. */
function noteServed({ host, largestTtls }: Shared, apex: string, state: KeyState): boolean {
  const ttl = host.loop.signing.factsOf(apex)?.largestTtl ?? 0;
  // It may be lowered again before the zone has its turn.
  if (ttl > Math.max(state.zoneTtl.ttlSecs, largestTtls.get(apex) ?? 0)) largestTtls.set(apex, ttl);
  return ttl !== state.zoneTtl.ttlSecs || (state.servedAt === null && state.phase !== "steady");
}

/**
 * Each signer moves the serial by itself when flattened records change, when a zone gets fewer slices,
 * and when the clock is set back. Then the row has to pass that serial, for signers that have missed the
 * change, and for a start without the saved table.
 */
function isSerialAhead({ host, keyring }: Shared, apex: string, state: KeyState): boolean {
  const facts = host.loop.signing.factsOf(apex);
  if (!facts?.windows.length || facts.step !== state.step) return false;
  return (
    keyring.isSigner() && (facts.serialOffset - state.schedule.serialOffset) % SERIAL_STEP !== 0
  );
}

/** The keys stay, since the DS may: if the zone is added again, it is signed with them. */
function rowsOfDeletion({ store }: Host, apex: string): OtherRows {
  const state = readKeyRow(store.reader, apex)?.state;
  return { reads: [], writes: isKeyState(state) ? [keyRowWrite(apex, unobserved(state))] : [] };
}
