// SPDX-License-Identifier: Apache-2.0
/**
 * Notifies the main thread when the state of the cluster has changed: a new revision of the
 * configuration, a staged rollout, or forced states. It first puts the files of a revision in
 * place, where the server loads them ("shows" it). While a server catches up, it announces only the
 * latest state. `store` holds the revisions; "rows" are the changes made at run time.
 */
import { withTimeout } from "../../base/system/timeout.ts";
import type {
  RaftReport,
  RevisionLoaded,
  StagedRevision,
} from "../../runtime/threads/cluster-messages.ts";
import {
  currentRevisionNumber,
  type Outcome,
  type SavedCluster,
} from "../../state/revision/changes.ts";
import { isDiskError } from "./disk.ts";
import type { Store } from "./store.ts";

export interface Notifier {
  /** Announces the revision in force. */
  revision(): void;
  /** Puts the files of the revision in force in place, and announces it if it has changed. */
  show(): Promise<void>;
  /** Announces the forced states. `saved` is a later state than that of the store. */
  forced(saved?: Pick<SavedCluster, "index" | "forced">): void;
  /** Announces the staged revision and its share of clients, if either has changed. */
  staged(): Promise<void>;
  /** Call this after each applied entry. `isLast` is true if no later one is waiting. */
  after(outcome: Outcome | null, isLast: boolean): Promise<void>;
  /**
   * Announces the whole state. A server that has lost it announces no revision and no forced
   * states.
   */
  all(): Promise<void>;
  /**
   * Calls `all` at a start, unless the disk is full. With `isByEntries` (Raft), it also waits if a
   * catch-up was interrupted, because the state may then be an intermediate one.
   */
  begin(isByEntries?: boolean): Promise<void>;
  /** True while the state has not been announced since the start. */
  isHeld(): boolean;
  /** Takes the result of loading a revision. */
  loaded(loaded: RevisionLoaded): Promise<void>;
}

type Post = (report: RaftReport) => void;
/** Resolves when the local store has the rows that the cluster has committed. */
type UpToDate = () => Promise<void>;
/** A change of the state that is not announced yet. */
type Pending = "revision" | "forced" | "all";

/** The longest that a slow store may delay a revision, and the drains queued behind it. */
const ROWS_MS_MAX = 5000;

/**
 * Puts the files of the revision in place, after the rows that were written before it: the serial
 * of a changed zone file depends on them.
 */
async function showAfterRows(store: Store, rows?: UpToDate): Promise<boolean> {
  if (rows !== undefined && currentRevisionNumber(store.state) > store.shown()) {
    await withTimeout(
      rows().catch(() => {}),
      ROWS_MS_MAX,
      { ref: false },
    );
  }
  return store.show();
}

/** `postHere` sends reports that followers must not get. */
export function createNotifier(
  store: Store,
  post: Post,
  postHere = post,
  rows?: UpToDate,
): Notifier {
  // The number of the revision that was announced last.
  let announced = 0;
  const announceRevision = (): void => {
    announced = currentRevisionNumber(store.state);
    post({ kind: "revision", revision: announced });
  };

  const show = async (): Promise<void> => {
    // After the list of revisions was lost, the files of the same revision may be in place already.
    if ((await showAfterRows(store, rows)) || announced !== currentRevisionNumber(store.state))
      announceRevision();
  };

  const forced: Notifier["forced"] = ({ index, forced: list } = store.state) =>
    post({ kind: "forced", index, list });

  const pending = new Set<Pending>();
  const stages = createStageNotifier(store, post);
  const all = async (): Promise<void> => {
    if ((await showAfterRows(store, rows)) || currentRevisionNumber(store.state) > 0)
      announceRevision();
    // Announce even "no rollout", because the control thread may know of one from this thread's
    // predecessor.
    stages.notify(await store.showStaged());
    if (store.state.index > 0) forced();
    pending.clear();
  };

  return {
    revision: announceRevision,
    show,
    forced,
    staged: stages.poll,
    all,
    isHeld: () => pending.has("all"),
    async after(outcome: Outcome | null, isLast: boolean): Promise<void> {
      // "accepted" is a new revision, and "moved" a step of its rollout. "done" is any other
      // change, such as a drain.
      if (outcome?.kind === "accepted" || outcome?.kind === "moved") pending.add("revision");
      if (outcome?.kind === "done") pending.add("forced");

      if (!isLast) return;
      if (pending.has("all")) return all();

      if (pending.has("revision")) {
        await show();
        await stages.poll();
      }
      if (pending.has("forced")) forced();
      pending.clear();
    },
    async begin(isByEntries = false): Promise<void> {
      const [current, shown] = [currentRevisionNumber(store.state), store.shown()];
      // The whole state is pending until `all` has succeeded.
      pending.add("all");
      const wasCatchingUp = isByEntries && current > 0 && shown !== current;
      if (!wasCatchingUp) await all().catch(ignoreDiskError);

      // Meanwhile the revision on disk stays in service, unless it has a higher number, which means
      // an earlier cluster.
      const isOnDisk = pending.has("all") && shown > 0 && shown <= current;
      if (isOnDisk) postHere({ kind: "revision", revision: shown });
    },
    async loaded({ revision: number, inForce }: RevisionLoaded): Promise<void> {
      stages.loaded(number);
      // Nothing is done while a later revision is still to be announced.
      if (pending.has("all") || pending.has("revision")) return;

      try {
        if (stages.isNotified()) await stages.poll();
        // Once the latest revision is in force, the files that only older ones had can be removed.
        const isLatest = inForce && number === currentRevisionNumber(store.state);
        // Removing files may change what a path means, so the revision is loaded once more.
        if (isLatest && store.tidy()) announceRevision();
      } catch (error) {
        // Leftover files are not served, and are removed with the next revision.
        ignoreDiskError(error);
      }
    },
  };
}

function ignoreDiskError(error: unknown): void {
  if (!isDiskError(error)) throw error;
}

function createStageNotifier(store: Store, post: Post) {
  // The staged revision that was announced last; null for none.
  let notified: StagedRevision | null = null;
  // The number of the revision that the server has loaded last for all clients.
  let loadedLast = 0;
  const notify = (staged: StagedRevision | null): void => {
    notified = staged;
    post({ kind: "staged", staged });
  };

  return {
    notify,
    isNotified: (): boolean => notified !== null,
    loaded(revision: number): void {
      loadedLast = revision;
    },
    async poll(): Promise<void> {
      const next = await store.showStaged();
      // A promoted revision stays staged for its clients until the server has loaded it for all
      // clients.
      const isAwaited =
        notified?.revision === currentRevisionNumber(store.state) &&
        notified.revision !== loadedLast;
      if (next === null && isAwaited) return;

      if (next?.revision !== notified?.revision || next?.share !== notified?.share) notify(next);
    },
  };
}

/** Returns a function that runs actions one at a time, in the order of the calls. */
export function createTurns(): <T>(act: () => Promise<T>) => Promise<T> {
  let last: Promise<unknown> = Promise.resolve();
  return (act) => {
    const result = last.then(act);
    last = result.catch(() => {});
    return result;
  };
}
