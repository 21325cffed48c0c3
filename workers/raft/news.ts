// SPDX-License-Identifier: Apache-2.0
/** Announces to the main thread what servers have agreed on. */
import { currentNumber, type Outcome } from "../../src/fleet/changes.ts";
import type { RaftReport, RevisionLoaded, StagedRevision } from "../../src/server/messages.ts";
import type { Store } from "./store.ts";

/** What the main thread hears of the state. */
export interface News {
  revision(): void;
  forced(): void;
  /** The revision that is rolled out in stages, or its share, may be another one. */
  staged(): Promise<void>;
  /** An entry was carried out; `isLast`: there is no later one. */
  after(outcome: Outcome | null, isLast: boolean): Promise<void>;
  /** The state is there as a whole; a server that has lost it has nothing to tell. */
  all(): Promise<void>;
  /** What came of a revision. */
  loaded(loaded: RevisionLoaded): Promise<void>;
}

export function createNews(store: Store, post: (report: RaftReport) => void): News {
  const revision = (): void => post({ kind: "revision", revision: currentNumber(store.state) });
  const forced = (): void => post({ kind: "forced", list: store.state.forced });
  let isForcedNew = false;
  let isStagedNew = false;
  let told: StagedRevision | null = null;
  let loadedLast = 0;
  const tellStaged = (staged: StagedRevision | null): void => {
    told = staged;
    post({ kind: "staged", staged });
  };
  const staged = async (): Promise<void> => {
    const next = await store.showStaged();
    // Its clients keep it until the server has loaded it for all of them.
    const isAwaited = told?.revision === currentNumber(store.state) && told.revision !== loadedLast;
    if (next === null && isAwaited) return;
    if (next?.revision !== told?.revision || next?.share !== told?.share) tellStaged(next);
  };
  return {
    revision,
    forced,
    staged,
    async after(outcome: Outcome | null, isLast: boolean): Promise<void> {
      const isMoved = outcome?.kind === "moved";
      if ((outcome?.kind === "accepted" || isMoved) && (await store.show())) revision();
      isStagedNew ||= outcome?.kind === "accepted" || isMoved;
      isForcedNew ||= outcome?.kind === "done";
      // A server that has to catch up does not do again what was forced in the past.
      if (!isLast) return;
      if (isStagedNew) await staged();
      if (isForcedNew) forced();
      isStagedNew = false;
      isForcedNew = false;
    },
    async all(): Promise<void> {
      if ((await store.show()) || currentNumber(store.state) > 0) revision();
      // Also to a control thread that has heard of a rollout from an earlier thread than this.
      tellStaged(await store.showStaged());
      if (store.state.index > 0) forced();
    },
    async loaded({ revision: number, inForce }: RevisionLoaded): Promise<void> {
      loadedLast = number;
      if (told !== null) await staged();
      // Nothing in force needs the files that only older revisions had.
      const isLatest = inForce && number === currentNumber(store.state);
      if (isLatest && store.tidy()) revision();
    },
  };
}

/** One after the other, whoever asks. */
export function createTurns(): <T>(act: () => Promise<T>) => Promise<T> {
  let last: Promise<unknown> = Promise.resolve();
  return (act) => {
    const own = last.then(act);
    last = own.catch(() => {});
    return own;
  };
}
