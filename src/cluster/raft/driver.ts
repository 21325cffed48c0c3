// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the Raft core with a real clock, disk and network, and carries out the actions of each
 * Ready.
 *
 * Messages that promise something wait for the log. Its writes finish in order, so these messages
 * are sent in order too (R1 of src/state/raft/raft.ts). Entries are applied one after the other, in
 * parallel with that.
 */
import { membersOf, snapshotAt } from "../../state/raft/log.ts";
import { found, serverOf } from "../../state/raft/members.ts";
import {
  compact,
  forgetLeader,
  forgetProgress,
  persisted,
  propose,
  proposeMembers,
  readIndex,
  resumeAt,
  step,
  takeReady,
  tick,
  transfer,
  wakeAt,
} from "../../state/raft/raft.ts";
import { becomeFollower, type Raft } from "../../state/raft/state.ts";
import type {
  Entry,
  HardState,
  Members,
  Message,
  NodeId,
  Ready,
  SnapshotMeta,
} from "../../state/raft/types.ts";
import type { LogFile } from "./log-file.ts";

export interface Driver {
  readonly raft: Raft;
  step(message: Message): void;
  /** A server has opened a connection. */
  called(name: string): void;
  /** The connection of a server has ended that had called. */
  left(name: string): void;
  /** The last entry that was carried out. */
  applied(): number;
  /** How often another server has begun to lead. */
  leaderChanges(): number;
  /** False if this server does not lead. */
  propose(data: readonly Uint8Array[]): boolean;
  proposeMembers(members: Members): void;
  /** Begins a cluster of these servers. */
  found(ids: readonly NodeId[]): void;
  /** Goes on behind a saved state whose entries the log has lost. */
  resumeAt(snapshot: SnapshotMeta): void;
  /** Up to where the state must be for a read; null if this server does not lead, or lost its place. */
  readIndex(): Promise<number | null>;
  /** Resolves when entries up to `index` are applied. */
  appliedUpTo(index: number): Promise<void>;
  /** Gives leadership away, if it has it, and stops. `onStopped` has to end writes that wait. */
  stop(to: string | null, onStopped?: () => void): Promise<void>;
}

export interface DriverOptions {
  readonly raft: Raft;
  readonly log: LogFile;
  readonly now: () => number;
  readonly send: (message: Message) => void;
  readonly apply: (entry: Entry) => Promise<void>;
  /** Up to where the log may be forgotten, of what is applied. */
  readonly finished: (applied: number) => number;
  /** Forces that to disk. */
  readonly save?: () => Promise<void>;
  /** The timer has ended so much later than it should have. Milliseconds. */
  readonly onLate: (ms: number) => void;
  /** The disk takes nothing: this server behaves as if it was cut off from the others. */
  readonly isPaused?: () => boolean;
  /** Something could not be written or applied: the thread has to end (D3 of log-file.ts). */
  readonly fail: (error: unknown) => void;
}

/** Octets after which the log begins anew; and entries that stay, for servers that lack little. */
const LOG_SIZE_MAX = 16 * 1024 * 1024;
const LOG_ENTRIES_MAX = 4096;
const KEPT_ENTRIES = 256;
/** Well below the first limit, or each entry would make the log begin anew. */
const KEPT_SIZE_MAX = LOG_SIZE_MAX / 4;
const SHARED_SIZE_MAX = 64 * 1024;
/** A new leader is there by then, or is chosen as usual. Milliseconds. */
const HAND_OVER_MS = 100;

export function createDriver(options: DriverOptions): Driver {
  const { raft, log, now, send, isPaused = () => false } = options;
  // A write that waited for the disk fails when the thread stops.
  const fail = (error: unknown): void => void (isStopped || options.fail(error));
  const reads = new Map<number, (index: number | null) => void>();
  const applier = createApplier(raft.applied, options.apply, () => renewIfLarge(), fail);
  const countLeaders = createLeaderCount(raft);
  let hardState: HardState = { term: raft.term, vote: raft.vote };
  let timer: NodeJS.Timeout | null = null;
  let timerAt = Number.POSITIVE_INFINITY;
  let isRenewing = false;
  let isStopped = false;
  let lastContext = 0;

  const carryOut = (ready: Ready): void => {
    for (const message of ready.messages) send(message);
    hardState = ready.hardState ?? hardState;
    const finish = (): void => {
      persisted(raft, ready.written, now());
      for (const message of ready.afterWrite) {
        if (message.to === raft.id) step(raft, message, now());
        else send(message);
      }
    };
    // Most are heartbeats: with nothing on its way to disk, nothing has to be waited for.
    const written = log.write(ready);
    if (written === null) finish();
    else {
      written.then(() => {
        if (isStopped) return;
        finish();
        drain();
      }, fail);
    }
    if (ready.restored !== null) applier.restored(ready.restored.index);
    if (ready.committed.length > 0) applier.add(ready.committed);
    for (const { context, index } of ready.reads) {
      reads.get(context)?.(index);
      reads.delete(context);
    }
  };
  const drain = (): void => {
    for (let ready = takeReady(raft); ready !== null; ready = takeReady(raft)) carryOut(ready);
    countLeaders();
    arm();
  };
  const drainAfter = (change: () => void): void => {
    change();
    drain();
  };
  /** A heartbeat only puts the time off: the timer is left as it is, and checks again when it ends. */
  const arm = (): void => {
    const at = wakeAt(raft);
    if (isStopped || (timer !== null && timerAt <= at)) return;
    if (timer !== null) clearTimeout(timer);
    timerAt = at;
    timer = setTimeout(wake, delayUntil(at, now()));
  };
  const wake = (): void => {
    options.onLate(Math.max(0, now() - timerAt));
    // Messages that arrived during a stall come first: one may be from the leader that we wait for.
    if (raft.role !== "leader" && now() >= wakeAt(raft)) setImmediate(act);
    else act();
  };
  const act = (): void => {
    timer = null;
    if (isStopped) return;
    if (isPaused()) becomeFollower(raft, raft.term, "", now());
    else tick(raft, now());
    drain();
  };
  const renewIfLarge = (): void => {
    const isLarge = log.size() > LOG_SIZE_MAX || raft.log.entries.length > LOG_ENTRIES_MAX;
    if (!isLarge || isRenewing || isStopped) return;
    const applied = applier.applied();
    const index = Math.min(options.finished(applied), keptAfter(raft, applied));
    if (index <= raft.log.snapshot.index) return;
    isRenewing = true;
    const renew = async (): Promise<void> => {
      await options.save?.();
      if (!isStopped) await renewAt(raft, log, hardState, index);
      isRenewing = false;
    };
    renew().catch(fail);
  };
  drain();

  return {
    raft,
    applied: applier.applied,
    leaderChanges: countLeaders,
    step(message) {
      if (!isStopped && !isPaused()) drainAfter(() => step(raft, message, now()));
    },
    called: (name) => forgetProgress(raft, (id) => serverOf(id) === name),
    left(name) {
      if (isStopped || raft.leader === "" || serverOf(raft.leader) !== name) return;
      forgetLeader(raft, now());
      drain();
    },
    propose(data) {
      const isTaken = !isStopped && proposeAll(raft, data, now());
      drain();
      return isTaken;
    },
    proposeMembers: (members) => drainAfter(() => proposeMembers(raft, members, now())),
    found: (ids) => drainAfter(() => found(raft, ids, now())),
    resumeAt: (snapshot) => drainAfter(() => resumeAt(raft, snapshot, now())),
    readIndex: () =>
      new Promise((resolve) => {
        lastContext += 1;
        if (readIndex(raft, lastContext, now())) reads.set(lastContext, resolve);
        else resolve(null);
        drain();
      }),
    appliedUpTo: applier.upTo,
    async stop(to, onStopped = () => {}) {
      if (to !== null && raft.role === "leader" && membersOf(raft.log).voters.includes(to)) {
        transfer(raft, to, now());
        drain();
        await new Promise((resolve) => setTimeout(resolve, HAND_OVER_MS));
      }
      isStopped = true;
      if (timer !== null) clearTimeout(timer);
      onStopped();
      await applier.idle();
      await log.close();
    },
  };
}

/** Short entries share a message; long ones fill the window at once. */
function proposeAll(raft: Raft, data: readonly Uint8Array[], now: number): boolean {
  const isSent = (i: number): boolean => i === data.length - 1 || data[i]!.length > SHARED_SIZE_MAX;
  return data.every((one, i) => propose(raft, one, now, isSent(i)) !== null);
}

/** The last entry before those that stay. */
function keptAfter({ log }: Raft, applied: number): number {
  let index = applied;
  let size = 0;
  while (index > applied - KEPT_ENTRIES && size < KEPT_SIZE_MAX) {
    const entry = log.entries[index - log.snapshot.index - 1];
    size += entry?.kind === "data" ? entry.data.length : 0;
    index -= 1;
  }
  return index;
}

/** Begins the log anew behind `index`, unless a snapshot of the leader has passed that. */
async function renewAt(raft: Raft, log: LogFile, hardState: HardState, index: number) {
  if (index <= raft.log.snapshot.index) return;
  const { entries, unwritten } = raft.log;
  const rest = entries.filter((entry) => entry.index > index && entry.index < unwritten);
  await log.renew({ hardState, snapshot: snapshotAt(raft.log, index), entries: rest });
  compact(raft, index);
}

/** Timers count whole milliseconds, and may end up to one early: the thread would wake twice. */
function delayUntil(at: number, now: number): number {
  return Math.max(1, Math.ceil(at - now) + 1);
}

/** Applies entries one after the other, beside all else. `onDone` is called after each batch. */
function createApplier(
  first: number,
  apply: DriverOptions["apply"],
  onDone: () => void,
  fail: DriverOptions["fail"],
) {
  let waiting: { readonly index: number; readonly resolve: () => void }[] = [];
  let applying: Promise<void> = Promise.resolve();
  let applied = first;
  const applyAll = async (entries: readonly Entry[]): Promise<void> => {
    for (const entry of entries) {
      await apply(entry);
      applied = entry.index;
      const done = waiting.filter(({ index }) => index <= applied);
      waiting = waiting.filter(({ index }) => index > applied);
      for (const { resolve } of done) resolve();
    }
    onDone();
  };
  return {
    applied: () => applied,
    add(entries: readonly Entry[]): void {
      applying = applying.then(() => applyAll(entries)).catch(fail);
    },
    /** The state of another server has come, up to this entry. */
    restored(index: number): void {
      applied = Math.max(applied, index);
    },
    upTo: (index: number): Promise<void> =>
      new Promise((resolve) => {
        if (index <= applied) resolve();
        else waiting.push({ index, resolve });
      }),
    idle: () => applying,
  };
}

/** Checks for a new leader, and returns how often the leader has changed. */
function createLeaderCount(raft: Raft): () => number {
  let last = raft.leader;
  let changes = 0;
  return () => {
    if (raft.leader === "" || raft.leader === last) return changes;
    if (last !== "") changes += 1;
    last = raft.leader;
    return changes;
  };
}
