// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the Raft core (src/state/raft) with a real clock, disk and network. As in etcd's raft, the
 * core does no I/O. It returns a `Ready` with entries to persist, messages to send and committed
 * entries to apply, and the driver carries that out.
 *
 * Votes and acknowledgements are sent only after the log is written. Its writes finish in order, so
 * these messages are sent in order too (R1 of src/state/raft/raft.ts). In parallel, committed
 * entries are applied one at a time.
 */
import { currentMembersOf, snapshotAt } from "../../state/raft/log.ts";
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
  /**
   * Reports that a server has connected. It may have restarted, so the leader forgets its progress.
   */
  called(name: string): void;
  /**
   * Reports that the incoming connection of a server has ended. If that was the leader, it is
   * forgotten.
   */
  left(name: string): void;
  /** The index of the last applied entry. */
  applied(): number;
  leaderChanges(): number;
  /** Returns false if this server is not the leader. */
  propose(data: readonly Uint8Array[]): boolean;
  proposeMembers(members: Members): void;
  /** Bootstraps a cluster of these servers. */
  found(ids: readonly NodeId[]): void;
  /** Restarts the log after a saved state whose entries the log has lost. */
  resumeAt(snapshot: SnapshotMeta): void;
  /**
   * The index that must be applied before a linearizable read. Null if this server is not the
   * leader, or loses leadership meanwhile.
   */
  readIndex(): Promise<number | null>;
  /** Resolves when entries up to `index` are applied. */
  appliedUpTo(index: number): Promise<void>;
  /**
   * Transfers leadership to `to` if this server leads, and stops. `onStopped` must end any writes
   * that wait for the disk.
   */
  stop(to: string | null, onStopped?: () => void): Promise<void>;
}

export interface DriverOptions {
  readonly raft: Raft;
  readonly log: LogFile;
  readonly now: () => number;
  readonly send: (message: Message) => void;
  readonly apply: (entry: Entry) => Promise<void>;
  /** Returns the index up to which the log may be compacted, given the applied index. */
  readonly finished: (applied: number) => number;
  /** Syncs the applied state to disk, before the log is compacted. */
  readonly save?: () => Promise<void>;
  /** Called with the time by which the timer has fired late. */
  readonly onLate: (ms: number) => void;
  /**
   * True while the disk accepts no writes. The server then behaves as if it were cut off from the
   * others.
   */
  readonly isPaused?: () => boolean;
  /** Called when a write or an apply has failed. The thread must end (D3 of log-file.ts). */
  readonly fail: (error: unknown) => void;
}

/** The log is compacted when it exceeds either of these limits. */
const LOG_SIZE_MAX = 16 * 1024 * 1024;
const LOG_ENTRIES_MAX = 4096;
/** Applied entries that a compaction keeps, for servers that are slightly behind. */
const KEPT_ENTRIES = 256;
/**
 * The most octets that a compaction keeps. It is well below LOG_SIZE_MAX, or each entry would
 * trigger another compaction.
 */
const KEPT_SIZE_MAX = LOG_SIZE_MAX / 4;
/** An entry of more octets is sent at once, without waiting for the rest of its batch. */
const SHARED_SIZE_MAX = 64 * 1024;
/**
 * How long a stopping leader waits for the transfer of leadership. If that fails, a normal election
 * follows.
 */
const HAND_OVER_MS = 100;

export function createDriver(options: DriverOptions): Driver {
  const { raft, log, now, send, isPaused = () => false } = options;
  // Errors after a stop are ignored, because a write that waited for the disk fails then.
  const fail = (error: unknown): void => void (isStopped || options.fail(error));
  // The reads that wait for a majority, by "context": a number that identifies each to the core.
  const pendingReads = new Map<number, (index: number | null) => void>();
  const applier = createApplier(raft.applied, options.apply, () => compactIfLarge(), fail);
  const countLeaders = createLeaderCount(raft);
  let hardState: HardState = { term: raft.term, vote: raft.vote };
  let timer: NodeJS.Timeout | null = null;
  let timerAt = Number.POSITIVE_INFINITY;
  let isCompacting = false;
  let isStopped = false;
  let lastContext = 0;

  const processReady = (ready: Ready): void => {
    for (const message of ready.messages) send(message);
    hardState = ready.hardState ?? hardState;
    // Tells the core that the write is on disk, and sends the messages that had to wait for it.
    const afterPersisted = (): void => {
      persisted(raft, ready.written, now());
      for (const message of ready.afterWrite) {
        if (message.to === raft.id) step(raft, message, now());
        else send(message);
      }
    };

    // Most Readys are heartbeats. If no write is pending, there is nothing to wait for.
    const written = log.write(ready);
    if (written === null) afterPersisted();
    else {
      written.then(() => {
        if (isStopped) return;
        afterPersisted();
        drain();
      }, fail);
    }

    if (ready.restored !== null) applier.restored(ready.restored.index);
    if (ready.committed.length > 0) applier.add(ready.committed);
    for (const { context, index } of ready.reads) {
      pendingReads.get(context)?.(index);
      pendingReads.delete(context);
    }
  };

  const drain = (): void => {
    for (let ready = takeReady(raft); ready !== null; ready = takeReady(raft)) processReady(ready);
    countLeaders();
    armTimer();
  };
  const drainAfter = (change: () => void): void => {
    change();
    drain();
  };

  /**
   * A heartbeat only postpones the deadline. The timer is then left as it is, and checks again when
   * it fires.
   */
  const armTimer = (): void => {
    const dueAt = wakeAt(raft);
    if (isStopped || (timer !== null && timerAt <= dueAt)) return;
    if (timer !== null) clearTimeout(timer);
    timerAt = dueAt;
    timer = setTimeout(onTimer, delayUntil(dueAt, now()));
  };

  const onTimer = (): void => {
    options.onLate(Math.max(0, now() - timerAt));
    // Read the messages that arrived during a stall before starting an election: one may be from
    // the leader.
    if (raft.role !== "leader" && now() >= wakeAt(raft)) setImmediate(runTick);
    else runTick();
  };

  const runTick = (): void => {
    timer = null;
    if (isStopped) return;
    // A paused server becomes a follower without a leader (""), and starts no election.
    if (isPaused()) becomeFollower(raft, raft.term, "", now());
    else tick(raft, now());
    drain();
  };

  const compactIfLarge = (): void => {
    const isLarge = log.size() > LOG_SIZE_MAX || raft.log.entries.length > LOG_ENTRIES_MAX;
    if (!isLarge || isCompacting || isStopped) return;

    const applied = applier.applied();
    const index = Math.min(options.finished(applied), findCompactionLimit(raft, applied));
    if (index <= raft.log.snapshot.index) return;

    isCompacting = true;
    const saveAndCompact = async (): Promise<void> => {
      await options.save?.();
      if (!isStopped) await compactLog(raft, log, hardState, index);
      isCompacting = false;
    };
    saveAndCompact().catch(fail);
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
      const isAccepted = !isStopped && proposeAll(raft, data, now());
      drain();
      return isAccepted;
    },
    proposeMembers: (members) => drainAfter(() => proposeMembers(raft, members, now())),
    found: (ids) => drainAfter(() => found(raft, ids, now())),
    resumeAt: (snapshot) => drainAfter(() => resumeAt(raft, snapshot, now())),
    readIndex: () =>
      new Promise((resolve) => {
        lastContext += 1;
        if (readIndex(raft, lastContext, now())) pendingReads.set(lastContext, resolve);
        else resolve(null);
        drain();
      }),
    appliedUpTo: applier.upTo,
    async stop(to, onStopped = () => {}) {
      if (to !== null && raft.role === "leader" && currentMembersOf(raft.log).voters.includes(to)) {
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

function proposeAll(raft: Raft, data: readonly Uint8Array[], now: number): boolean {
  const sendsNow = (i: number): boolean =>
    i === data.length - 1 || data[i]!.length > SHARED_SIZE_MAX;
  return data.every((entry, i) => propose(raft, entry, now, sendsNow(i)) !== null);
}

/** Returns the highest index that may be compacted, so that enough applied entries are kept. */
function findCompactionLimit({ log }: Raft, applied: number): number {
  let index = applied;
  let size = 0;
  while (index > applied - KEPT_ENTRIES && size < KEPT_SIZE_MAX) {
    const entry = log.entries[index - log.snapshot.index - 1];
    size += entry?.kind === "data" ? entry.data.length : 0;
    index -= 1;
  }
  return index;
}

/** Compacts the log up to `index`, unless a snapshot from the leader has already passed it. */
async function compactLog(raft: Raft, log: LogFile, hardState: HardState, index: number) {
  if (index <= raft.log.snapshot.index) return;

  const { entries, unwritten } = raft.log;
  // Entries from `unwritten` on have not been handed to the log yet, and follow with a later write.
  const keptEntries = entries.filter((entry) => entry.index > index && entry.index < unwritten);
  await log.renew({ hardState, snapshot: snapshotAt(raft.log, index), entries: keptEntries });
  compact(raft, index);
}

/**
 * Adds a millisecond, because a timer may fire up to one early and the thread would then wake
 * twice.
 */
function delayUntil(dueAt: number, now: number): number {
  return Math.max(1, Math.ceil(dueAt - now) + 1);
}

/**
 * Applies committed entries one at a time, in the background. `onDone` is called after each batch.
 */
function createApplier(
  initialIndex: number,
  apply: DriverOptions["apply"],
  onDone: () => void,
  fail: DriverOptions["fail"],
) {
  let waiters: { readonly index: number; readonly resolve: () => void }[] = [];
  let applying: Promise<void> = Promise.resolve();
  let applied = initialIndex;

  const applyAll = async (entries: readonly Entry[]): Promise<void> => {
    for (const entry of entries) {
      await apply(entry);
      applied = entry.index;

      const done = waiters.filter(({ index }) => index <= applied);
      waiters = waiters.filter(({ index }) => index > applied);
      for (const { resolve } of done) resolve();
    }
    onDone();
  };

  return {
    applied: () => applied,
    add(entries: readonly Entry[]): void {
      applying = applying.then(() => applyAll(entries)).catch(fail);
    },
    /** Records that a snapshot up to this index has been installed. */
    restored(index: number): void {
      applied = Math.max(applied, index);
    },
    upTo: (index: number): Promise<void> =>
      new Promise((resolve) => {
        if (index <= applied) resolve();
        else waiters.push({ index, resolve });
      }),
    idle: () => applying,
  };
}

/** Checks for a new leader, and returns how often the leader has changed. */
function createLeaderCount(raft: Raft): () => number {
  let lastLeader = raft.leader;
  let changes = 0;
  return () => {
    if (raft.leader === "" || raft.leader === lastLeader) return changes;
    if (lastLeader !== "") changes += 1;
    lastLeader = raft.leader;
    return changes;
  };
}
