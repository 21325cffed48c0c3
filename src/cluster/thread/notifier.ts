// SPDX-License-Identifier: Apache-2.0
/** Announces to the main thread what servers have agreed on. */
import { setTimeout as pause } from "node:timers/promises";
import type { RaftReport, RevisionLoaded, StagedRevision } from "../../runtime/threads/messages.ts";
import { currentNumber, type Outcome, type SavedCluster } from "../../state/revision/changes.ts";
import { isDiskError } from "./disk.ts";
import type { Store } from "./store.ts";

/** Sends changes of the state to the main thread. */
export interface Notifier {
  revision(): void;
  /** Puts the files of the revision in force in place, and announces it if it is another one. */
  show(): Promise<void>;
  /** `saved`: a later state than that of the store. */
  forced(saved?: Pick<SavedCluster, "index" | "forced">): void;
  /** The revision that is rolled out in stages, or its share, may be another one. */
  staged(): Promise<void>;
  /** An entry was carried out; `isLast`: there is no later one. */
  after(outcome: Outcome | null, isLast: boolean): Promise<void>;
  /** The state is there as a whole; a server that has lost it announces nothing. */
  all(): Promise<void>;
  /** `all` for a start, unless the state may be an old one of a catch-up `isByEntries`, or the disk is full. */
  begin(isByEntries?: boolean): Promise<void>;
  /** Nothing was announced since the start. */
  isHeld(): boolean;
  /** The result of loading a revision. */
  loaded(loaded: RevisionLoaded): Promise<void>;
}

type Post = (report: RaftReport) => void;
/** Resolves when the store of this server has what the cluster has agreed on. */
type UpToDate = () => Promise<void>;
/** A change of the state that is not announced yet. */
type Pending = "revision" | "forced" | "all";

/** A store that is slower than this must not hold up the revision, nor the drains behind it. Milliseconds. */
const ROWS_MS_MAX = 5000;

/** The serial of a changed zone file follows from the rows that were written before its revision. */
async function showAfter(store: Store, rows?: UpToDate): Promise<boolean> {
  if (rows !== undefined && currentNumber(store.state) > store.shown()) {
    await Promise.race([rows().catch(() => {}), pause(ROWS_MS_MAX, null, { ref: false })]);
  }
  return store.show();
}

/** `postHere`: for reports that followers must not get. */
export function createNotifier(
  store: Store,
  post: Post,
  postHere = post,
  rows?: UpToDate,
): Notifier {
  let announced = 0;
  const revision = (): void => {
    announced = currentNumber(store.state);
    post({ kind: "revision", revision: announced });
  };
  const show = async (): Promise<void> => {
    // After the list of revisions was lost, the files of the same revision may be in place already.
    if ((await showAfter(store, rows)) || announced !== currentNumber(store.state)) revision();
  };
  const forced: Notifier["forced"] = ({ index, forced: list } = store.state) =>
    post({ kind: "forced", index, list });
  const pending = new Set<Pending>();
  const stages = createStageNotifier(store, post);
  const all = async (): Promise<void> => {
    if ((await showAfter(store, rows)) || currentNumber(store.state) > 0) revision();
    // Also to a control thread that knows of a rollout from an earlier thread than this.
    stages.notify(await store.showStaged());
    if (store.state.index > 0) forced();
    pending.clear();
  };
  return {
    revision,
    show,
    forced,
    staged: stages.poll,
    all,
    isHeld: () => pending.has("all"),
    async after(outcome: Outcome | null, isLast: boolean): Promise<void> {
      if (outcome?.kind === "accepted" || outcome?.kind === "moved") pending.add("revision");
      if (outcome?.kind === "done") pending.add("forced");
      // A server that catches up goes straight to the latest state.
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
      const [current, shown] = [currentNumber(store.state), store.shown()];
      pending.add("all");
      const wasCatchingUp = isByEntries && current > 0 && shown !== current;
      if (!wasCatchingUp) await all().catch(ignoreDiskError);
      // The revision on disk stays in service. A higher number is that of an earlier cluster.
      const isOnDisk = pending.has("all") && shown > 0 && shown <= current;
      if (isOnDisk) postHere({ kind: "revision", revision: shown });
    },
    async loaded({ revision: number, inForce }: RevisionLoaded): Promise<void> {
      stages.loaded(number);
      if (pending.has("all") || pending.has("revision")) return;
      try {
        if (stages.isNotified()) await stages.poll();
        // Nothing in force needs the files that only older revisions had.
        const isLatest = inForce && number === currentNumber(store.state);
        if (isLatest && store.tidy()) revision();
      } catch (error) {
        // Files that stay are not served, and go with the next revision.
        ignoreDiskError(error);
      }
    },
  };
}

function ignoreDiskError(error: unknown): void {
  if (!isDiskError(error)) throw error;
}

/** The part about the revision that is rolled out in stages. */
function createStageNotifier(store: Store, post: Post) {
  let notified: StagedRevision | null = null;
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
      // Its clients keep it until the server has loaded it for all of them.
      const isAwaited =
        notified?.revision === currentNumber(store.state) && notified.revision !== loadedLast;
      if (next === null && isAwaited) return;
      if (next?.revision !== notified?.revision || next?.share !== notified?.share) notify(next);
    },
  };
}

/** Runs actions one after the other. */
export function createTurns(): <T>(act: () => Promise<T>) => Promise<T> {
  let last: Promise<unknown> = Promise.resolve();
  return (act) => {
    const own = last.then(act);
    last = own.catch(() => {});
    return own;
  };
}
